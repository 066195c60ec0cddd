//! A client of the REST API, and the exit codes for its errors.

use std::{path::Path, time::Duration};

use quorate_app::words::actions as words;
use quorate_model::{Problem, Secret};
use reqwest::{Certificate, Method, RequestBuilder, Response, StatusCode, redirect};
use serde_json::Value;
use url::Url;

use super::show;
use crate::cli::{exit::Exit, output};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(70);
const CONNECT_WAIT: Duration = Duration::from_secs(5);

/// Why a command failed.
#[derive(Debug)]
pub enum Failure {
    /// Quorate rejected the request.
    Problem(Box<Problem>),
    /// The request was not sent.
    NobodyAnswered(String),
    /// The request was sent, but there was no response.
    NoAnswer(String),
    /// The response is not from Quorate.
    NotUnderstood(String),
    /// Anything else, with its exit code.
    Ended(Exit, String),
}

impl Failure {
    /// Prints the error to stderr.
    pub fn print(&self) -> Exit {
        match self {
            Self::Problem(problem) => print_problem(problem),
            Self::NobodyAnswered(text) => {
                output::print_failure(&format!("cannot connect: {text}"));
                output::print_error(if text.contains("UnknownIssuer") {
                    "quorate: set QUORATE_CA_FILE to the certificate of the authority that signed the server's certificate"
                } else {
                    "quorate: check that the server is running and that QUORATE_URL is its URL"
                });
            }
            Self::NoAnswer(text) | Self::NotUnderstood(text) | Self::Ended(_, text) => {
                output::print_failure(text);
            }
        }
        self.exit()
    }

    /// For a request that may have arrived: `list` is the command that shows whether it did.
    pub fn or_unknown(self, list: &str) -> Self {
        let cause = match self {
            Self::NoAnswer(text) => text,
            // The work of a request can go on after its time limit, and a lost commit may have succeeded.
            Self::Problem(problem)
                if problem.status == 504 || problem.code == "store-unavailable" =>
            {
                problem.title.trim_end_matches('.').to_owned()
            }
            other => return other,
        };
        Self::Ended(
            Exit::OutcomeUnknown,
            format!("{cause}; run `quorate ctl {list}` before you try again"),
        )
    }

    /// The cause, if the server is away as it is during a restart or a failover. Every wait goes on then.
    pub fn outage(&self) -> Option<&str> {
        match self {
            // The server is there, and waiting does not make its certificate trusted.
            Self::NobodyAnswered(cause) if cause.contains("invalid peer certificate") => None,
            Self::NobodyAnswered(cause) | Self::NoAnswer(cause) => Some(cause.as_str()),
            // A server that stops closes its database while it still answers.
            Self::Problem(problem)
                if problem.status == 504 || problem.code == "store-unavailable" =>
            {
                Some(problem.title.as_str())
            }
            Self::Problem(problem) if self.is_unprocessed() => Some(problem.title.as_str()),
            Self::Problem(_) | Self::NotUnderstood(_) | Self::Ended(..) => None,
        }
    }

    /// Whether it is certain that no active instance has seen the request.
    pub fn is_unprocessed(&self) -> bool {
        match self {
            Self::NobodyAnswered(_) => true,
            Self::Problem(problem) => matches!(problem.code.as_str(), "standby" | "database-down"),
            Self::NoAnswer(_) | Self::NotUnderstood(_) | Self::Ended(..) => false,
        }
    }

    fn exit(&self) -> Exit {
        match self {
            Self::Problem(problem) => exit_of(problem),
            Self::NobodyAnswered(_) | Self::NoAnswer(_) => Exit::NobodyAnswered,
            Self::NotUnderstood(_) => Exit::Failed,
            Self::Ended(exit, _) => *exit,
        }
    }
}

fn exit_of(problem: &Problem) -> Exit {
    match (problem.status, problem.code.as_str()) {
        (401 | 403, _) => Exit::NotAllowed,
        (409, "cluster-moved") => Exit::Moved,
        (422, _) => Exit::Refused,
        (400 | 413 | 415, _) => Exit::Usage,
        (502..=504, code) if code != "audit-unavailable" => Exit::NobodyAnswered,
        _ => Exit::Failed,
    }
}

fn print_problem(problem: &Problem) {
    // Parts of this text come from the backend.
    let print_line = |line: String| output::print_error(output::plain(&line));
    let title = format!("{} [{}]", problem.title, problem.code);
    output::print_failure(&output::plain(&title));
    if let Some(detail) = &problem.detail {
        print_line(format!("  {detail}"));
    }
    for check in &problem.checks {
        print_line(format!("  {}: {}", words::level(check.level), check.text));
    }
    for moved in &problem.moved {
        print_line(format!("  {moved}"));
    }
    print_line(format!("  {}", problem.hint));
    if !problem.request_id.is_empty() {
        print_line(format!("  request {}", problem.request_id));
    }
}

pub struct Client {
    http: reqwest::Client,
    base: Url,
    token: Secret,
}

