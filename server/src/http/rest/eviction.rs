//! The admission webhook of Kubernetes: a pod may be evicted once its members are in maintenance.

use std::time::{Duration, Instant};

use quorate_api::{
    AdmissionRequest, AdmissionReviewResponse, StartMaintenanceRequest, endpoints::ReviewEviction,
};
use quorate_control::{ControlError, Operator};
use quorate_domain::text::Platform;
use quorate_model::{Expect, Level, MaintenanceRequest, MaintenanceTarget};
use tokio::sync::watch;

use super::call::{RestCall, RestResult, json};
use crate::http::{
    evictions::{EvictionAttempt, EvictionKey},
    guards::problems::HttpError,
    state::Console,
};

/// The API server's default timeout. If it expires, the eviction fails and is not retried.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a decision is kept for the retry. Without this, a grant that always takes longer than
/// the timeout would never be delivered. `kubectl drain` retries after 5 s.
const KEPT_FOR: Duration = Duration::from_secs(25);
const UNDECIDED: &str = "Quorate is still checking whether this pod may stop.";
/// The same for all pods, so that `kubectl drain` prints it once.
const UNCHECKED: &str =
    "Quorate does not check evictions of pods in which it knows no member, and has allowed one.";
const OUTDATED: &str = "The cluster has changed since Quorate checked this pod.";
const MEMBERS_FIRST: &str =
    "Quorate keeps its own pod for a minute, to check the evictions of members first.";

fn maintenance_for(eviction: &AdmissionRequest) -> MaintenanceRequest {
    let namespace = eviction.namespace.clone();
    let name = eviction.name.clone();
    let pod = format!("{namespace}/{name}");
    MaintenanceRequest {
        target: MaintenanceTarget::Pod { namespace, name },
        duration_ms: StartMaintenanceRequest::DEFAULT_DURATION_MS,
        reason: format!("Eviction of the pod {pod}"),
        ticket: None,
        holder: Some(pod),
        wait_ms: None,
        force: false,
        expect: Expect::Restart,
        boot_id: None,
    }
}

/// Why an eviction is allowed.
enum Allowed {
    MayStop,
    NoKnownMember,
}

pub(super) async fn review(mut call: RestCall<ReviewEviction>) -> RestResult<ReviewEviction> {
    let eviction = call.body().await?.request;
    let timeout = call
        .query
        .timeout
        .and_then(|text| humantime::parse_duration(&text).ok())
        .map_or(DEFAULT_TIMEOUT, |timeout| timeout.min(DEFAULT_TIMEOUT));
    let decision = decide(&call.console, &call.operator, &eviction);
    let decision = tokio::time::timeout(timeout * 7 / 10, decision)
        .await
        .unwrap_or_else(|_| Err(UNDECIDED.to_owned()));
    Ok(json(match decision {
        Ok(Allowed::MayStop) => AdmissionReviewResponse::allow(eviction.uid, Vec::new()),
        Ok(Allowed::NoKnownMember) => {
            AdmissionReviewResponse::allow(eviction.uid, vec![UNCHECKED.to_owned()])
        }
        Err(message) => AdmissionReviewResponse::deny(eviction.uid, message),
    }))
}

async fn decide(
    console: &Console,
    operator: &Operator,
    eviction: &AdmissionRequest,
) -> Result<Allowed, String> {
    if let Platform::Pod { namespace, name } = Platform::current()
        && *namespace == eviction.namespace
        && without_number(name) == without_number(&eviction.name)
    {
        let is_standby = *name != eviction.name;
        return if is_standby
            || eviction.is_dry_run()
            || console.evictions.ask_to_leave(Instant::now())
        {
            Ok(Allowed::MayStop)
        } else {
            Err(MEMBERS_FIRST.to_owned())
        };
    }
    let maintenance = &console.control.maintenance;
    let request = maintenance_for(eviction);
    // No preview yet: with a dead member it can take all the time, and the drain would never get the reason.
    match maintenance
        .resolve(operator, &request.target, request.expect)
        .await
    {
        Ok(_) => {}
        Err(ControlError::NotFound { .. }) => return Ok(Allowed::NoKnownMember),
        Err(error) => return Err(denial(error)),
    }
    if eviction.is_dry_run() {
        let preview = maintenance.preview(operator, &request.target, request.expect);
        let preview = Box::new(preview.await.map_err(denial)?);
        return if preview.ready {
            Ok(Allowed::MayStop)
        } else {
            Err(denial(ControlError::Blocked { preview }))
        };
    }
    let key = (operator.actor.subject.clone(), request.holder.clone());
    let mut attempt = console.evictions.get_or_begin(&key, || {
        begin(console.clone(), operator.clone(), request, key.clone())
    });
    let earlier = attempt.borrow().clone();
    if let Some(Ok(id)) = earlier
        && !maintenance
            .still_holds(operator, &id)
            .await
            .map_err(denial)?
    {
        return Err(OUTDATED.to_owned());
    }
    let decided = attempt.wait_for(Option::is_some).await;
    let decided = decided.ok().and_then(|result| result.clone());
    match (console.evictions.take(&key, &attempt), decided) {
        (true, Some(result)) => result.map(|_id| Allowed::MayStop),
        _ => Err(UNDECIDED.to_owned()),
    }
}

fn without_number(pod: &str) -> &str {
    pod.trim_end_matches(|letter: char| letter.is_ascii_digit())
}

/// Starts the maintenance in a task of its own, which outlives the request.
fn begin(
    console: Console,
    operator: Operator,
    request: MaintenanceRequest,
    key: EvictionKey,
) -> EvictionAttempt {
    let (sender, attempt) = watch::channel(None);
    let own = attempt.clone();
    tokio::spawn(async move {
        let maintenance = &console.control.maintenance;
        let granted = maintenance.start(&operator, &request).await;
        sender.send_replace(Some(granted.map(|open| open.id).map_err(denial)));
        tokio::time::sleep(KEPT_FOR).await;
        console.evictions.take(&key, &own);
    });
    attempt
}

/// The message that `kubectl drain` prints.
fn denial(error: ControlError) -> String {
    let problem = HttpError::from(error).0;
    let refusal = problem
        .checks
        .iter()
        .find(|check| check.level == Level::Refuse);
    match refusal {
        Some(check) => check.text.clone(),
        None => problem.with_hint(),
    }
}
