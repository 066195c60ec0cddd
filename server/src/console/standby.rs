//! A server with PostgreSQL while it is not the active instance: alive, not ready, and trying to take the lock.

use std::time::Duration;

use axum::{Router, extract::Request, routing::get};
use quorate_control::{ControlError, ServerLock, Standby};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::{Layer as _, util::MapRequestLayer};

use crate::{
    configuration::Configuration,
    http::{
        guards::inactive::{self, StandbyReason},
        health,
        listening::{OpenConnections, Socket},
        router,
    },
};

const TRY_EVERY: Duration = Duration::from_millis(500);
const OTHER_IS_ACTIVE: &str = "another instance is active";

/// Returns the lock once this instance has it; `None` after `stop`. Calls `on_waiting` if it has to wait.
///
/// # Errors
/// If the address is taken, the data directory cannot be used, or the data is from a newer version.
pub async fn wait(
    configuration: &Configuration,
    on_waiting: fn(),
    stop: &CancellationToken,
) -> anyhow::Result<Option<ServerLock>> {
    let mut standby = Standby::new(&configuration.data_dir)?;
    let socket = Socket::bind(&configuration.listen, configuration.certificates.as_ref()).await?;
    let closing = CancellationToken::new();
    let open = OpenConnections::within_open_files(Vec::new());
    let reason = watch::Sender::new(StandbyReason::OtherIsActive);
    let trying = async {
        let mut logged = String::new();
        loop {
            let failure = match standby.try_take_over().await {
                Ok(Some(lock)) => return Ok(lock),
                Ok(None) => None,
                // Waiting would not help, and would look like a standby that can take over.
                Err(error @ ControlError::IncompatibleData(_)) => return Err(error),
                Err(error) => Some(error),
            };
            reason.send_replace(match &failure {
                None => StandbyReason::OtherIsActive,
                Some(ControlError::Store { .. }) => StandbyReason::DatabaseDown,
                Some(_) => StandbyReason::CannotTakeOver,
            });
            let failure = failure.map(describe);
            let why = failure.as_deref().unwrap_or(OTHER_IS_ACTIVE);
            if why != logged {
                match failure {
                    Some(_) => tracing::error!("standby: cannot take over: {why}"),
                    None => tracing::info!("standby: {why}"),
                }
                why.clone_into(&mut logged);
                on_waiting();
            }
            tokio::time::sleep(TRY_EVERY).await;
        }
    };
    let trying = async {
        let lock = stop.run_until_cancelled(trying).await;
        closing.cancel();
        lock
    };
    let base = configuration
        .external_url
        .as_ref()
        .map_or("", |url| url.path().trim_end_matches('/'));
    let service =
        MapRequestLayer::new(router::strip_base_path(base)).layer(routes(reason.subscribe()));
    let (lock, ()) = tokio::join!(trying, socket.serve(service, None, &open, &closing));
    Ok(lock.transpose()?)
}

fn describe(error: ControlError) -> String {
    match error {
        ControlError::Invalid { what, hint } => format!("{what}. {hint}"),
        ControlError::Store { source, .. } => quorate_control::database_cause(&source),
        other => other.to_string(),
    }
}

fn routes(reason: watch::Receiver<StandbyReason>) -> Router {
    let current = reason.clone();
    let refuse = move |request: Request| {
        let response = inactive::standby(*current.borrow(), &request);
        async move { response }
    };
    let metrics = move || {
        let can_take_over = *reason.borrow() == StandbyReason::OtherIsActive;
        let gauges = health::InstanceGauges {
            is_active: false,
            can_be_active: can_take_over,
        };
        async move { gauges.render() }
    };
    Router::new()
        .route("/healthz", get(health::alive))
        .route("/metrics", get(metrics))
        .fallback(refuse)
}
