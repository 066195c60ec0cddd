//! The `[[clusters]]` block: its text, its default name and its seeds. No I/O.

use quorate_ctl::Exit;
use quorate_drivers::http::{address_of, is_loopback, may_follow, origin};
use quorate_model::{Kind, Observation, Role};
use toml::Value;
use url::Url;

use super::{ConnectArgs, error::ConnectFailure};
use crate::configuration::Configuration;

/// Leaves room for a number.
const DEFAULT_NAME_LENGTH: usize = 50;

pub struct Block<'a> {
    pub options: &'a ConnectArgs,
    pub name: String,
    pub kind: Kind,
    pub seeds: Vec<String>,
    /// For `join_allowed`. Only a comment: the user decides where Quorate may send its credential.
    pub suggested_rules: Vec<String>,
    /// The `api_address_pattern` that leads to the pods of a StatefulSet.
    pub found_pattern: Option<String>,
    /// For `join_allowed`: the pods behind the headless Service of the members.
    pub pod_rule: Option<String>,
    /// The table `[clusters.hosts]` of a recognized deployment, or nothing.
    pub hosts: String,
}

impl Block<'_> {
    pub fn to_toml(&self) -> String {
        let options = self.options;
        let list = |key: &str, values: &[String]| match values {
            [] => String::new(),
            values => format!("{key} = {}\n", Value::from(values.to_vec())),
        };
        let mut text = "[[clusters]]\n".to_owned();
        text += &line(("name", self.name.as_str()));
        text += &line(("kind", self.kind.as_str()));
        text += &list("seeds", &self.seeds);
        if let (Some(pattern), None) = (&self.found_pattern, &options.api_address_pattern) {
            text += &line(("api_address_pattern", pattern.as_str()));
        }
        for key in options.access_keys() {
            text += &line(key);
        }
        text += &list("tags", &options.tags);
        text += &list(
            "join_allowed",
            &[options.join_allowed.as_slice(), self.pod_rule.as_slice()].concat(),
        );
        if self.pod_rule.is_none() {
            text += &list("#join_allowed", &self.suggested_rules);
        }
        if options.read_only {
            text += "read_only = true\n";
        }
        let login = options.login_keys();
        if !login.is_empty() {
            text += "\n[clusters.login]\n";
        }
        for key in login {
            text += &line(key);
        }
        text += &self.hosts;
        // Only a comment: the API of a cluster does not show how it is installed.
        if self.suggests_systemd() {
            text += "\n#[clusters.hosts]\n#deployment = \"systemd\"\n";
        }
        text
    }

    /// Adds `[clusters.hosts]`, unless the configuration refuses this deployment for the backend.
    pub fn propose_hosts(&mut self, keys: &[(&str, &str)]) {
        let lines: String = keys.iter().copied().map(line).collect();
        self.hosts = format!("\n[clusters.hosts]\n{lines}");
        if self.parse(None).is_err() {
            self.hosts.clear();
        }
    }

    pub fn suggests_systemd(&self) -> bool {
        let is_unknown = self.hosts.is_empty() && self.found_pattern.is_none();
        is_unknown && self.kind.packaged_unit().is_some() && !self.options.read_only
    }

    /// A configuration with only this cluster, read from the same text that the user gets. It takes
    /// from `installed` what applies to all clusters.
    pub fn parse(
        &self,
        installed: Option<&Configuration>,
    ) -> Result<Configuration, ConnectFailure> {
        let read_only = installed.is_some_and(|configuration| configuration.read_only);
        let mut text = format!("read_only = {read_only}\n");
        if let Some(resolver) = installed.and_then(|configuration| configuration.resolver) {
            text += &format!("[server]\nresolver = \"{resolver}\"\n");
        }
        parse(&(text + &self.to_toml()))
    }
}

fn line((key, value): (&str, &str)) -> String {
    format!("{key} = {}\n", Value::from(value))
}

fn parse(text: &str) -> Result<Configuration, ConnectFailure> {
    Configuration::parse(text, []).map_err(|error| {
        let errors = error.messages.join("; ").replace("clusters[0].", "");
        let text = format!("The options are not valid: {errors}.");
        ConnectFailure::new(Exit::Usage, "invalid-option", text)
    })
}

/// Applies the rule of the configuration, before the name becomes part of a path.
pub fn require_valid_name(name: &str) -> Result<(), ConnectFailure> {
    let name = Value::from(name);
    parse(&format!(
        "[[clusters]]\nname = {name}\nkind = \"simulated\"\n"
    ))
    .map(drop)
}

/// The name that the cluster reports, else the host without its domain and number, else the backend.
pub fn default_name(
    reported: Option<&str>,
    url: &Url,
    kind: Option<Kind>,
    is_taken: impl Fn(&str) -> bool,
) -> String {
    let domain = url.domain().filter(|_| !is_loopback(url));
    let host = domain.and_then(|domain| domain.split('.').next());
    let host = host.map(|host| host.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-'));
    let clean = |text: &str| {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric());
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        let name = words.join("-").to_ascii_lowercase();
        name.chars().take(DEFAULT_NAME_LENGTH).collect::<String>()
    };
    let base = reported
        .into_iter()
        .chain(host)
        .map(clean)
        .find(|name| name.len() > 1);
    let base = base.unwrap_or_else(|| kind.map_or("cluster", Kind::as_str).to_owned());
    let mut name = base.clone();
    let mut number = 1;
    while is_taken(&name) {
        number += 1;
        name = format!("{base}-{number}");
    }
    name
}

