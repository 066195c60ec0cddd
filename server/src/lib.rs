//! The outer layer of the program: command line, configuration, HTTP and identities. `console`
//! builds the server from them. All decisions are made in `quorate_control` and `quorate_domain`.

pub mod cli;
pub mod configuration;
pub mod console;
#[doc(hidden)]
pub mod fuzzed;
pub mod http;
pub mod identity;

/// The response to configuration keys that are reserved for a later version.
pub const NOT_IN_THIS_VERSION: &str = "not available in this version";
