//! Single decisions. `tests/plans/year.rs` checks what they add up to.
#![allow(clippy::unwrap_used, clippy::panic)]

use quorate_model::{Answer, Note, PolicyPause, Role, Verb};

use super::*;
use crate::test_cluster::TestCluster;

mod open_plan;

const MINUTE: u64 = 60_000;

struct Case {
    cluster: TestCluster,
    policy: Policy,
    watch: Watch,
    restraint: Restraint,
    own_plan: Option<Plan>,
    other_repairs: usize,
    reads: Vec<(&'static str, u64)>,
    can_demote: bool,
}

impl Case {
    /// One letter for the zone of each voter, then of each learner. They are `n1`, `n2` and so on.
    fn new(voters: &str, learners: &str) -> Self {
        let mut cluster = TestCluster::voters(u32::try_from(voters.len()).unwrap());
        for (at, zone) in voters.chars().chain(learners.chars()).enumerate() {
            let id = format!("n{}", at + 1);
            if at >= voters.len() {
                cluster = cluster.learner(&id);
            }
            cluster = cluster.zone(&id, &zone.to_string());
        }
        Self {
            cluster,
            policy: Policy::new(PolicyMode::Automatic),
            watch: Watch::default(),
            restraint: Restraint::default(),
            own_plan: None,
            other_repairs: 0,
            reads: Vec::new(),
            can_demote: true,
        }
    }

    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    fn staged(mut self, change: impl FnOnce(TestCluster) -> TestCluster) -> Self {
        self.cluster = change(self.cluster);
        self
    }

    fn failed(mut self, id: &str) -> Self {
        self.cluster.progress.entry(id.into()).or_default().is_lost = true;
        self.staged(|cluster| cluster.silent(id))
    }

    fn returned(mut self, id: &str) -> Self {
        self.cluster.progress.clear();
        let mut report = self.cluster.nodes[&"n2".into()].clone();
        (report.id, report.answer) = (id.into(), Answer::Answered);
        self.cluster.nodes.insert(id.into(), report);
        self
    }

    fn view(&self) -> ClusterView {
        let mut view = self.cluster.clone().view();
        for member in &mut view.members {
            let reads = self.reads.iter().find(|(id, _)| *id == member.name);
            member.reads_per_second = Some(reads.map_or(0, |(_, rate)| *rate));
            member.requests_per_second = member.reads_per_second;
        }
        view.capabilities
            .retain(|capability| self.can_demote || capability.action != Verb::Demote);
        view
    }

    /// Polls every ten seconds for this time.
    fn after(mut self, milliseconds: u64) -> Self {
        for number in 0..=milliseconds / 10_000 {
            self.cluster = self.cluster.later(number.min(1) * 10_000).poll();
            self.watch.observe(&[self.view()], self.cluster.at);
        }
        self
    }

    fn decision(&self) -> PolicyDecision {
        let view = self.view();
        let situation = PolicySituation {
            policy: &self.policy,
            registration: &self.cluster.registration(),
            cluster: &view,
            group_table: None,
            views: std::slice::from_ref(&view),
            watch: &self.watch,
            restraint: &self.restraint,
            new_nodes: &[],
            own_plan: self.own_plan.as_ref(),
            other_repairs: self.other_repairs,
        };
        decide(&situation, self.cluster.at)
    }

    fn plan(&self) -> Plan {
        match self.decision() {
            PolicyDecision {
                order: Some(Order::Submit(plan)),
                ..
            } => *plan,
            other => panic!("{}", other.status.sentence),
        }
    }

    /// "Demote n3, Promote n4", or the state if there is no plan.
    fn outcome(&self) -> String {
        if self.decision().order.is_none() {
            return format!("{:?}", self.decision().status.state);
        }
        let steps = self.plan().steps.into_iter();
        let steps =
            steps.map(|step| format!("{:?} {}", step.task, step.member.unwrap_or_default()));
        steps.collect::<Vec<_>>().join(", ")
    }

