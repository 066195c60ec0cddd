//! What both databases must do alike. The test command runs these tests once on each. The module
//! `postgresql` starts its servers itself.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod dialect;
mod fixture;
mod postgresql;
mod schema;
mod transactions;
mod values;
