//! Back-channel logout tokens: the provider reports that a user signed out.
//!
//! The token must have the properties of a logout token (the event, no nonce), be recent, and not
//! have been used before.

use std::{
    collections::{HashMap, VecDeque},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_control::ProviderSignOut;
use serde_json::Value;

use super::{LogoutToken, OidcError, ProviderUser};
use crate::identity::{
    ExpectedClaims, IdentityError, KeySource,
    assertion::{Jwt, seconds},
    is_valid_name,
};

const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";
/// The accepted types; older providers do not set one.
const TYPES: [&str; 3] = ["logout+jwt", "application/logout+jwt", "jwt"];
/// Maximum lifetime of a token, whatever its expiry says, in seconds.
const MAX_LIFETIME: u64 = 60 * 60;
/// Maximum number of remembered tokens; only the provider can issue them.
const MAX_TOKENS: usize = 100_000;

pub async fn verify(
    text: &str,
    expected: &ExpectedClaims,
    keys: &KeySource,
    now: u64,
) -> Result<LogoutToken, OidcError> {
    let token = expected.signed_token(text, keys).await?;
    expected.check_issuer_and_audience(&token)?;
    kind(&token)?;
    let moment = |claim: &str| {
        token
            .claim(claim)
            .and_then(seconds)
            .ok_or(IdentityError::Incomplete)
    };
    let issued = moment("iat")?;
    let end = moment("exp")?;
    if issued > now.saturating_add(expected.leeway) {
        return Err(IdentityError::NotYet.into());
    }
    let until = end.min(issued.saturating_add(MAX_LIFETIME));
    let until = until.saturating_add(expected.leeway);
    if now >= until {
        return Err(IdentityError::Expired.into());
    }
    let text = |claim: &str| match token.claim(claim) {
        None => Ok(None),
        Some(Value::String(text)) if is_valid_name(text) => Ok(Some(text.clone())),
        Some(_) => Err(IdentityError::Malformed),
    };
    let subject = text("sub")?;
    let sid = text("sid")?;
    if subject.is_none() && sid.is_none() {
        return Err(IdentityError::Incomplete.into());
    }
    Ok(LogoutToken {
        sign_out: ProviderSignOut {
            issuer: expected.issuer.clone(),
            subject,
            sid,
        },
        jti: text("jti")?.ok_or(IdentityError::Incomplete)?,
        until,
    })
}

fn kind(token: &Jwt<'_>) -> Result<(), OidcError> {
    let typed = token.head.typ.as_deref();
    let typed = typed.is_none_or(|typ| TYPES.iter().any(|known| typ.eq_ignore_ascii_case(known)));
    let event = token.claim("events").and_then(|events| events.get(EVENT));
    let event = event.is_some_and(Value::is_object);
    if typed && event && token.claim("nonce").is_none() {
        Ok(())
    } else {
        Err(OidcError::Kind)
    }
}

/// Used tokens, until they expire.
#[derive(Debug, Default)]
pub struct UsedLogoutTokens(Mutex<HashMap<String, u64>>);

impl UsedLogoutTokens {
    pub fn admit(&self, token: &LogoutToken, now: u64) -> Result<(), OidcError> {
        let mut used = self.0.lock();
        if used.len() >= MAX_TOKENS {
            used.retain(|_, until| now < *until);
        }
        if used.contains_key(&token.jti) || used.len() >= MAX_TOKENS {
            return Err(OidcError::Replayed);
        }
        used.insert(token.jti.clone(), token.until);
        Ok(())
    }

    pub fn forget(&self, token: &LogoutToken) {
        self.0.lock().remove(&token.jti);
    }
}

/// RecentSignOuts sign-outs, kept as long as a sign-in that started earlier may take.
#[derive(Debug)]
pub struct RecentSignOuts {
    life: Duration,
    recent: Mutex<VecDeque<(Instant, ProviderSignOut)>>,
}

impl RecentSignOuts {
    pub fn new(life: Duration) -> Self {
        Self {
            life,
            recent: Mutex::default(),
        }
    }

    pub fn note(&self, sign_out: &ProviderSignOut) {
        let mut recent = self.recent.lock();
        while let Some((at, _)) = recent.front()
            && (recent.len() >= MAX_TOKENS || at.elapsed() >= self.life)
        {
            recent.pop_front();
        }
        recent.push_back((Instant::now(), sign_out.clone()));
    }

    /// Whether this user signed out after `since`.
    pub fn has_signed_out(&self, person: &ProviderUser, since: Instant) -> bool {
        let recent = self.recent.lock();
        recent
            .iter()
            .rev()
            .take_while(|(at, _)| *at >= since)
            .any(|(_, gone)| gone.is_of(&person.issuer, &person.subject, person.sid.as_deref()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sign_out(subject: Option<&str>, sid: Option<&str>) -> ProviderSignOut {
        ProviderSignOut {
            issuer: "https://id".to_owned(),
            subject: subject.map(str::to_owned),
            sid: sid.map(str::to_owned),
        }
    }

    fn anna() -> ProviderUser {
        ProviderUser {
            issuer: "https://id".to_owned(),
            subject: "anna".to_owned(),
            name: "Anna".to_owned(),
            groups: Vec::new(),
            sid: Some("s1".to_owned()),
            until: 0,
        }
    }

    #[test]
    fn detects_sign_out_during_sign_in() {
        let recent = RecentSignOuts::new(Duration::from_secs(600));
        let before = Instant::now();
        recent.note(&sign_out(Some("bob"), None));
        recent.note(&sign_out(Some("anna"), Some("s2")));
        assert!(!recent.has_signed_out(&anna(), before));
        recent.note(&sign_out(None, Some("s1")));
        assert!(recent.has_signed_out(&anna(), before));
        let later = Instant::now() + Duration::from_secs(1);
        assert!(
            !recent.has_signed_out(&anna(), later),
            "begun after they left"
        );
    }

    #[test]
    fn recent_sign_outs_expire() {
        let recent = RecentSignOuts::new(Duration::ZERO);
        for _ in 0..10 {
            recent.note(&sign_out(Some("anna"), None));
        }
        let kept = recent.recent.lock();
        assert_eq!(kept.len(), 1);
    }
}
