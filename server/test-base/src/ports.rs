//! Loopback ports for programs that cannot listen on port 0, or that restart at the same address.

use std::{
    fs,
    net::{Ipv4Addr, TcpListener},
    ops::RangeInclusive,
    os::{
        linux::net::SocketAddrExt as _,
        unix::net::{SocketAddr, UnixDatagram},
    },
};

/// A free port that no other test gets until this process ends. It is outside the ephemeral range,
/// so no outgoing connection takes it either.
pub fn reserve() -> u16 {
    reserve_consecutive(1)
}

/// Like `reserve`, for `count` consecutive ports. Returns the first.
pub fn reserve_consecutive(count: u16) -> u16 {
    let ephemeral = ephemeral_range();
    for _ in 0..10_000 {
        let first = rand::random_range(11_000..u16::MAX - count);
        let locks: Option<Vec<UnixDatagram>> = (first..first + count)
            .map(|port| (!ephemeral.contains(&port)).then(|| lock(port)).flatten())
            .collect();
        if let Some(locks) = locks {
            std::mem::forget(locks);
            return first;
        }
    }
    panic!("no free port outside the ephemeral range {ephemeral:?}");
}

/// The lock is an abstract socket: like a port, it is shared by all users and checkouts, and the
/// kernel releases it when the process ends.
fn lock(port: u16) -> Option<UnixDatagram> {
    let name = SocketAddr::from_abstract_name(format!("quorate-test-port-{port}")).unwrap();
    let lock = UnixDatagram::bind_addr(&name).ok()?;
    let is_free = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
    is_free.then_some(lock)
}

fn ephemeral_range() -> RangeInclusive<u16> {
    let text = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap();
    let mut ends = text.split_whitespace().map(|end| end.parse().unwrap());
    ends.next().unwrap()..=ends.next().unwrap()
}
