//! The step that completes a line of readiness. A new block is a command that writes a new file. A key of an
//! existing block is a line of TOML: no command edits the user's own files.

use std::collections::BTreeSet;

use quorate_model::{
    Action, ClusterView, Deployment, Goal, INSTALLED_CONFIGURATION, Installation, MemberId,
    MemberView, NextStep, PeerAddress, Registration,
};

use crate::text::{
    PLACEHOLDER, POD_ADD_BLOCK, POD_RESTORE_TEST, Platform, command::argument, listed, quoted,
};

const REASON: &str = "--reason 'prepare for an emergency'";

const CREATE_KEY: &str = "Run `age-keygen --output snapshots.key` on another machine, and keep that file: without it, the snapshots are lost.";

/// The placeholders in scripts, and the key of `[clusters.hosts]` that fills each.
const TEMPLATES: [(&str, &str); 4] = [
    ("STOP_COMMAND", "stop"),
    ("START_COMMAND", "start"),
    ("DATA_DIRECTORY", "data_dir"),
    ("RECOVER_COMMAND", "recover"),
];

/// A string of JSON is also one of TOML.
fn toml(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn main_file(registration: &Registration) -> &str {
    if Platform::current().is_pod() {
        return "the Helm value `config`";
    }
    registration
        .config_file
        .as_deref()
        .unwrap_or(INSTALLED_CONFIGURATION)
}

fn cluster_file(registration: &Registration) -> &str {
    let own = registration
        .cluster_file
        .as_deref()
        .filter(|_| !Platform::current().is_pod());
    own.unwrap_or_else(|| main_file(registration))
}

/// A command that needs the files of the server.
fn server_command(registration: &Registration, arguments: &str) -> String {
    let platform = Platform::current();
    let prefix = platform.command_prefix();
    match registration.config_file.as_deref().map(quoted) {
        None => format!("{prefix}quorate {arguments}"),
        Some(file) if platform.is_pod() => format!("{prefix}quorate {arguments} --config {file}"),
        Some(file) => format!("quorate {arguments} --config {file}"),
    }
}

fn reload(registration: &Registration) -> String {
    if Platform::current().is_pod() {
        "helm upgrade".to_owned()
    } else {
        server_command(registration, "reload")
    }
}

/// At the end of the block, a key could become part of one of its tables.
fn set_key(registration: &Registration, exists: bool, key: &str, value: &str) -> NextStep {
    let name = &registration.name;
    let edit = if exists {
        format!("Replace `{key}` of {name} with this")
    } else {
        format!("Add this below `name = \"{name}\"`")
    };
    let text = format!(
        "{edit} in {}, and run `{}`.",
        cluster_file(registration),
        reload(registration)
    );
    NextStep::command(text, format!("{key} = {value}"))
}

/// Unlike the name of a cluster, it has no dots and at most 60 characters. Long names differ at their end.
fn block_name(registration: &Registration, ending: &str) -> String {
    let name = format!("{}-{ending}", registration.name).replace('.', "_");
    let end: String = name.chars().skip(name.len().saturating_sub(60)).collect();
    end.trim_start_matches('-').to_owned()
}

/// Writes `block` to a new file, applies it, and runs `then`. The shell expands the variables in `block`.
fn add_file(registration: &Registration, name: &str, block: &str, then: &str) -> String {
    let (folder, _) = main_file(registration).rsplit_once('/').unwrap_or_default();
    let file = quoted(&format!("{folder}/quorate.d/{name}.toml"));
    let install = match registration.config_file {
        None => "sudo install -g quorate",
        Some(_) => "install",
    };
    format!(
        "{install} -D -m 640 /dev/stdin {file} <<EOF &&\n{block}\nEOF\n{} &&\n{then}",
        reload(registration)
    )
}

pub fn allow_changes(registration: &Registration, is_server_read_only: bool) -> NextStep {
    let start = "Unless another Quorate changes this cluster, remove `read_only = true`";
    NextStep::manual(if is_server_read_only {
        format!(
            "{start} from the top of {}. {} afterwards.",
            main_file(registration),
            Platform::current().restart()
        )
    } else {
        format!(
            "{start} of {} in {}, and run `{}`.",
            registration.name,
            cluster_file(registration),
            reload(registration)
        )
    })
}

pub fn allow_joining(
    registration: &Registration,
    rules: &[String],
    suggested: &[String],
) -> NextStep {
    let mut all: BTreeSet<String> = rules
        .iter()
        .chain(suggested)
        .map(|rule| toml(rule))
        .collect();
    if suggested.iter().all(|rule| rules.contains(rule)) {
        all.insert(toml(&format!("{PLACEHOLDER}ADDRESS")));
    }
    let value = format!("[{}]", Vec::from_iter(all).join(", "));
    set_key(registration, !rules.is_empty(), "join_allowed", &value)
}

pub fn set_zones(
    view: &ClusterView,
    registration: &Registration,
    members: &[&MemberId],
) -> NextStep {
    let mut zones = registration.zones.clone();
    for id in members {
        // A generated ID changes with each replacement.
        let key = match view.member(id) {
            Some(member) if id.is_generated(&member.name) => PeerAddress::host_of(&member.address),
            _ => view.name_of(id),
        };
        zones.insert(key.to_owned(), format!("{PLACEHOLDER}ZONE"));
    }
    let entries: Vec<String> = zones
        .iter()
        .map(|(key, zone)| format!("{} = {}", toml(key), toml(zone)))
        .collect();
    let value = format!("{{ {} }}", entries.join(", "));
    let mut step = set_key(
        registration,
        !registration.zones.is_empty(),
        "zones",
        &value,
    );
    step.text.insert_str(
        0,
        "Fill in what fails together, such as a rack or a data center. ",
    );
    step
}

pub fn set_deployment(registration: &Registration) -> NextStep {
    let (name, file, reload) = (
        &registration.name,
        cluster_file(registration),
        reload(registration),
    );
    let then = format!("in {file}. Then run `{reload}` and `quorate ctl inspect {name}`.");
    if registration.hosts.namespace.is_some() {
        let lines = format!("deployment = \"statefulset\"\nstatefulset = \"{PLACEHOLDER}NAME\"");
        return NextStep::command(
            format!("For a StatefulSet, add this to `[clusters.hosts]` of {name} {then}"),
            lines,
        );
    }
    let unit = registration.kind.packaged_unit().unwrap_or_default();
    NextStep::command(
        format!(
            "If systemd runs them as {unit}.service, add this after the block of {name} {then} If the service has another name, also add unit = \"NAME\"."
        ),
        "[clusters.hosts]\ndeployment = \"systemd\"".to_owned(),
    )
}

/// `None` if no template is missing in `commands`.
pub fn set_templates(registration: &Registration, commands: &[&str]) -> Option<NextStep> {
    let mut lines = Vec::new();
    for (what, key) in TEMPLATES {
        let placeholder = format!("{PLACEHOLDER}{what}");
        if commands
            .iter()
            .any(|command| command.contains(&placeholder))
        {
            lines.push(format!("{key} = \"{placeholder}\""));
        }
    }
    if lines.is_empty() {
        return None;
    }
    let hosts = &registration.hosts;
    let edit = if hosts.deployment == Deployment::default() && hosts.namespace.is_none() {
        lines.insert(0, "[clusters.hosts]".to_owned());
        "Add it after the block"
    } else {
        "Set it in `[clusters.hosts]`"
    };
    let text = format!(
        "Fill this in; {{name}} and {{host}} stand for the member. {edit} of {} in {}, and run `{}`.",
        registration.name,
        cluster_file(registration),
        reload(registration)
    );
    Some(NextStep::command(text, lines.join("\n")))
}

pub fn inspect(view: &ClusterView) -> NextStep {
    NextStep::command(
        "Inspect the members, as an administrator. This changes nothing on them.",
        format!("quorate ctl inspect {}", view.name),
    )
}

pub fn enable(view: &ClusterView, installations: &[&Installation]) -> NextStep {
    let enable = |own: &&Installation| {
        format!(
            "ssh -t {} sudo systemctl enable {}",
            quoted(&own.host),
            quoted(&own.unit)
        )
    };
    let commands: Vec<String> = installations
        .iter()
        .map(enable)
        .chain(inspect(view).command)
        .collect();
    NextStep::command(
        "Enable it, and inspect the members again.",
        commands.join(" &&\n"),
    )
}

pub fn install_tool(view: &ClusterView, own: &Installation) -> NextStep {
    let tool: Vec<&str> = own
        .missing_tool
        .iter()
        .chain(&own.version)
        .map(String::as_str)
        .collect();
    NextStep {
        text: format!(
            "Install {} next to {} there, and inspect the members again.",
            tool.join(" "),
            own.program
        ),
        ..inspect(view)
    }
}

pub fn show_cluster(view: &ClusterView) -> NextStep {
    NextStep::command(
        "Check the members of the cluster.",
        format!("quorate ctl show {}", view.name),
    )
}

/// Whether the user must fill in a new machine.
pub fn adds_machine(step: &NextStep) -> bool {
    let option = format!("--with {PLACEHOLDER}");
    step.command
        .as_ref()
        .is_some_and(|command| command.contains(&option))
}

/// An entry of `with` is `None` for a new machine, which only the user knows.
fn plan_options(registration: &Registration, with: &[Option<&MemberView>]) -> String {
    let mut options = String::new();
    for member in with {
        let value = member.map_or_else(
            || format!("{PLACEHOLDER}HOST"),
            |member| quoted(argument(member.id.as_str())),
        );
        options += &format!("--with {value} ");
    }
    let follow = if registration.hosts.deployment.is_built_in() {
        "--run"
    } else {
        "--wait"
    };
    format!("{options}{follow} {REASON}")
}

pub fn grow(view: &ClusterView, registration: &Registration) -> NextStep {
    if registration.hosts.deployment == Deployment::Kubeadm {
        return NextStep::manual(
            "Grow the cluster to 3 voters: run `kubeadm join --control-plane` on each new machine.",
        );
    }
    let mut learners = view
        .members
        .iter()
        .filter(|member| !member.votes() && member.is_available());
    let places = (view.quorum.voters..3).filter(|_| registration.stateful_set().is_none());
    let with: Vec<_> = places.map(|_| learners.next()).collect();
    let command = format!(
        "quorate ctl resize {} --voters 3 {}",
        view.name,
        plan_options(registration, &with)
    );
    NextStep {
        plan: Some(Goal::resize(3, Vec::new())),
        ..NextStep::command("Grow the cluster to 3 voters.", command)
    }
}

pub fn leave_zone(
    view: &ClusterView,
    registration: &Registration,
    zone: &str,
    voter: &MemberView,
    successor: Option<&MemberView>,
) -> NextStep {
    let name = voter.label();
    let rule = "Each zone must have less than half of the voters.";
    // A move between two zones would only make the other one critical.
    let place = match view.zones.len() {
        2 => "in a third zone".to_owned(),
        _ => format!("outside {zone}"),
    };
    if matches!(
        registration.hosts.deployment,
        Deployment::Kubeadm | Deployment::StatefulSet(_)
    ) {
        return NextStep::manual(format!("Move {name} to a node {place}. {rule}"));
    }
    let text = match successor {
        Some(learner) => format!("Replace {name} with the learner {}.", learner.label()),
        None => format!("Replace {name} with a member {place}. {rule}"),
    };
    let member = quoted(argument(voter.id.as_str()));
    let command = format!(
        "quorate ctl replace {} {member} {}",
        registration.name,
        plan_options(registration, &[successor])
    );
    NextStep {
        plan: Some(Goal::Replace {
            member: voter.id.to_string(),
            with: Vec::from_iter(successor.map(|learner| learner.id.to_string())),
        }),
        ..NextStep::command(text, command)
    }
}

pub fn spread_group(group: &str, lost: &str) -> NextStep {
    NextStep::manual(format!(
        "Give each such group a majority of voters outside {lost}. Start with the group {group}."
    ))
}

pub fn preview_replacement(view: &ClusterView, host: &MemberId) -> NextStep {
    let host = quoted(argument(host.as_str()));
    NextStep::command(
        "Preview the replacement of a host.",
        format!(
            "quorate ctl replace {} {host} --with {PLACEHOLDER}ADDRESS --dry-run",
            view.name
        ),
    )
}

fn snapshot_command(cluster: &str) -> String {
    format!("quorate ctl snapshot {cluster} {REASON} --yes --wait")
}

pub fn take_snapshot(view: &ClusterView) -> NextStep {
    NextStep {
        action: Some(Action::Snapshot),
        ..NextStep::command("Take a snapshot.", snapshot_command(view.name.as_str()))
    }
}

pub fn test_key(registration: &Registration) -> NextStep {
    let name = &registration.name;
    if Platform::current().is_pod() {
        return NextStep::manual(format!(
            "Put the key into a Secret, as `key`. Add {name} to the Helm value `restoreTests.tests`, with `secrets: [{PLACEHOLDER}SECRET]` and `options: [--identity, /run/secrets/{PLACEHOLDER}SECRET/key]`, and run `helm upgrade`. {POD_RESTORE_TEST}"
        ));
    }
    let test = format!(
        "snapshot test latest --cluster {name} --program {PLACEHOLDER}PROGRAM --identity {PLACEHOLDER}KEY_FILE"
    );
    let command = match registration.config_file {
        // The test reports its result with the user's login or token.
        None => format!(
            "sudo --preserve-env=HOME,QUORATE_URL,QUORATE_TOKEN,QUORATE_CA_FILE quorate {test}"
        ),
        Some(_) => server_command(registration, &test),
    };
    NextStep::command(
        "On Quorate's machine, test it with the program that the members run. Delete the key file there afterwards.",
        command,
    )
}

/// Another test might pass only because it tries fewer keys.
pub fn repeat_restore_test(report: &str) -> NextStep {
    NextStep::manual(format!(
        "Fix the cause, and repeat that test. It reported: \"{report}\""
    ))
}

pub fn add_storage(registration: &Registration) -> NextStep {
    let (file, reload) = (main_file(registration), reload(registration));
    NextStep::command(
        format!(
            "With PostgreSQL, snapshots need a storage. Add one to {file}, and run `{reload}`."
        ),
        format!("[[storage]]\nname = \"snapshots\"\nurl = \"s3://{PLACEHOLDER}BUCKET/quorate\""),
    )
}

pub fn encrypt_snapshots(registration: &Registration, storages: &[String]) -> NextStep {
    NextStep::command(
        format!(
            "{CREATE_KEY} Add its public key to a schedule of {} that stores in {}, and run `{}`. To store plain text on purpose, add `allow_unencrypted = true` instead.",
            registration.name,
            listed(storages),
            reload(registration)
        ),
        format!("encrypt_to = [\"{PLACEHOLDER}PUBLIC_KEY\"]"),
    )
}

pub fn add_schedule(registration: &Registration, storage: Option<&str>) -> NextStep {
    let name = registration.name.as_str();
    let schedule = block_name(registration, "every-6h");
    let mut block = format!(
        "[[snapshots.schedules]]\nname = \"{schedule}\"\nclusters = [\"{name}\"]\ncron = \"0 */6 * * *\"\nalert_after = \"8h\""
    );
    if let Some(storage) = storage {
        block +=
            &format!("\nstorage = [\"{storage}\"]\nkeep = {{ last = 4, daily = 7, weekly = 4 }}");
    }
    let first = snapshot_command(name);
    let needs_key = storage.is_some() && !registration.kind.recovery_procedure().has_seal();
    if Platform::current().is_pod() {
        let mut text = format!("{POD_ADD_BLOCK} After the reload, run `{first}`.");
        if needs_key {
            block += &format!("\nencrypt_to = [\"{PLACEHOLDER}PUBLIC_KEY\"]");
            text = format!("{CREATE_KEY} Fill in its public key. {text}");
        }
        return NextStep::command(text, block);
    }
    let text = if needs_key {
        block += "\nencrypt_to = [\"${AGE_PUBLIC_KEY:?}\"]";
        format!(
            "{CREATE_KEY} On Quorate's machine, set AGE_PUBLIC_KEY to its public key. Then add a schedule and take the first snapshot."
        )
    } else {
        "On Quorate's machine, add a schedule and take the first snapshot.".to_owned()
    };
    NextStep::command(
        text,
        add_file(registration, &format!("{name}.snapshots"), &block, &first),
    )
}

/// The first receiver is for all clusters.
pub fn add_receiver(registration: &Registration, has_others: bool) -> NextStep {
    let (name, clusters) = if has_others {
        (block_name(registration, "chat"), registration.name.as_str())
    } else {
        ("chat".to_owned(), "*")
    };
    let block = format!(
        "[[notify]]\nname = \"{name}\"\nclusters = [\"{clusters}\"]\nto = \"slack\"  # or \"alertmanager\", \"webhook\""
    );
    let test = server_command(registration, &format!("notify test {name}"));
    if Platform::current().is_pod() {
        return NextStep::command(
            format!(
                "Put the URL of your chat's webhook into a Secret, as `url`, and list the Secret in the Helm value `secrets`. {POD_ADD_BLOCK} When the pod has been replaced, run `{test}`."
            ),
            format!("{block}\nurl_file = \"/run/secrets/{PLACEHOLDER}SECRET/url\""),
        );
    }
    let block = format!("{block}\nurl = \"${{WEBHOOK_URL:?}}\"");
    NextStep::command(
        "On Quorate's machine, set WEBHOOK_URL to the webhook of your chat. Then add and test the receiver.",
        add_file(registration, &format!("{name}.notify"), &block, &test),
    )
}

pub fn test_receiver(registration: &Registration, name: &str) -> NextStep {
    NextStep::command(
        "Send a test message from where Quorate runs.",
        server_command(registration, &format!("notify test {name}")),
    )
}

pub fn repair_receiver(registration: &Registration, name: &str) -> NextStep {
    NextStep {
        text: "Repair the receiver, and test it from where Quorate runs. The test prints the cause of a failure.".to_owned(),
        ..test_receiver(registration, name)
    }
}
