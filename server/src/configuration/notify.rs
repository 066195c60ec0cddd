//! `[[notify]]`: receivers of notifications. Reads no secrets, only their paths.

use std::path::PathBuf;

use quorate_model::{ClusterSelector, Severity};
use serde::Deserialize;
use url::Url;

use super::{
    ConfiguredCluster, KeyErrors,
    audit::is_plain_name,
    selector::{self, WithoutKeys},
};
use crate::identity::protected;

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NotifySection {
    name: String,
    to: String,
    url: Option<String>,
    url_file: Option<PathBuf>,
    token_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
    severity: String,
    clusters: Option<Vec<String>>,
    tags: Vec<String>,
}

impl Default for NotifySection {
    fn default() -> Self {
        Self {
            name: String::new(),
            to: String::new(),
            url: None,
            url_file: None,
            token_file: None,
            ca_file: None,
            severity: Severity::Warning.as_str().to_owned(),
            clusters: None,
            tags: Vec::new(),
        }
    }
}

/// The format of notifications.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiverKind {
    /// Quorate's own JSON.
    Webhook,
    /// Incoming webhooks of Slack, Mattermost and others.
    Slack,
    /// Alertmanager's API, version 2.
    Alertmanager,
}

impl ReceiverKind {
    const NAMES: [(Self, &str); 3] = [
        (Self::Webhook, "webhook"),
        (Self::Slack, "slack"),
        (Self::Alertmanager, "alertmanager"),
    ];

    /// What [`ConfiguredReceiver::accepts`] accepts.
    #[must_use]
    pub const fn expected_url(self) -> &'static str {
        match self {
            Self::Alertmanager => {
                "a URL like \"http://alertmanager.example:9093\"; with a token, only https"
            }
            Self::Webhook | Self::Slack => {
                "an https URL without user name; http only for this machine"
            }
        }
    }
}

/// One receiver. Its secrets are not read yet.
#[derive(Clone, Debug)]
pub struct ConfiguredReceiver {
    pub name: String,
    pub kind: ReceiverKind,
    /// Ignored if there is a `url_file`.
    pub url: Option<Url>,
    pub url_file: Option<PathBuf>,
    pub token_file: Option<PathBuf>,
    pub ca_file: Option<PathBuf>,
    pub severity: Severity,
    pub selector: ClusterSelector,
}

impl ConfiguredReceiver {
    /// Whether notifications may be sent to this URL. Alertmanager is often in the same private
    /// network and without TLS; there is no secret to protect then.
    #[must_use]
    pub fn accepts(&self, url: &Url) -> bool {
        let is_plain_alertmanager = self.kind == ReceiverKind::Alertmanager
            && self.token_file.is_none()
            && url.scheme() == "http"
            && url.username().is_empty()
            && url.password().is_none();
        protected(url) || is_plain_alertmanager
    }
}

pub fn read(
    sections: Vec<NotifySection>,
    clusters: &[ConfiguredCluster],
    errors: &mut KeyErrors,
) -> Vec<ConfiguredReceiver> {
    errors.check_unique(
        "notify",
        sections.iter().map(|section| section.name.as_str()),
    );
    let mut receivers = Vec::new();
    for (index, section) in sections.into_iter().enumerate() {
        let path = format!("notify[{index}]");
        receivers.extend(section.receiver(&path, clusters, errors));
    }
    receivers
}

impl NotifySection {
    fn receiver(
        self,
        path: &str,
        clusters: &[ConfiguredCluster],
        errors: &mut KeyErrors,
    ) -> Option<ConfiguredReceiver> {
        let mut expected = |key: &str, expected: &str| {
            errors.add(format_args!("{path}.{key}"), format!("expected {expected}"));
        };
        if !is_plain_name(&self.name) {
            expected("name", "letters, digits, - and _, like \"on-call\"");
        }
        let kind = ReceiverKind::NAMES
            .into_iter()
            .find(|(_, name)| *name == self.to);
        if kind.is_none() {
            expected("to", "\"webhook\", \"slack\" or \"alertmanager\"");
        }
        let severity = Severity::ALL
            .into_iter()
            .find(|severity| severity.as_str() == self.severity);
        if severity.is_none() {
            expected("severity", "\"info\", \"warning\" or \"critical\"");
        }
        let selector = selector::read(
            path,
            self.clusters,
            self.tags,
            WithoutKeys::AllClusters,
            clusters,
            errors,
        );
        let receiver = ConfiguredReceiver {
            name: self.name,
            kind: kind?.0,
            url: self.url.as_deref().and_then(|url| Url::parse(url).ok()),
            url_file: self.url_file,
            token_file: self.token_file,
            ca_file: self.ca_file,
            severity: severity?,
            selector,
        };
        let is_accepted = receiver
            .url
            .as_ref()
            .is_some_and(|url| receiver.accepts(url));
        if !is_accepted && (receiver.url_file.is_none() || self.url.is_some()) {
            let expected = receiver.kind.expected_url();
            errors.add(format_args!("{path}.url"), format!("expected {expected}"));
        }
        Some(receiver)
    }
}
