//! Finds the API tokens that will stop working because their owner does not visit. A proxy reports a person's groups
//! only during a visit, and an OpenID provider only at a sign-in unless Quorate has a refresh token.

use std::path::Path;

use quorate_database::query_as;
use quorate_model::Timestamp;

use super::{
    external_rights::groups_life_ms, role_mapping::RoleMapping, store::has_names_and_refresh_tokens,
};
use crate::{ControlError, Result, base::database::read_only_connection};

/// A person who uses a token themselves also opens the pages now and then.
const ABSENT_AFTER_MS: u64 = 24 * 3_600_000;

/// The name of each such token, with the time at which its owner's groups expire. Needs no server, and also reads
/// the data of an earlier version.
///
/// # Errors
/// `Store`, `StoreDamaged`, `IncompatibleData`, `File`.
pub async fn tokens_of_absent_owners(
    directory: &Path,
    mapping: &RoleMapping,
    now: Timestamp,
) -> Result<Vec<(String, Timestamp)>> {
    let Some(mut connection) = read_only_connection(directory).await? else {
        return Ok(Vec::new());
    };
    let read = async {
        let statement = if has_names_and_refresh_tokens(&mut connection).await? {
            // The tokens of a refused person have stopped already.
            "SELECT tokens.name, tokens.expires_at, external_users.seen_at
             FROM tokens JOIN external_users ON external_users.person = tokens.creator
             WHERE tokens.revoked_at IS NULL AND external_users.refused = 0
                 AND tokens.creator NOT IN (SELECT person FROM refresh_tokens)
             ORDER BY tokens.name"
        } else {
            "SELECT tokens.name, tokens.expires_at, external_users.seen_at
             FROM tokens JOIN external_users ON external_users.person = tokens.creator
             WHERE tokens.revoked_at IS NULL ORDER BY tokens.name"
        };
        let rows: Vec<(String, i64, i64)> = query_as(statement).fetch_all(&mut connection).await?;
        connection.close().await?;
        Ok(rows)
    };
    let rows = read.await.map_err(ControlError::store("reading tokens"))?;
    let affected = rows.into_iter().filter_map(|(name, expires_at, seen_at)| {
        let seen_at = Timestamp::from_unix_ms(seen_at);
        let lapses_at = seen_at.plus_ms(groups_life_ms(Some(mapping)));
        let is_absent = now.since(seen_at) >= ABSENT_AFTER_MS || lapses_at <= now;
        let is_cut_short = Timestamp::from_unix_ms(expires_at) > lapses_at.max(now);
        (is_absent && is_cut_short).then_some((name, lapses_at))
    });
    Ok(affected.collect())
}
