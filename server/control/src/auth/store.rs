//! The tables of users and their credentials.

mod accounts;
mod break_glass;
mod external_users;
mod passkeys;
mod sessions;
mod tokens;

pub(crate) use accounts::{AccountTable, LinkTable, StoredAccount, UsedLink};
pub(crate) use break_glass::BreakGlassTable;
pub(crate) use external_users::ExternalUserTable;
pub(crate) use passkeys::{PasskeyTable, StoredPasskey};
pub(crate) use sessions::{SessionTable, StoredSession};
pub(crate) use tokens::{StoredToken, TokenTable};
