//! Next steps of issues that need no real backend, followed in the state that produces them.

use std::sync::{Arc, Mutex};

use quorate_control::{ControlError, FileSink, Format, Language, ReportPlan, Schedule};
use quorate_model::{Issue, IssueCode, Observation, audit::Filter};
use quorate_simulated::{DriverHooks, SimulatedCluster};
use quorate_test_base::wait;

use crate::{
    audit_failures::fill_up,
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, remove, settings_with},
};

fn find_issue(fixture: &Fixture, code: IssueCode) -> Option<Issue> {
    let mut issues = fixture
        .control
        .monitor
        .issues(&fixture.ada)
        .into_iter()
        .map(|(_, issue)| issue);
    issues.find(|issue| issue.code == code)
}

/// Waits for the issue, and for a next step that contains `words`.
async fn wait_for_advice(fixture: &Fixture, code: IssueCode, words: &str) {
    let what = format!("{} advises \"{words}\"", code.as_str());
    wait::for_some(&what, WAIT_LIMIT, async || {
        let steps = find_issue(fixture, code)?.next_steps;
        steps
            .iter()
            .any(|step| step.text.contains(words))
            .then_some(())
    })
    .await;
}

async fn is_settled(fixture: &Fixture, code: IssueCode) {
    let what = format!("{} is settled", code.as_str());
    wait::for_some(&what, WAIT_LIMIT, async || {
        find_issue(fixture, code).is_none().then_some(())
    })
    .await;
}

type Change = fn(&mut Observation);

/// The simulated cluster, with modified reports.
async fn changed(change: Change) -> (Fixture, Arc<Mutex<Change>>) {
    let cluster = SimulatedCluster::healthy(3, 1);
    let change = Arc::new(Mutex::new(change));
    let shared = Arc::clone(&change);
    let driver = cluster.driver_with(DriverHooks {
        after_poll: Box::new(move |_, observation| (*shared.lock().unwrap())(observation)),
        ..DriverHooks::default()
    });
    let directory = tempfile::tempdir().unwrap();
    let settings = settings_with(directory.path(), driver);
    let fixture = Fixture {
        control: quorate_control::Control::start(settings).await.unwrap(),
        cluster,
        directory,
        ada: crate::fixture::person("ada", quorate_model::AccessRole::Admin),
    };
    (fixture, change)
}

#[tokio::test]
async fn leader_is_detected_again_after_latency_drops() {
    let late = |seen: &mut Observation| {
        for node in &mut seen.nodes {
            node.at = node.at.minus_ms(3_000);
        }
    };
    let (fixture, change) = changed(late).await;
    let words = "Reduce the load on the members, or the latency";
    wait_for_advice(&fixture, IssueCode::LeaderUnknown, words).await;
    *change.lock().unwrap() = |_| {};
    is_settled(&fixture, IssueCode::LeaderUnknown).await;
}

/// During an election one voter claims to lead and the others do not follow it yet.
#[tokio::test]
async fn disputed_leadership_ends_after_election() {
    let fixture = Fixture::small().await;
    fixture.cluster.lie("n3", 9);
    let words = "Wait a few seconds for an election";
    wait_for_advice(&fixture, IssueCode::LeaderDisputed, words).await;
    fixture.cluster.behave("n3");
    is_settled(&fixture, IssueCode::LeaderDisputed).await;
    fixture.settled().await;
}

#[tokio::test]
async fn c3_ambiguous_name_lists_candidates_with_addresses() {
    let set_duplicates = |seen: &mut Observation| {
        for member in seen
            .membership
            .iter_mut()
            .flat_map(|membership| &mut membership.members)
        {
            if ["n2", "n4"].contains(&member.id.as_str()) {
                member.name = "twin".to_owned();
            }
        }
    };
    let (fixture, _change) = changed(set_duplicates).await;
    fixture.settled().await;
    let remove = remove("twin");
    let preview = fixture
        .control
        .changes
        .preview(&fixture.ada, CLUSTER, &remove);
    let Err(ControlError::Invalid { what, hint }) = preview.await else {
        panic!("it is ambiguous");
    };
    assert_eq!(what, "2 members are named twin");
    assert_eq!(
        hint,
        "Use an ID instead: twin (n2) at 10.0.0.2:7000, twin (n4) at 10.0.0.4:7000."
    );
}

/// It limits the size of the log's file.
mod sqlite {
    use super::*;

    #[tokio::test]
    async fn audit_issues_end_when_their_cause_is_fixed() {
        let fixture = Fixture::small().await;
        fill_up(&fixture).await;
        let code = IssueCode::AuditRefuses;
        wait_for_advice(&fixture, code, "disk with the audit log is full. Fix this").await;
        fixture
            .control
            .audit_log
            .limit_size(1_000_000)
            .await
            .unwrap();
        is_settled(&fixture, code).await;

        let folder = tempfile::tempdir().unwrap();
        let missing = folder.path().join("not mounted");
        let copy = FileSink::new(missing.join("copy"));
        fixture
            .control
            .audit_log
            .start_copies(vec![Arc::new(copy)])
            .await
            .unwrap();
        let plan = ReportPlan {
            name: "daily".to_owned(),
            timing: Schedule::new("0 0 * * *", "UTC", 0).unwrap(),
            format: Format::Pdf,
            language: Language::English,
            filter: Filter::default(),
            deliver_to: vec!["archive".to_owned()],
        };
        let not_a_folder = fixture.directory.path().join("audit-outbox");
        std::fs::write(&not_a_folder, "").unwrap();
        let memory = serde_json::json!({ "version": 1, "data": { "daily": { "up_to": "2020-01-01T00:00:00Z" } } });
        let file = fixture.directory.path().join("audit-reports.json");
        std::fs::write(file, memory.to_string()).unwrap();
        let control = &fixture.control;
        control.audit_log.start_reports(vec![plan], Vec::new());
        let codes = [IssueCode::AuditCopyFails, IssueCode::AuditReportFails];
        for code in codes {
            wait_for_advice(&fixture, code, "Fix the cause: ").await;
        }
        std::fs::create_dir(missing).unwrap();
        std::fs::remove_file(not_a_folder).unwrap();
        for code in codes {
            is_settled(&fixture, code).await;
        }
    }
}
