//! Why an object could not be stored or read. The texts contain no secrets.

use std::{io, path::Path};

/// Issues and notifications repeat the text, and a storage may respond with a whole page.
const LONGEST: usize = 500;

#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    #[error("{0}")]
    Settings(String),
    #[error("{0}")]
    Storage(String),
    /// The storage does not allow this, for example because an object is locked.
    #[error("the storage refused access: {0}")]
    Refused(String),
    #[error("{0} does not exist")]
    NotFound(String),
    #[error("{path}: {source}")]
    File { path: String, source: io::Error },
    #[error("{0}")]
    Encryption(String),
    /// The content differs from the recorded size or SHA-256.
    #[error("{0}")]
    Changed(String),
}

impl StorageError {
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.display().to_string();
        move |source| Self::File { path, source }
    }
}

impl From<object_store::Error> for StorageError {
    fn from(error: object_store::Error) -> Self {
        use object_store::Error;
        match error {
            Error::NotFound { path, .. } => Self::NotFound(path),
            Error::PermissionDenied { .. } | Error::Unauthenticated { .. } => {
                Self::Refused(readable(&error))
            }
            error => Self::Storage(readable(&error)),
        }
    }
}

/// The error with its causes, up to a length. Without the queries of URLs, which can contain credentials.
fn readable(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let more = error.to_string();
        if !text.contains(&more) {
            text = format!("{text}: {more}");
        }
        cause = error.source();
    }
    let words = text.split_whitespace().map(|word| match word.find("://") {
        Some(_) => word.split('?').next().unwrap_or_default(),
        None => word,
    });
    let text = words.collect::<Vec<_>>().join(" ");
    match text.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_text_hides_url_queries() {
        let source = "GET https://account.example/backups?sig=secret failed: timed out".into();
        let error = object_store::Error::Generic {
            store: "test",
            source,
        };
        let text = StorageError::from(error).to_string();
        assert!(
            text.contains("https://account.example/backups failed"),
            "{text}"
        );
        assert!(!text.contains("secret"), "{text}");
    }

    #[test]
    fn long_error_text_is_cut() {
        let source = "<p>ä</p>".repeat(10_000).into();
        let error = object_store::Error::Generic {
            store: "test",
            source,
        };
        let text = StorageError::from(error).to_string();
        assert_eq!(text.chars().count(), LONGEST + 1);
    }
}
