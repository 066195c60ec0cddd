//! A hostile server changes honest plans, and computes a digest that fits.
#![allow(clippy::unwrap_used)]

use proptest::{prelude::*, sample::select};
use quorate_api::Extensible;
use quorate_model::{
    MemberState, Picture, PictureMember, PlanStep, Quorum, Role, TaskMember, TaskSnapshot,
};
use serde_json::{Value, json};

use super::*;

const HOSTS: [&str; 7] = [
    "h1",
    "h2",
    "h3",
    "h4",
    "h4.evil.example",
    "-oProxyCommand=id",
    "root@h2",
];
const JOIN: Action = Action::Join {
    peers: Vec::new(),
    is_name_chosen: false,
};

type Tasks = Vec<(&'static str, Action)>;

fn snapshot(id: &str) -> TaskSnapshot {
    TaskSnapshot {
        id: id.to_owned(),
        sha256: "ab".to_owned(),
        size_bytes: 1,
    }
}

fn rebuild(id: Option<&str>) -> Action {
    Action::Rebuild {
        snapshot: id.map(snapshot),
        peers: Vec::new(),
        revision_bump: None,
        version: None,
    }
}

fn switch_back() -> Action {
    Action::SwitchBack {
        to_before: "recovered-1".to_owned(),
    }
}

fn any_task() -> impl Strategy<Value = (&'static str, Action)> {
    let actions = vec![
        Action::KeepOff,
        Action::Retire,
        Action::Start,
        Action::Restart,
        Action::Reboot,
        Action::Empty,
        JOIN,
        rebuild(None),
        rebuild(Some("s1")),
        rebuild(Some("s2")),
        switch_back(),
        Action::WritePeers { id: "n".to_owned() },
        Action::Load {
            snapshot: snapshot("s2"),
            has_shamir_seal: true,
            cluster_id: None,
        },
    ];
    (select(&HOSTS[..]), select(actions))
}

/// A goal, its honest tasks, and all others that it allows; `*` is any host.
fn cases() -> Vec<(Goal, Tasks, Tasks)> {
    let case =
        |goal: Value, honest, others| (serde_json::from_value(goal).unwrap(), honest, others);
    vec![
        case(
            json!({"goal": "restart"}),
            vec![
                ("h1", Action::Restart),
                ("h2", Action::Restart),
                ("h3", Action::Restart),
            ],
            vec![("*", Action::Restart)],
        ),
        case(
            json!({"goal": "restart", "expect": "reboot"}),
            vec![("h1", Action::Reboot)],
            vec![("*", Action::Reboot)],
        ),
        case(
            json!({"goal": "replace", "member": "at-h2", "with": ["h4"]}),
            vec![("h4", JOIN), ("h2", Action::KeepOff)],
            vec![],
        ),
        case(
            json!({"goal": "replace", "member": "at-h2", "with": ["at-h2"]}),
            vec![("h2", JOIN)],
            vec![("h2", Action::KeepOff)],
        ),
        case(
            json!({"goal": "evacuate", "zone": "a", "with": ["n=https://h4:2380"]}),
            vec![("h4", JOIN)],
            vec![("*", Action::KeepOff)],
        ),
        case(
            json!({"goal": "recover", "from": "h1"}),
            vec![
                ("h2", Action::Retire),
                ("h1", Action::KeepOff),
                ("h1", rebuild(None)),
            ],
            vec![
                ("*", Action::Retire),
                ("h1", Action::Start),
                ("h1", Action::WritePeers { id: "n".to_owned() }),
            ],
        ),
        case(
            json!({"goal": "recover", "from_snapshot": "s1", "with": ["https://h4:2380"]}),
            vec![("h4", Action::KeepOff), ("h4", rebuild(Some("s1")))],
            vec![
                ("*", Action::Retire),
                ("h4", Action::Start),
                ("h4", Action::Empty),
            ],
        ),
        case(
            json!({"goal": "recover", "undo": "p0"}),
            vec![
                ("h1", Action::KeepOff),
                ("h1", switch_back()),
                ("h1", Action::Start),
            ],
            vec![
                ("*", Action::KeepOff),
                ("*", switch_back()),
                ("*", Action::Start),
            ],
        ),
    ]
}

fn plan(goal: &Goal, tasks: &Tasks, current: usize) -> PlanResponse {
    let picture = Picture {
        quorum: Quorum::default(),
        members: Vec::new(),
        leader: None,
    };
    let mut plan: PlanResponse = serde_json::from_value(json!({
        "id": "p1", "cluster": "blue", "goal": "defragment", "title": "", "state": "waiting", "next_steps": [],
        "steps": [], "digest": "", "checks": [], "notes": [], "before": picture, "after": picture,
        "lowest_tolerance": 0, "command": "", "reason": "", "is_withdrawn": false,
    }))
    .unwrap();
    plan.goal = Extensible::Known(goal.clone());
    for (position, (host, action)) in tasks.iter().enumerate() {
        let member = TaskMember {
            name: format!("at-{host}"),
            host: (*host).to_owned(),
            ..Default::default()
        };
        let mut step = PlanStep::new(Task::Check, 0);
        step.machine_task = Some(MachineTask::new("job", member, action.clone()));
        if position < current {
            step.state = PlanStepState::Done;
        }
        plan.steps.push(step.into());
    }
    plan.digest = digest_of(&plan).unwrap();
    plan
}

fn mutated(mut tasks: Tasks, (host, action): (&'static str, Action), how: u8, at: usize) -> Tasks {
    let at = at % tasks.len();
    match how {
        0 => tasks[at].0 = host,
        1 => tasks[at].1 = action,
        2 => tasks.insert(at, (host, action)),
        3 => tasks.push(tasks[at].clone()),
        _ => tasks.swap(0, at),
    }
    tasks
}

#[test]
fn honest_plans_run_in_order() {
    for (goal, tasks, _) in cases() {
        let mut admitted = admit("blue", &goal, &plan(&goal, &tasks, 0)).unwrap();
        for index in 0..tasks.len() {
            admitted.due(&plan(&goal, &tasks, index), index).unwrap();
            admitted.mark_done(index);
        }
        assert!(admit("green", &goal, &plan(&goal, &tasks, 0)).is_err());
    }
}

#[test]
fn growing_keeps_no_unnamed_member_off() {
    let goal = Goal::resize(4, vec!["h4".to_owned()]);
    assert!(admit("blue", &goal, &plan(&goal, &vec![("h4", JOIN)], 0)).is_ok());
    assert!(
        admit(
            "blue",
            &goal,
            &plan(&goal, &vec![("h4", JOIN), ("h1", Action::KeepOff)], 0)
        )
        .is_err()
    );
}

#[test]
fn new_node_may_not_have_the_id_of_a_member_that_stays() {
    let goal = Goal::resize(4, vec!["h4".to_owned()]);
    let mut sent = plan(&goal, &vec![("h4", JOIN)], 0);
    let member = |id: &str| PictureMember {
        id: id.into(),
        name: id.to_owned(),
        role: Role::Voter,
        state: MemberState::InStep,
        zone: None,
        changed: false,
        in_maintenance: false,
    };
    sent.before.members = ["stays", "leaves", "replaced"].map(member).to_vec();
    sent.after.members = ["stays", "replaced", "new"].map(member).to_vec();
    let mut removal = PlanStep::new(Task::Remove, 0);
    removal.member_id = Some("replaced".into());
    sent.steps.push(removal.into());
    let admitted = admit("blue", &goal, &sent).unwrap();
    let join = admitted.task(0).unwrap();
    assert!(admitted.displaces_member(join, "stays"));
    for id in ["leaves", "replaced", "new"] {
        assert!(!admitted.displaces_member(join, id), "{id}");
    }
}

#[test]
fn recovery_takes_only_the_typed_source() {
    let goal = |key: &str, source: &str| {
        serde_json::from_value(json!({"goal": "recover", key: source})).unwrap()
    };
    let sent = plan(
        &goal("from_snapshot", "s2"),
        &vec![("h1", rebuild(Some("s2")))],
        0,
    );
    assert!(admit("blue", &goal("from_snapshot", "latest"), &sent).is_ok());
    for (key, source) in [("from_snapshot", "s1"), ("from", "h1"), ("undo", "p0")] {
        assert!(admit("blue", &goal(key, source), &sent).is_err(), "{key}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn admitted_tasks_fit_the_typed_goal(
        (goal, honest, others) in select(cases()),
        edits in prop::collection::vec((any_task(), 0..5_u8, 0..6_usize), 1..3),
    ) {
        let tasks = edits.into_iter().fold(honest.clone(), |tasks, (task, how, at)| mutated(tasks, task, how, at));
        if admit("blue", &goal, &plan(&goal, &tasks, 0)).is_ok() {
            for (position, task) in tasks.iter().enumerate() {
                let is_allowed = honest.contains(task) || others.contains(task) || others.contains(&("*", task.1.clone()));
                prop_assert!(is_allowed && task.0.starts_with('h'), "{task:?}");
                prop_assert!(!tasks[..position].contains(task), "{task:?} twice");
            }
        }
    }

    #[test]
    fn tasks_cannot_change_under_their_digest(
        (goal, honest, _) in select(cases()),
        (task, how, at) in (any_task(), 0..5_u8, 0..6_usize),
    ) {
        let admitted = admit("blue", &goal, &plan(&goal, &honest, 0)).unwrap();
        let tasks = mutated(honest.clone(), task, how, at);
        let mut later = plan(&goal, &tasks, 0);
        prop_assert_eq!(admitted.due(&later, 0).is_ok(), tasks == honest);
        later.digest.clone_from(&admitted.digest);
        prop_assert_eq!(admitted.due(&later, 0).is_ok(), tasks == honest);
        prop_assert_eq!(admit_existing(&later).is_ok(), tasks == honest);
    }

    #[test]
    fn only_keeping_off_repeats_or_goes_back(
        (goal, tasks, _) in select(cases()),
        requests in prop::collection::vec(0..3_usize, 1..6),
    ) {
        let mut admitted = admit("blue", &goal, &plan(&goal, &tasks, 0)).unwrap();
        let mut highest = None;
        for index in requests.into_iter().map(|index| index % tasks.len()) {
            let stays_off = matches!(tasks[index], ("h2", Action::KeepOff | Action::Retire));
            let may_run = admitted.due(&plan(&goal, &tasks, index), index).is_ok();
            prop_assert_eq!(may_run, stays_off || Some(index) > highest);
            if may_run {
                admitted.mark_done(index);
                highest = highest.max(Some(index));
            }
        }
    }
}

#[test]
fn pods_must_fit_the_typed_goal() {
    let set = StatefulSet {
        namespace: "prod".to_owned(),
        name: "bao".to_owned(),
    };
    let resize = Goal::resize(3, Vec::new());
    let replace = Goal::Replace {
        member: "bao-1".to_owned(),
        with: Vec::new(),
    };
    let scale_down = || Action::ScaleDown { last: 4 };
    for (goal, task, fits) in [
        (&resize, ("bao-3", scale_down()), true),
        (&resize, ("bao-2", JOIN), true),
        (&replace, ("bao-1", JOIN), true),
        (&resize, ("bao-2", scale_down()), false),
        (&resize, ("bao-3", JOIN), false),
        (&resize, ("other-1", JOIN), false),
        (&resize, ("bao-2", Action::KeepOff), false),
        (&replace, ("bao-1", Action::KeepOff), false),
        (&replace, ("bao-1", scale_down()), false),
        (&replace, ("bao-0", JOIN), false),
    ] {
        let mut plan = plan(goal, &vec![task.clone()], 0);
        plan.steps[0].machine_task.as_mut().unwrap().identity = Some(Default::default());
        plan.digest = digest_of(&plan).unwrap();
        let is_admitted = |set| {
            admit("blue", goal, &plan)
                .and_then(|admitted| admitted.require_pods_of(set))
                .is_ok()
        };
        assert_eq!(is_admitted(Some(&set)), fits, "{task:?}");
        assert!(
            !is_admitted(None),
            "a machine has passed for a pod: {task:?}"
        );
    }
}
