//! Looks at the hosts before anything changes, and builds scripts from what it finds.

use std::{
    collections::BTreeSet,
    io::{self, IsTerminal as _},
};

use quorate_api::{DeploymentResponse, client::ApiClient};
use quorate_deployments::{Script, Target, script};
use quorate_model::{
    CommandTemplates, Deployment, Installation, JoinMethod, MachineAction, MachineTask, MemberIds,
};

use super::{
    Job,
    admission::{is_generated_id, names_host},
    boot, failed,
    inspect::{InspectError, inspect},
    misused, pods, refused,
    shell::{Shell, ShellError},
    words::describe,
};
use crate::{change::ChangeArgs, error::CtlError, output, preview::ask, show::print_script};

/// The options that decide what the runner asks and prints.
#[derive(Clone, Copy, Debug, Default)]
pub struct Consent {
    pub yes: bool,
    pub dry_run: bool,
    pub json: bool,
}

impl From<&ChangeArgs> for Consent {
    fn from(args: &ChangeArgs) -> Self {
        Self {
            yes: args.yes,
            dry_run: args.dry_run,
            json: args.read.json,
        }
    }
}

/// Why the work on a host has failed.
pub(super) enum HostError {
    Shell(String, ShellError),
    Other(CtlError),
}

impl HostError {
    pub(super) fn on(host: &str) -> impl Fn(ShellError) -> Self {
        move |error| Self::Shell(host.to_owned(), error)
    }

    pub(super) const fn is_disconnected(&self) -> bool {
        matches!(self, Self::Shell(_, error) if error.is_disconnected())
    }
}

impl From<CtlError> for HostError {
    fn from(error: CtlError) -> Self {
        Self::Other(error)
    }
}

impl From<HostError> for CtlError {
    fn from(error: HostError) -> Self {
        match error {
            HostError::Shell(host, error) => error.report(&host),
            HostError::Other(error) => error,
        }
    }
}

impl Job {
    /// Inspects the hosts, and checks each remaining task there. It changes nothing. A dry run prints the scripts.
    pub async fn check(
        &mut self,
        client: &ApiClient,
        shell: &Shell,
        consent: &Consent,
    ) -> Result<(), CtlError> {
        self.consent = *consent;
        if let Deployment::Custom(templates) = &self.deployment.deployment
            && (self.admitted.tasks().next().is_some() || self.refill.is_some())
        {
            confirm_templates(templates, consent)?;
        }
        self.check_hosts(shell).await?;
        self.state.has_proven_pods = self.prove_pods(client, shell).await?;
        self.check_refill(shell).await
    }

    pub(super) async fn check_hosts(&mut self, shell: &Shell) -> Result<(), CtlError> {
        let mut remaining = self.admitted.steps.clone();
        remaining.retain(|step| step.is_remaining);
        let mut seen = BTreeSet::new();
        let hosts = remaining
            .iter()
            .filter_map(|step| Some(&step.task()?.member.host));
        for host in hosts.filter(|host| seen.insert(*host)) {
            let found = match self.look_at(shell, host).await {
                Err(HostError::Shell(_, error @ ShellError::Unreachable(_)))
                    if self.admitted.only_keeps_off(host) =>
                {
                    self.declare_gone(shell, host, &error).await?;
                    continue;
                }
                Err(HostError::Shell(_, error @ ShellError::Unreachable(_)))
                    if self.admitted.snapshot.is_some() =>
                {
                    return Err(refused(format!(
                        "{host}: {error}. If it is lost, plan the recovery with --gone {host}, and name its successor in --refill"
                    )));
                }
                other => other?,
            };
            print_installation(found.as_ref());
            if self.has_pods() && self.is_typed_as_gone(host) {
                output::print_error(format!(
                    "  warning: --gone has no effect on {host}. Kubernetes starts a pod with its data as long as its claim exists."
                ));
            }
            for step in &remaining {
                if let Some(task) = step.task().filter(|task| task.member.host == *host) {
                    self.check_task(shell, task, step.typed_name.as_deref(), found.as_ref())
                        .await?;
                }
            }
        }
        Ok(())
    }

