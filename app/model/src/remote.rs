//! Failures of storages, receivers and identity providers. Their responses can repeat credentials, and
//! viewers, notifications, the audit log and the log get these texts. So no part of a response is copied:
//! it only selects one of the codes below.

use std::error::Error;

/// Error codes of S3, Azure, Google Cloud, Slack and OAuth, and what to do about them.
const CODES: &[(&str, &str)] = &[
    (
        "AccessDenied AllAccessDisabled AuthorizationFailure AuthorizationPermissionMismatch \
         access_denied action_prohibited unauthorized_client",
        PERMISSIONS,
    ),
    (
        "InvalidAccessKeyId SignatureDoesNotMatch ExpiredToken InvalidToken InvalidSecurity \
         InvalidIdentityToken AuthenticationFailed InvalidAuthenticationInfo invalid_client \
         invalid_grant invalid_token",
        CREDENTIALS,
    ),
    (
        "NoSuchBucket InvalidBucketName ContainerNotFound",
        "check the name of the bucket",
    ),
    (
        "AuthorizationHeaderMalformed PermanentRedirect IllegalLocationConstraintException",
        "check the region",
    ),
    ("RequestTimeTooSkewed", "check the clocks"),
    (
        "QuotaExceeded XMinioStorageFull EntityTooLarge",
        "check the free space and the quota",
    ),
    (
        "ObjectLocked BlobImmutableDueToPolicy RetentionPolicyNotMet",
        "check the object lock of the bucket",
    ),
    (
        "channel_not_found channel_is_archived no_service no_active_hooks team_disabled",
        "check the webhook and its channel",
    ),
    (
        "SlowDown ServerBusy ServiceUnavailable InternalError RequestTimeout server_error \
         temporarily_unavailable",
        ITS_LOG,
    ),
    (
        "InvalidRequest InvalidArgument NotImplemented MethodNotAllowed BadDigest NoSuchKey \
         NoSuchUpload invalid_payload invalid_request invalid_scope unsupported_grant_type \
         unsupported_response_type login_required consent_required interaction_required \
         account_selection_required unmet_authentication_requirements",
        ITS_LOG,
    ),
];
const PERMISSIONS: &str = "check the permissions of the credentials";
const CREDENTIALS: &str = "check the credentials";
const ITS_LOG: &str = "check the log of that server";
const MAX_CAUSE_CHARS: usize = 200;

/// Why a receiver has not accepted a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryFailure {
    /// Readable, and without secrets.
    pub reason: String,
    /// The receiver works and has refused this message. It may accept another one.
    pub is_rejection: bool,
}

impl DeliveryFailure {
    /// The receiver cannot take any message at the moment.
    #[must_use]
    pub const fn unavailable(reason: String) -> Self {
        Self {
            reason,
            is_rejection: false,
        }
    }
}

/// The first known error code in `response`, and what to do.
fn known_code(response: &str) -> Option<(&'static str, &'static str)> {
    let mut words = response.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.find_map(|word| {
        CODES.iter().find_map(|&(codes, hint)| {
            let code = codes.split(' ').find(|code| *code == word)?;
            Some((code, hint))
        })
    })
}

/// The first known error code in `response`.
#[must_use]
pub fn error_code(response: &str) -> Option<&'static str> {
    known_code(response).map(|(code, _)| code)
}

/// "status 403, AccessDenied: check the permissions of the credentials"
#[must_use]
pub fn failed_response(status: u16, response: &str) -> String {
    if let Some((code, hint)) = known_code(response) {
        return format!("status {status}, {code}: {hint}");
    }
    let hint = match status {
        300..=399 => "redirects are not followed",
        401 => CREDENTIALS,
        403 => PERMISSIONS,
        404 | 405 | 410 => "check the URL",
        _ => ITS_LOG,
    };
    format!("status {status}: {hint}")
}

/// Why a connection failed. The innermost cause is the one that an operator can fix: a certificate, a
/// name, a port. It ends where a library begins to quote the server, such as the names in its certificate.
#[must_use]
pub fn connection_cause(mut error: &dyn Error) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }
    let text = error.to_string();
    let own = text.chars().take_while(|c| *c != '"' && !c.is_control());
    let own: String = own.take(MAX_CAUSE_CHARS).collect();
    own.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_only_selects_a_known_code() {
        for (response, expected) in [
            (
                "<Code>ExpiredToken</Code><Token-0>hunter2</Token-0>",
                "status 400, ExpiredToken: check the credentials",
            ),
            (
                "<Code>LooksLikeACode</Code>",
                "status 400: check the log of that server",
            ),
            ("", "status 400: check the log of that server"),
        ] {
            assert_eq!(failed_response(400, response), expected);
        }
    }

    #[test]
    fn connection_cause_omits_names_in_certificate() {
        let text = "certificate not valid for name \"a\"; only valid for DnsName(\"b\")";
        let cause = connection_cause(&std::io::Error::other(text));
        assert_eq!(cause, "certificate not valid for name");
    }
}
