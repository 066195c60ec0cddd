//! TLS to a server whose URL has `sslrootcert`. sqlx would also trust the system's authorities, and takes
//! neither a TLS configuration nor a stream. So it connects to a socket of this process, which leads to the
//! server once that has a certificate of this authority.

use std::{
    collections::BTreeMap,
    error::Error,
    io,
    os::{linux::net::SocketAddrExt as _, unix::net},
    sync::{Arc, Mutex, PoisonError},
};

use sqlx::postgres::{PgConnectOptions, PgSslMode};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpStream, UnixListener, UnixStream},
};
use tokio_rustls::{
    TlsConnector,
    client::TlsStream,
    rustls::{
        ClientConfig, RootCertStore,
        crypto::ring,
        pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
    },
};
use url::Url;

use super::CONNECT_TIMEOUT;

const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// The names of the sockets. They last as long as the process, which has one runtime after the other.
static OPEN: Mutex<BTreeMap<Tunnel, String>> = Mutex::new(BTreeMap::new());

/// Its files are read for each connection.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tunnel {
    host: String,
    port: u16,
    authority: String,
    /// The files of the client certificate and its key.
    identity: Option<(String, String)>,
}

impl Tunnel {
    /// `None` without an authority, and for a local socket.
    pub(super) fn of(url: &Url, options: &PgConnectOptions) -> Option<Self> {
        let setting = |name: &str| {
            let own = url.query_pairs().filter(|(key, _)| key == name).last();
            let own = own.map(|(_, value)| value.into_owned());
            own.or_else(|| std::env::var(format!("PG{}", name.to_uppercase())).ok())
        };
        if options.get_socket().is_some() || options.get_host().starts_with('/') {
            return None;
        }
        Some(Self {
            host: options.get_host().trim_matches(['[', ']']).to_owned(),
            port: options.get_port(),
            authority: setting("sslrootcert")?,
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
        let certificates = |file: &str| {
            let read = CertificateDer::pem_file_iter(file)
                .and_then(Iterator::collect::<Result<Vec<_>, _>>);
            read.map_err(|error| format!("cannot read {file}: {error}"))
        };
        let mut authorities = RootCertStore::empty();
        for authority in certificates(&self.authority)? {
            authorities.add(authority)?;
        }
        let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(authorities);
        let config = match &self.identity {
            Some((chain, file)) => {
                let key = PrivateKeyDer::from_pem_file(file)
                    .map_err(|_| format!("cannot read a private key from {file}"))?;
                config.with_client_auth_cert(certificates(chain)?, key)?
            }
            None => config.with_no_client_auth(),
        };
        let mut stream = TcpStream::connect((self.host.as_str(), self.port)).await?;
        stream.set_nodelay(true)?;
        stream.write_all(&SSL_REQUEST).await?;
        if stream.read_u8().await? != b'S' {
            return Err("the server offers no TLS, which sslrootcert requires".into());
        }
        let name = ServerName::try_from(self.host.clone())?;
        Ok(TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await?)
    }
}
