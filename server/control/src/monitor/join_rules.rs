//! `join_allowed`: the addresses at which new members may run, and how to correct what does not match.

use std::{collections::BTreeSet, net::IpAddr};

use ipnet::IpNet;
use quorate_domain::{readiness::JoinFacts, text::Platform};
use quorate_model::{ClusterView, Kind, Member, Observation};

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

    /// An allowed address with the scheme and the port of a member, on a new host if possible.
    fn example(&self, members: &[Address]) -> Option<String> {
        let is_exact = matches!((&self.hosts, self.port), (Hosts::One(_), Port::Written(_)));
        let model = members.iter().find(|member| {
            let difference = self.difference(member);
            // Members that share a host have different ports.
            let is_common = members.iter().all(|other| other.port == member.port);
            !difference.scheme && (!difference.port || is_exact || !is_common)
        })?;
        let host = match &self.hosts {
            Hosts::One(host) => host.clone(),
            Hosts::Domain(domain) => format!("new-member.{domain}"),
            Hosts::Network(network) => {
                let mut hosts = network.hosts().rev().map(|host| host.to_string());
                let free = hosts.find(|host| members.iter().all(|member| member.host != *host));
                free.unwrap_or_else(|| network.addr().to_string())
            }
        };
        let is_taken = members.iter().any(|member| member.host == host);
        let port = match self.port {
            Port::Any if is_taken => Port::Written(u16::MAX),
            Port::Any => model.port,
            port => port,
        };
        Some(written(self.scheme.as_deref(), &host, port))
    }

    /// The allowed host whose first label is `short`.
    fn full_name(&self, short: &str) -> Option<String> {
        match &self.hosts {
            _ if short.contains(['.', ':']) => None,
            Hosts::One(host) => (host.split_once('.')?.0 == short).then(|| host.clone()),
            Hosts::Domain(domain) => Some(format!("{short}.{domain}")),
            Hosts::Network(_) => None,
        }
    }

    /// Why the rule does not allow an address of its own shape, and what to change.
    fn conflict(&self, address: &Address) -> Option<String> {
        let apply = Platform::current().apply_configuration();
        let add = format!("add \"{address}\" to `join_allowed`. Then {apply}.");
        let scheme = self.scheme.as_deref();
        let difference = self.difference(address);
        let limit = match difference {
            Difference { host: true, .. } => {
                let host = &address.host;
                let advice = match self.full_name(host) {
                    Some(name) => format!("If you mean {name}, give its full name. Otherwise"),
                    None => "If the address is correct".to_owned(),
                };
                return Some(format!("No rule allows the host {host}. {advice}, {add}"));
            }
            Difference { scheme: true, .. } => scheme.unwrap_or_default().to_owned(),
            Difference { port: true, .. } => self.port_in_words(),
            _ => return None,
        };
        let text = &self.text;
        if difference.port && !difference.scheme && matches!(self.port, Port::Default(_)) {
            let corrected = self.with(scheme, address.port);
            return Some(format!(
                "The rule {text} allows only {limit}. Change it to {corrected}. Then {apply}."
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
                let rule = &self.scheme;
                let member = &nearest.scheme;
                let named = |scheme: &Option<String>| {
                    let scheme = scheme.as_ref();
                    scheme.map_or_else(
                        || "no scheme".to_owned(),
                        |scheme| format!("the scheme {scheme}"),
                    )
                };
                let rule = named(rule);
                let member = named(member);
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
    let distance = |rule: &&JoinRule| {
        let difference = rule.difference(&address.shaped_like(rule));
        (difference, rule.full_name(&address.host).is_none())
    };
    let Some(rule) = rules.iter().min_by_key(distance) else {
        return format!(
            "`join_allowed` of this cluster is empty. Add \"{address}\" or its network. Then {}.",
            Platform::current().apply_configuration()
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
    rules
        .iter()
        .filter_map(|rule| JoinRule::parse(rule))
        .filter_map(|rule| rule.unusual(&members))
        .collect()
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
        if rules.join.uses_api_address() {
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
    texts
        .iter()
        .flat_map(|text| text.split(','))
        .filter_map(Address::parse)
        .collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Port {
    Any,
    Written(u16),
    /// That of the scheme, where none is written.
    Default(u16),
    None,
}

/// A parsed address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    scheme: Option<String>,
    host: String,
    port: Port,
}

impl Port {
    fn of(written: Option<u16>, scheme: Option<&str>) -> Self {
        match (written, scheme) {
            (Some(port), _) => Self::Written(port),
            (None, Some("https")) => Self::Default(443),
            (None, Some("http")) => Self::Default(80),
            (None, _) => Self::None,
        }
    }

    const fn number(self) -> Option<u16> {
        match self {
            Self::Written(port) | Self::Default(port) => Some(port),
            Self::Any | Self::None => None,
        }
    }

    fn allows(self, other: Self) -> bool {
        self == Self::Any || self.number() == other.number()
    }
}

impl Address {
    /// `https://10.0.0.4:8200`, `10.0.0.4:8201`, `[fd00::4]:8201`, `host:8200`. `None` for anything
    /// with a user, path or query, and for invalid addresses.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let lower = text.trim().to_ascii_lowercase();
        let (scheme, rest) = split_scheme(&lower);
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        let (host, port) = split_port(rest)?;
        let plain = |character: char| {
            character.is_ascii_alphanumeric() || matches!(character, '.' | '-' | '_' | ':')
        };
        let is_valid = is_known(scheme.as_deref()) && !host.is_empty() && host.chars().all(plain);
        is_valid.then(|| Self {
            port: Port::of(port, scheme.as_deref()),
            host: host.to_owned(),
            scheme,
        })
    }

    /// The address with a scheme and a port where the rule has them.
    fn shaped_like(&self, rule: &JoinRule) -> Self {
        let scheme = match (&self.scheme, &rule.scheme) {
            (Some(scheme), Some(_)) => Some(scheme.clone()),
            (_, of_rule) => of_rule.clone(),
        };
        let port = match (self.port, rule.port) {
            (Port::Written(port), _) | (_, Port::Written(port)) => Some(port),
            _ => None,
        };
        Self {
            port: Port::of(port, scheme.as_deref()),
            host: self.host.clone(),
            scheme,
        }
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&written(self.scheme.as_deref(), &self.host, self.port))
    }
}

fn written(scheme: Option<&str>, host: &str, port: Port) -> String {
    let scheme = match scheme {
        None => String::new(),
        Some("tls") => "tls:".to_owned(),
        Some(scheme) => format!("{scheme}://"),
    };
    let host = if host.contains(':') {
        format!("[{host}]")
    } else {
        host.to_owned()
    };
    match port {
        Port::Any => format!("{scheme}{host}:*"),
        Port::Written(port) => format!("{scheme}{host}:{port}"),
        Port::Default(_) | Port::None => format!("{scheme}{host}"),
    }
}

fn is_known(scheme: Option<&str>) -> bool {
    matches!(scheme, None | Some("http" | "https" | "tls"))
}

/// `https://…`, and `tls:host:port` as OpenZiti writes its control addresses.
fn split_scheme(text: &str) -> (Option<String>, &str) {
    if let Some((scheme, rest)) = text.split_once("://") {
        return (Some(scheme.to_ascii_lowercase()), rest);
    }
    match text.split_once(':') {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("tls") && rest.contains(':') => {
            (Some("tls".to_owned()), rest)
        }
        _ => (None, text),
    }
}

/// Host (without brackets) and port of `host:port`, `[v6]:port`, `host`, `v6`.
fn split_port(text: &str) -> Option<(&str, Option<u16>)> {
    if let Some(rest) = text.strip_prefix('[') {
        let (host, after) = rest.split_once(']')?;
        return match after {
            "" => Some((host, None)),
            _ => Some((host, Some(after.strip_prefix(':')?.parse().ok()?))),
        };
    }
    match text.rsplit_once(':') {
        Some((host, _)) if host.contains(':') => Some((text, None)),
        Some((host, port)) => Some((host, Some(port.parse().ok()?))),
        None => Some((text, None)),
    }
}

/// Entries of `join_allowed` for the networks or domains of the members.
#[must_use]
pub fn suggested_join_rules(observation: &Observation) -> Vec<String> {
    suggested_for(&joining_addresses(observation))
}

pub(super) fn facts(
    rules: &[JoinRule],
    observation: Option<&Observation>,
    view: &ClusterView,
) -> JoinFacts {
    let mut members = observation.map(joining_addresses).unwrap_or_default();
    let hosts = view.groups.iter().flat_map(|groups| &groups.hosts);
    members.extend(hosts.filter_map(|host| Address::parse(&host.address)));
    JoinFacts {
        rules: rules.iter().map(|rule| rule.text.clone()).collect(),
        examples: rules
            .iter()
            .filter_map(|rule| rule.example(&members))
            .collect(),
        suggested_rules: suggested_for(&members),
    }
}

fn suggested_for(members: &[Address]) -> Vec<String> {
    let rule = |member: &Address| {
        let is_common = members.iter().all(|other| other.port == member.port);
        let port = if is_common { member.port } else { Port::Any };
        let wide =
            neighbors(&member.host).map(|hosts| written(member.scheme.as_deref(), &hosts, port));
        let wide = wide.filter(|rule| is_join_rule(rule));
        wide.unwrap_or_else(|| member.to_string())
    };
    let rules: BTreeSet<String> = members.iter().map(rule).collect();
    rules.into_iter().collect()
}

/// The usual subnet of an IP address, or the domain of a name.
fn neighbors(host: &str) -> Option<String> {
    let Ok(address) = host.parse::<IpAddr>() else {
        return Some(format!("*.{}", host.split_once('.')?.1));
    };
    let prefix = if address.is_ipv4() { 24 } else { 64 };
    Some(IpNet::new(address, prefix).ok()?.trunc().to_string())
}

/// The correction of an address that has the members' API port, where their Raft address is needed.
pub(crate) fn peer_url_instead(text: &str, kind: Kind, members: &[Member]) -> Option<String> {
    let address = Address::parse(text)?;
    let port = address.port.number()?;
    // A member of etcd may have several.
    let parse =
        |text: &str| -> Vec<Address> { text.split(',').filter_map(Address::parse).collect() };
    let peers: Vec<Address> = members
        .iter()
        .flat_map(|member| parse(&member.address))
        .collect();
    let apis: Vec<Address> = members
        .iter()
        .filter_map(|member| member.api_address.as_deref())
        .flat_map(parse)
        .collect();
    let has_port = |all: &[Address]| {
        all.iter()
            .any(|address| address.port.number() == Some(port))
    };
    if kind.membership_rules().join.uses_api_address() || !has_port(&apis) || has_port(&peers) {
        return None;
    }
    let peer = peers.first()?;
    let example = written(peer.scheme.as_deref(), &address.host, peer.port);
    Some(format!(
        "Port {port} is the members' API port. Give the peer URL, which Raft uses, for example {example}."
    ))
}

#[cfg(test)]
mod tests;
