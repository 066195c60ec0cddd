//! The TLS server of one stand-in controller. Tests can kill it, restart it on the same port, and
//! freeze it with all its connections.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use axum::{
    Router,
    extract::connect_info::Connected,
    serve::{IncomingStream, Listener},
};
use quorate_test_base::{ports, wait};
use rustls::ServerConfig;
use tokio::{
    io::DuplexStream,
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::{JoinHandle, JoinSet},
};
use tokio_rustls::TlsAcceptor;

use super::simulation::{ProcessState, Simulation};

/// The client and its certificate, if any.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    pub certificate: Option<Vec<u8>>,
}

/// Connections after the TLS handshake.
struct AcceptedConnections {
    connections: mpsc::Receiver<(DuplexStream, Caller)>,
}

impl Listener for AcceptedConnections {
    type Io = DuplexStream;
    type Addr = Caller;

    async fn accept(&mut self) -> (DuplexStream, Caller) {
        match self.connections.recv().await {
            Some(connection) => connection,
            None => std::future::pending().await,
        }
    }

    fn local_addr(&self) -> std::io::Result<Caller> {
        Ok(Caller::default())
    }
}

impl Connected<IncomingStream<'_, AcceptedConnections>> for Caller {
    fn connect_info(stream: IncomingStream<'_, AcceptedConnections>) -> Self {
        stream.remote_addr().clone()
    }
}

/// The server of one controller.
pub struct Server {
    id: String,
    simulation: Simulation,
    tls: Arc<ServerConfig>,
    address: SocketAddr,
    admit: mpsc::Sender<(DuplexStream, Caller)>,
    accepting: Option<JoinHandle<()>>,
    serving: JoinHandle<()>,
}

impl Server {
    /// A port on loopback that stays free while the controller is dead.
    pub async fn listen() -> TcpListener {
        let port = ports::reserve();
        TcpListener::bind(("127.0.0.1", port)).await.unwrap()
    }

    pub fn start(
        id: &str,
        simulation: Simulation,
        tls: Arc<ServerConfig>,
        listener: TcpListener,
        routes: Router,
    ) -> Self {
        let (admit, connections) = mpsc::channel(16);
        let address = listener.local_addr().unwrap();
        let service = routes.into_make_service_with_connect_info::<Caller>();
        let serving = tokio::spawn(async move {
            let _ = axum::serve(AcceptedConnections { connections }, service).await;
        });
        let mut server = Self {
            id: id.to_owned(),
            simulation,
            tls,
            address,
            admit,
            accepting: None,
            serving,
        };
        server.accept(listener);
        server
    }

    fn accept(&mut self, listener: TcpListener) {
        let acceptor = TlsAcceptor::from(Arc::clone(&self.tls));
        let admit = self.admit.clone();
        let simulation = self.simulation.clone();
        let id = self.id.clone();
        self.accepting = Some(tokio::spawn(async move {
            // The connections end with this task.
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let acceptor = acceptor.clone();
                let admit = admit.clone();
                let simulation = simulation.clone();
                let id = id.clone();
                connections.spawn(async move {
                    wait_while_frozen(&simulation, &id).await;
                    accept_tls(stream, acceptor, admit).await;
                });
                while connections.try_join_next().is_some() {}
            }
        }));
    }

    /// Stops the server and closes all connections.
    pub async fn kill(&mut self) {
        self.simulation.state().node_mut(&self.id).process_state = ProcessState::Dead;
        if let Some(accepting) = self.accepting.take() {
            accepting.abort();
            let _ = accepting.await;
        }
    }

    /// Listens again on the same port.
    pub async fn restart(&mut self) {
        let bind = async || TcpListener::bind(self.address).await.ok();
        let listener =
            wait::for_some("the port is free", wait::seconds(120).every_ms(10), bind).await;
        self.accept(listener);
        self.simulation.state().node_mut(&self.id).process_state = ProcessState::Running;
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some(accepting) = &self.accepting {
            accepting.abort();
        }
        self.serving.abort();
    }
}

/// Completes handshakes, and nothing else.
pub async fn show_certificate(listener: TcpListener, tls: Arc<ServerConfig>) {
    let acceptor = TlsAcceptor::from(tls);
    let mut handshakes = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let acceptor = acceptor.clone();
        handshakes.spawn(async move {
            let _ = acceptor.accept(stream).await;
        });
        while handshakes.try_join_next().is_some() {}
    }
}

/// Waits while the controller is frozen.
pub async fn wait_while_frozen(simulation: &Simulation, id: &str) {
    while simulation.state().node(id).process_state == ProcessState::Frozen {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn accept_tls(
    stream: TcpStream,
    acceptor: TlsAcceptor,
    admit: mpsc::Sender<(DuplexStream, Caller)>,
) {
    let mut first = [0_u8; 1];
    let Ok(1) = stream.peek(&mut first).await else {
        return;
    };
    if first[0] != 0x16 {
        refuse_plain(stream).await;
        return;
    }
    let Ok(mut outer) = acceptor.accept(stream).await else {
        return;
    };
    let shown = outer.get_ref().1.peer_certificates();
    let certificate = shown.and_then(|chain| Some(chain.first()?.to_vec()));
    let (inner, mut ours) = tokio::io::duplex(64 * 1024);
    if admit.send((inner, Caller { certificate })).await.is_ok() {
        let _ = tokio::io::copy_bidirectional(&mut outer, &mut ours).await;
    }
}

/// Responds to plain HTTP like Go servers.
async fn refuse_plain(mut stream: TcpStream) {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let mut request = [0_u8; 4096];
    let _ = stream.read(&mut request).await;
    let body = "Client sent an HTTP request to an HTTPS server.\n";
    let answer = format!(
        "HTTP/1.0 400 Bad Request\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let _ = stream.write_all(answer.as_bytes()).await;
    let _ = stream.shutdown().await;
}
