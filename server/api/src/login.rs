//! `quorate login`. Types with a secret have no `Debug`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An object without fields.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EmptyRequest {}

/// The fields are those of RFC 8628, section 3.2.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct StartedLogin {
    /// The secret with which the client polls.
    pub device_code: String,
    /// The person types it. Never put it into a link.
    pub user_code: String,
    /// The page that asks for the code.
    pub verification_uri: String,
    /// Seconds until both codes expire.
    pub expires_in: u64,
    /// Seconds between two polls.
    pub interval: u64,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PollLoginRequest {
    pub device_code: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct LoginResponse {
    pub state: LoginState,
    /// Only in the state `approved`.
    pub token: Option<PersonalToken>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LoginState {
    Pending,
    Approved,
    Denied,
    Expired,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct PersonalToken {
    pub access_token: String,
    /// Seconds from the approval until it expires.
    pub expires_in: u64,
    /// The person who has approved the login.
    pub name: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StepUpResponse {
    /// The page on which the person confirms their identity.
    pub url: String,
    /// False once they have done so, or cannot do so any more.
    pub is_pending: bool,
}
