//! A TCP load balancer without health checks: each connection goes to the next target.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::AbortHandle,
};

pub struct LoadBalancer {
    /// `http://host:port`
    pub address: String,
    task: AbortHandle,
}

impl LoadBalancer {
    /// `targets`: addresses with `http://`.
    pub async fn start(targets: impl IntoIterator<Item = String>) -> Self {
        let targets = targets.into_iter();
        let targets: Vec<String> = targets
            .map(|target| target.trim_start_matches("http://").to_owned())
            .collect();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let next = AtomicUsize::new(0);
        let accept = async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let place = next.fetch_add(1, Ordering::Relaxed) % targets.len();
                let target = targets[place].clone();
                tokio::spawn(async move {
                    if let Ok(mut far) = TcpStream::connect(target).await {
                        let _ = copy_bidirectional(&mut near, &mut far).await;
                    }
                });
            }
        };
        Self {
            address,
            task: tokio::spawn(accept).abort_handle(),
        }
    }
}

impl Drop for LoadBalancer {
    fn drop(&mut self) {
        self.task.abort();
    }
}
