//! Password length limits, shared by the form and the server that checks them.

/// Minimum number of characters.
pub const SHORTEST: usize = 12;
/// Maximum number of characters.
pub const LONGEST: usize = 128;
