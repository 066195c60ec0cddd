//! Validates the limits and the format of a request before the cluster is polled.

use quorate_audit_log::escape;
use quorate_domain::change::PreviewBasis;
use quorate_model::{Action, is_control_or_bidi};

use crate::{ChangeParameters, ControlError, Result};

const REASON_LONGEST: usize = 500;
const TICKET_LONGEST: usize = 64;
const NAME_LONGEST: usize = 256;

pub(super) fn validate_action(action: &Action) -> Result<()> {
    action
        .member()
        .map_or(Ok(()), |member| validate_name(member.as_str()))?;
    match action {
        Action::AddLearner { address, .. } => validate_address(address),
        _ => Ok(()),
    }
}

fn is_sound(text: &str) -> bool {
    (1..=NAME_LONGEST).contains(&text.len()) && !text.chars().any(is_control_or_bidi)
}

pub(crate) fn validate_name(name: &str) -> Result<()> {
    if is_sound(name) {
        return Ok(());
    }
    Err(ControlError::invalid(
        "this is not a valid ID or name",
        "Use an ID or name as the list of members shows it.",
    ))
}

pub(crate) fn validate_address(address: &str) -> Result<()> {
    // Credentials in an address would end up in the audit log.
    if is_sound(address) && !address.contains(|c: char| c.is_whitespace() || c == '@') {
        return Ok(());
    }
    Err(ControlError::invalid(
        "this is not a valid address",
        "Give host and port without user name or password. If the backend uses URLs, also give the scheme.",
    ))
}

/// Trims both, and requires a reason.
pub(crate) fn validate_reason(reason: &mut String, ticket: &mut Option<String>) -> Result<()> {
    *reason = optional_reason(reason)?.ok_or_else(|| {
        ControlError::invalid(
            "a reason is missing",
            "Give a short reason. It is saved in the audit log.",
        )
    })?;
    *ticket = ticket
        .as_deref()
        .map(str::trim)
        .filter(|ticket| !ticket.is_empty())
        .map(str::to_owned);
    Ok(escape::readable(
        "ticket",
        ticket.as_deref().unwrap_or_default(),
        TICKET_LONGEST,
    )?)
}

pub(crate) fn optional_reason(reason: &str) -> Result<Option<String>> {
    // The limit is for the text as it was sent, like `maxLength` in the description of the API.
    let is_too_long = reason.chars().count() > REASON_LONGEST;
    let reason = if is_too_long { reason } else { reason.trim() };
    escape::readable("reason", reason, REASON_LONGEST)?;
    if matches!(reason, "…" | "...") {
        return Err(ControlError::invalid(
            "the reason is still the placeholder",
            "Replace the dots with a short reason. It is saved in the audit log.",
        ));
    }
    Ok((!reason.is_empty()).then(|| reason.to_owned()))
}

pub(super) fn trimmed(request: &ChangeParameters) -> ChangeParameters {
    let ticket = request
        .ticket
        .as_deref()
        .map(str::trim)
        .filter(|ticket| !ticket.is_empty());
    ChangeParameters {
        reason: request.reason.trim().to_owned(),
        ticket: ticket.map(str::to_owned),
        ..request.clone()
    }
}

pub(super) fn validate_request(request: &ChangeParameters) -> Result<()> {
    validate_reason(&mut request.reason.clone(), &mut request.ticket.clone())?;
    if request.revision.is_none() && request.fingerprint.is_none() {
        return Err(ControlError::invalid(
            "revision and fingerprint are both missing",
            "Send the revision of the view, or the fingerprint of the preview, on which your decision is based.",
        ));
    }
    if let Some(text) = &request.fingerprint {
        PreviewBasis::parse(text).ok_or_else(bad_fingerprint)?;
    }
    Ok(())
}

/// Checks that the fingerprint, if there is one, belongs to `action`, whose member name is
/// resolved.
pub(super) fn has_own_fingerprint(action: &Action, request: &ChangeParameters) -> Result<()> {
    let Some(text) = &request.fingerprint else {
        return Ok(());
    };
    let previewed = PreviewBasis::parse(text).ok_or_else(bad_fingerprint)?;
    if previewed.action.as_ref() == Some(action) {
        return Ok(());
    }
    Err(ControlError::invalid(
        "this fingerprint belongs to another change",
        "Send the fingerprint of a preview with the same action, member and address.",
    ))
}

pub(super) fn bad_fingerprint() -> ControlError {
    ControlError::invalid(
        "the fingerprint is not valid",
        "Send the fingerprint exactly as the preview returned it.",
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::expect_used)]

    use super::*;

    #[test]
    fn rejects_address_with_credentials() {
        let at = |address: &str| {
            validate_action(&Action::AddLearner {
                address: address.to_owned(),
                member: None,
            })
        };
        for good in [
            "http://127.0.0.1:8240",
            "https://[::1]:8200",
            "10.0.0.4:21000",
        ] {
            assert!(at(good).is_ok(), "{good}");
        }
        for bad in ["https://ada:pa55word@10.0.0.4:8200", "not an address", ""] {
            let error = at(bad).expect_err(bad).to_string();
            assert!(!error.contains("pa55word"), "{error}");
        }
    }
}
