//! When a stored token ends although Quorate renews it.

use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_model::Timestamp;
use serde::Deserialize;
use serde_json::json;

use super::{answers::TokenInfo, probe::NodeClient};
use crate::{clock, http::HttpError};

/// More than any maximum that matters, in seconds.
const TEN_YEARS: u64 = 10 * 365 * 24 * 3_600;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum TokenEnd {
    #[default]
    Unknown,
    Never,
    At(Timestamp),
}

#[derive(Deserialize)]
struct Renewal {
    auth: Lease,
    warnings: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Lease {
    lease_duration: u64,
}

/// The renewal for as long as possible, until it is undone. It outlives a poll that is cancelled.
pub(super) struct Extension {
    is_allowed: bool,
    former: Mutex<Option<FormerLifetime>>,
}

#[derive(Clone, Copy)]
struct FormerLifetime {
    /// Identifies the token, whose file may get another one.
    creation_time: Option<i64>,
    ttl: u64,
}

impl Extension {
    pub(super) fn new(is_allowed: bool) -> Self {
        Self {
            is_allowed,
            former: Mutex::default(),
        }
    }

    fn former(&self) -> MutexGuard<'_, Option<FormerLifetime>> {
        self.former.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The TTL to which `token` must still be set back, in seconds.
    pub(super) fn former_ttl(&self, token: &TokenInfo) -> Option<u64> {
        let mut former = self.former();
        *former =
            former.filter(|old| old.creation_time == token.creation_time && old.ttl < token.ttl);
        former.map(|old| old.ttl)
    }

    async fn undo(&self, node: NodeClient<'_>, ttl: u64) {
        match renew(node, ttl).await {
            Ok(_) => *self.former() = None,
            Err(why) => {
                tracing::warn!(%why, "cannot set the token's TTL back to {ttl} s; its next check tries again")
            }
        }
    }
}

/// The end of a renewable token. A lookup does not show the maximum of its role or its auth method. So this
/// asks once for more time than that, and then sets the former time again.
pub(super) async fn read(
    node: NodeClient<'_>,
    token: &TokenInfo,
    known: TokenEnd,
    extension: &Extension,
) -> TokenEnd {
    let node = NodeClient {
        wait: node.wait / 3,
        ..node
    };
    if let Some(ttl) = extension.former_ttl(token) {
        extension.undo(node, ttl).await;
        return known;
    }
    let after = |start: Timestamp, seconds: u64| start.plus_ms(seconds.saturating_mul(1_000));
    if token.period > 0 {
        let created = token.created_at().filter(|_| token.explicit_max_ttl > 0);
        return created.map_or(TokenEnd::Never, |at| {
            TokenEnd::At(after(at, token.explicit_max_ttl))
        });
    }
    let is_known = match known {
        TokenEnd::Unknown => false,
        TokenEnd::Never => true,
        // An administrator may raise the maximum.
        TokenEnd::At(end) => after(clock::now(), token.ttl) <= after(end, 60),
    };
    if is_known || !extension.is_allowed || token.uses_left().is_some() {
        return known;
    }
    *extension.former() = Some(FormerLifetime {
        creation_time: token.creation_time,
        ttl: token.ttl,
    });
    let longest = renew(node, TEN_YEARS).await;
    // A renewal without a response may have been made too.
    extension.undo(node, token.ttl).await;
    match longest {
        Ok(renewal)
            if renewal
                .warnings
                .iter()
                .flatten()
                .any(|text| text.contains("max_ttl")) =>
        {
            TokenEnd::At(after(clock::now(), renewal.auth.lease_duration))
        }
        Ok(_) => TokenEnd::Never,
        Err(_) => TokenEnd::Unknown,
    }
}

async fn renew(node: NodeClient<'_>, seconds: u64) -> Result<Renewal, HttpError> {
    node.read_post("auth/token/renew-self", &json!({ "increment": seconds }))
        .json()
        .await
}
