//! Which database an installation uses, and which of its instances is the active one.

use std::{
    fs::File,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_audit_log::follow_as_standby;
use quorate_database::{Candidate, Lease, LeaseState, Postgres, private_directory};

use crate::{
    Control, ControlError, Result,
    base::{
        data_version::DataVersion,
        database::{self, CONNECTING, STORE_FILE},
    },
};

/// After an outage, the instance that was active gets the lock first: only then can it save the events and
/// notifications of that time. Longer than one of its attempts to connect.
const HEAD_START: Duration = Duration::from_secs(4);

/// The right to act for an installation: the lock of its data directory, and that in PostgreSQL.
pub struct ServerLock {
    pub(crate) file: File,
    pub(crate) lease: Option<Lease>,
}

impl ServerLock {
    pub(crate) async fn acquire(directory: &Path) -> Result<Self> {
        let lock = Standby::new(directory)?.try_take_over().await?;
        lock.ok_or_else(|| ControlError::AlreadyRunning {
            path: "the database".to_owned(),
        })
    }

    /// Await it after a start has failed: whether the database was lost meanwhile, so that another try may work.
    pub fn is_lost(&self) -> impl Future<Output = bool> + use<> {
        let lease = self.lease.clone();
        async move {
            match lease {
                Some(lease) => !lease.is_valid() || lease.renew().await.is_err(),
                None => false,
            }
        }
    }
}

/// A server that is not the active instance yet. It changes nothing.
pub struct Standby {
    directory: PathBuf,
    file: File,
    candidate: Option<Candidate>,
    has_tried: bool,
}

impl Standby {
    /// Locks the data directory.
    ///
    /// # Errors
    /// `AlreadyRunning`, `File`.
    pub fn new(directory: &Path) -> Result<Self> {
        Ok(Self {
            file: database::lock(directory)?,
            directory: directory.to_owned(),
            candidate: None,
            has_tried: false,
        })
    }

    /// `None` while another instance is active. Takes some seconds if that one has just failed.
    ///
    /// # Errors
    /// `Store` if the database cannot be used, `IncompatibleData`, `Invalid` without the signing key of its
    /// audit log.
    pub async fn try_take_over(&mut self) -> Result<Option<ServerLock>> {
        let mut lease = None;
        if let Some(postgres) = database::postgres_of(&self.directory)? {
            let mut candidate = match self.candidate.take() {
                Some(candidate) => candidate,
                None => {
                    let is_reconnecting = std::mem::replace(&mut self.has_tried, true);
                    let connected = postgres.connect().await;
                    if is_reconnecting && connected.is_ok() {
                        tokio::time::sleep(HEAD_START).await;
                    }
                    connected.map_err(ControlError::store(CONNECTING))?.into()
                }
            };
            let following = async {
                // Before the lock, which an instance that can use the data is waiting for too.
                DataVersion::read(&mut candidate.connection).await?;
                let followed = follow_as_standby(&self.directory, &mut candidate.connection).await;
                followed.map_err(ControlError::from)
            };
            let followed = tokio::time::timeout(quorate_database::BUSY_TIMEOUT, following).await;
            followed.map_err(|_| ControlError::store(CONNECTING)(sqlx::Error::PoolTimedOut))??;
            match Lease::try_acquire(&postgres, candidate)
                .await
                .map_err(ControlError::store(CONNECTING))?
            {
                Ok(acquired) => lease = Some(acquired),
                Err(candidate) => {
                    self.candidate = Some(candidate);
                    return Ok(None);
                }
            }
        }
        let file = self
            .file
            .try_clone()
            .map_err(ControlError::file(&self.directory))?;
        Ok(Some(ServerLock { file, lease }))
    }
}

impl Control {
    /// False while PostgreSQL cannot be used, or another instance may have taken over. Then this one only
    /// polls and notifies.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.core.is_active()
    }

    /// Waits until this server has to stop and start again as a standby: it had lost its lock in PostgreSQL,
    /// and the database is back. Never returns with SQLite.
    pub async fn lock_lost(&self) {
        let Some(lease) = self.database.lease() else {
            return std::future::pending().await;
        };
        lease.ended().await;
        if lease.state() == LeaseState::Superseded {
            // The next instance does not know which issues this one has reported.
            self.notifications.wait_for_endings().await;
        }
    }
}

/// Checks that the installation in `directory` has no data in the other kind of database; `None` is SQLite.
///
/// # Errors
/// `Invalid`.
pub fn check_database_choice(directory: &Path, configured: Option<&Postgres>) -> Result<()> {
    let shown = directory.display();
    match configured {
        None if Postgres::pointer(directory).exists() => Err(ControlError::invalid(
            format!(
                "the installation in {shown} uses PostgreSQL, but the configuration has no [database] table"
            ),
            "Set `database.url_file` again, or use another data directory for a new installation.",
        )),
        Some(_) if directory.join(STORE_FILE).exists() => Err(ControlError::invalid(
            format!(
                "the configuration has a [database] table, but the installation in {shown} uses SQLite"
            ),
            "Stop Quorate, and run `quorate database move` to copy its data to PostgreSQL. A standby needs a data directory that has only the audit.key of the active instance.",
        )),
        _ => Ok(()),
    }
}

/// Checks that the instance in `directory` has the key of the audit log in this database.
///
/// # Errors
/// `Invalid` if it has not, `Store`.
pub async fn check_signing_key(directory: &Path, postgres: &Postgres) -> Result<()> {
    let mut connection = postgres
        .connect()
        .await
        .map_err(ControlError::store(CONNECTING))?;
    Ok(quorate_audit_log::check_signing_key(directory, &mut connection).await?)
}

/// Checks the audit log in SQLite, and its key.
///
/// # Errors
/// `Invalid` if one of them is missing or damaged, `Store`.
pub async fn check_audit_files(directory: &Path) -> Result<()> {
    Ok(quorate_audit_log::check_audit_files(directory).await?)
}

/// Makes the configured database that of the installation in `directory`.
///
/// # Errors
/// Those of [`check_database_choice`], `File`.
pub fn select_database(directory: &Path, configured: Option<&Postgres>) -> Result<()> {
    check_database_choice(directory, configured)?;
    let Some(postgres) = configured else {
        return Ok(());
    };
    private_directory(directory)
        .and_then(|()| postgres.attach(directory))
        .map_err(ControlError::file(directory))
}
