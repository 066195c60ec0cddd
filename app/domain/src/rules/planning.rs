//! What to do next. Sends nothing.

pub mod change;
pub mod maintenance;
pub mod plan;
pub mod policy;
pub(super) mod project;
