//! Validates the limits and the format of a request before the cluster is polled.

use quorate_audit_log::escape;
use quorate_domain::{
    action::Action, change::PreviewBasis, cluster::MemberId, control_chars::is_control_or_bidi,
};

use crate::{ChangeParameters, ControlError, Result};

const REASON_LONGEST: usize = 500;
const TICKET_LONGEST: usize = 64;
const NAME_LONGEST: usize = 256;
const KEY_LONGEST: usize = 255;

pub(super) fn validate_action(action: &Action) -> Result<()> {
    let sound = |text: &str| {
        (1..=NAME_LONGEST).contains(&text.len()) && !text.chars().any(is_control_or_bidi)
    };
    if !action.member().map(MemberId::as_str).is_none_or(sound) {
        return Err(ControlError::invalid(
            "this is not the ID or name of a member",
            "Use an ID or name from the list of members.",
        ));
    }
    // Credentials in an address would end up in the audit log.
    let reachable =
        |text: &str| sound(text) && !text.contains(|c: char| c.is_whitespace() || c == '@');
    if let Action::AddLearner { address, .. } = action
        && !reachable(address)
    {
        return Err(ControlError::invalid(
            "this is not a valid address",
            "Give host and port without user name or password. If the backend uses URLs, also give the scheme.",
        ));
    }
    Ok(())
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
    if request.reason.is_empty() {
        return Err(ControlError::invalid(
            "a reason is missing",
            "Give a short reason. It is saved in the audit log.",
        ));
    }
    escape::readable("reason", &request.reason, REASON_LONGEST)?;
    if let Some(ticket) = &request.ticket {
        escape::readable("ticket", ticket, TICKET_LONGEST)?;
    }
    let graphic = |key: &str| {
        (1..=KEY_LONGEST).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic())
    };
    if !request.idempotency_key.as_deref().is_none_or(graphic) {
        return Err(ControlError::invalid(
            "the Idempotency-Key is not valid",
            "Use 1 to 255 printable characters without spaces, for example a UUID.",
        ));
    }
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
