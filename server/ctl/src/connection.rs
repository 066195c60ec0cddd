//! The server that a command uses: its URL, the token and the certificate authorities.

use std::{
    path::{Path, PathBuf},
    sync::Once,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use clap::Args;
use quorate_api::client::{ApiClient, ClientError};
use quorate_model::Secret;
use reqwest::Url;

use crate::{
    output,
    saved_logins::{self, SavedLogin},
};

const LOCAL_URL: &str = "http://127.0.0.1:7878/";
/// It does not repeat the URL, which may contain a password.
const INVALID_URL: &str = "QUORATE_URL and `quorate login` need a URL such as https://raft.example/, without a user or a query";
/// A command that runs the steps of a plan needs its login until the last one.
const WARNING_MINUTES: u64 = 60;

#[derive(Debug, Args)]
pub struct ServerArgs {
    /// URL of the server; without it, that of your last login, or port 7878 of this machine
    #[arg(
        long,
        env = "QUORATE_URL",
        global = true,
        hide_env_values = true,
        value_name = "URL"
    )]
    url: Option<String>,
    /// PEM file with additional trusted certificate authorities
    #[arg(long, global = true, env = "QUORATE_CA_FILE", value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

impl ServerArgs {
    pub(crate) fn client(&self) -> anyhow::Result<ApiClient> {
        // A login must not lead a script, and its token, to another server.
        if let Some(token) = api_token() {
            // No request could be built, and a wait would take that for an outage.
            ensure!(
                !token.contains(char::is_control),
                "QUORATE_TOKEN must be one line: the last one that `quorate token create` prints"
            );
            let authorities = read_authorities(self.ca_file.as_deref())?;
            return connect(
                self.url.as_deref().unwrap_or(LOCAL_URL),
                &token,
                authorities.as_deref(),
            );
        }
        let login = self.login()?;
        let Some(token) = &login.token else {
            let url = if login.url == LOCAL_URL {
                "URL"
            } else {
                &login.url
            };
            let sudo = std::env::var_os("SUDO_USER").map_or(
                "",
                |_| "\n  A login belongs to the user who made it. `quorate ctl` needs no sudo.",
            );
            bail!(
                "you are not signed in; run `quorate login {url}`, or set QUORATE_TOKEN in a script{sudo}"
            );
        };
        let client = connect(&login.url, token, login.authorities.as_deref())?;
        let client = client.with_token_source(newest_token(login));
        Ok(client.with_step_up(|url| {
            output::print_error(format!(
                "quorate: waiting for you to confirm your identity at {url}"
            ));
        }))
    }

    /// For commands that also work without a server: `None` unless there is a token or a login.
    pub fn optional_client(&self) -> anyhow::Result<Option<ApiClient>> {
        let has_token = api_token().is_some() || self.login().is_ok_and(|login| login.is_valid());
        has_token.then(|| self.client()).transpose()
    }

    fn login(&self) -> anyhow::Result<SavedLogin> {
        select_login(self.url.as_deref(), self.ca_file.as_deref())
    }
}

/// Lets a long command go on with a later login of the same person, and asks for one in time.
fn newest_token(first: SavedLogin) -> impl Fn() -> Secret + Send + Sync + 'static {
    let warning = Once::new();
    move || {
        let logins = saved_logins::read().unwrap_or_default();
        let login = logins
            .iter()
            .find(|login| login.url == first.url && login.name == first.name && login.is_valid())
            .unwrap_or(&first);
        let minutes = login.minutes_left();
        if (1..=WARNING_MINUTES).contains(&minutes) {
            warning.call_once(|| {
                output::print_error(format!(
                    "quorate: your login ends in {minutes} min; `quorate login {}` renews it, also for running commands",
                    login.url
                ));
            });
        }
        Secret::new(login.token.clone().unwrap_or_default())
    }
}

/// The login for exactly this URL, or the newest one without a URL. It has no token if there is none.
pub(crate) fn select_login(
    url: Option<&str>,
    ca_file: Option<&Path>,
) -> anyhow::Result<SavedLogin> {
    let url = url.map(canonical_url).transpose()?;
    let found = saved_logins::read()?
        .into_iter()
        .find(|login| url.as_ref().is_none_or(|url| login.url == *url));
    let mut login = found.unwrap_or_else(|| SavedLogin {
        url: url.unwrap_or_else(|| LOCAL_URL.to_owned()),
        ..SavedLogin::default()
    });
    login.authorities = read_authorities(ca_file)?.or(login.authorities);
    Ok(login)
}

/// With a slash at the end. A bare host means https.
pub(crate) fn canonical_url(text: &str) -> anyhow::Result<String> {
    let scheme = if text.contains("://") { "" } else { "https://" };
    let url = Url::parse(&format!("{scheme}{}/", text.trim_end_matches('/')))
        .ok()
        .filter(|url| {
            url.username().is_empty() && url.password().is_none() && url.query().is_none()
        });
    Ok(url.context(INVALID_URL)?.into())
}

pub(crate) fn connect(
    url: &str,
    token: &str,
    authorities: Option<&str>,
) -> anyhow::Result<ApiClient> {
    let ca_pem = authorities.unwrap_or_default().as_bytes();
    ApiClient::new(url, Secret::new(token), ca_pem).map_err(|error| match error {
        ClientError::Authorities(cause) => {
            anyhow!(cause).context("the file of --ca-file or QUORATE_CA_FILE is not valid PEM")
        }
        ClientError::InvalidUrl => anyhow!(INVALID_URL),
        ClientError::NotSent(cause) => cause.into(),
        other => other.into(),
    })
}

pub(crate) fn api_token() -> Option<String> {
    let token = std::env::var_os("QUORATE_TOKEN")?;
    Some(token.to_string_lossy().trim().to_owned()).filter(|token| !token.is_empty())
}

fn read_authorities(path: Option<&Path>) -> anyhow::Result<Option<String>> {
    let read = |path: &Path| {
        quorate_limits::read_text(path).with_context(|| format!("cannot read {}", path.display()))
    };
    path.map(read).transpose()
}
