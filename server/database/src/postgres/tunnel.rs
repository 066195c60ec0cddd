//! Verified TLS to a server. sqlx has its own rules for certificates, and takes neither a TLS configuration nor a
//! stream. So it connects to a socket of this process, which leads to the server once its certificate is trusted.

use std::{
    collections::BTreeMap,
    error::Error,
    io,
    net::IpAddr,
    os::{linux::net::SocketAddrExt as _, unix::net},
    sync::{Arc, Mutex, PoisonError},
};

use quorate_net::{NameCheck, TlsSettings, is_version_1_certificate};
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpStream, UnixListener, UnixStream},
};
use tokio_rustls::{TlsConnector, client::TlsStream, rustls::pki_types::ServerName};
use url::Url;

use super::CONNECT_TIMEOUT;
use crate::OLD_CERTIFICATE;

const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
const NO_TLS: &str = "the server offers no TLS. Set ssl = on in postgresql.conf. If something else protects this \
    connection, put sslmode=disable into the URL, without sslrootcert";
const NOT_TRUSTED: &str = "Add sslrootcert=FILE to the URL, with the server's certificate or that of its authority. \
    If the certificate lacks this host name, also set sslmode=verify-ca";

/// The names of the sockets. They last as long as the process, which has one runtime after the other.
static OPEN: Mutex<BTreeMap<Tunnel, String>> = Mutex::new(BTreeMap::new());

/// Its files are read for each connection.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tunnel {
    host: String,
    port: u16,
    /// Without one, the system's authorities count.
    authority: Option<String>,
    accepts_any_name: bool,
    /// The files of the client certificate and its key.
    identity: Option<(String, String)>,
}

impl Tunnel {
    /// `None` if the server is not verified: it is on this machine, or the URL asks for a weaker `sslmode`.
    pub(super) fn of(url: &Url, options: &PgConnectOptions) -> Option<Self> {
        let setting = |name: &str| {
            let own = url.query_pairs().filter(|(key, _)| key == name).last();
            let own = own.map(|(_, value)| value.into_owned());
            own.or_else(|| std::env::var(format!("PG{}", name.to_uppercase())).ok())
        };
        if options.get_socket().is_some() || options.get_host().starts_with('/') {
            return None;
        }
        let authority = setting("sslrootcert");
        let mode = options.get_ssl_mode();
        let is_verified = authority.is_some()
            || matches!(mode, PgSslMode::VerifyCa | PgSslMode::VerifyFull)
            || (setting("sslmode").is_none() && !is_local(options));
        is_verified.then(|| Self {
            host: options.get_host().trim_matches(['[', ']']).to_owned(),
            port: options.get_port(),
            authority: authority.filter(|file| file != "system"),
            accepts_any_name: matches!(mode, PgSslMode::VerifyCa),
            identity: setting("sslcert").zip(setting("sslkey")),
        })
    }

    pub(super) fn redirect(self, options: PgConnectOptions) -> io::Result<PgConnectOptions> {
        let mut open = OPEN.lock().unwrap_or_else(PoisonError::into_inner);
        let name = match open.get(&self) {
            Some(name) => name.clone(),
            None => self.clone().listen()?,
        };
        let options = options
            .socket(format!("\0{name}"))
            .ssl_mode(PgSslMode::Disable);
        open.insert(self, name);
        Ok(options)
    }

    fn listen(self) -> io::Result<String> {
        let name = format!("quorate-{:x}", rand::random::<u128>());
        let address =
            net::SocketAddr::from_abstract_name(format!("{name}/.s.PGSQL.{}", self.port))?;
        let listener = net::UnixListener::bind_addr(&address)?;
        listener.set_nonblocking(true)?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let listener = {
            let _context = runtime.enter();
            UnixListener::from_std(listener)?
        };
        std::thread::Builder::new().spawn(move || runtime.block_on(self.serve(listener)))?;
        Ok(name)
    }

    async fn serve(self, listener: UnixListener) {
        loop {
            match listener.accept().await {
                Ok((client, _)) => drop(tokio::spawn(self.clone().forward(client))),
                Err(_out_of_files) => tokio::time::sleep(CONNECT_TIMEOUT).await,
            }
        }
    }

