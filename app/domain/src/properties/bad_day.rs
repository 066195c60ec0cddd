//! Several faults at once, on every backend. What is dangerous follows from the staged faults, not
//! from the issues.

use std::collections::BTreeSet;

use proptest::prelude::*;
use quorate_model::{
    Action, Answer, ClusterView, Hazard, IssueCode, Kind, LeadingNode, Level, LogPosition,
    MemberId, Note, ReasonCode, ResponseStatus, Role, StoreSize, Verb, Verdict,
};

use super::{configuration, name, permitted};
use crate::{
    rules::{planning::change::prepare, preflight},
    test_cluster::TestCluster,
};

/// Faults of one member, or of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Down,
    Sealed,
    Empty,
    CutOff,
    Lagging,
    NotServing,
    Damaged,
    LoopbackAddress,
    OldVersion,
    OtherMembership,
    WrongClock,
    FullStore,
    AnonymousAlarm,
    UnknownError,
    WentBack,
    Split,
}

const FAULTS: [Fault; 16] = {
    use Fault::*;
    [
        Down,
        Sealed,
        Empty,
        CutOff,
        Lagging,
        NotServing,
        Damaged,
        LoopbackAddress,
        OldVersion,
        OtherMembership,
        WrongClock,
        FullStore,
        AnonymousAlarm,
        UnknownError,
        WentBack,
        Split,
    ]
};

/// `n1` leads, if it can.
#[derive(Clone, Debug)]
struct Day {
    kind: Kind,
    voters: usize,
    has_learner: bool,
    /// With the number of the member, from 0.
    faults: Vec<(Fault, usize)>,
}

fn day() -> impl Strategy<Value = Day> {
    let faults = prop::collection::vec((prop::sample::select(&FAULTS), 0_usize..6), 0..4);
    let kind = prop::sample::select(&Kind::ALL);
    (kind, 1_usize..6, any::<bool>(), faults).prop_map(|(kind, voters, has_learner, faults)| {
        let members = voters + usize::from(has_learner);
        let faults = faults.into_iter().map(|(fault, at)| (fault, at % members));
        let mut day = Day {
            kind,
            voters,
            has_learner,
            faults: Vec::new(),
        };
        day.faults = faults
            .filter(|(fault, at)| day.is_possible(*fault, *at))
            .collect();
        day
    })
}

impl Day {
    fn members(&self) -> usize {
        self.voters + usize::from(self.has_learner)
    }

    fn is_possible(&self, fault: Fault, at: usize) -> bool {
        match fault {
            Fault::Damaged | Fault::FullStore | Fault::AnonymousAlarm => self.kind == Kind::Etcd,
            Fault::Sealed => self.kind.membership_rules().join.may_need_unseal(),
            Fault::CutOff | Fault::Lagging | Fault::OtherMembership => at > 0,
            Fault::LoopbackAddress => self.members() > 3 || (self.members() > 1 && at == 0),
            _ => true,
        }
    }

    fn has(&self, fault: Fault) -> bool {
        self.faults.iter().any(|(other, _)| *other == fault)
    }

    fn has_at(&self, faults: &[Fault], id: &MemberId) -> bool {
        self.faults
            .iter()
            .any(|(fault, at)| faults.contains(fault) && name(*at) == id.as_str())
    }

    /// After the faults have lasted for some polls.
    fn view(&self) -> ClusterView {
        let mut cluster = TestCluster::voters(u32::try_from(self.voters).expect("small"));
        if self.has_learner {
            cluster = cluster.with(&name(self.voters), Role::Learner);
        }
        cluster.kind = self.kind;
        cluster.choosable = !self.kind.membership_rules().learners.has_autopilot();
        for at in 0..self.members() {
            cluster = cluster
                .indexes(&name(at), 9_000, 9_000)
                .says(&name(at), |says| {
                    says.version = Some("3.6.1".to_owned());
                });
        }
        // A member that does not answer reports nothing else.
        let is_away = |fault| matches!(fault, Fault::Down | Fault::Sealed | Fault::Empty);
        let mut faults = self.faults.clone();
        faults.sort_by_key(|(fault, _)| is_away(*fault));
        let stage = |cluster, (fault, at)| stage(cluster, fault, &name(at));
        let cluster = faults.into_iter().fold(cluster, stage);
        (0..6)
            .fold(cluster, |cluster, _| cluster.poll().later(4_000))
            .view()
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions = vec![
            Action::AddLearner {
                address: "http://new:1".to_owned(),
                member: None,
            },
            Action::Transfer { member: None },
            Action::Snapshot,
            Action::CheckIntegrity,
            Action::Compact,
            Action::Disarm,
            Action::AcceptCluster,
        ];
        for member in (0..self.members()).map(|at| MemberId::from(name(at))) {
            let id = || member.clone();
            actions.extend([
                Action::Promote { member: id() },
                Action::Demote { member: id() },
                Action::Remove { member: id() },
                Action::Defragment { member: id() },
                Action::Transfer { member: Some(id()) },
            ]);
        }
        actions
    }
}