    pub(super) async fn check_task(
        &mut self,
        shell: &Shell,
        task: &MachineTask,
        typed_name: Option<&str>,
        found: Option<&Installation>,
    ) -> Result<(), CtlError> {
        let host = &task.member.host;
        let mut scripts = vec![self.script_of(task, typed_name, found)?];
        if task.is_check {
            return Ok(());
        }
        if task.action == MachineAction::Reboot {
            let id = boot::boot_id(shell, host)
                .await
                .map_err(HostError::on(host))?;
            boot::refuse_own(host, &id)?;
            scripts = vec![quorate_deployments::reboot(&id)];
        }
        if let Some(installation) = found {
            // The pods of a StatefulSet share their settings, so none is a clone of another.
            if self.deployment.kind.membership_rules().ids == MemberIds::ChosenByNode
                && !self.has_pods()
                && let Some(id) = &installation.member_name
                && self.admitted.displaces_member(task, id)
            {
                return Err(refused(format!(
                    "{host} has the node_id {id}, and would take the place of the member with that ID. Give it its own node_id"
                )));
            }
            let warning = pods::check(
                &self.admitted.goal,
                &task.action,
                self.args.before.is_some(),
                installation,
            )
            .map_err(refused)?;
            let check = self.script_of(&task.as_check(), typed_name, found)?;
            let checked = match shell.run(host, &check.preview()).await {
                Err(ShellError::Failed { output }) => {
                    output.print(host);
                    return Err(refused(format!(
                        "the check of this task has failed: {}",
                        describe(task)
                    )));
                }
                other => other.map_err(HostError::on(host))?,
            };
            let printed = checked
                .stdout
                .lines()
                .filter_map(|line| line.strip_prefix("warning: "));
            let has_pods = self.has_pods();
            for warning in printed.filter(|_| has_pods).chain(warning.as_deref()) {
                if self.state.warnings.insert(warning.to_owned()) {
                    output::print_error(format!("  warning: {warning}"));
                }
            }
            if installation.has_data
                && (task.member.is_new || matches!(task.action, MachineAction::Join { .. }))
                && moves_data(&task.action)
            {
                // Only a running pod shows what is in its claim.
                let has = if installation.pod.is_some() && !installation.is_running {
                    "may have"
                } else {
                    "has"
                };
                output::print_error(format!(
                    "  warning: {host} {has} data in {}. It will be moved aside.",
                    installation.data_dir
                ));
            }
        }
        for hint in scripts
            .iter()
            .map(Script::hint)
            .filter(|hint| !hint.is_empty())
        {
            output::print_error(format!("  note: {}", hint.trim()));
        }
        if self.consent.dry_run {
            let before = self
                .args
                .before
                .as_ref()
                .map(|line| self.before_script(task, line));
            for script in before
                .as_deref()
                .into_iter()
                .chain(scripts.iter().map(Script::body))
            {
                // Its step is not current, so it must do nothing if somebody pastes it.
                let title = output::plain(&describe(task));
                let text = format!("# {title}\nif false; then # only for reading\n{script}\nfi");
                if self.consent.json {
                    output::print_error_lines(text)
                } else {
                    print_script(&text)
                }
            }
        }
        Ok(())
    }

    fn is_typed_as_gone(&self, host: &str) -> bool {
        let mut members = self.admitted.tasks().map(|(_, task)| &task.member);
        members.any(|member| member.host == host && self.args.is_gone(&member.name, host))
    }

    /// The script for the user's own command. For pods, it runs on this machine, in each turn.
    pub(super) fn before_script(&self, task: &MachineTask, command: &str) -> String {
        if self.has_pods() {
            command.to_owned()
        } else {
            quorate_deployments::before(&task.job, command)
                .body()
                .to_owned()
        }
    }

    async fn declare_gone(
        &mut self,
        shell: &Shell,
        host: &str,
        error: &ShellError,
    ) -> Result<(), CtlError> {
        output::print_error(format!("{host}: {error}"));
        if shell.has_sshd(host).await {
            return Err(refused(format!(
                "{host} is not gone: its sshd answers, so its member may still run. Make your ssh login work there, or switch the machine off"
            )));
        }
        let advice = format!(
            "{host} cannot be kept off. If it will not return with its data, add --gone {host}"
        );
        if self.is_typed_as_gone(host) {
            output::print_error(format!(
                "  {host} is declared gone. Make sure that it stays off."
            ));
        } else if self.consent.dry_run {
            output::print_error(format!("  warning: {advice}"));
        } else if !io::stdin().is_terminal()
            || !agrees(&format!("Is {host} gone, and will it stay off?"))?
        {
            return Err(refused(advice));
        }
        self.gone.insert(host.to_owned());
        Ok(())
    }

    /// The installation on `host`. With custom commands there is none, and it only tests ssh and sudo.
    pub(super) async fn look_at(
        &self,
        shell: &Shell,
        host: &str,
    ) -> Result<Option<Installation>, HostError> {
        match &self.deployment.deployment {
            Deployment::Custom(_) => shell
                .run(host, ":")
                .await
                .map(|_| None)
                .map_err(HostError::on(host)),
            Deployment::Systemd { .. } | Deployment::Kubeadm | Deployment::StatefulSet(_) => {
                match inspect(shell, &self.deployment, host).await {
                    Ok(installation) => Ok(Some(installation)),
                    Err(InspectError::Shell(error)) => Err(HostError::on(host)(error)),
                    Err(InspectError::Refused(cause)) => {
                        Err(refused(format!("{host}: {cause}")).into())
                    }
                }
            }
        }
    }

