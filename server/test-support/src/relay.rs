//! A second address of a server. Forwards all connections until it is dropped.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    sync::{Arc, Mutex},
};

use quorate_test_base::tools;
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, copy_bidirectional},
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

/// Forwards all connections until it is dropped, and records what clients send.
pub struct RecordingRelay {
    pub address: String,
    received: Arc<Mutex<Vec<u8>>>,
    task: AbortHandle,
}

impl RecordingRelay {
    /// Both are URLs with `http://`.
    pub async fn start(listen: &str, server: &str) -> Self {
        let socket = |url: &str| url.trim_start_matches("http://").to_owned();
        let listener = TcpListener::bind(socket(listen)).await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let (server, received) = (socket(server), Arc::<Mutex<Vec<u8>>>::default());
        let record = Arc::clone(&received);
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(forward_and_record(
                    client,
                    server.clone(),
                    Arc::clone(&record),
                ));
            }
        });
        Self {
            address,
            received,
            task: task.abort_handle(),
        }
    }

    /// How often clients have sent `text`.
    pub fn count(&self, text: &str) -> usize {
        String::from_utf8_lossy(&self.received.lock().unwrap())
            .matches(text)
            .count()
    }

    pub fn clear(&self) {
        self.received.lock().unwrap().clear();
    }
}

async fn forward_and_record(
    mut client: TcpStream,
    server: String,
    received: Arc<Mutex<Vec<u8>>>,
) -> std::io::Result<()> {
    let mut upstream = TcpStream::connect(server).await?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = upstream.split();
    let requests = async {
        let mut buffer = vec![0; 65_536];
        while let length @ 1.. = from_client.read(&mut buffer).await? {
            received.lock().unwrap().extend(&buffer[..length]);
            to_server.write_all(&buffer[..length]).await?;
        }
        Ok(())
    };
    tokio::select! {
        sent = requests => sent,
        answered = copy(&mut from_server, &mut to_client) => answered.map(drop),
    }
}

impl Drop for RecordingRelay {
    fn drop(&mut self) {
        self.task.abort();
    }
}
