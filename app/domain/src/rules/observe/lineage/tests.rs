#![allow(clippy::expect_used)]

use quorate_model::{
    Action, ClusterView, Issue, IssueCode, Kind, LeadingNode, Level, MachineAction, MachineTask,
    Note, PlanStep, ReasonCode, Severity, Task, Term, Verdict,
};

use crate::{rules::preflight, state::Memory, test_cluster::TestCluster};

const N2: &str = "https://n2.example:8200";

fn codes(view: &ClusterView) -> Vec<IssueCode> {
    view.issues.iter().map(|issue| issue.code).collect()
}

fn accepting(view: &ClusterView) -> Level {
    preflight::worst(&preflight::check(view, &Action::AcceptCluster))
}

fn all_at(cluster: TestCluster, index: u64) -> TestCluster {
    let ids = ["n1", "n2", "n3"].into_iter();
    ids.fold(cluster, |cluster, id| cluster.indexes(id, index, index))
}

/// `next` as the same cluster a minute after `before`, polled by a restarted Quorate.
fn after_restart(before: TestCluster, next: TestCluster) -> TestCluster {
    let before = before.poll();
    let mut next = next.later(before.at.since(crate::test_cluster::FIRST_POLL) + 60_000);
    next.memory = Memory {
        lineage: before.memory.lineage,
        ..Memory::default()
    };
    next
}

fn recovered() -> TestCluster {
    after_restart(
        TestCluster::voters(3),
        TestCluster::voters(1).claims("n1", 5),
    )
    .poll()
}

fn former_voter(has_data: Option<bool>) -> Note {
    let address = N2.to_owned();
    Note::FormerVoter { address, has_data }
}

fn leading(id: &str, cluster_id: &str, voters: &str) -> LeadingNode {
    let member = TestCluster::voters(3)
        .members
        .into_iter()
        .find(|member| member.id.as_str() == id)
        .expect("a member");
    LeadingNode {
        address: member.api_address.clone().expect("an address"),
        cluster_id: Some(cluster_id.to_owned()),
        member,
        voters: voters.split(' ').map(Into::into).collect(),
        index: Some(7),
    }
}

#[test]
fn lower_index_term_or_revision_is_a_rollback() {
    let with = |index, term, revision| {
        let cluster = all_at(TestCluster::voters(3), index);
        ["n1", "n2", "n3"].into_iter().fold(cluster, |cluster, id| {
            cluster.says(id, |says| {
                says.term = Some(Term(term));
                says.data_revision = Some(revision);
            })
        })
    };
    for (restored, words) in [
        (with(7, 4, 375), "index 7 from 400"),
        (with(500, 2, 375), "term 2 from 4"),
        (with(500, 4, 73), "revision 73 from 375"),
    ] {
        let cluster = after_restart(with(400, 4, 375), restored).poll();
        assert_eq!(codes(&cluster.clone().view()), []);
        // New writes do not bring back the lost ones.
        let view = all_at(cluster.later(3_000).poll(), 900).later(500).view();
        assert_eq!(codes(&view), [IssueCode::DataWentBack]);
        assert!(view.issues[0].text.contains(words), "{view:?}");
        assert_eq!(
            (view.verdict, accepting(&view)),
            (Verdict::AtRisk, Level::Warn)
        );
    }
}

#[test]
fn new_leader_may_apply_entries_late() {
    let cluster = all_at(TestCluster::voters(3), 400).poll();
    let slow = cluster.indexes("n1", 400, 390).later(500).poll();
    assert_eq!(codes(&slow.later(5_000).view()), []);
}

#[test]
fn briefly_lower_index_is_no_rollback() {
    let cluster = all_at(TestCluster::voters(3), 400).poll();
    let cluster = all_at(cluster, 390).later(500).poll();
    let cluster = all_at(cluster, 401).later(500).poll();
    assert_eq!(codes(&all_at(cluster, 395).later(9_000).view()), []);
}

#[test]
fn former_voter_with_data_is_critical() {
    assert_eq!(recovered().memory.lineage.former_addresses().len(), 2);
    let view = recovered().note(former_voter(Some(true))).view();
    assert_eq!(view.issues[0].code, IssueCode::FormerVoterRunning);
    let empty = recovered().note(former_voter(Some(false))).poll();
    assert!(!empty.memory.lineage.former_addresses().contains(&N2));
}

#[test]
fn sealed_former_voter_is_critical_with_both_steps() {
    let view = recovered().note(former_voter(None)).view();
    let issue = &view.issues[0];
    assert_eq!(issue.code, IssueCode::FormerVoterRunning);
    assert!(issue.text.starts_with("Former voter n2 is sealed"));
    let step = &issue.next_steps[0].text;
    assert!(step.starts_with("If n2 still has its old data, stop it"));
    assert!(step.ends_with("has joined, unseal it."));
    let sealed = recovered().note(former_voter(None)).poll();
    assert!(sealed.memory.lineage.former_addresses().contains(&N2));
}

