//! A TCP proxy in front of a node. On request it drops one request, or its response.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, AtomicUsize, Ordering},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dropped {
    /// The node receives the request and carries it out; its response is dropped.
    Response,
    /// The request itself is dropped.
    Request,
}

pub struct LossyProxy {
    pub address: String,
    plan: Arc<Plan>,
}

#[derive(Default)]
struct Plan {
    /// The start of the request to drop.
    dropped: Mutex<Option<(String, Dropped)>>,
    /// How many such requests arrived.
    request_count: AtomicUsize,
}

impl LossyProxy {
    pub async fn in_front_of(node: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let plan = Arc::<Plan>::default();
        let node = node.trim_start_matches("http://").to_owned();
        let shared_plan = Arc::clone(&plan);
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                if let Ok(far) = TcpStream::connect(&node).await {
                    tokio::spawn(pass(near, far, Arc::clone(&shared_plan)));
                }
            }
        });
        Self { address, plan }
    }

    /// Drops the next such request or its response, and resets the counter.
    pub fn drop_next(&self, request: &str, what: Dropped) {
        *self.plan.dropped.lock().unwrap() = Some((request.to_owned(), what));
        self.plan.request_count.store(0, Ordering::SeqCst);
    }

    pub fn drop_none(&self) {
        *self.plan.dropped.lock().unwrap() = None;
    }

    pub fn request_count(&self) -> usize {
        self.plan.request_count.load(Ordering::SeqCst)
    }
}

impl Plan {
    fn match_request(&self, piece: &[u8]) -> Option<Dropped> {
        let dropped = self.dropped.lock().unwrap();
        let (request, what) = dropped.as_ref()?;
        let match_request = piece.starts_with(request.as_bytes());
        match_request.then(|| {
            self.request_count.fetch_add(1, Ordering::SeqCst);
            *what
        })
    }
}

/// Copies both directions until one ends, then closes both connections.
async fn pass(near: TcpStream, far: TcpStream, plan: Arc<Plan>) {
    let (mut near_in, mut near_out) = near.into_split();
    let (mut far_in, mut far_out) = far.into_split();
    let mute = AtomicBool::new(false);
    let to_node = async {
        let mut piece = vec![0_u8; 64 * 1024];
        while let Ok(length @ 1..) = near_in.read(&mut piece).await {
            match plan.match_request(&piece[..length]) {
                Some(Dropped::Request) => return,
                Some(Dropped::Response) => mute.store(true, Ordering::SeqCst),
                None => {}
            }
            if far_out.write_all(&piece[..length]).await.is_err() {
                return;
            }
        }
    };
    let back = async {
        let mut piece = vec![0_u8; 64 * 1024];
        while let Ok(length @ 1..) = far_in.read(&mut piece).await {
            if mute.load(Ordering::SeqCst) || near_out.write_all(&piece[..length]).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = to_node => {}
        () = back => {}
    }
}
