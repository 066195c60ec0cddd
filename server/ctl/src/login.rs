//! `quorate login` and `quorate logout`.

use std::{net::IpAddr, path::PathBuf, time::Duration};

use clap::Args;
use quorate_api::{
    EmptyRequest, LoginState, PersonalToken, PollLoginRequest,
    client::{ApiClient, ClientError},
    endpoints::{EndLogin, PollLogin, StartLogin},
};
use reqwest::Url;

use crate::{
    connection::{api_token, canonical_url, connect, select_login},
    error::CtlError,
    exit::Exit,
    output, saved_logins,
    wait::Waiter,
};

#[derive(Debug, Args)]
pub struct LoginArgs {
    /// URL of the server; without it, that of your last login, or port 7878 of this machine
    #[arg(env = "QUORATE_URL", hide_env_values = true)]
    url: Option<String>,
    /// PEM file with additional trusted certificate authorities; remembered for this server
    #[arg(long, env = "QUORATE_CA_FILE", value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

impl LoginArgs {
    pub async fn run(self) -> Exit {
        self.execute().await.unwrap_or_else(|error| error.print())
    }

    /// An earlier token of this server stays valid until the logout, because a running request may use it.
    async fn execute(self) -> Result<Exit, CtlError> {
        let mut login = select_login(
            self.url.as_deref().map(without_code_page),
            self.ca_file.as_deref(),
        )
        .map_err(misused)?;
        let url = login.url.clone();
        let client = connect(&url, "", login.authorities.as_deref()).map_err(misused)?;
        if is_unencrypted(&url) {
            output::print_error(format!(
                "quorate: {url} is not encrypted, so others on the network could read your token; use https"
            ));
        }
        // Fails before the person goes to the browser.
        saved_logins::update(|_| {}).map_err(misused)?;
        let token = wait_for_token(&client).await?;
        login.name.clone_from(&token.name);
        login.token = Some(token.access_token);
        login.expires_at = quorate_clock::now().plus_ms(token.expires_in.saturating_mul(1_000));
        saved_logins::update(|logins| {
            logins.retain(|saved| saved.url != url || saved.is_valid());
            logins.insert(0, login);
        })
        .map_err(misused)?;
        let hours = token.expires_in / 3_600;
        output::print(format!(
            "Signed in to {url} as {} for {hours} hours.",
            token.name
        ));
        if std::env::var("QUORATE_URL").is_ok_and(|set| canonical_url(&set).ok() != Some(url)) {
            output::print_error(
                "quorate: QUORATE_URL names another server; unset it to use this login",
            );
        }
        warn_of_api_token();
        Ok(Exit::Done)
    }
}

/// People paste the address of the page that asks for the code. A base path of that name needs its last slash.
fn without_code_page(url: &str) -> &str {
    let server = url.strip_suffix("/device");
    server
        .filter(|server| !server.ends_with(":/"))
        .unwrap_or(url)
}

/// Whether requests leave this machine as plain text.
fn is_unencrypted(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| {
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_local =
            host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        url.scheme() == "http" && !is_local
    })
}

async fn wait_for_token(client: &ApiClient) -> Result<PersonalToken, CtlError> {
    let started = client.post(&StartLogin {}, &EmptyRequest {}).await?.value;
    output::print(format!(
        "Open {} and enter this code:",
        started.verification_uri
    ));
    output::print_lines(format!("\n    {}\n", output::plain(&started.user_code)));
    output::print(format!(
        "It works once, within {} minutes.",
        started.expires_in / 60
    ));
    let request = PollLoginRequest {
        device_code: started.device_code,
    };
    let mut waiter = Waiter::new(client, Duration::from_secs(started.expires_in));
    while waiter.pause().await {
        tokio::time::sleep(Duration::from_secs(started.interval)).await;
        let response = waiter.post(&PollLogin {}, &request).await?.value;
        match (response.token, response.state) {
            (Some(token), _) => return Ok(token),
            (None, LoginState::Pending) => {}
            (None, LoginState::Denied) => {
                let text = "the login was not approved in the browser";
                return Err(CtlError::Ended(Exit::NotAllowed, text.to_owned()));
            }
            (None, LoginState::Approved | LoginState::Expired) => break,
        }
    }
    let text = "the code has expired, or Quorate has restarted; run the command again";
    Err(CtlError::Ended(Exit::Failed, text.to_owned()))
}

#[derive(Debug, Args)]
pub struct LogoutArgs {
    /// URL of the server; without it, that of your last login
    #[arg(env = "QUORATE_URL", hide_env_values = true)]
    url: Option<String>,
}

impl LogoutArgs {
    pub async fn run(self) -> Exit {
        self.execute().await.unwrap_or_else(|error| error.print())
    }

    async fn execute(self) -> Result<Exit, CtlError> {
        warn_of_api_token();
        let login = select_login(self.url.as_deref(), None).map_err(misused)?;
        let url = login.url;
        let logins = saved_logins::read().map_err(misused)?;
        let tokens: Vec<String> = logins
            .into_iter()
            .filter(|saved| saved.url == url)
            .filter_map(|saved| saved.token)
            .collect();
        if tokens.is_empty() {
            output::print(format!("You are not signed in to {url}."));
            return Ok(Exit::Done);
        }
        // Each of the two must happen even if the other fails.
        let deleted = saved_logins::update(|logins| {
            for saved in logins.iter_mut().filter(|saved| saved.url == url) {
                saved.token = None;
            }
        });
        let mut failure = None;
        for token in tokens {
            let client = connect(&url, &token, login.authorities.as_deref()).map_err(misused)?;
            match client.post(&EndLogin {}, &EmptyRequest {}).await {
                Ok(_) => {}
                Err(ClientError::Problem(problem)) if problem.code == "login-ended" => {}
                Err(error) => failure = Some(error),
            }
        }
        deleted.map_err(misused)?;
        if let Some(error) = failure {
            output::print_error(format!(
                "quorate: the token is deleted here, but may still be valid; end its session at {url}access?section=sessions"
            ));
            return Err(error.into());
        }
        output::print(format!("Signed out of {url}."));
        Ok(Exit::Done)
    }
}

fn warn_of_api_token() {
    if api_token().is_some() {
        output::print_error("quorate: QUORATE_TOKEN is set; commands use it until you unset it");
    }
}

fn misused(error: anyhow::Error) -> CtlError {
    CtlError::Ended(Exit::Usage, format!("{error:#}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_for_the_code_names_its_server() {
        assert_eq!(
            without_code_page("https://raft.example/q/device"),
            "https://raft.example/q"
        );
        for url in ["https://device", "https://raft.example/device/"] {
            assert_eq!(without_code_page(url), url);
        }
    }

    #[test]
    fn only_http_to_another_machine_is_unencrypted() {
        for url in ["http://10.0.0.1/", "http://localhost.example/"] {
            assert!(is_unencrypted(url), "{url}");
        }
        for url in [
            "https://raft.example/",
            "http://localhost:7878/",
            "http://127.0.0.1/",
            "http://[::1]/",
        ] {
            assert!(!is_unencrypted(url), "{url}");
        }
    }
}
