//! What to do next. Sends nothing.

pub mod change;
