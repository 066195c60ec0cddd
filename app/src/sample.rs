//! A cluster for testing views: five voters, two learners; one voter lags, one is silent.

#![allow(clippy::unwrap_used, reason = "only tests use it")]

use quorate_model::{
    AccessRole, Action, ActionVerdict, AuthMethod, ClusterName, ClusterSummary, ClusterView,
    Evidence, Grant, Issue, IssueCode, Kind, LagSource, Leader, LeaderStatus, Level, MemberId,
    MemberState, MemberView, NextStep, Participation, Quorum, Readiness, Reads, ReasonCode,
    Revision, Role, Severity, SnapshotStatus, Term, Thresholds, Timestamp, Verb, Verdict, Zone,
};

use crate::{components::ring::ring_members, session::UserSession};

pub fn now() -> Timestamp {
    Timestamp::parse("2026-11-21T14:02:52Z").unwrap()
}

fn allowed(action: Verb) -> ActionVerdict {
    ActionVerdict {
        action,
        verdict: Level::Allow,
        reasons: Vec::new(),
        text: None,
    }
}

fn refused(action: Verb, code: ReasonCode, text: &str) -> ActionVerdict {
    let text = Some(text.to_owned());
    ActionVerdict {
        action,
        verdict: Level::Refuse,
        reasons: vec![code],
        text,
    }
}

pub fn member(id: &str, role: Role, state: MemberState, lag: u64) -> MemberView {
    let answering = state != MemberState::Unreachable;
    let first = if role.votes() {
        Verb::Demote
    } else {
        Verb::Promote
    };
    let promote = if lag > 100 && !role.votes() {
        refused(
            first,
            ReasonCode::TooFarBehind,
            "Lag: 52,114 entries. The limit is 100.",
        )
    } else {
        allowed(first)
    };
    MemberView {
        id: MemberId::from(id),
        name: id.to_owned(),
        address: format!("{id}.example:8201"),
        api_address: Some(format!("https://{id}.example:8200")),
        host_names: Vec::new(),
        zone: Some(id.trim_start_matches("bao-").to_owned()),
        role,
        wanted_role: None,
        state,
        state_text: (!answering).then(|| "connection refused".to_owned()),
        maintenance: None,
        response: None,
        term: Some(Term(41)),
        last_index: Some(1_284_903),
        applied_index: Some(1_284_903 - lag),
        lag: answering.then_some(lag),
        lag_source: Some(LagSource::Own),
        last_contact_ms: Some(90),
        age_ms: Some(if answering { 412 } else { 41_000 }),
        answering,
        is_lost: !answering,
        cannot_reach: None,
        unseal: None,
        requests_per_second: None,
        reads_per_second: None,
        store_full: false,
        store: None,
        participation: Participation {
            counts: answering,
            reason: None,
            evidence: answering.then_some(Evidence::FollowsLeader),
            evidence_age_ms: answering.then_some(412),
            configured_address: format!("{id}.example:8201"),
            running_address: None,
        },
        readiness: Readiness::Ready,
        reads: Reads::Linearizable,
        names_leader: answering.then(|| MemberId::from("bao-eu1-a")),
        claims_leadership: id == "bao-eu1-a",
        instance: Some("5b1c9a40".to_owned()),
        version: answering.then(|| "2.7.2".to_owned()),
        issues: Vec::new(),
        actions: vec![
            promote,
            refused(
                Verb::Transfer,
                ReasonCode::TargetCannotBeChosen,
                "OpenBao chooses the next leader itself.",
            ),
            allowed(Verb::Remove),
        ],
        lag_history: (0..90)
            .map(|i| lag / 2 + (i * 37 % 11) * (lag / 20 + 1))
            .collect(),
        restarted_ms: None,
    }
}

