//! The JSON documents of the store and the data directory, with their versions. CONTRIBUTING.md explains how
//! to change one.

use std::collections::BTreeMap;

use quorate_model::{
    Change, Event, Grant, Installation, Maintenance, Membership, Plan, RestoreTest,
};
use quorate_schedule::ScheduleProgress;
use serde_json::Value;

use crate::{
    Database, Snapshot,
    approvals::Requester,
    changes::{running::StepResponse, store::ApprovalRequest},
    monitor::{known_addresses::SavedAddresses, poll_summary::PollSummary},
    notify::ReceiverState,
    plans::policies::SavedPolicy,
    snapshots::ScheduleState,
};

quorate_database::documents! {
    owner = Database;
    approval_request: ApprovalRequest = 2;
    backup_progress: ScheduleProgress = 1;
    change: Change = 2;
    event: Event = 1;
    grants: Vec<Grant> = 1;
    installations: Vec<Installation> = 2;
    maintenance: Maintenance = 1;
    member_addresses: SavedAddresses = 1;
    membership: Membership = 1;
    plan: Plan = 2;
    policy_state: SavedPolicy = 1;
    poll_summary: PollSummary = 2;
    receiver_state: ReceiverState = 1;
    requester: Requester = 1;
    restore_test: RestoreTest = 1;
    schedule_state: ScheduleState = 1;
    session_data: BTreeMap<String, Value> = 1;
    snapshot: Snapshot = 1;
    step_response: StepResponse = 1;
    user_groups: Vec<String> = 1;
}

#[cfg(test)]
mod tests {
    use quorate_object_storage::SnapshotManifest;
    use quorate_test_base::samples::assert_round_trip;

    use crate::backups::archive::BackupManifest;

    /// It is a value in `session_data`, and has its version.
    #[test]
    fn break_glass_session_matches_its_samples() {
        assert_round_trip::<crate::BreakGlassSession>(
            env!("CARGO_MANIFEST_DIR"),
            "break_glass_session",
            1,
        );
    }

    /// It is a value in `session_data`, too.
    #[test]
    fn login_owner_matches_its_samples() {
        let package = env!("CARGO_MANIFEST_DIR");
        assert_round_trip::<crate::auth::logins::LoginOwner>(package, "login_owner", 1);
    }

    /// They have their version in the text that is signed.
    #[test]
    fn manifests_match_their_samples() {
        let package = env!("CARGO_MANIFEST_DIR");
        assert_round_trip::<BackupManifest>(package, "backup_manifest", 1);
        assert_round_trip::<SnapshotManifest>(package, "snapshot_manifest", 1);
    }
}
