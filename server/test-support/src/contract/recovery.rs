//! Sends the operations of a recovery to a driver.

use std::sync::Arc;

use quorate_driver_api::{Applied, Driver, SnapshotTarget};
use quorate_model::{Action, RecoveryOperation, Step};

/// `leader` is the one that the decision was based on. The content of a restore is some text.
pub async fn recover(
    driver: &Arc<dyn Driver>,
    operation: RecoveryOperation,
    leader: &str,
) -> Applied {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let target = SnapshotTarget::new(folder.path().join("content.snap"));
    if matches!(operation, RecoveryOperation::Restore { .. }) {
        std::fs::write(&target.file, "content").expect("the content is written");
    }
    let step = Step {
        action: Action::Recover { operation },
        revision: Default::default(),
        leader: Some(leader.into()),
        address: None,
    };
    driver.apply(&step, &target).await
}

/// Fails unless the step was refused.
#[track_caller]
pub fn refusal_code(outcome: &Applied) -> &str {
    match outcome {
        Applied::Refused { code, .. } => code,
        other => panic!("not refused: {other:?}"),
    }
}
