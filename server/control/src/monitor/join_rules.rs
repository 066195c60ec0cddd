//! `join_allowed`: the addresses at which new members may run, and how to correct what does not match.

use std::net::IpAddr;

use ipnet::IpNet;
use quorate_model::{Member, Observation};

mod address;
mod suggestions;

pub(crate) use address::Address;
use address::{Port, is_known, split_port, split_scheme, written};
pub(crate) use suggestions::peer_url_instead;
pub use suggestions::suggested_join_rules;

/// Quorate reads its configuration once.
const RELOAD: &str = "Then run `sudo quorate reload`.";

/// One entry of `join_allowed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JoinRule {
    text: String,
    scheme: Option<String>,
    hosts: Hosts,
    port: Port,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Hosts {
    One(String),
    /// The names with one more label than this domain, as for a wildcard in a certificate.
    Domain(String),
    Network(IpNet),
}

/// The parts in which an address differs from a rule, the most important one first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Difference {
    host: bool,
    scheme: bool,
    port: bool,
}

impl JoinRule {
    /// `https://10.20.0.0/16:8200`, `http://127.0.0.0/8:*`, `[fd00::/8]:8201`, `https://*.example:8200`
    /// or an exact address.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = split_scheme(text);
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        let (rest, any_port) = match rest.strip_suffix(":*") {
            Some(rest) => (rest, true),
            None => (rest, false),
        };
        let (host, port) = split_port(rest)?;
        let hosts = if let Some(domain) = host.strip_prefix("*.") {
            Hosts::Domain(domain_name(domain)?)
        } else if host.contains('/') {
            Hosts::Network(host.parse().ok()?)
        } else {
            let address = Address::parse(text)?;
            return Some(Self {
                text: text.to_owned(),
                scheme: address.scheme,
                hosts: Hosts::One(address.host),
                port: address.port,
            });
        };
        let port = if any_port {
            Port::Any
        } else {
            Port::of(port, scheme.as_deref())
        };
        // Every new member's address has a port: without one the rule would never match.
        let is_valid = is_known(scheme.as_deref()) && port != Port::None;
        is_valid.then_some(Self {
            text: text.to_owned(),
            scheme,
            hosts,
            port,
        })
    }

    pub(crate) fn allows(&self, address: &Address) -> bool {
        self.difference(address) == Difference::default()
    }

    /// Names are never resolved: only IP addresses can be in a network.
    fn difference(&self, address: &Address) -> Difference {
        let has_host = match &self.hosts {
            Hosts::One(host) => *host == address.host,
            Hosts::Domain(domain) => {
                let parts = address.host.split_once('.');
                parts.is_some_and(|(label, rest)| !label.is_empty() && rest == domain)
            }
            Hosts::Network(network) => {
                let host = address.host.parse::<IpAddr>();
                host.is_ok_and(|host| network.contains(&host))
            }
        };
        Difference {
            host: !has_host,
            scheme: self.scheme != address.scheme,
            port: !self.port.allows(address.port),
        }
    }

    /// The rule with another scheme and port.
    fn with(&self, scheme: Option<&str>, port: Port) -> String {
        match &self.hosts {
            Hosts::One(host) => written(scheme, host, port),
            Hosts::Domain(domain) => written(scheme, &format!("*.{domain}"), port),
            Hosts::Network(network) => written(scheme, &network.to_string(), port),
        }
    }

    /// Why the rule does not allow an address of its own shape, and what to change.
    fn conflict(&self, address: &Address) -> Option<String> {
        let add = format!("add \"{address}\" to `join_allowed`. {RELOAD}");
        let (scheme, difference) = (self.scheme.as_deref(), self.difference(address));
        let limit = match difference {
            Difference { host: true, .. } => {
                let host = &address.host;
                return Some(format!(
                    "No rule allows the host {host}. If the address is correct, {add}"
                ));
            }
            Difference { scheme: true, .. } => scheme.unwrap_or_default().to_owned(),
            Difference { port: true, .. } => self.port_in_words(),
            _ => return None,
        };
        let text = &self.text;
        if difference.port && !difference.scheme && matches!(self.port, Port::Default(_)) {
            let corrected = self.with(scheme, address.port);
            return Some(format!(
                "The rule {text} allows only {limit}. Change it to {corrected}. {RELOAD}"
            ));
        }
        Some(format!(
            "The rule {text} allows only {limit}. If the address is correct, {add}"
        ))
    }

    fn port_in_words(&self) -> String {
        match self.port.number() {
            Some(port) => format!("port {port}"),
            None => "addresses without a port".to_owned(),
        }
    }

    /// What is unusual about the rule, compared with the present members.
    fn unusual(&self, members: &[Address]) -> Option<UnusualJoinRule> {
        let is_exact = matches!(self.hosts, Hosts::One(_));
        let has_written_port = matches!(self.port, Port::Written(_));
        let difference = |member: &Address| {
            let all = self.difference(member);
            Difference {
                host: all.host && !is_exact,
                scheme: all.scheme,
                // One more member on a host needs a port of its own.
                port: all.port && !(is_exact && has_written_port),
            }
        };
        let nearest = members.iter().min_by_key(|member| difference(member))?;
        let text = &self.text;
        let (text, is_mistake) = match difference(nearest) {
            Difference { scheme: true, .. } => {
                let (rule, member) = (&self.scheme, &nearest.scheme);
                let named = |scheme: &Option<String>| {
                    let scheme = scheme.as_ref();
                    scheme.map_or_else(|| "no scheme".to_owned(), |it| format!("the scheme {it}"))
                };
                let (rule, member) = (named(rule), named(member));
                let text = format!("{text} has {rule}, but the members have {member}.");
                (text, true)
            }
            Difference { port: true, .. } => {
                let port = self.port_in_words();
                let text = format!("{text} allows only {port}, which no member uses.");
                (text, !has_written_port)
            }
            Difference { host: true, .. } => {
                let domain = nearest.host.split_once('.').map(|(_, domain)| domain);
                let domain = domain.filter(|_| nearest.host.parse::<IpAddr>().is_err());
                let hint = match (&self.hosts, domain) {
                    (Hosts::Network(_), Some(domain)) => format!(
                        "A network contains only IP addresses. To allow names like those of the members, add \"{}\".",
                        written(
                            nearest.scheme.as_deref(),
                            &format!("*.{domain}"),
                            nearest.port
                        )
                    ),
                    _ => format!(
                        "If new members will have addresses like {nearest}, correct the rule."
                    ),
                };
                return Some(UnusualJoinRule {
                    text: format!("No member matches {text}."),
                    hint,
                    is_mistake: false,
                });
            }
            _ => return None,
        };
        let is_common = members.iter().all(|member| member.port == nearest.port);
        let port = if is_common || is_exact {
            nearest.port
        } else {
            Port::Any
        };
        let corrected = self.with(nearest.scheme.as_deref(), port);
        Some(UnusualJoinRule {
            text,
            hint: format!("Change it to {corrected}."),
            is_mistake,
        })
    }
}