    async fn forward(self, mut client: UnixStream) -> io::Result<()> {
        // Any user can connect to the socket, and would get the rights of the client certificate.
        if client.peer_cred()?.pid() != Some(std::process::id().cast_signed()) {
            return Ok(());
        }
        match tokio::time::timeout(CONNECT_TIMEOUT, self.connect()).await? {
            Ok(mut server) => {
                // If either side ends, so does the other. A server that is cut off would never close.
                let (mut from_client, mut to_client) = client.split();
                let (mut from_server, mut to_server) = tokio::io::split(&mut server);
                tokio::select! {
                    sent = tokio::io::copy(&mut from_client, &mut to_server) => sent.map(drop),
                    received = tokio::io::copy(&mut from_server, &mut to_client) => received.map(drop),
                }
            }
            Err(cause) => {
                // As the server's own error message, so that the user sees the cause.
                let fields = format!("SFATAL\0VFATAL\0C08001\0M{cause}\0\0");
                let length = u32::try_from(fields.len() + 4).map_err(io::Error::other)?;
                client
                    .write_all(
                        &[b"E".as_slice(), &length.to_be_bytes(), fields.as_bytes()].concat(),
                    )
                    .await?;
                tokio::io::copy(&mut client, &mut tokio::io::sink())
                    .await
                    .map(drop)
            }
        }
    }

    async fn connect(&self) -> Result<TlsStream<TcpStream>, Box<dyn Error + Send + Sync>> {
        let read = |file: &String| {
            quorate_limits::read_text(file).map_err(|error| format!("cannot read {file}: {error}"))
        };
        let ca_pem = self.authority.as_ref().map(read).transpose()?;
        let client_pem = match &self.identity {
            Some((chain, key)) => Some(format!("{}\n{}", read(chain)?, read(key)?)),
            None => None,
        };
        let settings = TlsSettings {
            ca_pem: ca_pem.as_deref().unwrap_or_default().as_bytes(),
            ignores_system: ca_pem.is_some(),
            name_check: if self.accepts_any_name {
                NameCheck::AnyOfOwnAuthority
            } else {
                NameCheck::HostOrCommonName
            },
            client_pem: client_pem.as_deref(),
        };
        let config = settings.client_config(&[])?;
        let mut stream = TcpStream::connect((self.host.as_str(), self.port)).await?;
        stream.set_nodelay(true)?;
        stream.write_all(&SSL_REQUEST).await?;
        if stream.read_u8().await? != b'S' {
            return Err(NO_TLS.into());
        }
        let name = ServerName::try_from(self.host.clone())?;
        let connector = TlsConnector::from(Arc::new(config));
        let connected = connector.connect(name, stream).await;
        Ok(connected.map_err(|error| describe_handshake_error(&error))?)
    }
}

fn describe_handshake_error(error: &io::Error) -> String {
    if is_version_1_certificate(error) {
        OLD_CERTIFICATE.to_owned()
    } else {
        format!("{error}. {NOT_TRUSTED}")
    }
}

/// Whether the connection stays on this machine.
pub(super) fn is_local(options: &PgConnectOptions) -> bool {
    let host = options.get_host();
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    options.get_socket().is_some()
        || host.starts_with('/')
        || host == "localhost"
        || address.is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use sqlx::ConnectOptions as _;

    use super::*;

    #[test]
    fn certificate_of_version_1_gets_its_own_advice_in_every_mode() {
        let error =
            io::Error::other("invalid peer certificate: Other(OtherError(UnsupportedCertVersion))");
        let verified = describe_handshake_error(&error);
        for text in [verified, crate::cause(&sqlx::Error::Io(error))] {
            assert!(text.contains("subjectAltName"), "{text}");
            assert!(!text.contains("sslrootcert"), "{text}");
        }
    }

    #[test]
    fn remote_server_is_verified_unless_the_url_says_otherwise() {
        for (url, is_verified) in [
            ("postgres://db.example/q", true),
            ("postgres:///q?host=db.example", true),
            ("postgres://db.example/q?sslmode=verify-ca", true),
            ("postgres://db.example/q?sslmode=require", false),
            (
                "postgres://db.example/q?sslmode=require&sslrootcert=a",
                true,
            ),
            ("postgres://127.0.0.1/q?sslmode=verify-full", true),
            ("postgres://127.0.0.1/q", false),
            ("postgres://[::1]/q", false),
            ("postgres:///q?host=/run/postgresql", false),
        ] {
            let parsed = Url::parse(url).unwrap();
            let tunnel = Tunnel::of(&parsed, &PgConnectOptions::from_url(&parsed).unwrap());
            assert_eq!(tunnel.is_some(), is_verified, "{url}");
        }
    }
}
