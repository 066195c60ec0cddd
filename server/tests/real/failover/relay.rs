//! The network between one instance and PostgreSQL.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::watch,
};

const WRITING_STATEMENTS: [&str; 4] = ["INSERT ", "UPDATE ", "DELETE ", "CREATE "];

/// The port of the server; `None` while the network is cut.
type Route = watch::Receiver<Option<u16>>;

pub struct DatabaseRelay {
    pub port: u16,
    route: watch::Sender<Option<u16>>,
    has_written: Arc<AtomicBool>,
}

impl DatabaseRelay {
    pub async fn start(server: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = Self {
            port: listener.local_addr().unwrap().port(),
            route: watch::Sender::new(Some(server)),
            has_written: Arc::default(),
        };
        let route = relay.route.subscribe();
        let has_written = Arc::clone(&relay.has_written);
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                tokio::spawn(forward(near, route.clone(), Arc::clone(&has_written)));
            }
        });
        relay
    }

    /// Neither side gets data or an error. As with TCP, all of it arrives late when the network is back.
    pub fn cut(&self) {
        self.route.send_replace(None);
    }

    /// Ends a cut. New connections go to this port.
    pub fn connect(&self, server: u16) {
        self.route.send_replace(Some(server));
    }

    /// Whether the instance has sent a statement that changes data.
    pub fn has_written(&self) -> bool {
        self.has_written.load(Ordering::SeqCst)
    }
}

/// Waits for the end of a cut. `None` if the relay is gone.
async fn server_port(route: &mut Route) -> Option<u16> {
    *route.wait_for(Option::is_some).await.ok()?
}

async fn forward(
    mut near: TcpStream,
    mut route: Route,
    has_written: Arc<AtomicBool>,
) -> Option<()> {
    let port = server_port(&mut route).await?;
    let mut far = TcpStream::connect(("127.0.0.1", port)).await.ok()?;
    near.set_nodelay(true).ok()?;
    far.set_nodelay(true).ok()?;
    let (near_in, near_out) = near.split();
    let (far_in, far_out) = far.split();
    tokio::select! {
        ended = copy(near_in, far_out, route.clone(), Some(&*has_written)) => ended,
        ended = copy(far_in, near_out, route.clone(), None) => ended,
    }
}

async fn copy(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    mut route: Route,
    has_written: Option<&AtomicBool>,
) -> Option<()> {
    let mut buffer = vec![0_u8; 64 * 1024];
    loop {
        let length = from.read(&mut buffer).await.unwrap_or(0);
        // The end of a connection does not cross a cut either.
        server_port(&mut route).await?;
        if length == 0 {
            return Some(());
        }
        if let Some(has_written) = has_written {
            has_written.fetch_or(is_writing(&buffer[..length]), Ordering::SeqCst);
        }
        if to.write_all(&buffer[..length]).await.is_err() {
            // The other direction ends the connection, once no cut hides that.
            std::future::pending::<()>().await;
        }
    }
}

fn is_writing(sent: &[u8]) -> bool {
    let text = String::from_utf8_lossy(sent);
    WRITING_STATEMENTS
        .iter()
        .any(|statement| text.contains(*statement))
}