/// `first`, and the voters that have answered at an address which is as safe. Learners come and go, and
/// those of some backends do not report the members.
pub fn seeds(first: &Url, observation: &Observation) -> Vec<String> {
    let membership = observation.membership.as_ref();
    let mut others: Vec<String> = observation
        .nodes
        .iter()
        .filter(|node| {
            let member = membership.and_then(|membership| membership.member(&node.id));
            node.answered() && member.is_some_and(|member| member.role == Role::Voter)
        })
        .filter_map(|node| origin(node.asked.as_deref()?).ok())
        .filter(|url| url != first && may_follow(first, url))
        .map(|url| address_of(&url))
        .collect();
    others.sort();
    others.dedup();
    others.insert(0, address_of(first));
    others
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::cli::connect::options::tests::parsed;

    #[test]
    fn default_name_is_short_and_free() {
        for (reported, address, expected) in [
            (Some("Prod EU/1"), "https://bao-1.example:8200", "prod-eu-1"),
            (None, "https://bao-1.example:8200", "bao"),
            (None, "https://taken03.example", "taken-2"),
            (None, "https://n1.example:2379", "etcd"),
            (Some("../"), "https://10.0.0.1:2379", "etcd"),
            (None, "http://localhost:2379", "etcd"),
        ] {
            let url = address.parse().unwrap();
            let name = default_name(reported, &url, Some(Kind::Etcd), |name| name == "taken");
            assert_eq!(name, expected);
            require_valid_name(&name).unwrap();
        }
        assert!(require_valid_name("../quorate").is_err());
    }

    fn block(options: &ConnectArgs) -> Block<'_> {
        Block {
            options,
            name: "eu".to_owned(),
            kind: Kind::Openbao,
            seeds: vec!["https://a:1".to_owned()],
            suggested_rules: Vec::new(),
            found_pattern: None,
            pod_rule: None,
            hosts: String::new(),
        }
    }

    #[test]
    fn suggested_rules_apply_only_without_the_comment_sign() {
        let options = parsed("https://a:1 --login kubernetes --role quorate --jwt-file /k");
        let mut block = block(&options);
        block.suggested_rules = vec!["https://10.0.3.0/24:8200".to_owned()];
        assert!(
            block.parse(None).unwrap().clusters[0]
                .join_allowed
                .is_empty()
        );
        let edited = parse(&block.to_toml().replace("#join_allowed", "join_allowed")).unwrap();
        assert_eq!(edited.clusters[0].join_allowed, block.suggested_rules);
    }

    #[test]
    fn suggested_deployment_is_valid_without_comment_signs() {
        let options = parsed("https://a:1 --login kubernetes --role quorate --jwt-file /k");
        let edited = parse(&block(&options).to_toml().replace('#', "")).unwrap();
        let unit = "openbao".to_owned();
        assert_eq!(
            edited.clusters[0].registration.hosts.deployment,
            quorate_model::Deployment::Systemd { unit }
        );
    }

    #[test]
    fn block_of_a_stateful_set_is_complete() {
        let options = parsed("https://a:1 --login kubernetes --role quorate --jwt-file /k");
        let mut block = block(&options);
        block.found_pattern = Some("https://{host}.prod.svc:8200".to_owned());
        block.propose_hosts(&[
            ("deployment", "statefulset"),
            ("namespace", "prod"),
            ("statefulset", "bao"),
        ]);
        let table: toml::Table = block.to_toml().parse().unwrap();
        let cluster = &table["clusters"][0];
        assert_eq!(
            cluster["api_address_pattern"].as_str(),
            block.found_pattern.as_deref()
        );
        assert_eq!(cluster["hosts"]["statefulset"].as_str(), Some("bao"));
        assert!(!block.suggests_systemd());
    }

    #[test]
    fn block_has_absolute_and_escaped_paths() {
        let options = parsed("https://a:1 --ca-file c\"a\\.pem --tag prod --read-only");
        let configuration = block(&options).parse(None).unwrap();
        let registration = &configuration.clusters[0].registration;
        assert!(registration.read_only && registration.tags == ["prod"]);
        let table: toml::Table = block(&options).to_toml().parse().unwrap();
        let expected = std::env::current_dir().unwrap().join("c\"a\\.pem");
        assert_eq!(table["clusters"][0]["ca_file"].as_str(), expected.to_str());
    }

    #[test]
    fn block_of_each_login_is_valid() {
        for (login, expected) in [
            (
                "approle --role-id-file /r --secret-id-file /s",
                "secret_id_file = \"/s\"",
            ),
            (
                "kubernetes --role quorate --jwt-file /k",
                "jwt_file = \"/k\"",
            ),
            (
                "jwt --role quorate --jwt-file /j --mount ci",
                "mount = \"ci\"",
            ),
            ("cert --cert-file /c --key-file /k", "method = \"cert\""),
        ] {
            let options = parsed(&format!("https://a:1 --tag prod --login {login}"));
            let text = block(&options).to_toml();
            let (_, table) = text.split_once("[clusters.login]").unwrap();
            assert!(table.contains(expected), "{text}");
            block(&options).parse(None).unwrap();
        }
    }
}