    pub(super) fn target<'a>(&'a self, found: Option<&'a Installation>) -> Target<'a> {
        target_of(&self.deployment, found)
    }

    /// Fails unless the service is the task's member, and all values are plain.
    pub(super) fn script_of(
        &self,
        task: &MachineTask,
        typed_name: Option<&str>,
        found: Option<&Installation>,
    ) -> Result<Script, CtlError> {
        let kind = self.deployment.kind;
        let refuse = |cause: String| refused(format!("{}: {cause}", task.member.host));
        if let Some(installation) = found {
            quorate_inspection::verify(kind, installation, task).map_err(refuse)?;
            if let Some(typed) = typed_name.filter(|typed| !may_be_named(installation, typed)) {
                return Err(refuse(format!(
                    "neither this machine nor its member is named {typed}"
                )));
            }
        }
        // Without the template, the script is the member itself, and never returns.
        if let (
            Deployment::Custom(CommandTemplates { join: None, .. }),
            MachineAction::Join { .. },
            JoinMethod::AddThenStart,
        ) = (
            &self.deployment.deployment,
            &task.action,
            kind.membership_rules().join,
        ) {
            return Err(refuse(
                "no command starts a new member. Set `deployment` or `join` in [clusters.hosts]"
                    .to_owned(),
            ));
        }
        let script = script(task, &self.target(found));
        if script.has_placeholder() {
            let action = task.action.name();
            return Err(refuse(format!(
                "the task {action} lacks a command, or has a value that is not plain. {}",
                script.hint()
            )));
        }
        Ok(script)
    }
}

/// The installations that the server has saved are never used.
pub fn target_of<'a>(
    cluster: &'a DeploymentResponse,
    found: Option<&'a Installation>,
) -> Target<'a> {
    Target {
        kind: cluster.kind,
        deployment: &cluster.deployment,
        installations: found.map(std::slice::from_ref).unwrap_or_default(),
        is_inspected: found.is_some(),
        ca_file: cluster.ca_file.as_deref(),
        tls_server_name: cluster.tls_server_name.as_deref(),
    }
}

const fn moves_data(action: &MachineAction) -> bool {
    matches!(
        action,
        MachineAction::Join { .. } | MachineAction::Empty | MachineAction::Rebuild { .. }
    )
}

fn may_be_named(installation: &Installation, typed: &str) -> bool {
    is_generated_id(typed)
        || installation.member_name.as_deref() == Some(typed)
        || names_host(typed, &installation.host)
        || names_host(typed, &installation.hostname)
        || (installation.pod.is_some() && names_host(&installation.host, typed))
}

pub(super) fn print_installation(found: Option<&Installation>) {
    if let Some(found) = found {
        let state = if found.is_running {
            "is running"
        } else {
            "is stopped"
        };
        output::print_error(format!(
            "{}: {} {state}; user {}, data in {}",
            found.host,
            found.image.as_ref().unwrap_or(&found.unit),
            found.user,
            found.data_dir
        ));
    }
}

/// Nothing verifies such commands or their members, so a person has to.
fn confirm_templates(templates: &CommandTemplates, consent: &Consent) -> Result<(), CtlError> {
    let CommandTemplates {
        data_dir,
        stop,
        start,
        join,
        recover,
    } = templates;
    output::print_error(
        "The hosts cannot be inspected. The tasks use this text from the server's configuration:",
    );
    for (key, text) in [
        ("data_dir", data_dir),
        ("stop", stop),
        ("start", start),
        ("join", join),
        ("recover", recover),
    ] {
        // With escape sequences, so that no character is hidden.
        let text = text
            .as_ref()
            .map_or_else(|| "is not set".to_owned(), |text| format!("= {text:?}"));
        output::print_error(format!("  {key} {text}"));
    }
    if consent.dry_run {
        return Ok(());
    }
    if !io::stdin().is_terminal() {
        return Err(misused(
            "confirm custom commands on a terminal; --yes does not cover them. For a service of systemd, set deployment = \"systemd\" in [clusters.hosts]",
        ));
    }
    if !agrees("Run these commands as root?")? {
        return Err(failed("nothing was changed"));
    }
    Ok(())
}

fn agrees(question: &str) -> Result<bool, CtlError> {
    let answer = ask(&format!("{question} [y/N]"))?;
    Ok(matches!(answer.to_lowercase().as_str(), "y" | "yes"))
}
