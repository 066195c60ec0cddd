//! Middleware of all routes: request ids and timeouts, security headers, a single error format, and
//! protection against other sites.

pub mod client;
pub mod cross_site;
pub mod headers;
pub mod inactive;
pub mod oversize;
pub mod peer;
pub mod problems;
pub mod refusals;
pub mod request;
