//! The files with the credentials of one cluster: which content is in use, and why the present one is not.

use std::{error::Error, sync::Arc};

use quorate_driver_api::Driver;
use quorate_model::Note;

use crate::{ConnectError, ConnectionSettings, discovery::SeedSources};

/// Reads the connection settings, or describes why it cannot.
pub type ReadConnection = Box<dyn Fn() -> Result<ConnectionSettings, String> + Send + Sync>;
/// Creates the driver for seeds that are plain addresses.
pub(super) type CreateDriver = fn(ConnectionSettings) -> Result<Arc<dyn Driver>, ConnectError>;

/// What was created with one set of credentials.
#[derive(Clone)]
pub(super) struct Connected {
    pub driver: Arc<dyn Driver>,
    pub sources: Option<Arc<SeedSources>>,
}

pub(super) struct Files {
    pub read: ReadConnection,
    create: CreateDriver,
    in_use: Option<ConnectionSettings>,
    /// Why the last attempt failed, and whether the one before it did too.
    failure: Option<(String, bool)>,
}

impl Files {
    pub fn new(read: ReadConnection, create: CreateDriver) -> Self {
        Self {
            read,
            create,
            in_use: None,
            failure: None,
        }
    }

    /// `None` if a file cannot be used yet.
    ///
    /// # Errors
    /// Those that no other file would correct.
    pub fn connect_first(&mut self) -> Result<Option<Connected>, ConnectError> {
        let why = match (self.read)() {
            Ok(connection) => match self.connect(connection) {
                Ok(connected) => return Ok(Some(connected)),
                Err(error @ ConnectError::Certificates { .. }) => described(error),
                Err(error) => return Err(error),
            },
            Err(why) => why,
        };
        self.fail(why);
        Ok(None)
    }

    /// A new driver, if the files have another content that can be used, or `read_only` has changed.
    pub fn connect_again(
        &mut self,
        cluster_id: Option<String>,
        remembered: Vec<String>,
    ) -> Option<Connected> {
        let connected = (self.read)().and_then(|now| {
            if self.in_use.as_ref().is_some_and(|in_use| {
                has_same_secrets(in_use, &now) && in_use.read_only == now.read_only
            }) {
                self.failure = None;
                return Ok(None);
            }
            let name = now.name.clone();
            let connected = self
                .connect(ConnectionSettings {
                    remembered,
                    cluster_id,
                    ..now
                })
                .map_err(described)?;
            tracing::info!(cluster = name, "reloaded the credentials");
            Ok(Some(connected))
        });
        connected.map_err(|why| self.fail(why)).ok()?
    }

    pub const fn is_connected(&self) -> bool {
        self.in_use.is_some()
    }

    /// A single failure is no issue while a credential is in use: a key may be written before its certificate.
    pub fn note(&self) -> Option<Note> {
        let (why, is_repeated) = self.failure.clone()?;
        let has_earlier = self.is_connected();
        (is_repeated || !has_earlier).then_some(Note::CredentialUnreadable { why, has_earlier })
    }

    pub fn connect(&mut self, connection: ConnectionSettings) -> Result<Connected, ConnectError> {
        let mut plain = connection.clone();
        let sources = SeedSources::take_from(&mut plain)?.map(Arc::new);
        let driver = (self.create)(plain)?;
        self.in_use = Some(connection);
        self.failure = None;
        Ok(Connected { driver, sources })
    }

    fn fail(&mut self, why: String) {
        let is_repeated = self.failure.is_some();
        match (is_repeated, &self.in_use) {
            (true, _) => {}
            (false, Some(in_use)) => tracing::warn!(
                cluster = in_use.name,
                "{why}; the previous credentials stay in use"
            ),
            (false, None) => tracing::warn!("{why}; Quorate does not poll this cluster"),
        }
        self.failure = Some((why, is_repeated));
    }
}

/// The files of `token_login` do not count: each login reads them, and a new driver would lose its token.
fn has_same_secrets(one: &ConnectionSettings, other: &ConnectionSettings) -> bool {
    let secrets = |connection: &ConnectionSettings| {
        let reveal = |secret: &quorate_model::Secret| secret.reveal().to_owned();
        (
            connection.token.as_ref().map(reveal),
            connection
                .login
                .as_ref()
                .map(|login| reveal(&login.password)),
            connection.client_pem.as_ref().map(reveal),
            connection.lookups.consul_token.as_ref().map(reveal),
        )
    };
    let user = |connection: &ConnectionSettings| {
        connection
            .login
            .as_ref()
            .map(|login| login.username.clone())
    };
    // Clusters share large bundles, so the content is compared only if it was read again.
    let has_same_authorities = match (&one.ca_pem, &other.ca_pem) {
        (Some(one), Some(other)) => Arc::ptr_eq(one, other) || one == other,
        (one, other) => one == other,
    };
    secrets(one) == secrets(other)
        && user(one) == user(other)
        && has_same_authorities
        && one.token_login == other.token_login
        && one.tls_server_name == other.tls_server_name
}

/// The error with all its causes.
fn described(error: ConnectError) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}
