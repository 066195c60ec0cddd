//! Reports of logs that the services have written. The PDF files stay in `target/tmp`.

use std::{io::Read as _, path::Path};

use quorate_control::{Format, Operator, Settings};
use quorate_domain::approval::Rule;
use quorate_model::{
    AccessRole, Action, ChangeState, ClusterSelector, Expect, Goal, Kind, LeaderStatus,
    MaintenanceEnd, MaintenanceRequest, MaintenanceState, MaintenanceTarget, PlanRequest,
    PlanState, Secret, Verb,
    audit::{AuditAction, Filter},
};
use quorate_simulated::{DriverHooks, SimulatedCluster};
use quorate_test_base::{pdf_text, wait};

use crate::{
    approvals::{self, approver, because, rule},
    fixture::{Fixture, WAIT_LIMIT, person, settings_with, source},
    maintenance, plans,
    snapshots::{schedule, storage},
    step_up::PASSWORD,
};

/// The text of each page, without line breaks.
async fn report(fixture: &Fixture, name: &str, filter: &Filter) -> Vec<String> {
    let export = fixture
        .control
        .audit_log
        .export(&fixture.ada, Format::Pdf, filter, None);
    let mut bytes = Vec::new();
    export
        .await
        .unwrap()
        .content
        .read_to_end(&mut bytes)
        .unwrap();
    std::fs::write(Path::new(env!("CARGO_TARGET_TMPDIR")).join(name), &bytes).unwrap();
    let joined = |page: &String| {
        assert!(page.lines().count() > 15, "almost empty: {page}");
        page.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    pdf_text::File::read(&bytes)
        .pages()
        .iter()
        .map(joined)
        .collect()
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing in: {text}");
    }
}

fn add_cluster(settings: &mut Settings, name: &str, kind: Kind, cluster: &SimulatedCluster) {
    let driver = cluster.driver_with(DriverHooks {
        after_poll: Box::new(move |_, observation| observation.kind = kind),
        ..DriverHooks::default()
    });
    let mut setup = settings_with(&settings.data_dir, driver).clusters.remove(0);
    setup.registration.name = name.into();
    setup.registration.kind = kind;
    settings.clusters.push(setup);
    settings.approvals.rules = vec![Rule {
        actions: vec![Verb::Remove, Verb::Recover],
        ..rule(1)
    }];
}

async fn wait_for_leader(fixture: &Fixture, cluster: &str) {
    wait::until("the cluster has a leader", WAIT_LIMIT, async || {
        let view = fixture.control.monitor.view(&fixture.ada, cluster).await;
        view.unwrap().leader.status == LeaderStatus::Agreed
    })
    .await;
}

async fn take_snapshot(fixture: &Fixture, operator: &Operator, cluster: &str) {
    let changes = &fixture.control.changes;
    let preview = changes.preview(operator, cluster, &Action::Snapshot).await;
    let request = quorate_control::ChangeParameters {
        fingerprint: Some(preview.unwrap().fingerprint),
        reason: "backup".to_owned(),
        ..quorate_control::ChangeParameters::default()
    };
    let change = changes
        .submit(operator, cluster, &Action::Snapshot, &request)
        .await;
    assert_eq!(
        fixture.ended(&change.unwrap()).await.state,
        ChangeState::Succeeded
    );
}

/// 24 snapshots of each cluster, and some sign-ins. Only the first run waits for the schedule.
async fn routine(fixture: &Fixture) {
    fixture.control.schedules.make_due_for_tests().await;
    wait::until("the schedule has run", WAIT_LIMIT, async || {
        fixture.snapshots().await.len() == 2
    })
    .await;
    fixture.until_idle().await;
    let mut entries = fixture.entries().await.into_iter();
    let first = entries.find(|entry| entry.has_action(AuditAction::Snapshot));
    let schedule = Operator {
        actor: first.unwrap().actor,
        ..person("", AccessRole::Operator)
    };
    for _ in 1..24 {
        tokio::join!(
            take_snapshot(fixture, &schedule, "blue"),
            take_snapshot(fixture, &schedule, "green")
        );
    }
    for peer in ["10.0.9.1", "10.0.9.2", "10.0.9.3"] {
        let sign_in = &fixture.control.sign_in;
        sign_in
            .by_password("ada", Secret::new(PASSWORD), None, &source(peer))
            .await
            .unwrap();
    }
}

