//! Mode `trusted-header`: the proxy writes plain headers. It is authenticated by a client
//! certificate with a configured name, by its process at a Unix socket, or by its address and a
//! shared secret. Nothing is signed, so the identity is shown as unsigned everywhere, and audit
//! entries contain how the proxy was authenticated.

use quorate_control::TRUSTED_HEADER_ISSUER;
use quorate_model::{Assurance, AuthMethod, Secret};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

use super::{
    AssertedUser, IdentityError, IdentityHeaders, MAX_GROUPS, PeerCredentials, TrustedProxies,
    is_valid_name,
};

/// Maximum length of the whole list of groups, in bytes.
const GROUPS_LONGEST: usize = 16 * 1024;

/// The names of the headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeaderNames {
    pub user: String,
    pub name: Option<String>,
    pub email: Option<String>,
    pub groups: Option<String>,
    pub groups_separator: String,
}

#[derive(Debug)]
pub struct TrustedHeaders {
    pub names: HeaderNames,
    /// `None`: any address, because a client certificate is required.
    pub peers: Option<TrustedProxies>,
    /// One of these must be in the proxy's certificate; empty: no certificate is required.
    pub certificate_names: Vec<String>,
    /// The users that the proxy may run as, at a Unix socket.
    pub users: Vec<u32>,
    /// A header and its value, which only the proxy knows.
    pub secret: Option<(String, Secret)>,
}

impl TrustedHeaders {
    pub(super) fn header_names(&self) -> Vec<&str> {
        let mut names = self.claims();
        names.extend(self.secret.as_ref().map(|(name, _)| name.as_str()));
        names
    }

    fn claims(&self) -> Vec<&str> {
        let names = &self.names;
        let mut all = vec![names.user.as_str()];
        let more = [&names.name, &names.email, &names.groups];
        all.extend(more.into_iter().flatten().map(String::as_str));
        all
    }

    /// # Errors
    /// Why the identity is not accepted.
    pub fn known(
        &self,
        presented: &IdentityHeaders,
        peer: Option<&str>,
    ) -> Result<Option<AssertedUser>, IdentityError> {
        if !presented.any(&self.claims()) {
            return Ok(None);
        }
        let assurance = self.assurance(presented, peer)?;
        self.person(presented, assurance)
    }

    /// Authenticates the proxy. Every configured condition must be met.
    fn assurance(
        &self,
        presented: &IdentityHeaders,
        peer: Option<&str>,
    ) -> Result<Assurance, IdentityError> {
        if self
            .peers
            .as_ref()
            .is_some_and(|peers| !peers.include(peer))
        {
            return Err(IdentityError::UntrustedPeer);
        }
        if !self.certificate_names.is_empty() && !self.has_accepted_certificate(&presented.by) {
            return Err(IdentityError::Certificate);
        }
        let at_a_socket = TrustedProxies::is_socket(peer);
        if at_a_socket
            && !matches!(&presented.by, PeerCredentials::Process { user } if self.users.contains(user))
        {
            return Err(IdentityError::Process);
        }
        if let Some((name, secret)) = &self.secret {
            let received = presented.one(name)?.unwrap_or_default();
            if !is_equal(received, secret) {
                return Err(IdentityError::WrongSecret);
            }
        }
        Ok(
            match (&self.certificate_names[..], at_a_socket, &self.secret) {
                ([_, ..], _, _) => Assurance::Mtls,
                ([], true, _) => Assurance::Socket,
                ([], false, Some(_)) => Assurance::Secret,
                ([], false, None) => Assurance::Address,
            },
        )
    }

    /// Requires an exact match with one of the names: wildcards in a certificate do not match.
    fn has_accepted_certificate(&self, by: &PeerCredentials) -> bool {
        let PeerCredentials::Certificate(shown) = by else {
            return false;
        };
        shown
            .iter()
            .any(|name| self.certificate_names.contains(name))
    }

    fn person(
        &self,
        presented: &IdentityHeaders,
        assurance: Assurance,
    ) -> Result<Option<AssertedUser>, IdentityError> {
        let names = &self.names;
        let text = |name: &Option<String>| match name {
            Some(name) => presented.one(name),
            None => Ok(None),
        };
        let name = text(&names.name)?;
        let email = text(&names.email)?;
        let groups = text(&names.groups)?;
        let Some(user) = presented.one(&names.user)? else {
            return Ok(None);
        };
        if ![Some(user), name, email]
            .into_iter()
            .flatten()
            .all(is_valid_name)
        {
            return Err(IdentityError::Malformed);
        }
        Ok(Some(AssertedUser {
            issuer: TRUSTED_HEADER_ISSUER.to_owned(),
            subject: user.to_owned(),
            name: name.or(email).unwrap_or(user).to_owned(),
            names: name.into_iter().chain(email).map(str::to_owned).collect(),
            groups: self.groups(groups.unwrap_or_default())?,
            means: AuthMethod::TrustedHeader,
            assurance: Some(assurance),
            until: None,
        }))
    }

    /// Without the header there are no groups; an invalid list is an error.
    fn groups(&self, text: &str) -> Result<Vec<String>, IdentityError> {
        if text.len() > GROUPS_LONGEST {
            return Err(IdentityError::Malformed);
        }
        let groups: Vec<&str> = text
            .split(self.names.groups_separator.as_str())
            .map(|group| group.trim_matches(' '))
            .filter(|group| !group.is_empty())
            .collect();
        if groups.len() > MAX_GROUPS || !groups.iter().all(|group| is_valid_name(group)) {
            return Err(IdentityError::Malformed);
        }
        Ok(groups.into_iter().map(str::to_owned).collect())
    }
}

/// Compares digests in constant time, which reveals neither the content nor the length.
fn is_equal(received: &str, secret: &Secret) -> bool {
    let received = Sha256::digest(received.as_bytes());
    let expected = Sha256::digest(secret.reveal().as_bytes());
    received.as_slice().ct_eq(expected.as_slice()).into()
}
