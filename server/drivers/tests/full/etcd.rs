//! The driver on real etcd clusters: 3.6, unless a test names another version. The tests compare what
//! it reports with the members and `etcdctl` while members are killed, frozen or partitioned, and cover
//! the accidents that etcd allows and `quorate check`.

mod access;
mod accidents;
mod contact;
mod life;
mod rounds;
mod settings;
mod unplugged;
mod wrong_address;
