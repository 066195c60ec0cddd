//! The peer of a connection: its address and its credentials.

use std::{io, net::IpAddr};

use axum::serve::Listener;
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};

use crate::identity::{PeerCredentials, network};

/// The other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Without the port; `unix` for a Unix socket.
    pub address: String,
    pub credentials: PeerCredentials,
}

impl Peer {
    /// A peer without any credentials.
    #[must_use]
    pub fn at(address: IpAddr) -> Self {
        Self {
            address: address.to_canonical().to_string(),
            credentials: PeerCredentials::Nothing,
        }
    }

    /// The network whose connections and requests are counted together.
    #[must_use]
    pub fn network(&self) -> String {
        network(&self.address)
    }
}

/// A TCP listener that disables Nagle's algorithm, so that small events are sent immediately.
pub struct NoDelayListener(pub TcpListener);

impl Listener for NoDelayListener {
    type Io = TcpStream;
    type Addr = Peer;

    async fn accept(&mut self) -> (TcpStream, Peer) {
        let (stream, address) = Listener::accept(&mut self.0).await;
        // If this fails, events only arrive a little later.
        let _ = stream.set_nodelay(true);
        (stream, Peer::at(address.ip()))
    }

    fn local_addr(&self) -> io::Result<Peer> {
        Ok(Peer::at(self.0.local_addr()?.ip()))
    }
}

/// A Unix socket, for which the system reports the user of the client process.
pub struct LocalListener(pub UnixListener);

impl Listener for LocalListener {
    type Io = UnixStream;
    type Addr = Peer;

    async fn accept(&mut self) -> (UnixStream, Peer) {
        let (stream, _) = Listener::accept(&mut self.0).await;
        let process = stream.peer_cred();
        let credentials = process.map_or(PeerCredentials::Nothing, |process| {
            PeerCredentials::Process {
                user: process.uid(),
            }
        });
        (stream, unix(credentials))
    }

    fn local_addr(&self) -> io::Result<Peer> {
        Ok(unix(PeerCredentials::Nothing))
    }
}

fn unix(credentials: PeerCredentials) -> Peer {
    Peer {
        address: "unix".to_owned(),
        credentials,
    }
}
