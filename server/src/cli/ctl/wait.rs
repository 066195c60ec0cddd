//! Polling that survives a restart of Quorate, which every command that waits uses, and `quorate ctl wait`.

use std::time::{Duration, Instant};

use clap::Args;
use indicatif::ProgressBar;
use quorate_model::{Kind, STABLE_MS};
use serde::Deserialize as _;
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

const POLL_EVERY: Duration = Duration::from_millis(300);
/// How long Quorate may be away during a wait that has no time limit of its own.
const LONGEST_OUTAGE: Duration = Duration::from_secs(3_600);
/// The time for a request near or after the end of a wait, such as the one that withdraws a maintenance.
const LAST_REQUEST: Duration = Duration::from_secs(10);
/// How long the requests before a wait are repeated. Longer would only delay the report of a wrong URL.
const FAILOVER: Duration = Duration::from_secs(30);

/// What happens if a request arrives twice.
#[derive(Clone, Copy)]
pub enum Repetition<'a> {
    Harmless,
    /// The server recognizes it by this idempotency key.
    Recognized(&'a str),
}

// For changes and plans, whose steps have time limits on the server.
#[derive(Clone, Copy, Debug, Args)]
pub struct WaitLimit {
    /// Stop waiting after this time; the work goes on
    #[arg(long, value_name = "DURATION")]
    timeout: Option<TimeSpan>,
}

impl WaitLimit {
    pub fn waiter(self, client: &Client) -> Waiter<'_> {
        Waiter {
            timeout: self.timeout.map(TimeSpan::duration),
            ..Waiter::unlimited(client)
        }
    }

    /// Sends a request that leads to a wait, and repeats it during a failover as far as that is safe.
    pub async fn post(
        self,
        client: &Client,
        (path, body): (&[&str], &Value),
        repetition: Repetition<'_>,
    ) -> Result<Value, Failure> {
        let timeout = self
            .timeout
            .map_or(FAILOVER, |it| it.duration().min(FAILOVER));
        let (mut waiter, mut unanswered) = (Waiter::new(client, timeout), None);
        let mut is_first = true;
        loop {
            let failure = match client.post(path, body, repetition.key()).await {
                Ok(response) => return Ok(response),
                Err(failure) => failure,
            };
            let Some(cause) = failure.outage() else {
                // Other refusals come before the key is looked up, so an earlier attempt may have worked.
                let is_final = matches!(repetition, Repetition::Harmless)
                    || matches!(&failure, Failure::Problem(it) if matches!(it.status, 409 | 422));
                return Err(unanswered.filter(|_| !is_final).unwrap_or(failure));
            };
            if std::mem::take(&mut is_first) {
                waiter.report(&format!("waiting for the server: {cause}"));
            }
            if !waiter.pause().await {
                // A later refusal must not hide that an earlier attempt may have worked.
                return Err(unanswered.unwrap_or(failure));
            }
            if !failure.is_unprocessed() {
                unanswered.get_or_insert(failure);
            }
        }
    }
}

impl<'a> Repetition<'a> {
    pub const fn key(self) -> Option<&'a str> {
        match self {
            Self::Recognized(key) => Some(key),
            Self::Harmless => None,
        }
    }
}

/// One wait, with its time limit.
pub struct Waiter<'a> {
    client: &'a Client,
    began: Instant,
    timeout: Option<Duration>,
    stop: CancellationToken,
    shown: String,
    spinner: Option<ProgressBar>,
    /// When Quorate last failed to respond.
    last_outage: Option<Instant>,
}

impl<'a> Waiter<'a> {
    pub fn new(client: &'a Client, timeout: Duration) -> Self {
        Self {
            timeout: Some(timeout),
            ..Self::unlimited(client)
        }
    }

    /// Gives up only if Quorate stays away.
    pub fn unlimited(client: &'a Client) -> Self {
        Self {
            client,
            began: Instant::now(),
            timeout: None,
            stop: CancellationToken::new(),
            shown: String::new(),
            spinner: None,
            last_outage: None,
        }
    }

    pub const fn client(&self) -> &'a Client {
        self.client
    }

    /// Also gives up when `stop` is cancelled.
    pub fn or_until(self, stop: &CancellationToken) -> Self {
        let stop = stop.clone();
        Self { stop, ..self }
    }

    /// Sleeps until the next poll, with a spinner. Returns false if the wait is over.
    pub async fn pause(&mut self) -> bool {
        if self.spinner.is_none() {
            self.spinner = Some(output::progress::spinner(self.began.elapsed()));
        }
        self.sleep().await
    }

    /// Like [`Self::pause`], but leaves the terminal to a user who types.
    pub async fn pause_for_input(&mut self) -> bool {
        self.hide_spinner();
        self.sleep().await
    }

    /// Until the next pause.
    pub fn hide_spinner(&mut self) {
        self.spinner = None;
    }

    async fn sleep(&self) -> bool {
        tokio::time::sleep(POLL_EVERY).await;
        !self.is_over()
    }

    fn is_over(&self) -> bool {
        let is_late = self.timeout.is_some_and(|it| self.began.elapsed() >= it);
        is_late || self.stop.is_cancelled()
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

    /// Repeats `call` while Quorate is away, and says so once for each outage.
    pub async fn retry<T>(
        &mut self,
        call: impl AsyncFn() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let mut away_since: Option<Instant> = None;
        loop {
            let result = self.in_time(call()).await;
            let Some(cause) = result.as_ref().err().and_then(Failure::outage) else {
                if away_since.is_some() {
                    self.report("the server is back");
                }
                return result;
            };
            if away_since.is_none() && !self.is_over() {
                self.report(&format!("waiting for the server: {cause}"));
            }
            let away = away_since.get_or_insert_with(Instant::now).elapsed();
            if (self.timeout.is_none() && away >= LONGEST_OUTAGE) || !self.pause().await {
                return result;
            }
            self.last_outage = Some(Instant::now());
        }
    }

    /// A server that accepts the connection and never answers must not outlast the wait.
    async fn in_time<T>(
        &self,
        call: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        // With a timeout of zero, the caller does not wait, and the request has its usual limit.
        let Some(timeout) = self.timeout.filter(|it| !it.is_zero()) else {
            return call.await;
        };
        let left = timeout.saturating_sub(self.began.elapsed());
        let answer = tokio::time::timeout(left.max(LAST_REQUEST), call).await;
        answer.unwrap_or_else(|_| Err(Failure::NoAnswer("no response in time".to_owned())))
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
        loop {
            let view = waiter.get(&path).await?;
            if let Some(obstacle) = obstacle(&view) {
                healthy_since = None;
                waiter.report(&obstacle);
            } else {
                let since = *healthy_since.get_or_insert_with(Instant::now);
                // Nobody observed the cluster during an outage.
                let since = waiter.last_outage.map_or(since, |outage| outage.max(since));
                let kind = Kind::deserialize(&view["kind"]);
                let stable =
                    Duration::from_millis(kind.map_or(STABLE_MS, |kind| kind.profile().stable_ms));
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
    let late: Vec<String> = late.map(show::label).collect();
    (!late.is_empty()).then(|| format!("waiting for {}", late.join(", ")))
}
