//! Posts small JSON documents, such as notifications.

use quorate_model::{Secret, remote};
use reqwest::{Client, Response, header};
use serde_json::Value;
use url::{Position, Url};

use crate::{SinkError, TlsCredentials, http_client};

/// Shorter parts of a URL are no secrets.
const SHORTEST_SECRET: usize = 12;
const QUOTED_CHARS: usize = 160;

pub struct JsonWebhook {
    client: Client,
    /// Often contains a secret.
    url: Url,
    /// Sent as a bearer token.
    token: Option<Secret>,
}

impl JsonWebhook {
    /// # Errors
    /// If the certificates are unusable.
    pub fn new(url: Url, token: Option<Secret>, tls: &TlsCredentials) -> Result<Self, SinkError> {
        Ok(Self {
            client: http_client::client(tls)?,
            url,
            token,
        })
    }

    /// Checks that the address responds with any status. Sends no data.
    ///
    /// # Errors
    /// The reason as text.
    pub async fn diagnose(&self) -> Result<(), String> {
        let request = self.client.head(self.url.clone());
        http_client::send(request).await.map(|_| ())
    }

    /// # Errors
    /// A status other than 200 to 299, or the reason why there is none.
    pub async fn post(&self, document: &Value) -> Result<(), String> {
        http_client::taken(self.send(document).await?).await
    }

    /// Like [`Self::post`], but returns the start of the response too. Only for the terminal of the
    /// administrator who tests the receiver: the response can contain anything.
    ///
    /// # Errors
    /// The same text for a status other than 200 to 299, or the reason why there is none.
    pub async fn post_and_quote(&self, document: &Value) -> Result<String, String> {
        let response = self.send(document).await?;
        let status = response.status();
        if status.is_redirection() {
            return Err(remote::failed_response(status.as_u16(), ""));
        }
        let text = http_client::text(response).await.unwrap_or_default();
        let hide = |text: String, secret: &str| text.replace(secret, "***");
        let text = self.secrets().into_iter().fold(text, hide);
        let start: String = text.trim().chars().take(QUOTED_CHARS).collect();
        let quoted = match start.replace(char::is_control, " ") {
            start if start.is_empty() => format!("status {}", status.as_u16()),
            start => format!("status {}: {start}", status.as_u16()),
        };
        if status.is_success() {
            Ok(quoted)
        } else {
            Err(quoted)
        }
    }

    async fn send(&self, document: &Value) -> Result<Response, String> {
        let request = self.client.post(self.url.clone()).json(document);
        // Minutes pass between requests, which is when servers close idle connections.
        let mut request = request.header(header::CONNECTION, "close");
        if let Some(token) = &self.token {
            request = request.bearer_auth(token.reveal());
        }
        http_client::send(request).await
    }

    /// What a response may repeat and nobody should read, for example in "Cannot POST /hooks/…".
    fn secrets(&self) -> Vec<&str> {
        let parts = self.url[Position::BeforePath..].split(['/', '?', '&', '=']);
        let parts = parts.filter(|part| part.len() >= SHORTEST_SECRET);
        parts.chain(self.token.iter().map(Secret::reveal)).collect()
    }
}
