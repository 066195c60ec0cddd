//! `quorate ctl maintenance end`.

use std::time::Duration;

use clap::Args;
use quorate_model::Expect;
use serde_json::{Value, json};

use super::{Target, print_state, report, state_line};
use crate::{
    cli::{
        ctl::{
            ReadArgs,
            client::{Client, Failure},
            member_command::lacks_proof,
            show::{self, list, text},
            wait::Waiter,
        },
        exit::Exit,
        output,
    },
    configuration::TimeSpan,
};

#[derive(Debug, Args)]
pub struct EndArgs {
    #[command(flatten)]
    target: Target,
    /// Wait until the members have replicated again for 10 s
    #[arg(long)]
    wait: bool,
    /// Give up waiting after this time
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    timeout: TimeSpan,
    /// The boot ID of the host now; it proves the reboot if `start` got another one
    #[arg(long, value_name = "ID")]
    boot_id: Option<String>,
    /// Confirm that no restart or reboot is pending, in place of the proof
    #[arg(long)]
    confirm: bool,
    /// End it at once, even if the members are not back; for administrators
    #[arg(long)]
    force: bool,
    /// Only show which maintenance would end
    #[arg(long)]
    dry_run: bool,
    /// Has no effect: the audit log has the reason of the start
    #[arg(long = "reason", value_name = "TEXT")]
    _reason: Option<String>,
    /// Has no effect: this command never asks for confirmation
    #[arg(long = "yes")]
    _yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl EndArgs {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let timeout = if self.wait {
            self.timeout.duration()
        } else {
            Duration::ZERO
        };
        let mut waiter = Waiter::new(client, timeout);
        let mut all = self.find(client, &mut waiter).await?;
        if !self.dry_run {
            let body =
                json!({ "confirm": self.confirm, "force": self.force, "boot_id": self.boot_id });
            for maintenance in &mut all {
                let id = text(maintenance, "/id");
                *maintenance = waiter.post(&["maintenance", &id, "end"], &body).await?;
            }
            for maintenance in all.iter_mut().filter(|_| self.wait && !self.force) {
                *maintenance = await_end(&mut waiter, &text(maintenance, "/id")).await?;
            }
        }
        // An ID names one maintenance, a target any number of them.
        Ok(match all.as_slice() {
            [one] if self.target.is_single_word() => show::print(&self.read, one, print_state),
            _ => show::print(&self.read, &json!({ "items": all, "next": null }), |_| {
                all.iter().for_each(print_state);
            }),
        })
    }

    async fn find(&self, client: &Client, waiter: &mut Waiter<'_>) -> Result<Vec<Value>, Failure> {
        let target = &self.target;
        if let Some(id) = target.cluster.as_ref().filter(|_| target.is_single_word()) {
            return Ok(vec![waiter.get(&["maintenance", id]).await?]);
        }
        let query = [("open", true.to_string())];
        let open = waiter.retry(async || client.get(&["maintenance"], &query).await);
        let open = open.await?;
        let open = list(&open, "/items").iter();
        let query = [("own", true.to_string())];
        let requested = waiter.retry(async || client.get(&["maintenance"], &query).await);
        let requested = requested.await?;
        let is_requested = |id: &Value| list(&requested, "/items").iter().any(|it| it["id"] == *id);
        let mut meant = Vec::new();
        if !list(&requested, "/items")
            .iter()
            .any(|open| target.owns(open, &[]))
        {
            meant = target.resolve(client, waiter).await?;
        }
        let (mut own, others): (Vec<&Value>, Vec<&Value>) = open
            .filter(|it| target.overlaps(it, &meant))
            .partition(|it| target.owns(it, &meant) && is_requested(&it["id"]));
        // A request that waits for the same members is the next caller's.
        if own.iter().any(|it| it["state"] != "waiting") {
            own.retain(|it| it["state"] != "waiting");
        }
        if own.is_empty() {
            output::print_error(
                "quorate: no maintenance is open for this target, token and holder",
            );
            for other in others {
                let line = state_line(other);
                output::print_error(format!("quorate: only its ID ends {line}"));
            }
        }
        Ok(own.into_iter().cloned().collect())
    }
}

