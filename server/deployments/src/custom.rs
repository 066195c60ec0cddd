//! Members that the commands of `[clusters.hosts]` stop and start. A task that leaves the data alone is just
//! that command.

use quorate_model::{
    CommandTemplates, Kind, MachineAction, MachineTask, PeerAddress, TaskMember, TaskPeer,
};

use crate::{
    PLACEHOLDER, Reported, Script, Target, quoted,
    task::{self, Backend, NodeApi},
};

const REMEDY: &str = "If data_dir under [clusters.hosts] is wrong, cancel the plan and correct it.";

pub(crate) fn script(
    task: &MachineTask,
    target: &Target<'_>,
    templates: &CommandTemplates,
) -> Script {
    let commands = Commands {
        templates,
        member: &task.member,
    };
    let program = Backend::of(target.kind).program;
    let api = NodeApi::new(task, target, target.ca_file);
    let script = match &task.action {
        MachineAction::KeepOff => Script::line(commands.stop()),
        MachineAction::Start => Script::line(commands.start("")),
        MachineAction::Restart => Script::line(commands.restart()),
        MachineAction::Join { peers, .. } if target.kind == Kind::Etcd => {
            Script::line(commands.join_etcd(peers))
        }
        MachineAction::Join { .. } => Script::line(commands.join("")),
        MachineAction::Unseal { migrates } => api.unseal(program, *migrates),
        MachineAction::RequestJoin { leader } => {
            request_join(program, &api, leader, target.ca_file)
        }
        MachineAction::Reboot | MachineAction::Reach | MachineAction::ScaleDown { .. } => {
            task::unsupported()
        }
        MachineAction::Retire
        | MachineAction::Empty
        | MachineAction::Rebuild { .. }
        | MachineAction::WritePeers { .. }
        | MachineAction::Load { .. }
        | MachineAction::RunRecovery { .. }
        | MachineAction::SwitchBack { .. } => return with_data(task, target, &commands, &api),
    };
    if task.is_check {
        Script::line("echo 'Quorate cannot check a custom command.'".to_owned())
    } else {
        script
    }
}

