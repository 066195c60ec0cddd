//! The configured receivers of notifications. `quorate_control` decides what they are sent and when.

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, bail};
use futures::future::BoxFuture;
use quorate_app::base::BasePath;
use quorate_audit_sinks::{JsonWebhook, TlsCredentials};
use quorate_control::{Notification, NotificationReceiver, NotifiedIssue, ReceiverSettings};
use quorate_model::{Secret, Timestamp, remote::DeliveryFailure};
use serde_json::Value;
use time::OffsetDateTime;
use url::Url;

use crate::{
    configuration::{self, ConfigurationError, ReceiverKind},
    console::copies::{secret, text},
};

mod chat_text;
mod messages;

use messages::Links;

/// How often Alertmanager is sent the open issues again, like Prometheus does.
const REPEAT_EVERY: Duration = Duration::from_secs(60);

/// One `[[notify]]` block with its HTTP client.
pub struct Receiver {
    settings: ReceiverSettings,
    kind: ReceiverKind,
    destination: Secret,
    client: JsonWebhook,
    links: Links,
}

/// Creates the configured receivers, without links to pages.
///
/// # Errors
/// Lists all secrets and certificates that cannot be read or used.
pub fn receivers(
    configured: &[configuration::ConfiguredReceiver],
) -> anyhow::Result<Vec<Receiver>> {
    let mut receivers = Vec::new();
    let mut errors = Vec::new();
    for block in configured {
        match Receiver::new(block) {
            Ok(receiver) => receivers.push(receiver),
            Err(error) => errors.push(format!("notify: {}: {error:#}", block.name)),
        }
    }
    if errors.is_empty() {
        Ok(receivers)
    } else {
        Err(ConfigurationError { messages: errors }.into())
    }
}

impl Receiver {
    fn new(block: &configuration::ConfiguredReceiver) -> anyhow::Result<Self> {
        let mut url = url(block)?;
        if block.kind == ReceiverKind::Alertmanager
            && let Ok(mut path) = url.path_segments_mut()
        {
            path.pop_if_empty().extend(["api", "v2", "alerts"]);
        }
        let token = block.token_file.as_deref().map(secret).transpose()?;
        let tls = TlsCredentials {
            authorities: block.ca_file.as_deref().map(text).transpose()?,
            identity: None,
        };
        let is_alertmanager = block.kind == ReceiverKind::Alertmanager;
        Ok(Self {
            settings: ReceiverSettings {
                name: block.name.clone(),
                severity: block.severity,
                selector: block.selector.clone(),
                repeat_every: is_alertmanager.then_some(REPEAT_EVERY),
            },
            kind: block.kind,
            destination: Secret::new(url.to_string()),
            client: JsonWebhook::new(url, token, &tls)?,
            links: Links(BasePath::default()),
        })
    }

    /// With links to pages below `site`, the URL of Quorate in browsers.
    #[must_use]
    pub fn linking_to(mut self, site: &Url) -> Arc<dyn NotificationReceiver> {
        self.links = Links(BasePath(site.to_string()));
        Arc::new(self)
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.settings.name
    }

    /// Checks that the address responds. Sends nothing that people see.
    ///
    /// # Errors
    /// The reason as text.
    pub async fn diagnose(&self) -> Result<(), String> {
        self.client.diagnose().await
    }

    /// Sends a test notification, and returns the status of the response.
    ///
    /// # Errors
    /// The reason as text.
    pub async fn send_test(&self) -> Result<String, String> {
        let now = OffsetDateTime::now_utc().unix_timestamp();
        let now = Timestamp::from_unix_ms(now.saturating_mul(1_000));
        let document = match self.kind {
            ReceiverKind::Webhook => messages::test_webhook(self.name(), now),
            ReceiverKind::Slack => messages::test_slack(),
            ReceiverKind::Alertmanager => messages::test_alertmanager(self.settings.severity, now),
        };
        match self.client.post(&document).await {
            Ok(status) => Ok(format!("status {status}")),
            Err(failure) => Err(failure.reason),
        }
    }

    /// One for each request.
    fn documents(&self, notification: &Notification) -> Vec<Value> {
        match self.kind {
            ReceiverKind::Webhook => messages::webhook(self.name(), notification, &self.links),
            ReceiverKind::Slack => vec![messages::slack(notification, &self.links)],
            ReceiverKind::Alertmanager => messages::alertmanager(notification, &self.links),
        }
    }
}

impl NotificationReceiver for Receiver {
    fn destination(&self) -> &str {
        self.destination.reveal()
    }

    fn settings(&self) -> &ReceiverSettings {
        &self.settings
    }

    fn capacity_for(&self, issues: &[NotifiedIssue]) -> usize {
        match self.kind {
            ReceiverKind::Slack => messages::slack_capacity(issues, &self.links),
            ReceiverKind::Webhook | ReceiverKind::Alertmanager => issues.len(),
        }
    }

    fn send<'a>(
        &'a self,
        notification: &'a Notification,
    ) -> BoxFuture<'a, Result<(), DeliveryFailure>> {
        Box::pin(async {
            for document in self.documents(notification) {
                self.client.post(&document).await?;
            }
            Ok(())
        })
    }
}

fn url(block: &configuration::ConfiguredReceiver) -> anyhow::Result<Url> {
    let Some(file) = &block.url_file else {
        return block.url.clone().context("url: missing");
    };
    let url = Url::parse(secret(file)?.reveal()).ok();
    match url.filter(|url| block.accepts(url)) {
        Some(url) => Ok(url),
        // Without the content, which is a secret.
        None => bail!("{}: expected {}", file.display(), block.kind.expected_url()),
    }
}
