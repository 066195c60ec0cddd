//! A second address of a server. Forwards all connections until it is dropped.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    sync::Arc,
};

use quorate_test_base::tools;
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::{AbortHandle, JoinSet},
};
use tokio_rustls::TlsAcceptor;

pub struct Relay {
    pub port: u16,
    task: AbortHandle,
}

impl Relay {
    pub async fn to(server: SocketAddr) -> Self {
        Self::with(server, None).await
    }

    /// Accepts TLS with the test certificate for 127.0.0.1 and forwards plain text.
    pub async fn by_tls(server: SocketAddr) -> Self {
        let certificate = CertificateDer::from_pem_file(tls_file("here.pem")).unwrap();
        let key = PrivateKeyDer::from_pem_file(tls_file("here.key")).unwrap();
        let config = ServerConfig::builder()
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key)
            .unwrap();
        Self::with(server, Some(TlsAcceptor::from(Arc::new(config)))).await
    }

    async fn with(server: SocketAddr, tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let task = tokio::spawn(async move {
            // The connections end with this task.
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(forward(client, server, tls.clone()));
            }
        })
        .abort_handle();
        Self { port, task }
    }
}

async fn forward(mut client: TcpStream, server: SocketAddr, tls: Option<TlsAcceptor>) {
    let Ok(mut upstream) = TcpStream::connect(server).await else {
        return;
    };
    let _ended = match tls {
        None => copy_bidirectional(&mut client, &mut upstream).await,
        Some(tls) => match tls.accept(client).await {
            Ok(mut client) => copy_bidirectional(&mut client, &mut upstream).await,
            Err(refused) => Err(refused),
        },
    };
}

pub fn tls_file(name: &str) -> PathBuf {
    tools::root().join("server/drivers/tests/tls").join(name)
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.task.abort();
    }
}
