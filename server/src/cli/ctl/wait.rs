//! Polling that survives a restart of Quorate, and `quorate ctl wait`.

use std::time::{Duration, Instant};

use clap::Args;
use quorate_domain::maintenance::STABLE_MS;
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use super::{
    ReadArgs,
    client::{Client, Failure},
    show::{self, list, text},
};
use crate::{
    cli::{exit::Exit, output},
    configuration::TimeSpan,
};

pub const POLL_EVERY: Duration = Duration::from_millis(300);

/// One wait, with its time limit.
pub struct Waiter<'a> {
    client: &'a Client,
    began: Instant,
    timeout: Duration,
    stop: CancellationToken,
    shown: String,
    /// When Quorate last failed to respond.
    last_outage: Option<Instant>,
}

impl<'a> Waiter<'a> {
    pub fn new(client: &'a Client, timeout: Duration) -> Self {
        Self {
            client,
            began: Instant::now(),
            timeout,
            stop: CancellationToken::new(),
            shown: String::new(),
            last_outage: None,
        }
    }

    /// Also gives up when `stop` is cancelled.
    pub fn or_until(self, stop: &CancellationToken) -> Self {
        let stop = stop.clone();
        Self { stop, ..self }
    }

    /// Sleeps until the next poll. Returns false if the wait is over.
    pub async fn pause(&self) -> bool {
        tokio::time::sleep(POLL_EVERY).await;
        self.began.elapsed() < self.timeout && !self.stop.is_cancelled()
    }

    /// Prints what it waits for, if that has changed.
    pub fn report(&mut self, line: &str) {
        if line != self.shown {
            output::print_error(format!("quorate: {}", output::plain(line)));
            line.clone_into(&mut self.shown);
        }
    }

    pub async fn get(&mut self, path: &[&str]) -> Result<Value, Failure> {
        let client = self.client;
        self.retry(async || client.get(path, &[]).await).await
    }

    /// Only for requests that are safe to repeat.
    pub async fn post(&mut self, path: &[&str], body: &Value) -> Result<Value, Failure> {
        let client = self.client;
        self.retry(async || client.post(path, body, None).await)
            .await
    }

    pub async fn retry(
        &mut self,
        call: impl AsyncFn() -> Result<Value, Failure>,
    ) -> Result<Value, Failure> {
        loop {
            let result = call().await;
            let cause = match &result {
                Err(Failure::NobodyAnswered(cause) | Failure::NoAnswer(cause)) => cause,
                Err(Failure::Problem(problem)) if problem.status == 504 => &problem.title,
                _ => return result,
            };
            self.report(&format!("waiting for the server: {cause}"));
            if !self.pause().await {
                return result;
            }
            self.last_outage = Some(Instant::now());
        }
    }
}

#[derive(Debug, Args)]
pub struct WaitArgs {
    /// Name of the cluster
    cluster: String,
    /// Give up after this time
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    timeout: TimeSpan,
    /// Raft group, in a program with many groups
    #[arg(long)]
    group: Option<String>,
    #[command(flatten)]
    read: ReadArgs,
}

impl WaitArgs {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let path = show::view_path(&self.cluster, self.group.as_deref());
        let mut waiter = Waiter::new(client, self.timeout.duration());
        let mut healthy_since = None;
        let stable = Duration::from_millis(STABLE_MS);
        loop {
            let view = waiter.get(&path).await?;
            if let Some(obstacle) = obstacle(&view) {
                healthy_since = None;
                waiter.report(&obstacle);
            } else {
                let since = *healthy_since.get_or_insert_with(Instant::now);
                // Nobody observed the cluster during an outage.
                let since = waiter.last_outage.map_or(since, |outage| outage.max(since));
                if since.elapsed() >= stable {
                    let print = |view: &Value| output::print(text(view, "/sentence"));
                    return Ok(show::print(&self.read, &view, print));
                }
                let seconds = stable.as_secs();
                waiter.report(&format!(
                    "all voters replicate; waiting until that has lasted {seconds} s"
                ));
            }
            if !waiter.pause().await {
                let text = format!("{} is not stable after {}", self.cluster, self.timeout);
                return Err(Failure::Ended(Exit::Failed, text));
            }
        }
    }
}

/// Why not every voter replicates.
fn obstacle(view: &Value) -> Option<String> {
    let sentence = text(view, "/sentence");
    if view["classes"].is_object() {
        let is_ok = view["groups"] != 0 && view["classes"]["ok"] == view["groups"];
        return (!is_ok).then_some(sentence);
    }
    if view["leader"]["member"].is_null() {
        return Some(sentence);
    }
    let late = list(view, "/members").iter().filter(|member| {
        let replicates =
            member["participation"]["counts"] == true && member["state"] != "catching_up";
        member["role"] != "learner" && !replicates
    });
    let late: Vec<String> = late.map(|member| text(member, "/name")).collect();
    (!late.is_empty()).then(|| format!("waiting for {}", late.join(", ")))
}