    fn with_ended(mut self, plan: Plan, state: PlanState) -> Self {
        let id = self.restraint.past.len().to_string();
        let ended_at = Some(self.cluster.at);
        self.restraint.add(
            &Plan {
                id,
                state,
                ended_at,
                ..plan
            },
            &self.policy,
        );
        self
    }
}

fn due() -> Case {
    Case::new("abc", "bc").failed("n3").after(10 * MINUTE)
}

#[test]
fn failed_voter_is_replaced_from_its_zone() {
    let case = Case::new("abc", "dc")
        .failed("n3")
        .after(10 * MINUTE - 10_000);
    let status = case.decision().status;
    assert_eq!(
        status.until,
        Some(case.cluster.at.plus_ms(10_000)),
        "{}",
        status.sentence
    );
    assert_eq!(case.after(10_000).outcome(), "Demote n3, Promote n5");
}

#[test]
fn failed_voter_is_removed_without_demotion() {
    assert_eq!(
        due().with(|case| case.can_demote = false).outcome(),
        "Remove n3, Promote n5"
    );
}

#[test]
fn least_loaded_of_equal_learners_gets_the_vote() {
    let case = Case::new("abc", "cc").with(|case| case.reads = vec![("n4", 9), ("n5", 3)]);
    assert_eq!(
        case.failed("n3").after(10 * MINUTE).outcome(),
        "Demote n3, Promote n5"
    );
}

#[test]
fn voter_that_only_quorate_misses_stays() {
    let case = Case::new("abc", "c").staged(|cluster| cluster.silent("n3"));
    assert_eq!(case.after(60 * MINUTE).outcome(), "Waiting");
}

#[test]
fn return_or_gap_restarts_the_wait() {
    let almost = || Case::new("abc", "c").failed("n3").after(9 * MINUTE);
    let flapped = almost().returned("n3").after(10_000).failed("n3");
    let unobserved = almost().staged(|cluster| cluster.later(2 * MINUTE));
    for case in [flapped, unobserved] {
        let case = case.after(9 * MINUTE);
        assert_eq!(case.outcome(), "Waiting");
        assert_eq!(case.after(MINUTE).outcome(), "Demote n3, Promote n4");
    }
}

#[test]
fn voters_that_fail_together_share_one_plan() {
    let case = Case::new("abbcc", "ab")
        .failed("n4")
        .after(10_000)
        .failed("n5")
        .after(10 * MINUTE - 10_000);
    assert_eq!(case.outcome(), "Waiting");
    assert_eq!(
        case.after(10_000).outcome(),
        "Demote n4, Demote n5, Promote n6, Promote n7"
    );
}

#[test]
fn failed_voter_without_learner_stays_unless_three_remain() {
    for (voters, expected) in [("abc", "Blocked"), ("abcab", "Remove n3")] {
        let case =
            Case::new(voters, "").with(|case| case.policy.remove_after_ms = Some(20 * MINUTE));
        let case = case.failed("n3").after(10 * MINUTE);
        assert_eq!(case.outcome(), "Blocked");
        assert_eq!(case.after(10 * MINUTE).outcome(), expected);
    }
}

#[test]
fn removal_is_left_to_autopilot() {
    let case = || {
        Case::new("abc", "a")
            .with(|case| case.policy.remove_after_ms = Some(MINUTE))
            .failed("n4")
    };
    assert_eq!(case().after(MINUTE).outcome(), "Remove n4");
    let note = Note::RemovesSilentMembers {
        after_ms: 60 * MINUTE,
    };
    assert_eq!(
        case()
            .staged(|cluster| cluster.note(note))
            .after(MINUTE)
            .outcome(),
        "Satisfied"
    );
}

#[test]
fn number_and_spread_of_voters_are_restored() {
    for (voters, learners, wanted, expected) in [
        ("a", "b", 3, "Blocked"),
        ("a", "abc", 3, "Promote n3, Promote n4"),
        // Four voters would not survive the loss of a.
        ("abc", "a", 5, "Blocked"),
        ("abc", "d", 5, "Promote n4"),
        ("aabbc", "", 3, "Demote n4, Demote n2"),
        (
            "aaa",
            "bc",
            3,
            "Promote n4, Demote n3, Promote n5, Demote n2",
        ),
        ("aab", "b", 3, "Satisfied"),
    ] {
        let case = Case::new(voters, learners)
            .with(|case| (case.policy.voters, case.policy.spread) = (Some(wanted), true));
        assert_eq!(
            case.after(10 * MINUTE).outcome(),
            expected,
            "{voters} {learners}"
        );
    }
}

#[test]
fn working_voter_is_never_removed() {
    let case = Case::new("abcab", "")
        .with(|case| (case.policy.voters, case.can_demote) = (Some(3), false));
    assert_eq!(case.after(10 * MINUTE).outcome(), "Blocked");
}

fn loaded(learner: &str, busy: &'static str) -> Case {
    let case = Case::new("abc", learner)
        .with(|case| (case.policy.unload_voters, case.reads) = (true, vec![(busy, 300)]));
    case.after(10 * MINUTE)
}

#[test]
fn busy_voter_swaps_only_if_zones_stay_safe() {
    assert_eq!(loaded("c", "n3").outcome(), "Promote n4, Demote n3");
    assert_eq!(loaded("b", "n3").outcome(), "Satisfied");
    assert_eq!(loaded("a", "n1").outcome(), "Satisfied");
}

#[test]
fn swap_is_not_undone_when_load_follows() {
    let case = loaded("c", "n3");
    let plan = case.plan();
    let case = case
        .with_ended(plan, PlanState::Succeeded)
        .with(|case| case.reads = vec![("n4", 300)]);
    let case = case.staged(|cluster| {
        cluster
            .member("n3", |member| member.role = Role::Learner)
            .member("n4", |member| member.role = Role::Voter)
    });
    assert_eq!(case.after(120 * MINUTE).outcome(), "Satisfied");
}

#[test]
fn nothing_starts_while_anything_holds_it() {
    let pause = PolicyPause {
        by: "operator-7".to_owned(),
        reason: None,
        is_for_all: true,
    };
    let split = Note::TwoClusters {
        addresses: vec!["x".to_owned(), "y".to_owned()],
    };
    for (case, expected) in [
        (
            due().with(|case| case.restraint.pause = Some(pause)),
            "Paused",
        ),
        (
            due().with(|case| case.other_repairs = MAX_REPAIRS),
            "Blocked",
        ),
        (
            due().staged(|cluster| cluster.in_maintenance("n4")),
            "Waiting",
        ),
        (
            due()
                .staged(|cluster| cluster.in_maintenance("n4"))
                .after(11 * MINUTE),
            "Blocked",
        ),
        (
            due().staged(|cluster| cluster.with_pending_role("n4", Role::Voter)),
            "Waiting",
        ),
        (due().staged(|cluster| cluster.note(split)), "Waiting"),
        (due().staged(|cluster| cluster.silent("n1")), "Waiting"),
        (due().staged(TestCluster::running), "Waiting"),
        (due().staged(TestCluster::read_only), "Waiting"),
    ] {
        assert_eq!(
            case.outcome(),
            expected,
            "{}",
            case.decision().status.sentence
        );
    }
}

#[test]
fn repairs_wait_after_repairs_and_stopped_plans() {
    let repair = due().plan();
    let with_goal = |goal| Plan {
        goal,
        ..repair.clone()
    };
    let with_purpose = |purpose| {
        with_goal(Goal::Reshape {
            shape: Reshape {
                purpose,
                ..Reshape::default()
            },
        })
    };
    for (plan, state, waits) in [
        (repair.clone(), PlanState::Succeeded, true),
        (repair.clone(), PlanState::Cancelled, true),
        (
            Plan {
                is_withdrawn: true,
                ..repair.clone()
            },
            PlanState::Cancelled,
            false,
        ),
        (with_goal(Goal::restart(None)), PlanState::Stopped, true),
        (with_goal(Goal::restart(None)), PlanState::Succeeded, false),
        (with_goal(Goal::Defragment), PlanState::Stopped, false),
        (with_purpose(Purpose::Join), PlanState::Stopped, false),
        (with_purpose(Purpose::Lead), PlanState::Succeeded, false),
    ] {
        let case = || due().with_ended(plan.clone(), state);
        let almost = case().after(59 * MINUTE);
        assert_eq!(
            almost.decision().status.can_resume,
            waits,
            "{:?} {state:?}",
            plan.goal
        );
        almost.after(MINUTE).plan();
        case()
            .with(|case| {
                case.restraint.resumed = case.restraint.waiting(&case.policy, case.cluster.at)
            })
            .plan();
    }
}

#[test]
fn leadership_moves_three_times_an_hour() {
    let mut case = Case::new("abc", "")
        .with(|case| case.policy.leader_zones = vec!["c".to_owned()])
        .after(MINUTE);
    for _ in 0..3 {
        let plan = case.plan();
        assert_eq!(plan.after.leader, Some("n3".into()));
        case = case.with_ended(plan, PlanState::Succeeded).after(MINUTE);
    }
    assert_eq!(case.outcome(), "Waiting");
    case.after(57 * MINUTE).plan();
}

#[test]
fn proposal_lasts_until_the_voter_returns() {
    let case = Case::new("abc", "cc").failed("n3").after(10 * MINUTE);
    let plan = case.plan();
    let case = case.with(|case| case.policy.mode = PolicyMode::Propose);
    // Without the proposal, the other learner would now be chosen.
    let case = case.with(|case| (case.own_plan, case.reads) = (Some(plan), vec![("n4", 9)]));
    assert_eq!(case.outcome(), "Proposed");
    let order = case.returned("n3").after(MINUTE).decision().order;
    assert!(matches!(order, Some(Order::Withdraw(_))), "{order:?}");
}

#[test]
fn interrupted_repair_does_not_shrink_the_cluster() {
    let case = due().with_ended(due().plan(), PlanState::Stopped);
    let case = case.staged(|cluster| cluster.member("n3", |member| member.role = Role::Learner));
    assert_eq!(case.after(60 * MINUTE).outcome(), "Promote n5");
}

#[test]
fn withdrawn_proposal_does_not_return_at_once() {
    let case = Case::new("abc", "")
        .with(|case| case.policy.leader_zones = vec!["c".to_owned()])
        .after(MINUTE);
    let plan = Plan {
        is_withdrawn: true,
        ..case.plan()
    };
    let case = case
        .with_ended(plan, PlanState::Cancelled)
        .after(9 * MINUTE);
    assert_eq!(case.outcome(), "Waiting");
    case.after(MINUTE).plan();
}
