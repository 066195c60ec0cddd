//! The plan that a policy proposes, and a person starts.

use serde_json::{Value, json};

use super::{PlanDecision, print, progress, step_text};
use crate::cli::{
    ctl::{
        change,
        client::{Client, Failure},
        show::text,
    },
    exit::Exit,
    output,
};

/// Shows the steps, asks for confirmation, and starts exactly these steps.
pub async fn start(
    client: &Client,
    plan: &Value,
    decision: &PlanDecision,
) -> Result<Exit, Failure> {
    let (id, is_json) = (decision.id.as_str(), decision.read.json);
    if !is_json {
        change::show_preview(plan, step_text);
    }
    if !decision.yes && !change::confirmed()? {
        output::print_error("quorate: nothing was changed");
        return Ok(Exit::Failed);
    }
    let digest = decision.digest.as_deref().or(plan["digest"].as_str());
    let body = json!({ "reason": decision.reason, "digest": digest });
    let started = client.post(&["plans", id, "confirm"], &body, None).await;
    let started = started.map_err(|failure| failure.or_unknown("plans"))?;
    if decision.wait {
        return progress::follow(decision.limit.waiter(client), id, None, is_json).await;
    }
    print(&started, is_json);
    Ok(match started["state"].as_str() {
        Some("awaiting_approval") => Exit::WaitsForApproval,
        Some("stopped" | "cancelled") => Exit::Failed,
        _ => Exit::Done,
    })
}

/// Prints how to start a plan, if it is proposed.
pub fn print_start(plan: &Value) {
    if plan["state"] == "proposed" {
        let (id, cluster) = (text(plan, "/id"), text(plan, "/cluster"));
        output::print(format!(
            "To start the proposed plan of {cluster}, run: quorate ctl plan confirm {id}"
        ));
    }
}