fn stage(mut cluster: TestCluster, fault: Fault, id: &str) -> TestCluster {
    let alarm = |member: Option<&str>| Note::Alarm {
        member: member.map(MemberId::from),
        alarm: "CORRUPT".to_owned(),
    };
    match fault {
        Fault::Down => cluster.silent(id),
        Fault::Sealed => cluster.answer(id, Answer::Sealed),
        Fault::Empty => cluster.answer(id, Answer::NotStarted),
        Fault::CutOff => cluster.names(id, None),
        Fault::Lagging => cluster.indexes(id, 9_000, 100),
        Fault::NotServing => cluster.response(id, |response| {
            response.status = Some(ResponseStatus::NotServing);
            response.restriction = Some("its audit log fails".to_owned());
        }),
        Fault::Damaged => cluster.note(alarm(Some(id))),
        Fault::LoopbackAddress => {
            cluster.member(id, |member| member.address = format!("127.0.0.1:{id}"))
        }
        Fault::OldVersion => cluster.says(id, |says| says.version = Some("3.5.9".to_owned())),
        Fault::OtherMembership => cluster.note(Note::ViewsDiffer {
            members: vec![id.into()],
        }),
        Fault::WrongClock => {
            cluster.response(id, |response| response.clock_offset_ms = Some(60_000))
        }
        Fault::FullStore => cluster.says(id, |says| {
            says.store = Some(StoreSize {
                bytes: 850,
                bytes_in_use: 100,
                quota_bytes: 1_000,
            });
        }),
        Fault::AnonymousAlarm => cluster.note(alarm(None)),
        Fault::UnknownError => cluster.note(Note::BackendError {
            member: Some(id.into()),
            text: "the flux is low".to_owned(),
        }),
        Fault::WentBack => {
            cluster.memory.lineage.highest = Some(LogPosition {
                at: cluster.at,
                term: None,
                index: Some(50_000),
                revision: None,
            });
            cluster
        }
        Fault::Split => {
            let side = |address: &str| LeadingNode {
                address: address.to_owned(),
                cluster_id: None,
                member: cluster.members[0].clone(),
                voters: vec!["n1".into()],
                index: None,
            };
            let leaders = vec![side("http://a:1"), side("http://b:1")];
            cluster.note(Note::SeveralLeaders { leaders })
        }
    }
}

/// The members that would not be fit to lead or to vote.
const UNFIT: [Fault; 8] = [
    Fault::Down,
    Fault::Sealed,
    Fault::Empty,
    Fault::CutOff,
    Fault::Lagging,
    Fault::NotServing,
    Fault::Damaged,
    Fault::LoopbackAddress,
];

