//! Polling that survives a restart of Quorate, which every command that waits uses.

use std::time::{Duration, Instant};

use clap::Args;
use indicatif::ProgressBar;
use quorate_api::{
    NoContent,
    client::{ApiClient, ClientError, Received},
    endpoints::Endpoint,
};
use quorate_clock::TimeSpan;
use serde::{Serialize, de::DeserializeOwned};
use tokio_util::sync::CancellationToken;

use crate::{error::CtlError, output};

const POLL_EVERY: Duration = Duration::from_millis(300);

/// How long Quorate may be away during a wait that has no time limit of its own.
const LONGEST_OUTAGE: Duration = Duration::from_secs(3_600);

/// The time for a request near or after the end of a wait, such as the one that withdraws a maintenance.
const LAST_REQUEST: Duration = Duration::from_secs(10);

/// How long the requests before a wait are repeated. Longer would only delay the report of a wrong URL.
const FAILOVER: Duration = Duration::from_secs(30);

/// A request that leads to a wait.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RequestEffect {
    /// It changes nothing.
    Preview,
    /// The server recognizes a repetition by its idempotency key.
    Submission,
}

impl RequestEffect {
    pub fn error(self, error: ClientError) -> CtlError {
        match self {
            Self::Preview => error.into(),
            Self::Submission => CtlError::of_change(error),
        }
    }
}

// For changes and plans, whose steps have time limits on the server.
#[derive(Clone, Copy, Debug, Args)]
pub struct WaitLimit {
    /// Stop waiting after this time; the work goes on
    #[arg(long, value_name = "DURATION")]
    timeout: Option<TimeSpan>,
}

impl WaitLimit {
    pub fn waiter(self, client: &ApiClient) -> Waiter<'_> {
        Waiter {
            timeout: self.timeout.map(TimeSpan::duration),
            ..Waiter::unlimited(client)
        }
    }

    /// Sends a request that leads to a wait, and repeats it during a failover.
    pub async fn send<T>(
        self,
        client: &ApiClient,
        effect: RequestEffect,
        call: impl AsyncFn() -> Result<T, ClientError>,
    ) -> Result<T, CtlError> {
        let timeout = self
            .timeout
            .map_or(FAILOVER, |timeout| timeout.duration().min(FAILOVER));
        let mut waiter = Waiter::new(client, timeout);
        let mut unanswered = None;
        let mut is_first = true;
        loop {
            let error = match call().await {
                Ok(response) => return Ok(response),
                Err(error @ ClientError::Unreadable(_)) => return Err(effect.error(error)),
                Err(error) => effect.error(error),
            };
            let Some(cause) = error.outage() else {
                // Other refusals come before the key is looked up, so an earlier attempt may have worked.
                let is_final = effect == RequestEffect::Preview
                    || matches!(&error, CtlError::Problem(problem) if matches!(problem.status, 409 | 422));
                return Err(unanswered.filter(|_| !is_final).unwrap_or(error));
            };
            if std::mem::take(&mut is_first) {
                waiter.report(&format!("waiting for the server: {cause}"));
            }
            if !waiter.pause().await {
                // A later refusal must not hide that an earlier attempt may have worked.
                return Err(unanswered.unwrap_or(error));
            }
            if !error.is_unprocessed() {
                unanswered.get_or_insert(error);
            }
        }
    }
}

/// One wait, with its time limit.
pub struct Waiter<'a> {
    client: &'a ApiClient,
    began: Instant,
    timeout: Option<Duration>,
    stop: CancellationToken,
    shown: String,
    spinner: Option<ProgressBar>,
    /// When Quorate last failed to respond.
    last_outage: Option<Instant>,
}

impl<'a> Waiter<'a> {
    pub fn new(client: &'a ApiClient, timeout: Duration) -> Self {
        Self {
            timeout: Some(timeout),
            ..Self::unlimited(client)
        }
    }

    /// Gives up only if Quorate stays away.
    pub fn unlimited(client: &'a ApiClient) -> Self {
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

    pub const fn client(&self) -> &'a ApiClient {
        self.client
    }

    pub const fn last_outage(&self) -> Option<Instant> {
        self.last_outage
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
        let is_late = self
            .timeout
            .is_some_and(|timeout| self.began.elapsed() >= timeout);
        is_late || self.stop.is_cancelled()
    }

    /// Prints what it waits for, if that has changed.
    pub fn report(&mut self, line: &str) {
        if line != self.shown {
            output::print_error(format!("quorate: {line}"));
            line.clone_into(&mut self.shown);
        }
    }

    pub async fn get<E>(&mut self, endpoint: &E) -> Result<Received<E::Response>, CtlError>
    where
        E: Endpoint<Body = NoContent, Response: DeserializeOwned>,
    {
        let client = self.client;
        self.retry(async || client.get(endpoint).await).await
    }

    /// Only for requests that are safe to repeat.
    pub async fn post<E>(
        &mut self,
        endpoint: &E,
        body: &E::Body,
    ) -> Result<Received<E::Response>, CtlError>
    where
        E: Endpoint<Body: Serialize, Response: DeserializeOwned>,
    {
        let client = self.client;
        self.retry(async || {
            client
                .post(endpoint, body)
                .await
                .map_err(CtlError::of_change)
        })
        .await
    }

    /// Repeats `call` while Quorate is away, and says so once for each outage.
    pub async fn retry<T, E: Into<CtlError>>(
        &mut self,
        call: impl AsyncFn() -> Result<T, E>,
    ) -> Result<T, CtlError> {
        let mut away_since: Option<Instant> = None;
        loop {
            let result = self
                .in_time(async { call().await.map_err(Into::into) })
                .await;
            let Some(cause) = result.as_ref().err().and_then(CtlError::outage) else {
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
        call: impl Future<Output = Result<T, CtlError>>,
    ) -> Result<T, CtlError> {
        // With a timeout of zero, the caller does not wait, and the request has its usual limit.
        let Some(timeout) = self.timeout.filter(|timeout| !timeout.is_zero()) else {
            return call.await;
        };
        let left = timeout.saturating_sub(self.began.elapsed());
        let answer = tokio::time::timeout(left.max(LAST_REQUEST), call).await;
        answer.unwrap_or_else(|_| Err(CtlError::NoResponse("no response in time".to_owned())))
    }
}