pub fn view() -> ClusterView {
    use MemberState::{CatchingUp, InStep, Unreachable};
    let mut leader = member("bao-eu1-a", Role::Voter, InStep, 0);
    leader.actions = vec![
        allowed(Verb::Transfer),
        refused(
            Verb::Demote,
            ReasonCode::IsLeader,
            "It leads; transfer leadership first.",
        ),
        refused(
            Verb::Remove,
            ReasonCode::IsLeader,
            "It leads; transfer leadership first.",
        ),
    ];
    let members = vec![
        leader,
        member("bao-eu1-b", Role::Voter, InStep, 0),
        member("bao-eu1-c", Role::Voter, InStep, 2),
        member("bao-eu2-a", Role::Voter, CatchingUp, 1_870),
        member("bao-eu2-b", Role::Voter, Unreachable, 3_463),
        member("bao-us1-a", Role::Learner, InStep, 14),
        member("bao-us1-b", Role::Learner, CatchingUp, 52_114),
    ];
    let id = MemberId::from;
    let voters = [
        "bao-eu1-a",
        "bao-eu1-b",
        "bao-eu1-c",
        "bao-eu2-a",
        "bao-eu2-b",
    ]
    .map(id)
    .to_vec();
    let zone = |member: &MemberView| Zone {
        name: member.zone.clone().unwrap(),
        voters: member.votes().into(),
        learners: (!member.votes()).into(),
        survives_loss: !member.claims_leadership,
        survives_loss_after_promotions: !member.claims_leadership,
    };
    let zones = members.iter().map(zone).collect();
    ClusterView {
        name: ClusterName::from("vault-eu"),
        kind: Kind::Openbao,
        title: "OpenBao 2.7.2".to_owned(),
        version: Some("2.7.2".to_owned()),
        tags: vec!["prod".to_owned()],
        revision: Some(Revision::from("a91f03c2b4d5e6f7")),
        observed_at: Some(now().minus_ms(412)),
        age_ms: Some(412),
        sentence: "Tolerates 1 more failure. 4 of 5 voters are replicating.".to_owned(),
        leader_sentence: "bao-eu1-a has been the leader for 3 d 4 h.".to_owned(),
        verdict: Verdict::AtRisk,
        leader: Leader {
            status: LeaderStatus::Agreed,
            member: Some(id("bao-eu1-a")),
            term: Some(Term(41)),
            votes: [(id("bao-eu1-a"), voters[..4].to_vec())].into(),
            since: Some(now().minus_ms(273_600_000)),
        },
        quorum: Quorum {
            voters: 5,
            answering: 4,
            participating: 4,
            majority: 3,
            tolerates: Some(1),
            configs: vec![voters],
        },
        members,
        issues: vec![
            Issue {
                code: IssueCode::MemberUnreachable,
                member: Some(id("bao-eu2-b")),
                since: now().minus_ms(41_000),
                muted: false,
                severity: Severity::Warning,
                text: "bao-eu2-b is unreachable. No response for 41 s: connection refused."
                    .to_owned(),
                hint: Some("If bao-eu2-b does not come back, remove it.".to_owned()),
                restriction: None,
                host: None,
                has_leader_contact: false,
                next_steps: vec![NextStep::change(
                    "If bao-eu2-b does not come back, remove it.",
                    Action::Remove {
                        member: id("bao-eu2-b"),
                    },
                )],
            },
            Issue {
                code: IssueCode::MemberLagging,
                member: Some(id("bao-eu2-a")),
                since: now().minus_ms(61_000),
                muted: false,
                severity: Severity::Warning,
                text: "bao-eu2-a is catching up. Lag: 1,870 entries.".to_owned(),
                hint: Some("Check whether its disk or network is slow.".to_owned()),
                restriction: None,
                host: None,
                has_leader_contact: false,
                next_steps: vec![NextStep::manual(
                    "Check whether its disk or network is slow.",
                )],
            },
        ],
        capabilities: Vec::new(),
        actions: vec![allowed(Verb::Snapshot), allowed(Verb::AddLearner)],
        worst_lag: Some(1_870),
        running_change: None,
        maintenance: Vec::new(),
        plan: None,
        policy: None,
        removes_after_ms: None,
        downgrade_to: None,
        needs_unseal_keys: false,
        is_seal_untested: false,
        lock: quorate_model::LockState::Available,
        setups: std::collections::BTreeMap::new(),
        cluster_id: None,
        group: None,
        groups: None,
        thresholds: Thresholds::default(),
        read_only: false,
        zones,
        zone_round_trips: Vec::new(),
        round_trip_text: None,
        last_snapshot_at: Some(now().minus_ms(7_200_000)),
        snapshots: SnapshotStatus {
            sizes: vec![412_300_000],
            stored_in: vec!["backups".to_owned()],
            ..SnapshotStatus::default()
        },
        tolerance_history: vec![
            (now().minus_ms(90_000_000), Some(2)),
            (now().minus_ms(36_000_000), Some(1)),
            (now().minus_ms(28_000_000), Some(2)),
            (now().minus_ms(14_000_000), Some(1)),
        ],
    }
}

pub fn summary(name: &str, view: &ClusterView) -> ClusterSummary {
    ClusterSummary {
        name: ClusterName::from(name),
        kind: view.kind,
        title: view.title.clone(),
        version: view.version.clone(),
        tags: view.tags.clone(),
        zones: Vec::new(),
        sentence: view.sentence.clone(),
        verdict: view.verdict,
        leader: view.leader.clone(),
        quorum: view.quorum.clone(),
        worst_lag: view.worst_lag,
        issues: view.issues.clone(),
        age_ms: view.age_ms,
        members: ring_members(view),
        lag_history: view
            .members
            .get(3)
            .map(|m| m.lag_history.clone())
            .unwrap_or_default(),
        work: None,
        proposal: None,
    }
}

/// A healthy cluster: three voters, no issues.
pub fn healthy(name: &str) -> ClusterSummary {
    let mut view = view();
    view.members.truncate(3);
    view.issues.clear();
    view.verdict = Verdict::Ok;
    view.worst_lag = Some(0);
    let voters = view
        .members
        .iter()
        .map(|member| member.id.clone())
        .collect();
    view.quorum = Quorum {
        voters: 3,
        answering: 3,
        participating: 3,
        majority: 2,
        tolerates: Some(1),
        configs: vec![voters],
    };
    let mut summary = summary(name, &view);
    summary.lag_history = (0..90).map(|i| i * 7 % 5).collect();
    summary
}

pub fn session(access_role: AccessRole) -> UserSession {
    UserSession {
        subject: "1".to_owned(),
        name: "operator-7".to_owned(),
        means: AuthMethod::Password,
        grants: vec![Grant::everywhere(access_role)],
        groups: Vec::new(),
        block: None,
        read_only: false,
    }
}
