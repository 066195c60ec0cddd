//! Fixtures that need Quorate itself. They are apart from `quorate-test-support`, so that a change of the
//! program does not rebuild the tests of other crates.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub mod console;
pub mod object_storage;
pub mod program;