impl Client {
    /// # Errors
    /// What is wrong with the address, the token or the certificate authorities.
    pub fn new(url: &str, ca_file: Option<&Path>) -> Result<Self, String> {
        let token = std::env::var("QUORATE_TOKEN").unwrap_or_default();
        if token.trim().is_empty() {
            return Err("set QUORATE_TOKEN to an API token (`quorate token create`)".to_owned());
        }
        // No request could be built, and a wait would take that for an outage.
        if token.trim().contains(char::is_control) {
            return Err(
                "QUORATE_TOKEN must be one line: the last one that `quorate token create` prints"
                    .to_owned(),
            );
        }
        let address = format!("{}/api/v1/", url.trim_end_matches('/'));
        let base = Url::parse(&address)
            .ok()
            .filter(|base| matches!(base.scheme(), "http" | "https") && base.has_host())
            .filter(|base| base.username().is_empty() && base.password().is_none())
            .filter(|base| base.query().is_none() && base.fragment().is_none())
            // The URL is not repeated, because it may contain a password.
            .ok_or("QUORATE_URL must be a URL such as https://raft.example/, without a user or a query")?;
        Ok(Self {
            http: http(ca_file)?,
            base,
            token: Secret::new(token.trim()),
        })
    }

    /// Starts a call. `path` consists of segments, so that no name can change the path.
    pub fn call(&self, method: Method, path: &[&str], query: &[(&str, String)]) -> RequestBuilder {
        let mut url = self.base.clone();
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        self.http
            .request(method, url)
            .bearer_auth(self.token.reveal())
    }

    pub async fn get(&self, path: &[&str], query: &[(&str, String)]) -> Result<Value, Failure> {
        let call = self.call(Method::GET, path, query);
        json(send(call.timeout(REQUEST_TIMEOUT)).await?).await
    }

    /// All pages of a list as one.
    pub async fn get_all(&self, path: &[&str], query: &[(&str, String)]) -> Result<Value, Failure> {
        let mut page = self.get(path, query).await?;
        let mut items: Vec<Value> = Vec::new();
        loop {
            let found = show::list(&page, "/items");
            items.extend_from_slice(found);
            let Some(next) = page["next"].as_str().filter(|_| !found.is_empty()) else {
                return Ok(serde_json::json!({ "items": items, "next": null }));
            };
            let mut query = query.to_vec();
            query.push(("after", next.to_owned()));
            page = self.get(path, &query).await?;
        }
    }

    pub async fn post(
        &self,
        path: &[&str],
        body: &Value,
        key: Option<&str>,
    ) -> Result<Value, Failure> {
        let mut call = self
            .call(Method::POST, path, &[])
            .json(body)
            .timeout(REQUEST_TIMEOUT);
        if let Some(key) = key {
            call = call.header("idempotency-key", key);
        }
        json(send(call).await?).await
    }
}

fn http(ca_file: Option<&Path>) -> Result<reqwest::Client, String> {
    let builder = reqwest::Client::builder()
        .user_agent(concat!("quorate-ctl/", env!("CARGO_PKG_VERSION")))
        .redirect(redirect::Policy::none())
        .connect_timeout(CONNECT_WAIT);
    let builder = match ca_file {
        Some(path) => {
            let pem = std::fs::read(path)
                .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            let authorities = Certificate::from_pem_bundle(&pem)
                .map_err(|error| format!("{}: {error}", path.display()))?;
            builder.tls_certs_merge(authorities)
        }
        None => builder,
    };
    builder.build().map_err(|error| error.to_string())
}

/// Sends a call and converts every unsuccessful response to a [`Failure`].
pub async fn send(call: RequestBuilder) -> Result<Response, Failure> {
    let response = call.send().await.map_err(|error| {
        if error.is_connect() || error.is_builder() {
            Failure::NobodyAnswered(chain(error))
        } else {
            Failure::NoAnswer(format!("no response: {}", chain(error)))
        }
    })?;
    if response.status().is_success() {
        return Ok(response);
    }
    let status = response.status();
    let text = response.text().await.unwrap_or_default();
    match serde_json::from_str::<Problem>(&text) {
        Ok(problem) => Err(Failure::Problem(Box::new(problem))),
        Err(_) => Err(not_a_console(status)),
    }
}

async fn json(response: Response) -> Result<Value, Failure> {
    let status = response.status();
    let text = response.text().await.map_err(|error| {
        Failure::NoAnswer(format!("the response is incomplete: {}", chain(error)))
    })?;
    serde_json::from_str(&text).map_err(|_| not_a_console(status))
}

fn not_a_console(status: StatusCode) -> Failure {
    // The request may have reached Quorate before the proxy lost the connection.
    if matches!(status.as_u16(), 502..=504) {
        return Failure::NoAnswer(format!(
            "a proxy answered with status {} instead of Quorate; check that Quorate is running",
            status.as_u16()
        ));
    }
    Failure::NotUnderstood(format!(
        "the response (status {}) is not from Quorate; check QUORATE_URL",
        status.as_u16()
    ))
}

/// An error with its causes, in one line.
fn chain(error: reqwest::Error) -> String {
    format!("{:#}", anyhow::Error::from(error))
}

#[cfg(test)]
mod tests {
    use super::Failure;

    #[test]
    fn untrusted_certificate_is_no_outage() {
        let failure = |cause: &dyn std::fmt::Display| {
            Failure::NobodyAnswered(format!("client error (Connect): {cause}"))
        };
        let untrusted = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        assert_eq!(failure(&untrusted).outage(), None);
        assert!(failure(&"Connection refused").outage().is_some());
    }
}
