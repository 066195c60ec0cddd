//! Recognizes the pods of a StatefulSet by their names. A pod keeps its name, while its IP address goes to
//! another pod. No I/O.

use url::Url;

use crate::common::address_book::host_of;

/// A pod whose Raft address is `SET-N.SERVICE`, possibly with a domain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pod<'a> {
    pub stateful_set: &'a str,
    /// `None` if the names are relative to Quorate's own namespace.
    pub namespace: Option<&'a str>,
    /// The host of its Raft address.
    pub host: &'a str,
    /// Whether `host` lacks the namespace.
    pub is_relative: bool,
    /// What `host` needs to resolve where the seed does, like `.openbao.svc`. May be empty.
    pub suffix: &'a str,
}

impl<'a> Pod<'a> {
    /// `None` unless `seed` is a pod or a Service: only that shows that Quorate can resolve such names.
    #[must_use]
    pub fn of(raft_address: &'a str, seed: &'a Url) -> Option<Self> {
        let host = host_of(raft_address)?;
        let (stateful_set, service, own_domain) = split_pod(host)?;
        let seed = seed.domain()?.trim_end_matches('.');
        let seed_domain = match split_pod(seed) {
            Some((set, other, domain)) if set == stateful_set && other == service => domain,
            _ => {
                let (name, domain) = split_label(seed);
                (has_svc(domain) || name.starts_with(stateful_set)).then_some(domain)?
            }
        };
        let is_inside = |domain: &str| has_svc(domain) || domain.matches('.').count() <= 1;
        // Machines have names like bao-1.example too.
        let is_service = has_svc(own_domain)
            || has_svc(seed_domain)
            || (service == stateful_set && own_domain.is_empty())
            || service.ends_with("-internal")
            || service.ends_with("-headless");
        let is_relative = own_domain.is_empty();
        let domain = if is_relative { seed_domain } else { own_domain };
        (is_service && is_inside(own_domain) && is_inside(seed_domain)).then(|| Self {
            stateful_set,
            namespace: domain.split('.').nth(1),
            host,
            is_relative,
            suffix: if is_relative { seed_domain } else { "" },
        })
    }

    /// `url` with the name of this pod as its host.
    #[must_use]
    pub fn in_url(&self, url: &Url) -> Option<Url> {
        let name = format!("{}{}", self.host, self.suffix);
        let mut named = url.clone();
        named.set_host(Some(&name)).ok()?;
        Some(named)
    }
}

/// The first label, and the rest with its leading dot.
fn split_label(name: &str) -> (&str, &str) {
    name.split_at(name.find('.').unwrap_or(name.len()))
}

/// The StatefulSet, the Service and the domain of a pod's name.
fn split_pod(name: &str) -> Option<(&str, &str, &str)> {
    let (pod, rest) = name.split_once('.')?;
    let (set, number) = pod.rsplit_once('-')?;
    let (service, domain) = split_label(rest);
    let is_name = name
        .bytes()
        .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
    (is_name && !set.is_empty() && number.parse::<u32>().is_ok()).then_some((set, service, domain))
}

/// Whether `domain` begins like `.NAMESPACE.svc`.
fn has_svc(domain: &str) -> bool {
    domain.split('.').nth(2) == Some("svc")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const RAFT: &str = "bao-2.bao-internal:8201";

    fn url(host: &str) -> Url {
        Url::parse(&format!("https://{host}:8200")).unwrap()
    }

    #[test]
    fn pod_gets_the_domain_of_any_seed() {
        for first in ["bao-0.bao-internal", "bao", "bao-active", "bao-internal"] {
            for domain in ["", ".prod", ".prod.svc", ".prod.svc.cluster.local"] {
                let seed = url(&format!("{first}{domain}"));
                let pod = Pod::of(RAFT, &seed).unwrap();
                let expected = url(&format!("bao-2.bao-internal{domain}"));
                assert_eq!(pod.in_url(&seed), Some(expected));
                assert_eq!(pod.stateful_set, "bao");
                assert_eq!(pod.namespace, (!domain.is_empty()).then_some("prod"));
            }
        }
    }

    #[test]
    fn complete_name_stays() {
        let seed = url("bao");
        let pod = Pod::of("bao-2.peers.prod.svc:8201", &seed).unwrap();
        assert_eq!(pod.in_url(&seed), Some(url("bao-2.peers.prod.svc")));
        assert_eq!(pod.namespace, Some("prod"));
    }

    #[test]
    fn machines_and_outside_seeds_give_no_pod() {
        for (raft_address, seed) in [
            ("bao-2.example:8201", "bao-1.example"),
            ("bao-2.example.com:8201", "bao-1.example.com"),
            ("bao-2.bao.example:8201", "bao-1.bao.example"),
            ("bao-2.eu-internal.example.com:8201", "bao"),
            ("10.0.0.2:8201", "bao.prod.svc"),
            (RAFT, "bao.example.com"),
            (RAFT, "localhost"),
            (RAFT, "10.0.0.1"),
        ] {
            assert_eq!(Pod::of(raft_address, &url(seed)), None, "{seed}");
        }
    }
}
