//! What the tests of hostile members measure.

use std::{
    io::Read,
    net::{IpAddr, TcpListener},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

/// Counts the connections to one port of an address.
pub struct Listener {
    pub address: String,
    connections: Arc<AtomicUsize>,
}

impl Listener {
    pub fn start(address: &str, port: u16) -> Self {
        let address: IpAddr = address.parse().unwrap();
        let listener = TcpListener::bind((address, port)).unwrap();
        let connections = Arc::<AtomicUsize>::default();
        let count = Arc::clone(&connections);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                count.fetch_add(1, Ordering::SeqCst);
                // Reads everything and never responds.
                thread::spawn(move || {
                    let mut stream = stream;
                    let _ = stream.read_to_end(&mut Vec::new());
                });
            }
        });
        Self {
            address: format!("{address} port {port}"),
            connections,
        }
    }

    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

/// The peak memory of this process in MB.
pub fn peak_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.unwrap().trim().split(' ').next().unwrap();
    kilobytes.parse::<u64>().unwrap() / 1024
}
