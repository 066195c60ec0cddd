//! Posts small JSON documents, such as notifications, and returns what the receiver responds.

use quorate_drivers::Secret;
use reqwest::{Client, header};
use serde_json::Value;
use url::{Position, Url};

use crate::{SinkError, TlsCredentials, http_client};

/// Shorter parts of a URL are no secrets.
const SHORTEST_SECRET: usize = 12;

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

    /// Returns the status and the start of the response.
    ///
    /// # Errors
    /// The same for a status other than 200 to 299, or the reason why there is none.
    pub async fn post(&self, document: &Value) -> Result<String, String> {
        let request = self.client.post(self.url.clone()).json(document);
        // Minutes pass between requests, which is when servers close idle connections.
        let mut request = request.header(header::CONNECTION, "close");
        if let Some(token) = &self.token {
            request = request.bearer_auth(token.reveal());
        }
        let response = http_client::send(request).await?;
        http_client::described(response, &self.secrets()).await
    }

    /// What a response may repeat and nobody should read, for example in "Cannot POST /hooks/…".
    fn secrets(&self) -> Vec<&str> {
        let parts = self.url[Position::BeforePath..].split(['/', '?', '&', '=']);
        let parts = parts.filter(|part| part.len() >= SHORTEST_SECRET);
        parts.chain(self.token.iter().map(Secret::reveal)).collect()
    }
}
