//! The tables of users and their credentials.

mod accounts;
mod break_glass;
mod external_users;
mod passkeys;
mod refresh_tokens;
mod sessions;
mod tokens;

pub(crate) use accounts::{AccountTable, LinkTable, StoredAccount, UsedLink};
pub(crate) use break_glass::BreakGlassTable;
pub(crate) use external_users::{
    ExternalUserTable, StoredUser, canonical_key, erase_user_names, has_names_and_refresh_tokens,
    user_hash,
};
pub(crate) use passkeys::{PasskeyTable, StoredPasskey};
pub(crate) use refresh_tokens::{RefreshTokenTable, StoredRefreshToken};
pub(crate) use sessions::{SessionTable, StoredSession};
pub(crate) use tokens::{StoredToken, TokenTable};
