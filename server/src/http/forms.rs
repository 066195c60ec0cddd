//! Forms that work without scripts.

pub mod acknowledgement;
pub mod buttons;
pub mod erasure;
pub mod recovery;
