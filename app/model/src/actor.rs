//! Who makes a request, how they were authenticated, and where the request came from.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Actor {
    /// `local` for Quorate's own accounts.
    pub issuer: String,
    /// Stable ID of the account or token.
    pub subject: String,
    /// Display name.
    pub name: String,
    pub means: AuthMethod,
}

/// How somebody was authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum AuthMethod {
    Password,
    SignInLink,
    Token,
    /// Plain headers of a sign-on proxy: an unsigned identity.
    TrustedHeader,
    /// A signed assertion of a sign-on proxy.
    JwtHeader,
    /// Quorate signed the user in at an OpenID provider.
    Oidc,
    /// The emergency socket on Quorate's own machine.
    BreakGlass,
    /// The command line on Quorate's own machine.
    CommandLine,
    /// Quorate itself.
    Console,
    /// The policy of a cluster.
    Policy,
    /// Nobody was authenticated (a failed sign-in).
    Nobody,
}

impl AuthMethod {
    /// The origin of requests that are authenticated this way.
    #[must_use]
    pub const fn origin(self) -> Origin {
        match self {
            Self::Token => Origin::Token,
            Self::CommandLine => Origin::CommandLine,
            Self::Console | Self::Policy => Origin::Console,
            Self::Nobody => Origin::Nobody,
            _ => Origin::Person,
        }
    }
}

/// What caused an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Origin {
    /// A user who signed in, or whom a proxy named.
    Person,
    /// A program with an API token.
    Token,
    /// A user on Quorate's own machine.
    CommandLine,
    /// Quorate itself.
    Console,
    /// A request without a valid identity.
    Nobody,
}

/// Where a request came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Source {
    /// The remote address of the connection: the last proxy, if there is one.
    pub peer: Option<String>,
    /// The original client as the trusted proxies report it. Absent if that is `peer` itself or if
    /// no trusted proxy reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    pub user_agent: Option<String>,
    pub request_id: Option<String>,
    /// SHA-256 prefix of the session ID, never the ID.
    pub session: Option<String>,
    /// Behind a sign-on proxy and at the emergency socket: how the identity was verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assurance: Option<Assurance>,
}

impl Source {
    /// The address that a request is attributed to: the client's if known, else the peer's; empty
    /// if there is neither.
    #[must_use]
    pub fn address(&self) -> &str {
        let address = self.client.as_ref().or(self.peer.as_ref());
        address.map_or("", String::as_str)
    }
}

/// How the party that vouched for a user was itself authenticated; strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Assurance {
    /// By the issuer's signature.
    Signed,
    /// By a client certificate of a pinned name.
    Mtls,
    /// By what the operating system reports about the process at the other end of a Unix socket.
    Socket,
    /// By address and a shared secret.
    Secret,
    /// By address alone.
    Address,
}

impl Assurance {
    /// The name in audit entries.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
