//! `[identity]` with `mode = "oidc"`: Quorate as a client of an OpenID provider.

use std::path::PathBuf;

use quorate_control::RoleMapping;
use url::Url;

use super::{Cluster, IdentitySection, Mode, Problems, needed, read_secret};
use crate::{
    configuration::Listen,
    identity::{ClientRegistration, Oidc, protected},
};

const SCOPES: [&str; 3] = ["openid", "profile", "email"];
const GROUPS_CLAIM: &str = "groups";

/// The configured client; its secret is not read yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcClient {
    pub issuer: String,
    pub client_id: String,
    /// `None` for a public client.
    pub secret_file: Option<PathBuf>,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    /// How far clocks may differ, in seconds.
    pub leeway: u64,
    pub name: String,
}

impl OidcClient {
    pub(super) fn oidc(&self, rules: &RoleMapping) -> Result<Oidc, String> {
        let secret = self.secret_file.as_deref();
        let secret = secret.map(|path| read_secret("client_secret_file", path, 1));
        Oidc::new(ClientRegistration {
            issuer: self.issuer.clone(),
            client_id: self.client_id.clone(),
            secret: secret.transpose()?,
            scopes: self.scopes.clone(),
            groups_claim: self.groups_claim.clone(),
            leeway: self.leeway,
            name: self.name.clone(),
            rules: rules.clone(),
        })
        .map_err(|error| format!("identity: {error}"))
    }
}

impl IdentitySection {
    pub(super) fn oidc(&self, clusters: &[Cluster], problems: &mut Problems) -> Mode {
        let client = self.client(problems);
        let rules = self.rules(clusters, problems);
        if rules.given.is_empty() {
            problems.add(
                "identity.grants",
                "missing; without grants, no user has access",
            );
        }
        client.map_or(Mode::Local, |client| Mode::Oidc {
            client: Box::new(client),
            rules,
        })
    }

    fn client(&self, problems: &mut Problems) -> Option<OidcClient> {
        let issuer = self.provider(problems);
        let by = "the mode \"oidc\"";
        let client_id = needed("client_id", self.client_id.as_deref(), by, problems);
        match (&self.client_secret_file, self.public_client) {
            (None, false) => problems.add(
                "identity.client_secret_file",
                "missing; for a client without a secret, set public_client = true (the provider must require PKCE)",
            ),
            (Some(_), true) => problems.add(
                "identity.public_client",
                "a public client must not have client_secret_file",
            ),
            _ => {}
        }
        let leeway = self.leeway(problems);
        let scopes = self.scopes(problems);
        let (url, issuer) = issuer?;
        let host = url.host_str().unwrap_or(&issuer).to_owned();
        let name = self.provider_name.as_deref().map(str::trim);
        let groups_claim = self.groups_claim.as_deref().unwrap_or(GROUPS_CLAIM);
        Some(OidcClient {
            client_id: client_id?.to_owned(),
            secret_file: self.client_secret_file.clone(),
            scopes,
            groups_claim: groups_claim.to_owned(),
            leeway,
            name: name
                .filter(|name| !name.is_empty())
                .map_or(host, str::to_owned),
            issuer,
        })
    }

    /// The issuer as a URL and as its exact text, because the provider must use exactly this one.
    fn provider(&self, problems: &mut Problems) -> Option<(Url, String)> {
        let by = "the mode \"oidc\"";
        let text = needed("issuer", self.issuer.as_deref(), by, problems)?;
        let url = Url::parse(text)
            .ok()
            .filter(|url| protected(url) && url.query().is_none() && url.fragment().is_none());
        if url.is_none() {
            problems.add(
                "identity.issuer",
                "expected the provider's https URL (or http on this machine), without a password, query or fragment",
            );
        }
        Some((url?, text.to_owned()))
    }

    fn scopes(&self, problems: &mut Problems) -> Vec<String> {
        let mut scopes = if self.scopes.is_empty() {
            SCOPES.map(str::to_owned).to_vec()
        } else {
            self.scopes.clone()
        };
        let is_name =
            |scope: &String| !scope.is_empty() && scope.bytes().all(|byte| byte.is_ascii_graphic());
        if !scopes.iter().all(is_name) {
            let problem = "expected names without spaces, like \"groups\"";
            problems.add("identity.scopes", problem);
        }
        if !scopes.iter().any(|scope| scope == "openid") {
            scopes.insert(0, "openid".to_owned());
        }
        scopes
    }
}

/// The provider redirects users to this address with the code that signs them in.
pub fn check_address(external: Option<&Url>, listen: Option<&Listen>, problems: &mut Problems) {
    let is_loopback = matches!(listen, Some(Listen::Tcp(address)) if address.ip().is_loopback());
    let problem = match external {
        Some(url) if protected(url) => return,
        None if is_loopback => return,
        Some(_) => "the mode \"oidc\" requires an https URL (or http on this machine)",
        None => "missing; the mode \"oidc\" requires the URL that browsers use",
    };
    problems.add("server.external_url", problem);
}
