//! Issues about restore tests, and their next steps.

use quorate_model::{ClusterName, NextStep, RestoreFailure, RestoreLevel, RestoreTest, Statement};

use crate::text::{POD_RESTORE_TEST, POD_RESTORE_TESTS, Platform, duration, quoted};

#[must_use]
pub fn restore_test_failed(failure: RestoreFailure, next_steps: Vec<NextStep>) -> Statement {
    let text = format!("The newest restore test failed: {}.", cause(failure));
    Statement::new(text, next_steps)
}

#[must_use]
pub fn restore_test_overdue(age_ms: u64, next_steps: Vec<NextStep>) -> Statement {
    let age = duration(age_ms);
    let text = format!("No recent snapshot has passed a restore test for {age}.");
    Statement::new(text, next_steps)
}

/// The result in the audit log.
#[must_use]
pub fn restore_test_result(test: &RestoreTest) -> String {
    let result = match (test.failure, test.level) {
        (Some(failure), _) => format!("failed: {}", cause(failure)),
        (None, Some(RestoreLevel::Decrypts)) => {
            "passed: the snapshot loads and decrypts".to_owned()
        }
        (None, _) => "passed: the snapshot loads".to_owned(),
    };
    format!("A restore test of {} {result}.", test.cluster)
}

const fn cause(failure: RestoreFailure) -> &'static str {
    match failure {
        RestoreFailure::NotFetched => "the snapshot could not be fetched",
        RestoreFailure::Damaged => "the snapshot is damaged",
        RestoreFailure::WrongKey => "the keys do not fit the snapshot",
        RestoreFailure::OtherCluster => "the snapshot is of another cluster",
        RestoreFailure::NotLoaded => "the program did not load the snapshot",
        RestoreFailure::NotIsolated => "the program could not be isolated",
    }
}

/// `report` is quoted, because it is not Quorate's own advice: any holder of a token may have sent it.
#[must_use]
pub fn read_restore_test(report: &str) -> NextStep {
    NextStep::manual(format!("Fix the cause. The test reported: \"{report}\""))
}

#[must_use]
pub fn run_restore_test(cluster: &ClusterName) -> NextStep {
    if Platform::current().is_pod() {
        return NextStep::manual(POD_RESTORE_TEST);
    }
    NextStep::command(
        format!(
            "Test the newest snapshot on Quorate's machine. The unit needs its settings in \
             /etc/quorate/restore-tests/{cluster}/environment. Without the Debian package, run \
             `quorate snapshot test` with QUORATE_URL and QUORATE_TOKEN."
        ),
        format!("sudo systemctl start {}", unit(cluster, "service")),
    )
}

#[must_use]
pub fn enable_restore_tests(cluster: &ClusterName) -> NextStep {
    if Platform::current().is_pod() {
        return NextStep::manual(POD_RESTORE_TESTS);
    }
    NextStep::command(
        "Repeat the test with a timer.",
        format!("sudo systemctl enable --now {}", unit(cluster, "timer")),
    )
}

fn unit(cluster: &ClusterName, kind: &str) -> String {
    quoted(&format!("quorate-restore-test@{cluster}.{kind}"))
}
