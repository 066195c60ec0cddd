//! The user of a request: sign-in, sessions and step-up proofs. `crate::identity` verifies what
//! proxies and providers assert.

pub(super) mod authentication;
pub(crate) mod break_glass;
pub(super) mod cookies;
pub(super) mod login;
pub(super) mod oidc_sign_in;
pub mod sessions;
pub(super) mod sign_in;
pub(super) mod step_up;
