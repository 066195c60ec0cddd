//! The server that a command uses: its URL, the token and the certificate authorities.

use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use quorate_api::client::{ApiClient, ClientError};
use quorate_model::Secret;
use reqwest::Certificate;

#[derive(Debug, Args)]
pub struct ServerArgs {
    /// URL of the server
    #[arg(
        long,
        env = "QUORATE_URL",
        global = true,
        hide_env_values = true,
        value_name = "URL",
        default_value = "http://127.0.0.1:7878/"
    )]
    url: String,
    /// PEM file with additional trusted certificate authorities
    #[arg(long, global = true, env = "QUORATE_CA_FILE", value_name = "FILE")]
    ca_file: Option<std::path::PathBuf>,
}

impl ServerArgs {
    pub(crate) fn client(&self) -> anyhow::Result<ApiClient> {
        let token = token()?;
        let authorities = self.ca_file.as_deref().map(read_authorities).transpose()?;
        ApiClient::new(&self.url, token, authorities.unwrap_or_default()).map_err(|error| match error {
            ClientError::InvalidUrl => anyhow!(
                "QUORATE_URL must be a URL such as https://raft.example/, without a user or a query"
            ),
            ClientError::NotSent(cause) => cause.into(),
            other => other.into(),
        })
    }

    /// For commands that also work without a server: `None` unless there is a token.
    pub fn optional_client(&self) -> anyhow::Result<Option<ApiClient>> {
        let has_token = std::env::var_os("QUORATE_TOKEN").is_some_and(|token| !token.is_empty());
        has_token.then(|| self.client()).transpose()
    }
}

fn token() -> anyhow::Result<Secret> {
    let token = std::env::var("QUORATE_TOKEN").unwrap_or_default();
    let token = token.trim();
    ensure!(
        !token.is_empty(),
        "set QUORATE_TOKEN to an API token (`quorate token create`)"
    );
    // No request could be built, and a wait would take that for an outage.
    ensure!(
        !token.contains(char::is_control),
        "QUORATE_TOKEN must be one line: the last one that `quorate token create` prints"
    );
    Ok(Secret::new(token))
}

fn read_authorities(path: &Path) -> anyhow::Result<Vec<Certificate>> {
    let pem = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    Certificate::from_pem_bundle(&pem).map_err(|error| anyhow!("{}: {error}", path.display()))
}
