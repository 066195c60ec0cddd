//! An audit log for unit tests.
#![allow(clippy::unwrap_used)]

use std::{path::Path, sync::Arc};

use quorate_clock::Clock;
use quorate_database::Reserve;
use quorate_model::{Actor, AuthMethod, Operator, Source, audit::AuditAction};
use quorate_test_base::{postgres, stored};
use tokio_util::sync::CancellationToken;

use crate::{DeletionPermit, Draft, Log, Signing};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Opens the log in `directory` like a command-line command.
pub(crate) async fn open(directory: &Path) -> Log {
    postgres::attach_if_selected(directory);
    let clock = Arc::new(Clock::new());
    let reserve = Arc::new(Reserve::of(directory));
    Log::open(
        directory,
        stored::shared_database(directory).await,
        clock,
        reserve,
        CancellationToken::new(),
        Signing::AtOnce,
    )
    .await
    .unwrap()
}

/// The operator of command-line commands.
pub(crate) fn operator() -> Operator {
    Operator {
        actor: Actor {
            issuer: "machine".to_owned(),
            subject: "command-line".to_owned(),
            name: "root".to_owned(),
            means: AuthMethod::CommandLine,
        },
        grants: Vec::new(),
        source: Source::default(),
        session: None,
    }
}

/// A permit for a time at which the retention of every entry has ended.
pub(crate) async fn after_retention(log: &Log) -> DeletionPermit {
    let later = log.now().plus_ms(401 * DAY_MS);
    log.deletion_permit().await.unwrap().moved_to(later)
}

pub(crate) async fn fill(log: &Log, count: u32) {
    let all = (0..count).map(|number| {
        log.append(Draft::console(
            AuditAction::AuditRead,
            format!("Entry {number}."),
        ))
    });
    for written in futures::future::join_all(all).await {
        written.unwrap();
    }
}
