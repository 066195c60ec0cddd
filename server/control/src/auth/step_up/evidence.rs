//! Evidence of a proof, as it is recorded, and the requirements for a fresh sign-in.

use quorate_audit_log::Draft;
use serde_json::{Value, json};

use super::Method;

/// Evidence of a proof, as it is recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StepUpEvidence {
    pub(crate) method: Method,
    /// Identifies the credential at that time: the passkey's ID, or the digest of the password
    /// hash.
    pub(crate) credential_version: Option<String>,
    /// Start of the proof's digest, which identifies the proof in all its audit entries.
    pub(crate) proof: String,
    /// The passkey's name.
    pub(crate) key: Option<String>,
    /// The provider's time of a fresh sign-in, in seconds since 1970.
    pub(crate) auth_time: Option<u64>,
    pub(crate) acr: Option<String>,
    /// What the passkey signed, so that the signature can be verified again.
    pub(crate) signed: Value,
}

impl StepUpEvidence {
    pub(crate) fn of(method: Method) -> Self {
        Self {
            method,
            credential_version: None,
            proof: String::new(),
            key: None,
            auth_time: None,
            acr: None,
            signed: Value::Null,
        }
    }

    /// Fields for the audit entry of the protected action.
    pub(crate) fn audit_fields(&self) -> Value {
        let mut fields = json!({ "proof": self.proof, "method": self.method.as_str() });
        for (name, value) in [
            ("passkey", self.key.clone().map(Value::from)),
            ("auth_time", self.auth_time.map(Value::from)),
            ("acr", self.acr.clone().map(Value::from)),
        ] {
            if let (Some(fields), Some(value)) = (fields.as_object_mut(), value) {
                fields.insert(name.to_owned(), value);
            }
        }
        fields
    }
}

/// Adds the evidence of a proof, if one was needed, to the audit entry of the protected action.
pub(crate) fn add_evidence(draft: &mut Draft, proved: Option<&StepUpEvidence>) {
    let Some(proved) = proved else {
        return;
    };
    let name = "step_up";
    let fields = proved.audit_fields();
    match draft.seen.as_object_mut() {
        Some(seen) => drop(seen.insert(name.to_owned(), fields)),
        None => draft.seen = json!({ name: fields }),
    }
}

/// What a provider reported about a fresh sign-in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FreshSignIn {
    /// When the user authenticated, in seconds since 1970.
    pub auth_time: Option<u64>,
    pub acr: Option<String>,
    /// When the request was sent to the provider, in seconds since 1970.
    pub asked_at: u64,
    /// Accepted clock difference, in seconds.
    pub leeway: u64,
}

/// Maximum age of a fresh sign-in, in seconds. It also must not be older than the request to the
/// provider: the user has to have typed something since.
const MAX_SIGN_IN_AGE: u64 = 5 * 60;

pub(super) fn check_sign_in(
    sign_in: &FreshSignIn,
    acr_values: &[String],
    now: u64,
) -> Result<(), &'static str> {
    let Some(auth_time) = sign_in.auth_time else {
        return Err("the provider did not report when the user signed in (auth_time)");
    };
    // The browser carries the request to the provider. An attacker could remove the parameter that
    // forces a new sign-in, and be let in because of the one a moment ago.
    let since = sign_in.asked_at.max(now.saturating_sub(MAX_SIGN_IN_AGE));
    if auth_time.saturating_add(sign_in.leeway) < since {
        return Err("the provider used an earlier sign-in (auth_time)");
    }
    if auth_time > now.saturating_add(sign_in.leeway) {
        return Err("the provider reported a sign-in in the future (auth_time)");
    }
    let strong = |acr: &String| acr_values.contains(acr);
    if !acr_values.is_empty() && !sign_in.acr.as_ref().is_some_and(strong) {
        return Err("the sign-in method is not one of the required ones (acr)");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sign_in_must_be_recent_and_strong_enough() {
        let now = 1_000_000;
        let reported = |auth_time: Option<u64>, acr: Option<&str>| FreshSignIn {
            auth_time,
            acr: acr.map(str::to_owned),
            asked_at: now - MAX_SIGN_IN_AGE,
            leeway: 30,
        };
        let asked_now = |auth_time: u64| FreshSignIn {
            asked_at: now,
            ..reported(Some(auth_time), None)
        };
        assert!(check_sign_in(&asked_now(now - 30), &[], now).is_ok());
        assert!(check_sign_in(&asked_now(now - 31), &[], now).is_err());
        let gold = ["gold".to_owned()];
        assert!(check_sign_in(&reported(Some(now), None), &[], now).is_ok());
        assert!(check_sign_in(&reported(Some(now - MAX_SIGN_IN_AGE), None), &[], now).is_ok());
        assert!(check_sign_in(&reported(Some(now + 30), Some("gold")), &gold, now).is_ok());
        for (wrong, acr_values) in [
            (reported(None, None), &[][..]),
            (reported(Some(now - MAX_SIGN_IN_AGE - 31), None), &[]),
            (reported(Some(now + 31), None), &[]),
            (reported(Some(now), None), &gold),
            (reported(Some(now), Some("silver")), &gold),
        ] {
            assert!(check_sign_in(&wrong, acr_values, now).is_err(), "{wrong:?}");
        }
    }
}
