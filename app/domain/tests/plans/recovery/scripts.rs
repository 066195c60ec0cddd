//! The printed commands.

use std::{
    collections::BTreeSet,
    process::{Command, Output},
};

use quorate_domain::{health::ClusterState, plan, plan::Subject};
use quorate_model::{ClusterHosts, Goal, Kind, Plan, PlanStepKind, RecoveryStep as Step, Task};

use super::{
    KINDS, MAJORITY_LOST, REVISION, Scene, both_goals, goal, positions, templates, use_systemd,
};
use crate::cluster::Process::{Running, Stopped};

/// A syntax error in any quotes but the right ones.
const HOSTILE: &str = "it's ) \"a `b";

/// The removals of what a script has created itself.
const OWN_FILES: [&str; 6] = [
    r#"rm -f "$KEEP_OFF""#,
    r#"rm -rf "$folder""#,
    r#"rm -f "$SNAPSHOT""#,
    r#"rmdir --ignore-fail-on-non-empty "${SNAPSHOT%/*}""#,
    r#"rm -f "$JOB_DIR/snapshot""#,
    r#"rm -rf "$JOB_DIR/new""#,
];

pub(super) fn commands<'a>(plan: &'a Plan, wanted: &[Step]) -> Vec<&'a str> {
    let steps = positions(plan, wanted)
        .into_iter()
        .map(|at| &plan.steps[at]);
    steps.map(|step| step.command.as_deref().unwrap()).collect()
}

pub(super) fn option<'a>(script: &'a str, name: &str) -> &'a str {
    let mut words = script.split_whitespace().skip_while(|word| *word != name);
    words
        .nth(1)
        .unwrap_or_else(|| panic!("no {name} in {script}"))
        .trim_matches('\'')
}

/// A variable at the top of a script.
pub(super) fn value<'a>(script: &'a str, name: &str) -> &'a str {
    let mut lines = script.lines();
    let found = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    found.unwrap_or_else(|| panic!("no {name} in {script}"))
}

fn run(script: &str) -> Output {
    Command::new("sh").args(["-c", script]).output().unwrap()
}

fn make_hostile(state: &mut ClusterState) {
    let path = Some(format!("/srv/{HOSTILE}"));
    templates(state).data_dir.clone_from(&path);
    let registration = &mut state.registration;
    registration.ca_file.clone_from(&path);
    registration.config_file = path;
    let observation = state.observation.as_mut().unwrap();
    for member in &mut observation.membership.as_mut().unwrap().members {
        member.name.push_str(HOSTILE);
    }
    for own in observation
        .nodes
        .iter_mut()
        .filter_map(|node| node.says.as_mut())
    {
        own.recovery_command.push(HOSTILE.to_owned());
    }
}

fn remove_host_commands(state: &mut ClusterState) {
    state.registration.hosts = ClusterHosts::default();
}

#[test]
fn every_manual_step_has_a_machine_and_a_valid_script_that_deletes_no_data() {
    let edits: [fn(&mut ClusterState); 4] =
        [|_| (), make_hostile, remove_host_commands, use_systemd];
    let mut scripts = BTreeSet::new();
    for (kind, edit) in KINDS
        .into_iter()
        .flat_map(|kind| edits.map(|edit| (kind, edit)))
    {
        let mut scene = Scene::new(kind, &MAJORITY_LOST, &[]).edited(edit);
        scene
            .snapshots
            .iter_mut()
            .for_each(|snapshot| snapshot.is_encrypted = true);
        let steps = both_goals()
            .into_iter()
            .flat_map(|goal| scene.plan(&goal).steps);
        for step in steps.filter(|step| step.kind == PlanStepKind::Manual) {
            let machine = step.member_id.map(|id| scene.cluster.find(&id) + 1);
            assert_eq!(
                step.host,
                machine.map(|machine| format!("10.0.0.{machine}"))
            );
            scripts.insert(step.command.unwrap());
        }
    }
    assert!(scripts.iter().any(|script| script.contains("`b")));
    for script in &scripts {
        for line in script.lines() {
            let mut words = line.split(|character: char| !character.is_alphanumeric());
            let deletes = words.any(|word| ["rm", "rmdir", "unlink"].contains(&word));
            assert!(
                !deletes || OWN_FILES.iter().any(|own| line.contains(own)),
                "{line}"
            );
        }
        // The shell does not parse a here-document.
        let script = script.replace("<<'END_OF_QUORATE_SCRIPT'", "");
        let parsed = Command::new("sh")
            .args(["-n", "-c", script.as_str()])
            .status();
        assert!(parsed.unwrap().success(), "{script}");
    }
}

#[test]
fn no_data_moves_without_a_stop_command() {
    let scene =
        Scene::new(Kind::Openbao, &MAJORITY_LOST, &[]).edited(|state| templates(state).stop = None);
    let plan = scene.plan(&goal(None, Some("latest")));
    for script in commands(&plan, &[Step::Retire, Step::Empty, Step::Load]) {
        let output = run(&script.replace("echo sudo", "true"));
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && error.contains("Fill in STOP_COMMAND"),
            "{output:?}"
        );
    }
}

