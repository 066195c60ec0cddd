//! Snapshots that were taken through Quorate, their restore tests and their schedules.

use quorate_api::{
    EncryptedFile, List, SchedulePause, SnapshotCopyResponse, SnapshotResponse,
    endpoints::{
        DownloadSnapshot, GetSnapshot, ListHeldSnapshots, ListRestoreTests, ListSchedules,
        ListSnapshots, PauseSchedule, ReleaseSnapshots, ReportRestoreTest, ResumeSchedule,
        RunSchedule,
    },
};
use quorate_control::Snapshot;

use super::call::{RestCall, RestResult, all, json, raw};
use crate::http::downloads;

pub(super) async fn list(call: RestCall<ListSnapshots>) -> RestResult<ListSnapshots> {
    let snapshots = &call.console.control.snapshots;
    let page = snapshots
        .list(
            &call.operator,
            call.query.cluster.as_deref(),
            call.query.after.as_deref(),
            call.query.limit.get(),
        )
        .await?;
    Ok(json(List {
        items: page.items.into_iter().map(response).collect(),
        next: page.next,
    }))
}

pub(super) async fn get(call: RestCall<GetSnapshot>) -> RestResult<GetSnapshot> {
    let snapshots = &call.console.control.snapshots;
    let snapshot = snapshots.get(&call.operator, &call.path.id).await?;
    Ok(json(response(snapshot)))
}

fn response(snapshot: Snapshot) -> SnapshotResponse {
    let copies = snapshot
        .copies
        .into_iter()
        .map(|copy| SnapshotCopyResponse {
            storage: copy.storage,
            state: copy.state,
            encrypted: copy.encrypted,
            unread: copy.unread,
            error: copy.error,
            failed_at: copy.failed_at,
        });
    SnapshotResponse {
        id: snapshot.id,
        cluster: snapshot.cluster,
        change: snapshot.change,
        schedule: snapshot.schedule,
        plan: snapshot.plan,
        at: snapshot.at,
        bytes: snapshot.bytes,
        sha256: snapshot.sha256,
        index: snapshot.index,
        term: snapshot.term,
        origin: snapshot.origin,
        here: snapshot.here,
        foreign: snapshot.foreign,
        held: snapshot.held,
        released: snapshot.released,
        restore_test: snapshot.restore_test,
        encrypted: snapshot.encrypted.map(|file| EncryptedFile {
            bytes: file.bytes,
            sha256: file.sha256,
        }),
        copies: copies.collect(),
    }
}

pub(super) async fn download(call: RestCall<DownloadSnapshot>) -> RestResult<DownloadSnapshot> {
    let content = downloads::content(&call.console, &call.operator, &call.path.id, None);
    Ok(raw(content.await?))
}

pub(super) async fn list_held(call: RestCall<ListHeldSnapshots>) -> RestResult<ListHeldSnapshots> {
    Ok(all(call.console.control.snapshots.held(&call.operator)))
}

pub(super) async fn release(mut call: RestCall<ReleaseSnapshots>) -> RestResult<ReleaseSnapshots> {
    let body = call.body().await?;
    let released = call.console.control.snapshots.release(
        &call.operator,
        &call.path.name,
        &body.history,
        &body.reason,
    );
    Ok(json(released.await?))
}

pub(super) async fn list_restore_tests(
    call: RestCall<ListRestoreTests>,
) -> RestResult<ListRestoreTests> {
    let snapshots = &call.console.control.snapshots;
    let tests = snapshots.restore_tests(&call.operator, &call.path.name);
    Ok(all(tests.await?))
}

pub(super) async fn report_restore_test(
    mut call: RestCall<ReportRestoreTest>,
) -> RestResult<ReportRestoreTest> {
    let test = call.body().await?.into_test(&call.path.name);
    let snapshots = &call.console.control.snapshots;
    let stored = snapshots.report_restore_test(&call.operator, &call.path.name, test);
    Ok(json(stored.await?))
}

pub(super) async fn list_schedules(call: RestCall<ListSchedules>) -> RestResult<ListSchedules> {
    let schedules = &call.console.control.schedules;
    Ok(all(schedules.list(&call.operator).await?))
}

pub(super) async fn run_schedule(mut call: RestCall<RunSchedule>) -> RestResult<RunSchedule> {
    let reason = call.body().await?.reason.unwrap_or_default();
    let schedules = &call.console.control.schedules;
    let started = schedules.start(&call.operator, &call.path.name, &reason);
    Ok(all(started.await?))
}

pub(super) async fn pause_schedule(mut call: RestCall<PauseSchedule>) -> RestResult<PauseSchedule> {
    let reason = call.body().await?.reason.unwrap_or_default();
    let schedules = &call.console.control.schedules;
    schedules
        .set_paused(&call.operator, &call.path.name, true, &reason)
        .await?;
    Ok(json(SchedulePause { paused: true }))
}

pub(super) async fn resume_schedule(
    mut call: RestCall<ResumeSchedule>,
) -> RestResult<ResumeSchedule> {
    let reason = call.body().await?.reason.unwrap_or_default();
    let schedules = &call.console.control.schedules;
    schedules
        .set_paused(&call.operator, &call.path.name, false, &reason)
        .await?;
    Ok(json(SchedulePause { paused: false }))
}
