//! The OpenBao driver on real clusters.

mod accidents;
mod failing;
mod settings;
mod snapshots;