impl Target {
    /// The cluster and the ID of its members, which `start` may have got by other names. A wrong name fails,
    /// so that it does not pass for success.
    async fn resolve(
        &self,
        client: &Client,
        waiter: &mut Waiter<'_>,
    ) -> Result<Vec<(Value, Value)>, Failure> {
        let verdicts = match waiter
            .retry(async || self.preview(client, Expect::Nothing).await)
            .await
        {
            // Members in maintenance block their own cluster.
            Err(Failure::Problem(problem)) if problem.status == 422 => json!(problem.blocking),
            other => other?["clusters"].take(),
        };
        let members = list(&verdicts, "").iter().flat_map(|verdict| {
            list(verdict, "/members")
                .iter()
                .map(|id| (verdict["cluster"].clone(), id.clone()))
        });
        Ok(members.collect())
    }

    fn names(&self, member: &Value, meant: &[(Value, Value)]) -> bool {
        if meant
            .iter()
            .any(|(cluster, id)| member["cluster"] == *cluster && member["id"] == *id)
        {
            return true;
        }
        let is_named = |it: &String| member["name"] == *it || member["id"] == *it;
        let is_in_cluster = member["cluster"].as_str() == self.cluster.as_deref();
        let is_on_host = self.host.as_ref().is_some_and(|it| member["host"] == *it);
        is_on_host || is_in_cluster && self.members.iter().any(is_named)
    }

    /// The maintenance was requested for this zone or host.
    fn is_place_of(&self, maintenance: &Value) -> bool {
        let (asked, own) = (&maintenance["target"], self.body());
        let is_same = |field: &str| asked[field] == own[field];
        self.members.is_empty() && ["cluster", "zone", "host"].into_iter().all(is_same)
    }

    fn overlaps(&self, maintenance: &Value, meant: &[(Value, Value)]) -> bool {
        let mut members = list(maintenance, "/members").iter();
        self.is_place_of(maintenance) || members.any(|it| self.names(it, meant))
    }

    /// Ending it releases nothing that another holder or a plan relies on.
    fn owns(&self, maintenance: &Value, meant: &[(Value, Value)]) -> bool {
        let mut members = list(maintenance, "/members").iter();
        maintenance["holder"].as_str() == self.holder.as_deref()
            && maintenance["plan"].is_null()
            && (self.is_place_of(maintenance)
                || members.all(|member| member["is_neighbor"] == true || self.names(member, meant)))
    }
}

/// Returns the maintenance once it has ended.
pub async fn await_end(waiter: &mut Waiter<'_>, id: &str) -> Result<Value, Failure> {
    loop {
        let maintenance = waiter.get(&["maintenance", id]).await?;
        if maintenance["state"] == "ended" {
            if maintenance["is_back"] == false && maintenance["granted_at"].is_string() {
                let text = format!("the members may not be back: {}", state_line(&maintenance));
                return Err(Failure::Ended(Exit::Failed, text));
            }
            return Ok(maintenance);
        }
        report(waiter, &maintenance);
        if !waiter.pause().await {
            return Err(not_ended(&maintenance));
        }
    }
}

/// The failure of a wait that is over, with the way to go on.
pub fn not_ended(maintenance: &Value) -> Failure {
    let (id, expected) = (text(maintenance, "/id"), text(maintenance, "/expect"));
    let text = if lacks_proof(maintenance) {
        format!(
            "Quorate has seen no {expected}, so the members still count as stopped. If no {expected} is pending, run:\n  quorate ctl maintenance end {id} --confirm"
        )
    } else {
        format!(
            "the members are not back yet; the maintenance ends by itself when they are. To wait for that, run:\n  quorate ctl maintenance end {id} --wait"
        )
    };
    Failure::Ended(Exit::Failed, text)
}
