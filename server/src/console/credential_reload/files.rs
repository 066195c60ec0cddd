//! The files with the credentials of one cluster: which content is in use, and why the present one is not.

use std::sync::Arc;

use quorate_drivers::{ConnectError, Connection, Driver};
use quorate_model::Note;

use super::has_same_secrets;

/// Reads the connection settings, or describes why it cannot.
pub type Read = Box<dyn Fn() -> Result<Connection, String> + Send + Sync>;
type Connect = fn(Connection) -> Result<Arc<dyn Driver>, ConnectError>;

pub struct Files {
    pub read: Read,
    connect: Connect,
    in_use: Option<Connection>,
    /// Why the last attempt failed, and whether the one before it did too.
    problem: Option<(String, bool)>,
}

impl Files {
    pub fn new(read: Read, connect: Connect) -> Self {
        Self {
            read,
            connect,
            in_use: None,
            problem: None,
        }
    }

    /// `None` if a file cannot be used yet.
    ///
    /// # Errors
    /// Those that no other file would correct.
    pub fn connect_first(&mut self) -> Result<Option<Arc<dyn Driver>>, ConnectError> {
        let why = match (self.read)() {
            Ok(connection) => match self.connect(connection) {
                Ok(driver) => return Ok(Some(driver)),
                Err(error @ ConnectError::Certificates { .. }) => described(error),
                Err(error) => return Err(error),
            },
            Err(why) => why,
        };
        self.fail(why);
        Ok(None)
    }

    /// A new driver, if the files have another content that can be used, or `read_only` has changed.
    pub fn connect_again(&mut self, cluster_id: Option<String>) -> Option<Arc<dyn Driver>> {
        let connected = (self.read)().and_then(|now| {
            if self
                .in_use
                .as_ref()
                .is_some_and(|it| has_same_secrets(it, &now) && it.read_only == now.read_only)
            {
                self.problem = None;
                return Ok(None);
            }
            let name = now.name.clone();
            let driver = self
                .connect(Connection { cluster_id, ..now })
                .map_err(described)?;
            tracing::info!(cluster = name, "reloaded the credentials");
            Ok(Some(driver))
        });
        connected.map_err(|why| self.fail(why)).ok()?
    }

    pub const fn is_connected(&self) -> bool {
        self.in_use.is_some()
    }

    /// A single failure is no issue while a credential is in use: a key may be written before its certificate.
    pub fn note(&self) -> Option<Note> {
        let (why, is_repeated) = self.problem.clone()?;
        let has_earlier = self.is_connected();
        (is_repeated || !has_earlier).then_some(Note::CredentialUnreadable { why, has_earlier })
    }

    fn connect(&mut self, connection: Connection) -> Result<Arc<dyn Driver>, ConnectError> {
        let driver = (self.connect)(connection.clone())?;
        (self.in_use, self.problem) = (Some(connection), None);
        Ok(driver)
    }

    fn fail(&mut self, why: String) {
        let is_repeated = self.problem.is_some();
        match (is_repeated, &self.in_use) {
            (true, _) => {}
            (false, Some(it)) => tracing::warn!(
                cluster = it.name,
                "{why}; the previous credentials stay in use"
            ),
            (false, None) => tracing::warn!("{why}; Quorate does not poll this cluster"),
        }
        self.problem = Some((why, is_repeated));
    }
}

fn described(error: ConnectError) -> String {
    format!("{:#}", anyhow::Error::from(error))
}
