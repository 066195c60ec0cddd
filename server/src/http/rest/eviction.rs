//! The admission webhook of Kubernetes: a pod may be evicted once its members are in maintenance.
//!
//! Every denial has the status code 429, because `kubectl drain` retries only that one.

use std::{collections::HashMap, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Extension, Request, State},
};
use parking_lot::Mutex;
use quorate_control::{ControlError, Operator};
use quorate_model::{Expect, Level, MaintenanceEnd, MaintenanceRequest, MaintenanceTarget};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::{body::Fields, maintenance::DEFAULT_DURATION_MS, page::Query};
use crate::{
    configuration::TimeSpan,
    http::{guards::problems::HttpError, state::Console},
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

/// The `request` of an `AdmissionReview`, without the fields that do not matter here.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Eviction {
    uid: String,
    namespace: String,
    name: String,
    dry_run: Option<bool>,
    #[serde(default)]
    object: Value,
}

impl Eviction {
    /// `kubectl drain --dry-run=server` sets only the option inside the object.
    fn is_dry_run(&self) -> bool {
        let option = self.object.pointer("/deleteOptions/dryRun/0");
        self.dry_run == Some(true) || option.is_some()
    }

    fn maintenance(&self) -> MaintenanceRequest {
        let (namespace, name) = (self.namespace.clone(), self.name.clone());
        let pod = format!("{namespace}/{name}");
        MaintenanceRequest {
            target: MaintenanceTarget::Pod { namespace, name },
            duration_ms: DEFAULT_DURATION_MS,
            reason: format!("Eviction of the pod {pod}"),
            ticket: None,
            holder: Some(pod),
            wait_ms: None,
            force: false,
            expect: Expect::Restart,
            boot_id: None,
        }
    }
}

/// Why an eviction is allowed.
enum Allowed {
    MayStop,
    NoKnownMember,
}

/// The ID of the maintenance, or the reason for the denial; `None` until it is decided.
type Attempt = watch::Receiver<Option<Result<String, String>>>;
/// The caller and the pod.
type AttemptKey = (String, Option<String>);

/// The attempts whose result has not been delivered: at most one for each caller and member.
#[derive(Clone, Default)]
pub struct Evictions(Arc<Mutex<HashMap<AttemptKey, Attempt>>>);

impl Evictions {
    /// Removes an attempt. Returns false if it was delivered or withdrawn before.
    fn take(&self, key: &AttemptKey, attempt: &Attempt) -> bool {
        let mut attempts = self.0.lock();
        let is_kept = attempts.get(key).is_some_and(|it| it.same_channel(attempt));
        is_kept && attempts.remove(key).is_some()
    }
}

pub async fn review(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Json<Value>, HttpError> {
    let query = Query::of(&request, &["timeout"])?;
    let timeout = query.text("timeout");
    let timeout = timeout.and_then(|text| text.parse::<TimeSpan>().ok());
    let timeout = timeout.map_or(DEFAULT_TIMEOUT, |it| it.duration().min(DEFAULT_TIMEOUT));
    let eviction = Fields::of(request).await?.value("request");
    let eviction: Eviction = serde_json::from_value(eviction).map_err(|_| {
        HttpError::malformed(
            "The body is not an AdmissionReview.",
            "Send `request` with `uid`, `namespace` and `name`.",
        )
    })?;
    let decided = tokio::time::timeout(timeout * 7 / 10, decide(&console, &operator, &eviction));
    let response = match decided.await.unwrap_or_else(|_| Err(UNDECIDED.to_owned())) {
        Ok(Allowed::MayStop) => json!({ "uid": eviction.uid, "allowed": true }),
        Ok(Allowed::NoKnownMember) => {
            json!({ "uid": eviction.uid, "allowed": true, "warnings": [UNCHECKED] })
        }
        Err(message) => json!({
            "uid": eviction.uid,
            "allowed": false,
            "status": { "code": 429, "reason": "TooManyRequests", "message": message },
        }),
    };
    Ok(Json(json!({
        "apiVersion": "admission.k8s.io/v1",
        "kind": "AdmissionReview",
        "response": response,
    })))
}

async fn decide(
    console: &Console,
    operator: &Operator,
    eviction: &Eviction,
) -> Result<Allowed, String> {
    let (maintenance, request) = (&console.control.maintenance, eviction.maintenance());
    let preview = match maintenance
        .preview(operator, &request.target, request.expect)
        .await
    {
        Err(ControlError::NotFound { .. }) => return Ok(Allowed::NoKnownMember),
        other => Box::new(other.map_err(denial)?),
    };
    if eviction.is_dry_run() {
        return if preview.ready {
            Ok(Allowed::MayStop)
        } else {
            Err(denial(ControlError::Blocked { preview }))
        };
    }
    let key = (operator.actor.subject.clone(), request.holder.clone());
    let mut attempt = {
        let mut attempts = console.evictions.0.lock();
        let begin = || begin(console.clone(), operator.clone(), request, key.clone());
        attempts.entry(key.clone()).or_insert_with(begin).clone()
    };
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
    let decided = decided.ok().and_then(|it| it.clone());
    match (console.evictions.take(&key, &attempt), decided) {
        (true, Some(result)) => result.map(|_id| Allowed::MayStop),
        _ => Err(UNDECIDED.to_owned()),
    }
}

/// Starts the maintenance in a task of its own, which outlives the request.
fn begin(
    console: Console,
    operator: Operator,
    request: MaintenanceRequest,
    key: AttemptKey,
) -> Attempt {
    let (sender, attempt) = watch::channel(None);
    let own = attempt.clone();
    tokio::spawn(async move {
        let maintenance = &console.control.maintenance;
        let earlier = maintenance.open(&operator);
        let granted = grant(&console, &operator, &request).await.map_err(denial);
        sender.send_replace(Some(granted.clone()));
        tokio::time::sleep(KEPT_FOR).await;
        // No eviction was allowed, so the restart that would end the maintenance never comes.
        if console.evictions.take(&key, &own)
            && let Ok(id) = granted
            && earlier.iter().all(|it| it.id != id)
        {
            let end = maintenance.end(&operator, &id, MaintenanceEnd::CONFIRM);
            if let Err(error) = end.await {
                tracing::warn!(id, "cannot end the maintenance of a pod: {error}");
            }
        }
    });
    attempt
}

/// Kubernetes does not report when the pod is back, so the proof of its restart ends the maintenance.
async fn grant(
    console: &Console,
    operator: &Operator,
    request: &MaintenanceRequest,
) -> Result<String, ControlError> {
    let maintenance = &console.control.maintenance;
    let id = maintenance.start(operator, request).await?.id;
    let how = MaintenanceEnd::default();
    maintenance.end(operator, &id, how).await?;
    Ok(id)
}

/// The message that `kubectl drain` prints.
fn denial(error: ControlError) -> String {
    let problem = HttpError::from(error).0;
    let refusal = problem.checks.iter().find(|it| it.level == Level::Refuse);
    match refusal {
        Some(check) => check.text.clone(),
        None => problem.with_hint(),
    }
}
