//! When a maintenance ends, and what does not end it. Quorate's clock follows the wall clock, so these
//! tests cannot pause the time.

use std::time::Duration;

use quorate_model::{
    ChangeState, Expect, IssueCode, Kind, Maintenance, MaintenanceEnd, MaintenanceRequest,
    MaintenanceState, ReasonCode, RestartProof,
};

use crate::{
    approvals::HOUR_MS,
    fixture::{Fixture, assert_ended, remove},
    maintenance::{
        assert_refused_for, blocked, current, end, grant, kill, request, wait_for_state,
    },
};

const STABLE_MS: u64 = Kind::Simulated.profile().stable_ms;

/// Long enough for a member to count as back.
async fn let_stable_time_pass() {
    tokio::time::sleep(Duration::from_millis(STABLE_MS + 3_000)).await;
}

/// Starts and ends a maintenance of `n2` that needs a restart, as a caller of `ssh HOST reboot` does.
async fn release_before_restart(fixture: &Fixture) -> Maintenance {
    let request = MaintenanceRequest {
        expect: Expect::Restart,
        boot_id: None,
        ..request("n2")
    };
    let maintenance = grant(fixture, &request).await;
    end(fixture, &maintenance, MaintenanceEnd::default()).await
}

#[tokio::test]
async fn ends_once_the_returned_member_is_stable() {
    let fixture = Fixture::small().await;
    let maintenance = grant(&fixture, &request("n2")).await;
    kill(&fixture, "n2").await;
    let released = end(&fixture, &maintenance, MaintenanceEnd::default()).await;
    assert_eq!(released.state, MaintenanceState::Ending);
    let returned_at = fixture.control.now();
    fixture.cluster.revive("n2");
    blocked(&fixture, &request("n3")).await;
    let ended = wait_for_state(&fixture, &maintenance, MaintenanceState::Ended).await;
    assert!(ended.ended_at.unwrap().since(returned_at) >= STABLE_MS);
    grant(&fixture, &request("n3")).await;
}

#[tokio::test]
async fn member_in_a_crash_loop_is_not_back() {
    let fixture = Fixture::small().await;
    let maintenance = grant(&fixture, &request("n2")).await;
    assert_eq!(maintenance.request.expect, Expect::Nothing);
    end(&fixture, &maintenance, MaintenanceEnd::default()).await;
    for _ in 0..10 {
        fixture.cluster.restart("n2");
        tokio::time::sleep(Duration::from_millis(STABLE_MS / 4)).await;
    }
    assert_eq!(
        current(&fixture, &maintenance).await.state,
        MaintenanceState::Ending
    );
    wait_for_state(&fixture, &maintenance, MaintenanceState::Ended).await;
}

#[tokio::test]
async fn confirmation_replaces_proof_of_restart() {
    let fixture = Fixture::small().await;
    let maintenance = release_before_restart(&fixture).await;
    let how = MaintenanceEnd::CONFIRM;
    end(&fixture, &maintenance, how).await;
    let ended = wait_for_state(&fixture, &maintenance, MaintenanceState::Ended).await;
    assert_eq!(ended.members[0].restart, Some(RestartProof::Confirmation));
    assert!(ended.outcome.unwrap().contains("has not restarted"));
}

#[tokio::test]
async fn removal_of_the_member_ends_it() {
    let fixture = Fixture::small().await;
    let maintenance = grant(&fixture, &request("n4")).await;
    let change = fixture.done(&remove("n4")).await;
    assert_ended(&change, ChangeState::Succeeded, &[]);
    let ended = wait_for_state(&fixture, &maintenance, MaintenanceState::Ended).await;
    assert!(ended.members[0].is_removed);
}

#[tokio::test]
async fn waiting_request_ends_after_its_timeout() {
    let fixture = Fixture::small().await;
    grant(&fixture, &request("n2")).await;
    let request = MaintenanceRequest {
        wait_ms: Some(1_000),
        ..request("n3")
    };
    let waiting = fixture
        .control
        .maintenance
        .start(&fixture.ada, &request)
        .await
        .unwrap();
    let ended = wait_for_state(&fixture, &waiting, MaintenanceState::Ended).await;
    assert!(ended.granted_at.is_none() && ended.outcome.is_some());
}

#[tokio::test]
async fn reservation_survives_restart_of_quorate() {
    let fixture = Fixture::small().await;
    let maintenance = grant(&fixture, &request("n2")).await;
    let (directory, cluster) = fixture.stop().await;
    let again = Fixture::again(directory, cluster).await;
    // Before any wait: the very first request must see the reservation.
    assert_refused_for(
        &blocked(&again, &request("n3")).await,
        ReasonCode::InMaintenance,
    );
    assert_eq!(current(&again, &maintenance).await, maintenance);
}

#[tokio::test]
async fn repeated_request_keeps_id_and_extends() {
    let fixture = Fixture::small().await;
    let first = grant(&fixture, &request("n2")).await;
    let longer = MaintenanceRequest {
        duration_ms: 2 * HOUR_MS,
        ..request("n2")
    };
    let second = grant(&fixture, &longer).await;
    assert_eq!(second.id, first.id);
    assert!(second.until >= Some(first.until.unwrap().plus_ms(HOUR_MS)));

    let other_holder = MaintenanceRequest {
        holder: Some("second run".to_owned()),
        ..longer
    };
    assert_refused_for(
        &blocked(&fixture, &other_holder).await,
        ReasonCode::InMaintenance,
    );
}

mod full {
    use super::*;

    #[tokio::test]
    async fn healthy_member_stays_reserved_until_release() {
        let fixture = Fixture::small().await;
        let maintenance = grant(&fixture, &request("n2")).await;
        let_stable_time_pass().await;
        let released = end(&fixture, &maintenance, MaintenanceEnd::default()).await;
        assert_eq!(released.state, MaintenanceState::Ending);
        let ended = wait_for_state(&fixture, &maintenance, MaintenanceState::Ended).await;
        assert!(ended.ended_at.unwrap().since(released.released_at.unwrap()) >= STABLE_MS);
    }

    #[tokio::test]
    async fn early_release_waits_for_proof_of_restart() {
        let fixture = Fixture::small().await;
        let maintenance = release_before_restart(&fixture).await;
        let_stable_time_pass().await;
        assert_eq!(
            current(&fixture, &maintenance).await.state,
            MaintenanceState::Ending
        );
        fixture.cluster.restart("n2");
        let ended = wait_for_state(&fixture, &maintenance, MaintenanceState::Ended).await;
        assert_eq!(ended.members[0].restart, Some(RestartProof::NewProcess));
    }

    #[tokio::test]
    async fn overdue_maintenance_frees_nothing_and_alarms() {
        let fixture = Fixture::small().await;
        let shortest = MaintenanceRequest {
            duration_ms: 60_000,
            ..request("n2")
        };
        let maintenance = grant(&fixture, &shortest).await;
        wait_for_state(&fixture, &maintenance, MaintenanceState::Overdue).await;
        assert_refused_for(
            &blocked(&fixture, &request("n3")).await,
            ReasonCode::InMaintenance,
        );
        let view = kill(&fixture, "n2").await;
        assert!(!view.issue(IssueCode::MaintenanceOverdue).unwrap().muted);
        assert!(!view.issue(IssueCode::MemberUnreachable).unwrap().muted);
    }
}
