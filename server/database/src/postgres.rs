//! PostgreSQL: which installation uses it, and connections to it.

use std::{
    io,
    os::unix::ffi::{OsStrExt as _, OsStringExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use futures::future::BoxFuture;
use sqlx::{ConnectOptions as _, postgres::PgConnectOptions};
use url::Url;

use crate::{
    Connection,
    connection::{Link, within},
    misconfigured, query_as, replace_file,
};

pub(crate) mod import;
pub(crate) mod inspection;
pub(crate) mod lease;
mod tunnel;

use tunnel::Tunnel;

/// In the data directory. It has the path of the file with the URL, so that commands find the database.
const POINTER_FILE: &str = "postgresql";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The first version with `idle_session_timeout`.
const MIN_VERSION: i64 = 14;
/// sqlx would ignore others, and log their values.
const URL_PARAMETERS: [&str; 11] = [
    "application_name",
    "dbname",
    "host",
    "options",
    "password",
    "port",
    "sslcert",
    "sslkey",
    "sslmode",
    "sslrootcert",
    "user",
];

/// A PostgreSQL database. Its URL is a secret, and is read from the file for each new connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Postgres {
    url_file: PathBuf,
}

impl Postgres {
    #[must_use]
    pub fn new(url_file: &Path) -> Self {
        let url_file = std::path::absolute(url_file).unwrap_or_else(|_| url_file.to_owned());
        Self { url_file }
    }

    /// The database of the installation in `directory`; `None` if it uses SQLite.
    ///
    /// # Errors
    /// `Configuration` if the directory cannot be read.
    pub fn of(directory: &Path) -> sqlx::Result<Option<Self>> {
        let pointer = Self::pointer(directory);
        match quorate_limits::read_file(&pointer) {
            Ok(path) => {
                let url_file = std::ffi::OsString::from_vec(path.trim_ascii_end().to_vec()).into();
                Ok(Some(Self { url_file }))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(misconfigured(format!(
                "cannot read {}: {error}",
                pointer.display()
            ))),
        }
    }

    /// The file that marks `directory` as that of an installation with PostgreSQL.
    #[must_use]
    pub fn pointer(directory: &Path) -> PathBuf {
        directory.join(POINTER_FILE)
    }

    /// Makes this the database of the installation in `directory`.
    ///
    /// # Errors
    /// An error of the file system.
    pub fn attach(&self, directory: &Path) -> io::Result<()> {
        if Self::of(directory).is_ok_and(|known| known.as_ref() == Some(self)) {
            return Ok(());
        }
        let line = [self.url_file.as_os_str().as_bytes(), b"\n"].concat();
        replace_file(&Self::pointer(directory), line.as_slice())
    }

    /// Checks the file with the URL, without connecting.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn check_url(&self) -> Result<(), String> {
        self.read_url()
            .map(|_| ())
            .map_err(|error| crate::cause(&error))
    }

    pub(crate) fn options(&self) -> sqlx::Result<PgConnectOptions> {
        match self.read_url()? {
            (options, Some(tunnel)) => Ok(tunnel.redirect(options)?),
            (options, None) => Ok(options),
        }
    }

    /// No error quotes the URL.
    fn read_url(&self) -> sqlx::Result<(PgConnectOptions, Option<Tunnel>)> {
        let file = self.url_file.display();
        let text = quorate_limits::read_text(&self.url_file);
        let text = text.map_err(|error| misconfigured(format!("cannot read {file}: {error}")))?;
        let invalid = || {
            misconfigured(format!(
                "{file} must contain one URL with one host, like postgres://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full. Percent-encode special characters of the password"
            ))
        };
        let url = Url::parse(text.trim()).map_err(|_| invalid())?;
        if !matches!(url.scheme(), "postgres" | "postgresql") || url.fragment().is_some() {
            return Err(invalid());
        }
        if url
            .query_pairs()
            .any(|(key, _)| !URL_PARAMETERS.contains(&&*key))
        {
            let known = URL_PARAMETERS.join(", ");
            return Err(misconfigured(format!(
                "the URL in {file} has an unknown parameter. Use only {known}"
            )));
        }
        let options = PgConnectOptions::from_url(&url).map_err(|_| invalid())?;
        let name = options
            .get_application_name()
            .unwrap_or("quorate")
            .to_owned();
        let tunnel = Tunnel::of(&url, &options);
        // PgBouncer refuses that setting, and no column has floats.
        Ok((
            options.application_name(&name).extra_float_digits(None),
            tunnel,
        ))
    }

    /// A connection to a server that Quorate can use.
    ///
    /// # Errors
    /// An error of the database, or `Configuration` if the server is too old, a replica, or not UTF-8.
    pub fn connect(&self) -> BoxFuture<'_, sqlx::Result<Connection>> {
        Box::pin(within(CONNECT_TIMEOUT, async {
            let mut connection = Connection::new(Link::Postgres(self.options()?.connect().await?));
            let facts = query_as(
                "SELECT current_setting('server_version_num')::BIGINT / 10000, pg_is_in_recovery(),
                     current_setting('server_encoding')",
            );
            let facts: (i64, bool, String) = facts.fetch_one(&mut connection).await?;
            Err(misconfigured(match facts {
                (version @ ..MIN_VERSION, ..) => {
                    format!(
                        "the server is PostgreSQL {version}. Use version {MIN_VERSION} or later"
                    )
                }
                // It would grant a lock of its own.
                (_, true, _) => {
                    "the server is a replica. Use the address of the primary".to_owned()
                }
                (.., encoding) if encoding != "UTF8" => {
                    format!(
                        "the database has the encoding {encoding}. Create it with the encoding UTF8"
                    )
                }
                _ => return Ok(connection),
            }))
        }))
    }
}
