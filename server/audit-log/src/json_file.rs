//! Small files of state next to the log.

use std::path::Path;

use serde::Serialize;

/// Replaces a private file atomically.
pub(crate) fn write_json(path: &Path, value: &impl Serialize) -> std::io::Result<()> {
    quorate_database::replace_file(path, serde_json::to_vec(value)?.as_slice())
}
