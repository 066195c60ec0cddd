//! Recognizes a StatefulSet and the etcd of kubeadm, without access to Kubernetes.

use futures::future::join_all;
use quorate_drivers::{
    http::origin,
    recognition::{Transport, recognize},
    stateful_set::Pod,
};
use quorate_model::{Member, Observation};
use url::Url;

use super::{ConnectArgs, block::Block};

const OWN_NAMESPACE: &str = "/var/run/secrets/kubernetes.io/serviceaccount/namespace";
const KUBEADM_CERTIFICATES: &str = "/etc/kubernetes/pki/etcd/";
const KUBEADM_AUTHORITY: &str = "etcd-ca";

/// Adds the deployment to `block`, and for a StatefulSet the names of its pods. Returns whether `observation`
/// has used other addresses, so that the block needs another test.
pub async fn complete(
    block: &mut Block<'_>,
    seed: &Url,
    transport: &Transport,
    observation: &Observation,
) -> bool {
    let memberships = observation.membership.iter();
    let voters: Vec<&Member> = memberships.flat_map(|all| all.voters()).collect();
    let pods: Vec<Pod<'_>> = voters
        .iter()
        .filter_map(|voter| Pod::of(&voter.address, seed))
        .collect();
    let is_one_set = |first: &&Pod<'_>| {
        let same = pods.iter().filter(|pod| {
            pod.stateful_set == first.stateful_set && pod.namespace == first.namespace
        });
        same.count() == voters.len()
    };
    let Some(first) = pods.first().filter(is_one_set) else {
        if is_kubeadm(block.options, transport) {
            block.propose_hosts(&[("deployment", "kubeadm")]);
        }
        return false;
    };
    let own = own_namespace();
    if let Some(namespace) = first.namespace.or(own.as_deref()) {
        block.propose_hosts(&[
            ("deployment", "statefulset"),
            ("namespace", namespace),
            ("statefulset", first.stateful_set),
        ]);
    }
    let patterns = match &block.options.api_address_pattern {
        Some(given) => vec![given.clone()],
        None => {
            // A Service may have another port than its pods.
            let port = voters
                .iter()
                .filter_map(|voter| origin(voter.api_address.as_deref()?).ok())
                .find_map(|url| url.port());
            let port = port.or(seed.port());
            let port = port.map(|port| format!(":{port}")).unwrap_or_default();
            suffixes(first, own.as_deref())
                .iter()
                .map(|suffix| format!("{}://{{host}}{suffix}{port}", seed.scheme()))
                .collect()
        }
    };
    for pattern in patterns {
        let mut seeds: Vec<String> = pods
            .iter()
            .map(|pod| pattern.replace("{host}", pod.host))
            .collect();
        let urls: Vec<Url> = seeds.iter().filter_map(|seed| origin(seed).ok()).collect();
        let found = join_all(urls.iter().map(|url| recognize(url, transport))).await;
        if found.iter().any(Result::is_ok) {
            let is_tested = voters
                .iter()
                .zip(&seeds)
                .all(|(voter, seed)| voter.api_address.as_ref() == Some(seed));
            seeds.sort();
            block.seeds = seeds;
            block.pod_rule = first
                .host
                .split_once('.')
                .filter(|_| !block.hosts.is_empty() && block.options.lacks_join_rules())
                .map(|(_, service)| pattern.replace("{host}", &format!("*.{service}")));
            block.found_pattern = Some(pattern);
            return !is_tested;
        }
    }
    false
}

/// All ways to complete the name of `pod`, that of the seed first. A certificate may have only one of them.
fn suffixes(pod: &Pod<'_>, own_namespace: Option<&str>) -> Vec<String> {
    let mut all = Vec::new();
    if let Some(namespace) = pod.namespace.or(own_namespace).filter(|_| pod.is_relative) {
        all.extend([".svc", ".svc.cluster.local", ""].map(|end| format!(".{namespace}{end}")));
        // In another namespace, the short name may lead to another cluster.
        all.extend((own_namespace == Some(namespace)).then(String::new));
    }
    all.retain(|suffix| suffix != pod.suffix);
    all.insert(0, pod.suffix.to_owned());
    all
}

/// A pod without the token of its service account has the namespace only in its DNS settings.
fn own_namespace() -> Option<String> {
    if let Ok(namespace) = quorate_limits::read_text(OWN_NAMESPACE) {
        return Some(namespace.trim().to_owned());
    }
    let settings = quorate_limits::read_text("/etc/resolv.conf").ok()?;
    let domains = settings
        .lines()
        .find_map(|line| line.strip_prefix("search"))?;
    let (namespace, _) = domains.split_whitespace().next()?.split_once(".svc.")?;
    Some(namespace.to_owned())
}

fn is_kubeadm(options: &ConnectArgs, transport: &Transport) -> bool {
    let files = options.files();
    files
        .iter()
        .any(|(_, path)| path.starts_with(KUBEADM_CERTIFICATES))
        || transport.authority_name().as_deref() == Some(KUBEADM_AUTHORITY)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::cli::connect::options::tests::parsed;

    #[test]
    fn short_names_are_tried_only_in_their_namespace() {
        let seed = origin("https://bao.prod.svc.cluster.local:8200").unwrap();
        let pod = Pod::of("bao-1.bao-internal:8201", &seed).unwrap();
        let all = [".prod.svc.cluster.local", ".prod.svc", ".prod", ""];
        assert_eq!(suffixes(&pod, Some("prod")), all);
        assert_eq!(suffixes(&pod, Some("quorate")), all[..3]);
    }

    #[test]
    fn files_of_kubeadm_suggest_it() {
        for (file, expected) in [
            ("/etc/kubernetes/pki/etcd/ca.crt", true),
            ("/ca.crt", false),
        ] {
            let options = parsed(&format!("https://a:1 --ca-file {file}"));
            assert_eq!(is_kubeadm(&options, &Transport::default()), expected);
        }
    }
}