async fn reboot(fixture: &Fixture, green: &SimulatedCluster, host: u8) {
    let request = MaintenanceRequest {
        target: MaintenanceTarget::Host {
            host: format!("10.0.0.{host}"),
        },
        ticket: Some("OPS-5".to_owned()),
        expect: Expect::Reboot,
        boot_id: Some("before".to_owned()),
        ..maintenance::host_request(Some(60_000))
    };
    let open = fixture
        .control
        .maintenance
        .start(&fixture.ada, &request)
        .await
        .unwrap();
    maintenance::wait_for_state(fixture, &open, MaintenanceState::Active).await;
    for cluster in [&fixture.cluster, green] {
        cluster.restart(&format!("n{host}"));
    }
    let how = MaintenanceEnd {
        boot_id: Some("after".to_owned()),
        ..MaintenanceEnd::default()
    };
    maintenance::end(fixture, &open, how).await;
    maintenance::wait_for_state(fixture, &open, MaintenanceState::Ended).await;
}

async fn restore(fixture: &Fixture, secrets: &SimulatedCluster) {
    wait_for_leader(fixture, "secrets").await;
    take_snapshot(fixture, &fixture.ada, "secrets").await;
    secrets.write(1_200);
    let goal = Goal::Recover {
        from: None,
        from_snapshot: Some("latest".to_owned()),
        undo: None,
        with: Vec::new(),
    };
    let service = &fixture.control.plans;
    let preview = service.preview(&fixture.ada, "secrets", None, &goal).await;
    let request = PlanRequest {
        goal,
        group: None,
        revision: None,
        digest: Some(preview.unwrap().digest),
        reason: "a script deleted secrets".to_owned(),
        ticket: Some("INC-9".to_owned()),
    };
    let plan = service
        .submit(&fixture.ada, "secrets", &request)
        .await
        .unwrap();
    service
        .approve(
            &approver("dana"),
            &plan.id,
            &because("the loss is acceptable"),
        )
        .await
        .unwrap();
    let read = || plans::current(fixture, &plan);
    let ended = wait::for_value("the restore ends", WAIT_LIMIT, read, |plan| {
        plan.state.is_final()
    })
    .await;
    assert_eq!(ended.state, PlanState::Succeeded, "{:?}", ended.outcome);
}

#[tokio::test]
async fn force_and_emergency_access_are_on_page_one() {
    let fixture = plans::with_account(approvals::fixture(rule(1)).await).await;
    let control = &fixture.control;
    let change = approvals::request_change(&fixture).await;
    control
        .changes
        .deny(&approver("dana"), &change.id.0, &because("not today"))
        .await
        .unwrap();
    let plan = plans::submit(&fixture, &plans::replace("n3")).await;
    control
        .plans
        .cancel(&fixture.ada, &plan.id, &because("wrong member"))
        .await
        .unwrap();
    plans::complete(
        &fixture,
        &plans::submit(&fixture, &Goal::restart(None)).await,
    )
    .await;

    let leader = fixture.cluster.leader();
    let mut followers = ["n1", "n2", "n3"]
        .into_iter()
        .filter(|id| leader != Some((*id).into()));
    maintenance::kill(&fixture, followers.next().unwrap()).await;
    let forced = MaintenanceRequest {
        force: true,
        ..maintenance::request(followers.next().unwrap())
    };
    maintenance::end_at_once(&fixture, &maintenance::grant(&fixture, &forced).await).await;
    let machine = control.access.command_line_operator();
    let link = control
        .sign_in
        .break_glass_link(&machine, "the provider is down")
        .await
        .unwrap();
    control
        .sign_in
        .by_break_glass(&link, &source("127.0.0.1"))
        .await
        .unwrap();

    let pages = report(&fixture, "report-exceptions.pdf", &Filter::default()).await;
    assert_has(
        &pages[0],
        &[
            "0 Recoveries 1 Forced actions 2 Emergency access 4 Jobs",
            "There was no recovery.",
            "Forced, although the checks refused it: ",
            "It was ended by force. (ada)",
            "signed in through the local socket",
            "the provider is down",
        ],
    );
    assert_has(
        &pages[1],
        &[
            "Promote n4 to voter (blue) Denied by dana: not today.",
            "Replace n3 in blue Cancelled. (ada: wrong member)",
            "Restarted n1, n2, n3, n4.",
            "Nobody Denied",
            "Nobody Cancelled",
            "Not required Succeeded",
        ],
    );
}