#[test]
fn only_a_sealed_former_voter_permits_an_addition() {
    let add = Action::AddLearner {
        address: N2.to_owned(),
        member: None,
    };
    for (has_data, level) in [(None, Level::Warn), (Some(true), Level::Refuse)] {
        let mut cluster = recovered();
        cluster.kind = Kind::Openbao;
        let view = cluster.note(former_voter(has_data)).view();
        let checks = preflight::check(&view, &add);
        let check = checks
            .iter()
            .find(|check| check.code == ReasonCode::FormerVoterRunning);
        assert_eq!(check.map(|check| check.level), Some(level), "{checks:?}");
    }
}

#[test]
fn observed_change_of_voters_is_no_recovery() {
    let mut shrunk = TestCluster::voters(1).claims("n1", 5).later(500);
    shrunk.memory = TestCluster::voters(3).poll().memory;
    assert_eq!(shrunk.poll().memory.lineage.recovery, None);
    let same_term = after_restart(TestCluster::voters(3), TestCluster::voters(1));
    assert_eq!(same_term.poll().memory.lineage.recovery, None);
    let one_less = after_restart(
        TestCluster::voters(3),
        TestCluster::voters(2)
            .claims("n1", 5)
            .claims("n2", 5)
            .says("n2", |report| report.claims_leadership = false)
            .names("n2", Some("n1")),
    );
    assert_eq!(one_less.poll().memory.lineage.recovery, None);
}

#[test]
fn former_voters_that_join_again_are_forgotten() {
    let in_term_5 =
        |cluster: TestCluster, id| cluster.says(id, |report| report.term = Some(Term(5)));
    let regrown = ["n1", "n2", "n3"]
        .into_iter()
        .fold(TestCluster::voters(3), in_term_5);
    let regrown = after_restart(recovered(), regrown).poll();
    assert_eq!(codes(&regrown.later(500).view()), []);
}

#[test]
fn former_voters_that_take_over_split_the_cluster() {
    let old = TestCluster::voters(3).silent("n1").claims("n2", 9);
    let old = old.says("n3", |says| says.term = Some(Term(9)));
    let old = after_restart(recovered(), old.names("n3", Some("n2")));
    let view = old.clone().note(former_voter(Some(true))).view();
    assert_eq!(codes(&view), [IssueCode::ClusterSplit]);
    let mut steps = view.issues[0].next_steps.iter();
    assert!(!steps.any(|step| step.text.contains("stop n2")));
    assert!(view.issues[0].text.contains("Only n1 has the writes"));
    assert!(view.sentence.starts_with("The cluster has split."));
    assert_eq!(accepting(&view), Level::Warn);
    // No later state brings the writes together: n1 leads the old configuration, all are stopped, or n1
    // is recovered again.
    let stopped = TestCluster::voters(3)
        .silent("n1")
        .silent("n2")
        .silent("n3");
    let alone = TestCluster::voters(1).claims("n1", 12);
    for later in [TestCluster::voters(3), stopped, alone] {
        let view = after_restart(old.clone(), later).view();
        assert_eq!(codes(&view), [IssueCode::ClusterSplit]);
        assert_eq!(accepting(&view), Level::Warn);
    }
}

#[test]
fn voters_seen_only_during_an_outage_become_former_voters() {
    let outage = TestCluster::voters(3).silent("n2").silent("n3");
    let outage = outage
        .says("n1", |report| report.claims_leadership = false)
        .names("n1", None);
    let alone = after_restart(outage, TestCluster::voters(1).claims("n1", 5)).poll();
    assert_eq!(alone.memory.lineage.former_addresses().len(), 2);
}

#[test]
fn member_of_abandoned_side_is_removed_and_not_started() {
    let old = TestCluster::voters(3).silent("n1").claims("n2", 9);
    let old = old.says("n3", |says| says.term = Some(Term(9)));
    let mut old = after_restart(recovered(), old.names("n3", Some("n2"))).poll();
    old.memory.lineage = old.memory.lineage.accepted(false);
    let view = old.later(6_000).poll().view();
    let about_n1 = |issue: &&Issue| issue.member == Some("n1".into());
    let found: Vec<_> = view.issues.iter().filter(about_n1).collect();
    assert_eq!((found.len(), found[0].code), (1, IssueCode::DataDiffers));
    let remove = Action::Remove {
        member: "n1".into(),
    };
    assert_eq!(found[0].next_steps[0].action, Some(remove));
}

#[test]
fn only_lasting_split_outlives_its_second_leader() {
    let leaders = vec![leading("n1", "own", "n1 n2 n3"), leading("n2", "own", "n2")];
    let split = TestCluster::voters(3).note(Note::SeveralLeaders { leaders });
    for (lasted_ms, expected) in [(500, &[][..]), (3_000, &[IssueCode::ClusterSplit])] {
        let split = split.clone().poll().later(lasted_ms);
        let view = after_restart(split, TestCluster::voters(3)).view();
        assert_eq!(codes(&view), expected);
    }
}

