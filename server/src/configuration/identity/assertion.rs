//! Mode `jwt-header`: the expected issuer and audience of the signed assertion, and the source of
//! its keys.

use std::time::Duration;

use url::Url;

use super::{IdentitySection, Problems, ProxyMode, headers::header, needed};
use crate::identity::{ExpectedClaims, KeyLocation, Preset, protected};

const MODE: &str = "the mode \"jwt-header\"";
const LEEWAY: Duration = Duration::from_secs(30);
const MAX_LEEWAY_MS: u64 = 120_000;

impl IdentitySection {
    pub(super) fn assertion(&self, problems: &mut Problems) -> Option<ProxyMode> {
        let preset = needed("preset", self.preset.as_deref(), MODE, problems)?;
        let Some(preset) = Preset::parse(preset) else {
            let known = Preset::ALL.map(Preset::as_str).join(", ");
            problems.add("identity.preset", format!("expected one of {known}"));
            return None;
        };
        let facts = preset.facts();
        let header = self.assertion_header(preset, problems);
        let issuer = match facts.issuer {
            Some(usual) => Some(self.issuer.as_deref().unwrap_or(usual)),
            None => needed("issuer", self.issuer.as_deref(), MODE, problems),
        };
        let audience = needed("audience", self.audience.as_deref(), MODE, problems);
        if preset == Preset::AwsAlb {
            let by = "the preset \"aws-alb\"";
            needed("signer", self.signer.as_deref(), by, problems);
        } else if self.signer.is_some() {
            problems.add("identity.signer", "is only for the preset \"aws-alb\"");
        }
        let groups_claim = self.groups_claim.as_deref().unwrap_or(facts.groups_claim);
        let leeway = self.leeway(problems);
        let keys = self.keys(preset, problems);
        Some(ProxyMode::Assertion {
            expected: ExpectedClaims {
                preset,
                header: header?,
                issuer: issuer?.to_owned(),
                audience: audience?.to_owned(),
                signer: self.signer.clone(),
                groups_claim: groups_claim.to_owned(),
                leeway,
            },
            keys: keys?,
        })
    }

    /// Only the preset "generic" has a configurable header.
    fn assertion_header(&self, preset: Preset, problems: &mut Problems) -> Option<String> {
        match preset.facts().header {
            None => {
                let by = "the preset \"generic\"";
                needed("header", self.header.as_deref(), by, problems);
                header("header", &self.header, problems)
            }
            fixed => {
                if self.header.is_some() {
                    problems.add(
                        "identity.header",
                        "is set by the preset; only \"generic\" allows it",
                    );
                }
                fixed.map(str::to_owned)
            }
        }
    }

    /// How far clocks may differ, in seconds.
    pub(super) fn leeway(&self, problems: &mut Problems) -> u64 {
        let leeway = problems.duration("identity.leeway", self.leeway, 0..=MAX_LEEWAY_MS, LEEWAY);
        leeway.as_secs()
    }

    fn keys(&self, preset: Preset, problems: &mut Problems) -> Option<KeyLocation> {
        let configured = self.jwks_url.as_deref();
        let problem = match (&self.jwks_file, configured.or(preset.facts().jwks_url)) {
            (Some(_), _) if configured.is_some() => "set either jwks_url or jwks_file, not both",
            (Some(file), _) => return Some(KeyLocation::File(file.clone())),
            (None, None) => "missing; the mode \"jwt-header\" needs jwks_url or jwks_file",
            (None, Some(url)) => match Url::parse(url).ok().filter(protected) {
                Some(url) if preset == Preset::AwsAlb => return Some(KeyLocation::UrlByKey(url)),
                Some(url) => return Some(KeyLocation::Url(url)),
                None => "expected an https URL (or http on this machine) without a password",
            },
        };
        problems.add("identity.jwks_url", problem);
        None
    }
}