/// The domain in lower case. `None` if it is invalid, or could be the end of an IP address.
fn domain_name(text: &str) -> Option<String> {
    let is_label = |label: &str| {
        let allowed =
            |character: char| character.is_ascii_alphanumeric() || "-_".contains(character);
        !label.is_empty() && label.chars().all(allowed)
    };
    let last = text.rsplit('.').next()?;
    let is_valid =
        text.split('.').all(is_label) && !last.starts_with(|first: char| first.is_ascii_digit());
    is_valid.then(|| text.to_ascii_lowercase())
}

/// Whether `text` is a valid entry of `join_allowed`.
#[must_use]
pub fn is_join_rule(text: &str) -> bool {
    JoinRule::parse(text).is_some()
}

/// What to change so that the rules allow `address`, which they do not.
pub(crate) fn correction(text: &str, rules: &[JoinRule]) -> String {
    let Some(address) = Address::parse(text) else {
        return "Give host and port, for example https://10.20.3.4:8200.".to_owned();
    };
    let distance = |rule: &&JoinRule| rule.difference(&address.shaped_like(rule));
    let Some(rule) = rules.iter().min_by_key(distance) else {
        return format!(
            "`join_allowed` of this cluster is empty. Add \"{address}\" or its network. {RELOAD}"
        );
    };
    let shaped = address.shaped_like(rule);
    let sentences = [shape(&address, &shaped), rule.conflict(&shaped)];
    let sentences: Vec<String> = sentences.into_iter().flatten().collect();
    sentences.join(" ")
}

/// How to write an address so that it has the parts that a rule has.
fn shape(address: &Address, shaped: &Address) -> Option<String> {
    let lacks_scheme = address.scheme.is_none() && shaped.scheme.is_some();
    let lacks_port = matches!(shaped.port, Port::Written(_)) && address.port != shaped.port;
    let what = match (lacks_scheme, lacks_port) {
        (true, true) => "Add the scheme and the port",
        (true, false) => "Add the scheme",
        (false, true) => "Add the port",
        (false, false) if address.scheme.is_some() && shaped.scheme.is_none() => {
            "Remove the scheme"
        }
        (false, false) => return None,
    };
    Some(format!("{what}: {shaped}."))
}

/// A rule of `join_allowed` that no present member satisfies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnusualJoinRule {
    /// What is unusual about it.
    pub text: String,
    pub hint: String,
    /// False where new members may well differ from the present ones.
    pub is_mistake: bool,
}

/// The rules that would refuse every present member if it joined now. The host of an exact address
/// is that of one new member, so it is not compared.
#[must_use]
pub fn unusual_join_rules(rules: &[String], observation: &Observation) -> Vec<UnusualJoinRule> {
    let members = joining_addresses(observation);
    let rules = rules.iter().filter_map(|rule| JoinRule::parse(rule));
    rules.filter_map(|rule| rule.unusual(&members)).collect()
}

/// The addresses under which the present members would be added.
fn joining_addresses(observation: &Observation) -> Vec<Address> {
    let polled_address = |member: &Member| {
        let report = observation
            .nodes
            .iter()
            .find(|report| report.id == member.id)?;
        report.asked.clone()
    };
    let members = observation
        .membership
        .iter()
        .flat_map(|membership| &membership.members);
    let rules = observation.kind.membership_rules();
    let texts = members.filter_map(|member| {
        if rules.adds_by_api_address {
            member
                .api_address
                .clone()
                .or_else(|| polled_address(member))
        } else {
            Some(member.address.clone())
        }
    });
    // A member of etcd may have several.
    let texts: Vec<String> = texts.collect();
    let texts = texts.iter().flat_map(|text| text.split(','));
    texts.filter_map(Address::parse).collect()
}

#[cfg(test)]
mod tests;
