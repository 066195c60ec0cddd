//! Posts small JSON documents, such as notifications.

use quorate_model::{
    Secret,
    remote::{self, DeliveryFailure},
};
use reqwest::{Client, Response, header};
use serde_json::Value;
use url::Url;

use crate::{SinkError, TlsCredentials, http_client};

/// A longer number in a response is not shown: it could be a credential.
const MAX_SHOWN_CODE: u64 = 999_999;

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

    /// Returns the status with which the receiver has accepted the document.
    ///
    /// # Errors
    /// A status other than 200 to 299, an error in the body, or the reason why there is no response.
    pub async fn post(&self, document: &Value) -> Result<u16, DeliveryFailure> {
        let response = self.send(document).await;
        let response = response.map_err(DeliveryFailure::unavailable)?;
        let status = response.status();
        let body = match http_client::text(response).await {
            Ok(body) => body,
            // The missing part may have reported an error.
            Err(reason) if status.is_success() => return Err(DeliveryFailure::unavailable(reason)),
            Err(_) => String::new(),
        };
        let status = status.as_u16();
        failure(status, &body).map_or(Ok(status), Err)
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
}

/// Never has text of the response, which may repeat the secret in the URL.
fn failure(status: u16, body: &str) -> Option<DeliveryFailure> {
    if !(200..300).contains(&status) {
        return Some(DeliveryFailure {
            reason: remote::failed_response(status, body),
            is_rejection: (400..500).contains(&status) && !matches!(status, 408 | 429),
        });
    }
    let document: Value = serde_json::from_str(body).unwrap_or_default();
    let code = error_number(&document);
    // Slack's API and Rocket.Chat; Slack's webhooks respond with a bare code.
    let is_refused = document["ok"] == false
        || document["success"] == false
        || remote::error_code(body) == Some(body.trim());
    if code.is_none() && !is_refused {
        return None;
    }
    let reason = match code.filter(|code| code.unsigned_abs() <= MAX_SHOWN_CODE) {
        Some(code) => {
            format!("status {status} with error {code}: look it up in the receiver's documentation")
        }
        None if remote::error_code(body).is_some() => remote::failed_response(status, body),
        None => format!("status {status} with an error: check the settings of the webhook"),
    };
    Some(DeliveryFailure {
        reason,
        is_rejection: true,
    })
}

/// `errcode` of DingTalk and WeCom; `code` next to `msg`, or `StatusCode`, of Feishu and Lark.
fn error_number(document: &Value) -> Option<i64> {
    let number = |key: &str| {
        let value = &document[key];
        let number = value.as_i64().or_else(|| value.as_str()?.parse().ok());
        number.filter(|number| *number != 0)
    };
    // Other receivers repeat the HTTP status in such fields, or return the number of a ticket as `code`.
    let code = number("code").filter(|_| document["msg"].is_string());
    let code = code.or_else(|| number("StatusCode"));
    number("errcode").or(code.filter(|code| !(200..300).contains(code)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn responses_without_an_error_are_deliveries() {
        for body in [
            "",
            "ok",
            "1",
            "[]",
            r#"{"errcode":0,"errmsg":"ok"}"#,
            r#"{"code":0,"msg":"success","StatusCode":0}"#,
            r#"{"code":200,"msg":"stored"}"#,
            r#"{"code":4711,"title":"a new ticket"}"#,
            r#"{"ok":true,"success":true}"#,
        ] {
            assert_eq!(failure(200, body), None, "{body}");
        }
    }

    #[test]
    fn error_in_body_is_a_rejection_that_quotes_no_text() {
        for (body, expected) in [
            (r#"{"errcode":310000,"errmsg":"hunter2"}"#, "error 310000"),
            (r#"{"errcode":"-1","errmsg":"hunter2"}"#, "error -1"),
            (r#"{"errcode":123456789012}"#, "an error"),
            (r#"{"code":19024,"msg":"hunter2"}"#, "error 19024"),
            (r#"{"StatusCode":1,"StatusMessage":"hunter2"}"#, "error 1"),
            (r#"{"ok":false,"error":"invalid_token"}"#, "invalid_token"),
            (r#"{"success":false,"error":"hunter2"}"#, "an error"),
            ("channel_not_found\n", "channel_not_found"),
        ] {
            let found = failure(200, body).unwrap();
            assert!(found.is_rejection, "{body}");
            assert!(found.reason.contains(expected), "{found:?}");
            assert!(!found.reason.contains("hunter2"), "{found:?}");
        }
    }

    #[test]
    fn overload_is_no_rejection() {
        let is_rejection = |status: u16| failure(status, "").unwrap().is_rejection;
        assert_eq!([400, 403, 413].map(is_rejection), [true; 3]);
        assert_eq!([302, 408, 429, 503].map(is_rejection), [false; 4]);
    }
}