fn with_data(
    task: &MachineTask,
    target: &Target<'_>,
    commands: &Commands<'_>,
    api: &NodeApi<'_>,
) -> Script {
    let backend = Backend::of(target.kind);
    let is_retired = task.action == MachineAction::Retire;
    // The member's own name would choose what is moved, and no known file shows whose data that is.
    let is_verifiable =
        |path: &&String| !(is_retired && backend.database.is_empty() && path.contains("{name}"));
    let template = commands.templates.data_dir.as_ref().filter(is_verifiable);
    let data_dir = commands.fill("DATA_DIRECTORY", template, "");
    let data_dir = data_dir.trim_end_matches('/');

    let mut script = task::begin(task, target.kind);
    script.include(include_str!("custom/service.sh"));
    let parent = data_dir.rsplit_once('/').map_or("", |(parent, _)| parent);
    script.is_privileged += &format!(
        " || [ -O {0} ] || {{ [ ! -e {0} ] && [ -O {1} ]; }}",
        quoted(data_dir),
        quoted(parent)
    );
    api.set_values(&mut script);
    script.set("PROGRAM_NAME", backend.program);
    script.set("LOG_DIR", "");
    script.set("REMEDY", REMEDY);
    script.set("STOP_COMMAND", commands.stop());
    let options = match &task.action {
        MachineAction::Rebuild { peers, .. } => start_options(&task.member, peers, ""),
        _ => String::new(),
    };
    script.set("START_COMMAND", commands.start(&options));
    script.check(&["check_service"]);
    if task.is_check {
        script.check(&["check_running_member"]);
    }
    if is_retired {
        script.run(&["keep_member_off", "require_data_to_retire"]);
        task::open_data(&mut script, data_dir);
        script.run(&["move_aside"]);
        return script.build();
    }
    if let MachineAction::RunRecovery { snapshot, groups } = &task.action {
        let mut words = vec![
            commands.fill("RECOVER_COMMAND", commands.templates.recover.as_ref(), ""),
            format!("--recovery-id {}", Reported::name(&task.job)),
        ];
        words.extend(snapshot.iter().map(|_| r#"--snapshot "$1""#.to_owned()));
        // The name of a group may have slashes.
        words.extend(
            groups
                .iter()
                .map(|group| format!("--group {}", Reported::address(group))),
        );
        script.set("RECOVER_COMMAND", words.join(" "));
    }
    task::rewrite_data(script, task, target, data_dir)
}

fn request_join(program: &str, api: &NodeApi<'_>, leader: &str, ca_file: Option<&str>) -> Script {
    let options = api.options();
    let leader = Reported::address(leader);
    let authority = |option: &str| {
        let word = ca_file.map(|file| format!(" {option}={}", quoted(&format!("@{file}"))));
        word.unwrap_or_default()
    };
    Script::line(match &api.server_name {
        // `operator raft join` has no option for the name in the leader's certificate.
        Some(name) => format!(
            "{program} write{options} sys/storage/raft/join leader_api_addr={leader} leader_tls_servername={name}{}",
            authority("leader_ca_cert")
        ),
        None => format!(
            "{program} operator raft join{options}{} {leader}",
            authority("-leader-ca-cert")
        ),
    })
}

/// The templates, filled in for one member.
struct Commands<'a> {
    templates: &'a CommandTemplates,
    member: &'a TaskMember,
}

impl Commands<'_> {
    /// A placeholder for `what` without a template, or if it needs a value that is not plain.
    fn fill(&self, what: &str, template: Option<&String>, options: &str) -> String {
        let filled = template.map(|template| {
            template
                .replace("{name}", Reported::name(&self.member.name).as_ref())
                .replace("{host}", Reported::name(&self.member.host).as_ref())
                .replace("{options}", options)
        });
        filled
            .filter(|filled| !filled.contains(PLACEHOLDER))
            .unwrap_or_else(|| format!("{PLACEHOLDER}{what}"))
    }

    fn stop(&self) -> String {
        self.fill("STOP_COMMAND", self.templates.stop.as_ref(), "")
    }

    fn start(&self, options: &str) -> String {
        if self.member.is_new {
            self.join(options)
        } else {
            self.fill("START_COMMAND", self.templates.start.as_ref(), "")
        }
    }

    fn join(&self, options: &str) -> String {
        match &self.templates.join {
            Some(join) => self.fill("JOIN_COMMAND", Some(join), options),
            None => self.fill("START_COMMAND", self.templates.start.as_ref(), ""),
        }
    }

    fn restart(&self) -> String {
        let start = self.start("");
        // It must not stop a member that it cannot start.
        let stop = self
            .templates
            .stop
            .as_ref()
            .filter(|_| !start.contains(PLACEHOLDER));
        let grouped = |command: String| {
            if command.contains(['\n', ';', '&', '|', '#']) {
                format!("(\n{command}\n)")
            } else {
                command
            }
        };
        [self.fill("STOP_COMMAND", stop, ""), start]
            .map(grouped)
            .join(" && ")
    }

    fn join_etcd(&self, others: &[TaskPeer]) -> String {
        let options = join_options(self.member, others);
        if self.templates.join.is_some() {
            return self.join(&options);
        }
        let listen = listen_url(self.member.api_address.as_deref().unwrap_or_default());
        let mut command = format!(
            "etcd {options} --listen-client-urls {}",
            Reported::address(&listen)
        );
        if let Some(template) = &self.templates.data_dir {
            command += &format!(
                " --data-dir {}",
                quoted(&self.fill("DATA_DIRECTORY", Some(template), ""))
            );
        }
        command
    }
}

/// `etcd` with the options that change for a new member. A guessed data directory or client listener would
/// replace the one that the installation depends on.
#[must_use]
pub fn etcd_options(task: &MachineTask) -> String {
    let others = match &task.action {
        MachineAction::Join { peers, .. } => peers.as_slice(),
        _ => &[],
    };
    format!("etcd {}", join_options(&task.member, others))
}

fn join_options(member: &TaskMember, others: &[TaskPeer]) -> String {
    let own = TaskPeer {
        name: member.name.clone(),
        address: member.raft_address.clone().unwrap_or_default(),
    };
    start_options(
        member,
        &[others, &[own]].concat(),
        " --initial-cluster-state existing",
    )
}

fn start_options(member: &TaskMember, peers: &[TaskPeer], state: &str) -> String {
    let address = member.raft_address.as_deref().unwrap_or_default();
    let listen: Vec<String> = address.split(',').map(listen_url).collect();
    format!(
        "--name {}{state} --initial-cluster {} --initial-advertise-peer-urls {} --listen-peer-urls {} --advertise-client-urls {}",
        Reported::name(&member.name),
        task::peer_list(peers),
        Reported::address(address),
        Reported::address(&listen.join(",")),
        Reported::address(member.api_address.as_deref().unwrap_or_default())
    )
}

/// etcd listens on IP addresses only, not on names.
#[must_use]
pub fn listen_url(url: &str) -> String {
    let parts = PeerAddress::of(url);
    if parts.has_dns_name() {
        url.replacen(parts.host, "0.0.0.0", 1)
    } else {
        url.to_owned()
    }
}