mod full {
    use super::*;

    #[tokio::test]
    async fn busy_day_has_at_most_five_pages() {
        let folder = tempfile::tempdir().unwrap();
        let green = SimulatedCluster::healthy(3, 0);
        let fixture = Fixture::with(SimulatedCluster::healthy(3, 0), |settings| {
            add_cluster(settings, "green", Kind::Simulated, &green);
            settings.storage = vec![storage("backups", folder.path())];
            settings.schedules = vec![schedule("hourly", "backups")];
            settings.schedules[0].selector = ClusterSelector::all();
        });
        let fixture = plans::with_account(fixture.await).await;
        wait_for_leader(&fixture, "green").await;
        routine(&fixture).await;
        for host in 1..=3 {
            reboot(&fixture, &green, host).await;
        }
        let plan = plans::submit(&fixture, &plans::replace("n3")).await;
        fixture
            .control
            .plans
            .approve(&approver("bob"), &plan.id, &because("checked the steps"))
            .await
            .unwrap();
        plans::complete(&fixture, &plan).await;

        // The simulation has no recovery, so a third cluster reports that it is OpenBao.
        let secrets = SimulatedCluster::healthy(3, 0);
        let ada = fixture.ada.clone();
        let (directory, blue) = fixture.stop().await;
        let mut fixture = Fixture::again_with(directory, blue, |settings| {
            add_cluster(settings, "green", Kind::Simulated, &green);
            add_cluster(settings, "secrets", Kind::Openbao, &secrets);
        })
        .await;
        fixture.ada = ada;
        restore(&fixture, &secrets).await;

        let pages = report(&fixture, "report-day.pdf", &Filter::default()).await;
        let of_green = Filter {
            cluster: Some("green".to_owned()),
            ..Filter::default()
        };
        let of_green = report(&fixture, "report-cluster.pdf", &of_green)
            .await
            .join(" ");
        // The page on which the appendix begins counts too.
        let last = pages
            .iter()
            .rposition(|page| page.contains("Appendix A"))
            .unwrap();
        assert!((1..5).contains(&last), "{pages:#?}");
        assert_has(
            &pages[0],
            &[
                "1 Recoveries 0 Forced actions 0 Emergency access 6 Jobs",
                "Recover secrets A snapshot replaced all data. Later writes are lost. Source: Snapshot of 2",
                "at least 1,200 entries",
                "ada INC-9 dana Succeeded",
                "No action was forced. Nobody used emergency access.",
            ],
        );
        let text = pages.join(" ");
        assert_has(
            &text,
            &[
                "Maintenance of host 10.0.0.1 (blue, green) blue: Leadership moved from n1 to",
                "green: Leadership moved from n1 to",
                "Rebooted n3. ada password OPS-5 “kernel update” Not required Succeeded",
                "Replace n3 in blue Removed n3. Added n9 as voter.",
                "“new hardware” bob",
                "Scheduled snapshot taken 48 96",
            ],
        );
        let (readable, _) = text.rsplit_once("How to check this report").unwrap();
        // The name of the log is in each footer.
        let (_, log) = text.split_once("Audit report of ").unwrap();
        let readable = readable.replace(log.split(',').next().unwrap(), "");
        let mut digits = readable.split(|letter: char| !letter.is_ascii_hexdigit());
        assert_eq!(digits.find(|run| run.len() >= 8), None);
        assert!(!readable.contains('…'), "{readable}");

        assert_has(
            &of_green,
            &[
                "3 Jobs",
                "Changes to access None matches the filter",
                "Maintenance of host 10.0.0.1 (green)",
            ],
        );
        assert!(
            !of_green.contains("blue") && !of_green.contains("secrets"),
            "{of_green}"
        );

        // The Audit page lists these texts.
        let mut entries = fixture.entries().await.into_iter();
        let restore = entries
            .find(|entry| entry.has_action(AuditAction::Recover))
            .unwrap();
        assert_has(
            &restore.text,
            &[
                "Replace all data of secrets. Source: Snapshot of",
                "1,200 entries",
            ],
        );
    }
}
