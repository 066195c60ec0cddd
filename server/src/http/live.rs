//! Live data over server-sent events.

pub mod events;
pub mod live_documents;
pub mod merge;
pub mod stream;
