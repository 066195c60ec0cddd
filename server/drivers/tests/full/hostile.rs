//! One hostile member of each backend sends false sizes, addresses and endless responses. The
//! driver must not send credentials to invented addresses, and its memory use must stay small.
//!
//! The members are stand-ins. They are not on loopback, where the driver allows more: the test runs
//! in its own network namespace.

mod member;
mod needs_namespaces;
mod network;
