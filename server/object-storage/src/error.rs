//! Why an object could not be stored or read. The texts contain no secrets and nothing that a
//! storage wrote.

use std::{error::Error, io, iter::successors, path::Path};

use object_store::client::{HttpError, HttpErrorKind};
use quorate_model::remote;

/// What precedes the status and the body in the text of `object_store`, whose error type is private.
const STATUS_PREFIX: &str = "Server returned non-2xx status code: ";
/// Where `object_store` asks for the role of the machine if there are no other credentials.
const METADATA_HOSTS: [&str; 2] = ["169.254.169.254", "metadata.google.internal"];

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

    /// Only for errors from before the first request, because their text is kept. Without the queries of
    /// URLs, which can contain credentials.
    pub(crate) fn settings(error: object_store::Error) -> Self {
        let text = error.to_string();
        let words = text.split_whitespace().map(|word| match word.find("://") {
            Some(_) => word.split('?').next().unwrap_or_default(),
            None => word,
        });
        Self::Settings(words.collect::<Vec<_>>().join(" "))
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
            Error::InvalidPath { .. } => Self::Storage(
                "an object has an invalid name: delete it with the tools of the storage".to_owned(),
            ),
            // A folder has only Quorate's and the system's own texts.
            Error::Generic {
                store: crate::folder::STORE,
                source,
            } => Self::Storage(source.to_string()),
            error => Self::Storage(readable(&error)),
        }
    }
}

fn readable(error: &(dyn Error + 'static)) -> String {
    let causes = || successors(Some(error), |&error| error.source());
    let text = error.to_string();
    if let Some((_, response)) = text.split_once(STATUS_PREFIX) {
        let status = response.get(..3).and_then(|digits| digits.parse().ok());
        return remote::failed_response(status.unwrap_or_default(), response);
    }
    let is_limit = |cause: &&io::Error| cause.kind() == io::ErrorKind::FileTooLarge;
    let mut of_io = causes().filter_map(|cause| cause.downcast_ref::<io::Error>());
    if let Some(limit) = of_io.find(is_limit) {
        return format!("the response is too large: {limit}");
    }
    if let Some(http) = causes().find_map(|cause| cause.downcast_ref::<HttpError>()) {
        if METADATA_HOSTS.into_iter().any(|host| text.contains(host)) {
            return "there are no credentials: set the key files, or give this machine a role"
                .to_owned();
        }
        return match http.kind() {
            HttpErrorKind::Timeout => "no response in time".to_owned(),
            HttpErrorKind::Connect => {
                format!("it is unreachable: {}", remote::connection_cause(http))
            }
            _ => "the connection was interrupted".to_owned(),
        };
    }
    let of_system = causes().find_map(|cause| cause.downcast_ref::<io::Error>()?.raw_os_error());
    match (of_system, remote::error_code(&text)) {
        (Some(number), _) => io::Error::from_raw_os_error(number).to_string(),
        (None, Some(code)) => format!("it responded with {code}"),
        (None, None) => "unexpected response: check the URL and the endpoint".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn generic(source: impl Into<Box<dyn Error + Send + Sync>>) -> object_store::Error {
        let source = source.into();
        object_store::Error::Generic {
            store: "test",
            source,
        }
    }

    #[test]
    fn settings_error_hides_url_queries() {
        let error = generic("cannot parse az://backups?sig=secret as a URL");
        let text = StorageError::settings(error).to_string();
        assert!(text.ends_with("az://backups as a URL"), "{text}");
    }

    #[test]
    fn unknown_error_is_not_repeated() {
        let text = StorageError::from(generic("invalid XML: <p>secret</p>")).to_string();
        assert!(text.starts_with("unexpected response"), "{text}");
        assert!(!text.contains("secret"), "{text}");
    }

    #[test]
    fn system_error_keeps_its_cause() {
        let full = || io::Error::from_raw_os_error(28);
        let text = StorageError::from(generic(full())).to_string();
        assert_eq!(text, full().to_string());
    }
}