#[test]
fn only_separate_leaders_are_a_split() {
    let all = "n1 n2 n3";
    let mut elsewhere = LeadingNode {
        address: "https://other.example:8200".to_owned(),
        ..leading("n2", "other", "n2")
    };
    elsewhere.member.address = "10.9.9.9:8201".to_owned();
    for (second, is_split) in [
        (leading("n2", "own", all), false),
        (leading("n2", "own", "n2"), true),
        (leading("n2", "other", "n2"), true),
        (elsewhere, false),
    ] {
        let leaders = vec![leading("n1", "own", all), second.clone()];
        let cluster = TestCluster::voters(3).note(Note::SeveralLeaders { leaders });
        let view = cluster.view();
        assert_eq!(
            codes(&view) == [IssueCode::ClusterSplit],
            is_split,
            "{second:?}"
        );
        assert_eq!(accepting(&view), Level::Refuse);
    }
}

fn under_systemd(cluster: TestCluster) -> ClusterView {
    let cluster = cluster.poll();
    let mut state = cluster.state();
    state.registration.kind = Kind::Etcd;
    state.registration.hosts.deployment = quorate_model::Deployment::Systemd {
        unit: "etcd".to_owned(),
    };
    crate::view::render(&state, cluster.at)
}

#[test]
fn each_former_voter_has_a_script_except_in_lists() {
    let n3 = Note::FormerVoter {
        address: N2.replace("n2", "n3"),
        has_data: None,
    };
    let view = under_systemd(recovered().note(former_voter(Some(true))).note(n3));
    let issue = &view.issues[0];
    assert_eq!(issue.next_steps.len(), 2);
    for (step, name) in issue.next_steps.iter().zip(["n2", "n3"]) {
        assert!(step.has_script() && step.text.contains(name), "{step:?}");
    }
    for step in issue.without_scripts("blue").next_steps {
        assert!(step.command.is_none() && step.text.contains("show blue --scripts"));
    }
}

#[test]
fn second_cluster_of_retired_nodes_is_kept_off() {
    for (has_data, code) in [
        (true, IssueCode::FormerVoterRunning),
        (false, IssueCode::TwoClusters),
    ] {
        let addresses = vec![N2.replace("n2", "n1"), N2.to_owned()];
        let cluster = recovered().note(former_voter(Some(has_data)));
        let view = under_systemd(cluster.note(Note::TwoClusters { addresses }));
        assert_eq!(view.issues[0].code, code);
        assert!(view.issues[0].next_steps[0].has_script());
        assert!(!format!("{:?}", view.issues).contains("[[clusters]]"));
    }
}

#[test]
fn later_recovery_keeps_former_voters_that_it_does_not_adopt() {
    let former = recovered()
        .memory
        .lineage
        .with_former_voters(&[], &[N2.to_owned()]);
    assert_eq!(
        former.iter().map(|voter| &voter.name).collect::<Vec<_>>(),
        ["n3"]
    );
}

fn step_on_n4(task: Task, action: MachineAction) -> PlanStep {
    let member = crate::rules::planning::plan::tasks::member_of(&TestCluster::voters(4).members[3]);
    PlanStep {
        member_id: Some("n4".into()),
        machine_task: Some(MachineTask::new("", member, action)),
        ..PlanStep::new(task, 1_000)
    }
}

/// `next`, after a plan has kept n4 off.
fn after_removal(next: TestCluster) -> TestCluster {
    let mut before = TestCluster::voters(3);
    let stop = step_on_n4(Task::StopNode, MachineAction::KeepOff);
    assert!(
        before
            .memory
            .lineage
            .follow_steps(Some(&stop), None, before.at)
    );
    after_restart(before, next)
}

fn with_n4_running(has_data: Option<bool>) -> TestCluster {
    let address = N2.replace("n2", "n4");
    after_removal(TestCluster::voters(3).note(Note::FormerVoter { address, has_data }))
}

#[test]
fn removed_member_that_returns_is_critical() {
    for has_data in [Some(true), None] {
        let view = under_systemd(with_n4_running(has_data));
        let issue = view
            .issue(IssueCode::RemovedStillRunning)
            .expect("an issue");
        assert_eq!(issue.severity, Severity::Critical);
        assert!(issue.next_steps[0].has_script() && issue.restriction.is_none());
    }
}

#[test]
fn removed_member_is_watched_until_it_may_join_again() {
    let watched = |cluster: TestCluster| cluster.poll().memory.lineage.kept_off.len();
    assert_eq!(watched(after_removal(TestCluster::voters(3))), 1);
    assert_eq!(watched(after_removal(TestCluster::voters(4))), 0);
    assert_eq!(watched(with_n4_running(Some(false))), 0);

    let mut planned = with_n4_running(None);
    let address = N2.replace("n2", "n4");
    let join = MachineAction::Join {
        peers: Vec::new(),
        is_name_chosen: false,
    };
    let start = step_on_n4(Task::StartNode { address }, join);
    planned
        .memory
        .lineage
        .follow_steps(None, Some(&start), planned.at);
    assert_eq!(watched(planned), 0);
}
