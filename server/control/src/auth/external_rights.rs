//! The one rule for what an external user may do now. Sessions, logins, API tokens, approvals and plans all
//! get their rights from it.

use std::time::Duration;

use quorate_model::{AccessBlock, Timestamp};
use quorate_schedule::was_clock_wrong;

use super::{
    access::KnownGrants,
    store::{StoredRefreshToken, StoredUser},
};
use crate::{ControlError, RoleMapping, milliseconds};

/// The default of `identity.groups_expire_after`.
pub(super) const GROUPS_LIFE: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// The maximum of `identity.groups_expire_after`.
pub const LONGEST_GROUPS_LIFE: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// How long rights last while the provider neither confirms nor refuses them.
const OUTAGE_TOLERATED_MS: u64 = 60 * 60_000;

/// Why a user has no rights until their proxy or provider reports them again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lapse {
    Refused,
    Unanswered,
    Expired,
}

impl Lapse {
    /// For the caller with a token or a login of that user.
    pub(super) fn error(self) -> ControlError {
        let (what, hint) = match self {
            Self::Refused => (
                "the identity provider no longer confirms the person behind this token",
                "That person must sign in to Quorate again. For a token that depends on nobody, run `quorate token create NAME` on the server.",
            ),
            Self::Unanswered => (
                "Quorate could not renew the rights of the person behind this token for an hour",
                "Quorate's log has the cause. The token works again when a renewal succeeds, or that person signs in again.",
            ),
            Self::Expired => (
                "the groups of the person behind this token have expired",
                "That person must open Quorate in a browser and sign in. For a token that depends on nobody, run `quorate token create NAME` on the server.",
            ),
        };
        ControlError::RightsLapsed { what, hint }
    }
}

/// All that Quorate knows about an external user.
pub(super) struct UserFacts {
    pub(super) user: StoredUser,
    pub(super) is_disabled: bool,
    pub(super) refresh_tokens: Vec<StoredRefreshToken>,
}

impl UserFacts {
    /// Commands on the server have no `mapping`, and neither has the mode `local`.
    pub(super) fn rights(&self, mapping: Option<&RoleMapping>, now: Timestamp) -> KnownGrants {
        if self.block(mapping).is_some() {
            return KnownGrants::Revoked;
        }
        match (self.lapse(groups_life_ms(mapping), now), mapping) {
            (Some(lapse), _) => KnownGrants::Lapsed(lapse),
            (None, Some(mapping)) => KnownGrants::Grants(mapping.grants(&self.user)),
            (None, None) => KnownGrants::Unknown,
        }
    }

    /// A denial comes first, because enabling the user does not end it.
    pub(super) fn block(&self, mapping: Option<&RoleMapping>) -> Option<AccessBlock> {
        if mapping.is_some_and(|mapping| mapping.is_denied(&self.user)) {
            Some(AccessBlock::Denied)
        } else {
            self.is_disabled.then_some(AccessBlock::Disabled)
        }
    }

    fn lapse(&self, life_ms: u64, now: Timestamp) -> Option<Lapse> {
        let (user, tokens) = (&self.user, &self.refresh_tokens);
        // Counted from the first attempt, so that Quorate's own downtime ends nobody's rights.
        let is_overdue = |token: &StoredRefreshToken| {
            let since = token.unanswered_since;
            since.is_some_and(|at| user.seen_at <= at && now.since(at) >= OUTAGE_TOLERATED_MS)
        };
        let is_recent = |at: Timestamp| now.since(at) < life_ms && !was_clock_wrong(at, now);
        let is_renewed = tokens.iter().any(|token| is_recent(token.confirmed_at));
        // A provider also refuses a token after a sign-out on one device, so the last token decides.
        if tokens.is_empty() && user.is_refused {
            Some(Lapse::Refused)
        } else if !tokens.is_empty() && tokens.iter().all(is_overdue) {
            Some(Lapse::Unanswered)
        } else if is_renewed || is_recent(user.seen_at) {
            None
        } else {
            Some(Lapse::Expired)
        }
    }
}

/// How long groups count after they were last reported.
pub(super) fn groups_life_ms(mapping: Option<&RoleMapping>) -> u64 {
    milliseconds(mapping.map_or(LONGEST_GROUPS_LIFE, |mapping| mapping.groups_expire_after))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;
    const NOW: Timestamp = Timestamp::from_unix_ms(1_800_000_000_000);

    /// All times are hours ago. A token has the times of its last renewal and of its first failure.
    fn facts(seen: u64, is_refused: bool, tokens: &[(u64, Option<u64>)]) -> UserFacts {
        let ago = |hours: u64| NOW.minus_ms(hours * HOUR_MS);
        let token = |&(confirmed, unanswered): &(u64, Option<u64>)| StoredRefreshToken {
            confirmed_at: ago(confirmed),
            unanswered_since: unanswered.map(ago),
            ..StoredRefreshToken::default()
        };
        UserFacts {
            user: StoredUser {
                key: "4711\nhttps://id".to_owned(),
                seen_at: ago(seen),
                is_refused,
                ..StoredUser::default()
            },
            is_disabled: false,
            refresh_tokens: tokens.iter().map(token).collect(),
        }
    }

    #[test]
    fn rights_last_only_while_somebody_reports_the_user() {
        let mapping = RoleMapping::default();
        for (case, mut facts, lapse) in [
            ("recent visit", facts(167, false, &[]), None),
            ("old visit", facts(168, false, &[]), Some(Lapse::Expired)),
            ("renewed", facts(900, false, &[(0, None)]), None),
            ("after downtime", facts(900, false, &[(9, Some(0))]), None),
            ("refused", facts(0, true, &[]), Some(Lapse::Refused)),
            ("one refused", facts(0, true, &[(0, None)]), None),
            (
                "outage",
                facts(2, false, &[(1, Some(1))]),
                Some(Lapse::Unanswered),
            ),
            ("visit since", facts(0, false, &[(1, Some(1))]), None),
            (
                "one fails",
                facts(2, false, &[(1, Some(1)), (0, None)]),
                None,
            ),
            (
                "renewed without groups",
                facts(168, false, &[(168, None)]),
                Some(Lapse::Expired),
            ),
        ] {
            let expected = lapse.map_or(KnownGrants::Grants(Vec::new()), KnownGrants::Lapsed);
            assert_eq!(facts.rights(Some(&mapping), NOW), expected, "{case}");
            facts.is_disabled = true;
            assert_eq!(facts.rights(None, NOW), KnownGrants::Revoked, "{case}");
        }
    }

    #[test]
    fn groups_also_expire_without_a_mapping_and_after_a_wrong_clock() {
        let expired = KnownGrants::Lapsed(Lapse::Expired);
        assert_eq!(
            facts(719, false, &[]).rights(None, NOW),
            KnownGrants::Unknown
        );
        assert_eq!(facts(720, false, &[]).rights(None, NOW), expired);
        let earlier = NOW.minus_ms(24 * HOUR_MS);
        assert_eq!(facts(0, false, &[]).rights(None, earlier), expired);
    }
}
