//! Who may do what, and who must approve it.

pub mod approval;
pub mod password;
pub mod permission;