#[test]
fn etcd_members_are_restored_with_one_file_token_and_list_and_a_higher_revision() {
    for voters in [1, 3, 5] {
        let scene = Scene::new(Kind::Etcd, &vec![Stopped; voters], &[Running]);
        let plan = scene.plan(&goal(None, Some("old")));
        let scripts = commands(&plan, &[Step::Rewrite]);
        let nodes = &scene.cluster.nodes[..voters];
        let list: Vec<_> = nodes
            .iter()
            .map(|node| format!("{}={}", node.id(), node.address()))
            .collect();
        let snapshot = scene
            .snapshots
            .iter()
            .find(|snapshot| snapshot.id == "old")
            .unwrap();
        assert_eq!(scripts.len(), voters);
        for (script, node) in scripts.iter().zip(nodes) {
            assert_eq!(value(script, "SNAPSHOT_SHA256"), snapshot.sha256);
            assert_eq!(value(script, "MEMBER_NAME"), node.id().0);
            assert_eq!(value(script, "RAFT_ADDRESS"), node.address());
            assert_eq!(value(script, "PEERS"), list.join(","));
            for shared in ["JOB", "REVISION_BUMP"] {
                assert_eq!(value(script, shared), value(scripts[0], shared));
            }
            assert!(value(script, "REVISION_BUMP").parse::<u64>().unwrap() > REVISION);
            for needed in ["sha256sum -c", "--mark-compacted", "as_owner"] {
                assert!(script.contains(needed), "{script}");
            }
        }
    }
}

#[test]
fn script_finds_only_the_snapshot_of_its_own_plan() {
    let scene = Scene::new(Kind::Etcd, &[Stopped; 3], &[]);
    let [old, new] = ["old", "new"].map(|id| scene.plan(&goal(None, Some(id))));
    for script in commands(&old, &[Step::Rewrite]) {
        let file = value(script, "SNAPSHOT");
        assert!(commands(&old, &[Step::Fetch])[0].contains(file));
        assert!(!commands(&new, &[Step::Fetch])[0].contains(file));
    }
}

#[test]
fn hostile_names_and_addresses_reach_no_command() {
    let hostile = [
        "../evil",
        "/evil",
        "-oevil",
        "x;touch evil;",
        "$(evil)",
        "evil'",
        "evil*",
        "evil\n",
        "~evil",
        "evil{options}",
        "evil=x",
    ];
    let replace = Goal::Replace {
        member: "n3".to_owned(),
        with: vec![crate::cluster::Node::empty(4).address()],
    };
    for (kind, value, is_address) in KINDS.into_iter().flat_map(|kind| {
        hostile
            .into_iter()
            .flat_map(move |value| [(kind, value, false), (kind, value, true)])
    }) {
        let scene = Scene::new(kind, &[Running; 3], &[]).edited(|state| {
            templates(state).join = Some("ssh {host} start {name} {options}".to_owned());
            let members = &mut state
                .observation
                .as_mut()
                .unwrap()
                .membership
                .as_mut()
                .unwrap()
                .members;
            for (at, member) in members.iter_mut().enumerate() {
                let field = if is_address {
                    &mut member.address
                } else {
                    &mut member.name
                };
                *field = format!("{value}:{at}");
            }
            state.memory.lineage.voters.clone_from(members);
        });
        for scene in [scene.clone().edited(use_systemd), scene] {
            let subject = Subject {
                view: &scene.view,
                registration: &scene.state.registration,
                group_table: None,
                groups: &[],
            };
            let others =
                [&replace, &Goal::restart(None)].map(|goal| plan::plan(goal, &subject).unwrap());
            let plans = both_goals()
                .map(|goal| scene.plan(&goal))
                .into_iter()
                .chain(others);
            for script in plans
                .flat_map(|plan| plan.steps)
                .filter_map(|step| step.command)
            {
                assert!(!script.contains("evil"), "{script}");
            }
        }
    }
}

#[test]
fn restart_with_a_placeholder_runs_nothing() {
    let echo = Some("echo ran");
    for (stop, start) in [(echo, None), (None, echo)] {
        let scene = Scene::new(Kind::Etcd, &[Running; 3], &[]).edited(|state| {
            templates(state).stop = stop.map(str::to_owned);
            templates(state).start = start.map(str::to_owned);
        });
        let subject = Subject {
            view: &scene.view,
            registration: &scene.state.registration,
            group_table: None,
            groups: &[],
        };
        let plan = plan::plan(&Goal::restart(None), &subject).unwrap();
        let step = plan
            .steps
            .iter()
            .find(|step| step.task == Task::Restart)
            .unwrap();
        assert!(step.detail.contains("REPLACE_WITH_"), "{step:?}");
        let output = run(step.command.as_deref().unwrap());
        assert!(
            !output.status.success() && output.stdout.is_empty(),
            "{output:?}"
        );
    }
}

#[test]
fn name_of_an_agent_chooses_no_directory_to_move() {
    for (template, expected) in [
        (
            "/var/lib/{name}",
            "\nDATA_DIR=REPLACE_WITH_DATA_DIRECTORY\n",
        ),
        ("/var/lib/kv", "\nDATA_DIR=/var/lib/kv\n"),
    ] {
        let scene = Scene::new(Kind::Agent, &MAJORITY_LOST, &[])
            .edited(|state| templates(state).data_dir = Some(template.to_owned()));
        let plan = scene.plan(&goal(Some("n1"), None));
        let script = commands(&plan, &[Step::Retire])[0];
        assert!(script.contains(expected), "{script}");
    }
}