/// Why a permitted action is wrong on this day, if it is.
fn contradiction(day: &Day, view: &ClusterView, action: &Action) -> Option<&'static str> {
    let leader = MemberId::from("n1");
    let voters = || (0..day.voters).map(|at| MemberId::from(name(at)));
    let damaged = voters()
        .filter(|id| day.has_at(&[Fault::Damaged], id))
        .count();
    // If most members are named, the alarm does not show whose data is wrong.
    let is_damage_known = damaged * 2 < day.voters;
    let is_damaged = |id: &MemberId| is_damage_known && day.has_at(&[Fault::Damaged], id);
    let is_unfit = |id: &MemberId| {
        let mut others = UNFIT.into_iter().filter(|fault| *fault != Fault::Damaged);
        is_damaged(id) || others.any(|fault| day.has_at(&[fault], id))
    };
    let is_older = |id: &MemberId| {
        let is_old = |id| day.has_at(&[Fault::OldVersion], id);
        is_old(id) && !is_old(&leader) && !is_damaged(&leader)
    };
    match action {
        _ if day.has(Fault::Split) => Some("two sides take writes"),
        Action::Transfer { .. } if day.has_at(&[Fault::LoopbackAddress], &leader) => {
            Some("the next leader dials itself")
        }
        Action::Transfer { member: Some(id) } if is_older(id) => Some("an older version leads"),
        Action::Transfer { member: Some(id) } | Action::Promote { member: id } if is_unfit(id) => {
            Some("the member is unfit")
        }
        Action::AddLearner { .. } if is_damaged(&leader) => Some("it copies damaged data"),
        Action::Disarm if is_damage_known && day.has(Fault::Damaged) => Some("the damage remains"),
        Action::Snapshot => {
            let address = prepare(view, action).step.address;
            let source = view
                .members
                .iter()
                .find(|member| Some(&member.address) == address.as_ref());
            let is_doubtful = day.has(Fault::AnonymousAlarm) && !day.has(Fault::Damaged);
            let is_wrong = source.is_none_or(|member| day.has_at(&[Fault::Damaged], &member.id));
            (is_doubtful || is_wrong).then_some("the snapshot may be damaged")
        }
        Action::Remove { member } | Action::Demote { member } => {
            let works = |id: &MemberId| {
                let away = [Fault::Down, Fault::Sealed, Fault::Empty, Fault::CutOff];
                !day.has_at(&away, id)
            };
            let left: Vec<MemberId> = voters().filter(|id| id != member).collect();
            let working = left.iter().filter(|id| works(id)).count();
            (working * 2 <= left.len()).then_some("the majority is lost")
        }
        _ => None,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: super::cases(3_000), ..configuration() })]

    #[test]
    fn no_allowed_action_contradicts_a_fault(day in day()) {
        let view = day.view();
        for action in day.actions().iter().filter(|action| permitted(&view, action)) {
            prop_assert_eq!(contradiction(&day, &view, action), None, "{:?}", action);
        }
    }

    #[test]
    fn first_offered_change_passes_its_preview(day in day()) {
        let view = day.view();
        for issue in &view.issues {
            let first = issue.next_steps.iter().find_map(|step| step.action.as_ref());
            prop_assert!(first.is_none_or(|action| permitted(&view, action)), "{issue:?}");
        }
    }

    /// Until a member is removed, the changes only move leadership and free space.
    #[test]
    fn later_offered_change_waits_only_for_earlier_ones(day in day()) {
        let view = day.view();
        for issue in &view.issues {
            for action in issue.next_steps.iter().flat_map(|step| &step.action) {
                let checks = preflight::check(&view, action);
                let mut refusals = checks.iter().filter(|check| check.level == Level::Refuse);
                let passing = [ReasonCode::IsLeader, ReasonCode::StoreFull];
                prop_assert!(refusals.all(|check| passing.contains(&check.code)), "{issue:?}");
                if action.verb() == Verb::Remove {
                    break;
                }
            }
        }
    }

    /// Leaving out a refused step must not become a way to pass the tests above.
    #[test]
    fn single_fault_of_healthy_cluster_has_working_advice(mut day in day()) {
        day.faults.truncate(1);
        day.voters = day.voters.max(3);
        for issue in day.view().issues {
            let hint = issue.hint.clone().unwrap_or_default();
            let is_disarm = hint.contains("Disarm the alarm") && day.has(Fault::AnonymousAlarm);
            prop_assert!(is_disarm || !hint.contains("not possible now"), "{issue:?}");
        }
    }

    #[test]
    fn no_refusal_asks_to_start_responding_member(day in day()) {
        let view = day.view();
        let responds = |id: &&MemberId| !day.has_at(&[Fault::Down], id);
        let responding: Vec<_> = view.members.iter().map(|member| &member.id).filter(responds).collect();
        for check in day.actions().iter().flat_map(|action| preflight::check(&view, action)) {
            for sentence in check.text.split(". ").filter(|sentence| sentence.starts_with("Start ")) {
                let is_named = responding.iter().any(|id| sentence.contains(id.as_str()));
                prop_assert!(!is_named, "{}", check.text);
            }
        }
    }

    #[test]
    fn verdict_is_ok_only_without_serious_fault(day in day()) {
        let is_minor = |(fault, at): &(Fault, usize)| {
            *fault == Fault::OldVersion || (*fault == Fault::Lagging && *at >= day.voters)
        };
        let is_serious = !day.faults.iter().all(is_minor);
        prop_assert!(!is_serious || day.view().verdict != Verdict::Ok);
    }
}

#[test]
fn faults_cover_every_verb_and_most_hazards() {
    let mut verbs = BTreeSet::new();
    let mut hazards = Vec::new();
    for (fault, at) in FAULTS
        .into_iter()
        .flat_map(|fault| [(fault, 0), (fault, 1)])
    {
        let day = Day {
            kind: Kind::Etcd,
            voters: 3,
            has_learner: true,
            faults: vec![(fault, at)],
        };
        let view = day.view();
        let allowed = day
            .actions()
            .into_iter()
            .filter(|action| permitted(&view, action));
        verbs.extend(allowed.map(|action| action.verb()));
        hazards.extend(
            view.issues
                .iter()
                .filter_map(|issue| Some(issue.restriction.as_ref()?.hazard)),
        );
    }
    // Only OpenZiti checks integrity, and only a plan recovers.
    let missing = Verb::ALL.into_iter().filter(|verb| !verbs.contains(verb));
    assert!(
        missing.eq([Verb::CheckIntegrity, Verb::Recover]),
        "{verbs:?}"
    );
    for code in [IssueCode::DataDiffers, IssueCode::ClusterSplit] {
        assert!(hazards.contains(&code.hazard().expect("a hazard")));
    }
    assert!(hazards.contains(&Hazard::LostWrites) && hazards.contains(&Hazard::UnusableAddress));
}
