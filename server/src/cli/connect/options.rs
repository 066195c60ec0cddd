//! The arguments of `quorate connect`. Each key of the block has an option of the same name.

use std::{fs, io, net::SocketAddr, path::PathBuf};

use clap::{Args, ValueEnum};
use quorate_ctl::Exit;
use quorate_domain::text::quoted;
use quorate_drivers::{
    discovery::Seed,
    http::{address_of, origin},
    recognition::Transport,
};
use quorate_model::{Kind, Secret};
use url::Url;

use super::{credential_guide::CredentialMethod, error::ConnectFailure, installation::sudo};
use crate::cli::{parser, privileges};

const CREDENTIAL: &str = "Credential";
const LOGIN: &str = "Login for OpenBao and Vault, instead of a token";

#[derive(Debug, Args)]
pub struct ConnectArgs {
    /// API address of one member, like https://bao-1.example:8200
    #[arg(value_name = "URL")]
    pub(super) address: String,
    /// Name of the cluster in Quorate [default: from the cluster or its host name]
    #[arg(long)]
    pub(super) name: Option<String>,
    /// Save the block in quorate.d/ next to the configuration, and make the server read it
    #[arg(long)]
    pub(super) write: bool,
    /// Configuration file of the server [default: /etc/quorate/quorate.toml, if it exists]
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Certificate of the authority that signed the members' certificates
    #[arg(long, value_name = "FILE", value_parser = absolute)]
    pub(super) ca_file: Option<String>,
    /// Name in all members' certificates, if their addresses are not in them
    #[arg(long, value_name = "NAME")]
    pub(super) tls_server_name: Option<String>,
    /// Backend, if Quorate cannot recognize it
    #[arg(long, value_parser = parser(real_kind, "expected openbao, vault, etcd, openziti, agent or raftadmin"))]
    pub(super) kind: Option<Kind>,
    /// Tag for roles, approvals and filters; repeatable
    #[arg(long = "tag", value_name = "TAG")]
    pub(super) tags: Vec<String>,
    /// Allowed addresses of new members, like https://10.20.0.0/16:8200; repeatable
    #[arg(long, value_name = "RULE")]
    pub(super) join_allowed: Vec<String>,
    /// API address of each member, like https://{host}:8200, if the reported ones do not work
    #[arg(long, value_name = "PATTERN")]
    pub(super) api_address_pattern: Option<String>,
    /// Only watch the cluster, and allow no changes
    #[arg(long)]
    pub(super) read_only: bool,
    /// Print the result as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// File with a token
    #[arg(long, value_name = "FILE", value_parser = absolute, conflicts_with_all = ["username", "login"], help_heading = CREDENTIAL)]
    token_file: Option<String>,
    /// User name
    #[arg(long, value_name = "NAME", requires = "password_file", conflicts_with = "login", help_heading = CREDENTIAL)]
    username: Option<String>,
    /// File with the user's password
    #[arg(long, value_name = "FILE", value_parser = absolute, requires = "username", help_heading = CREDENTIAL)]
    password_file: Option<String>,
    /// Client certificate
    #[arg(long, value_name = "FILE", value_parser = absolute, requires = "key_file", help_heading = CREDENTIAL)]
    pub(super) cert_file: Option<String>,
    /// Key of the client certificate
    #[arg(long, value_name = "FILE", value_parser = absolute, requires = "cert_file", help_heading = CREDENTIAL)]
    pub(super) key_file: Option<String>,
    /// Auth method. Without its other options, the command prints how to set it up
    #[arg(long, value_enum, value_name = "METHOD", help_heading = LOGIN)]
    login: Option<LoginOption>,
    /// Path of the auth method [default: its name]
    #[arg(long, value_name = "PATH", requires = "login", help_heading = LOGIN)]
    pub(super) mount: Option<String>,
    /// File with the role ID, for approle
    #[arg(long, value_name = "FILE", value_parser = absolute, requires_all = ["login", "secret_id_file"], help_heading = LOGIN)]
    role_id_file: Option<String>,
    /// File with the secret ID, for approle
    #[arg(long, value_name = "FILE", value_parser = absolute, requires_all = ["login", "role_id_file"], help_heading = LOGIN)]
    secret_id_file: Option<String>,
    /// Role, for kubernetes and jwt
    #[arg(long, requires = "login", help_heading = LOGIN)]
    role: Option<String>,
    /// File with the JWT, for kubernetes and jwt. Each cluster needs its own
    #[arg(long, value_name = "FILE", value_parser = absolute, requires = "login", help_heading = LOGIN)]
    jwt_file: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum LoginOption {
    Approle,
    Kubernetes,
    Jwt,
    Cert,
}

impl LoginOption {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Approle => "approle",
            Self::Kubernetes => "kubernetes",
            Self::Jwt => "jwt",
            Self::Cert => "cert",
        }
    }
}

/// The server runs in another directory. Links stay, because a new secret often arrives as a new link.
fn absolute(path: &str) -> Result<String, io::Error> {
    Ok(std::path::absolute(path)?.display().to_string())
}

fn real_kind(text: &str) -> Option<Kind> {
    Kind::ALL
        .into_iter()
        .find(|kind| kind.as_str() == text && !kind.is_simulated())
}

/// Keys of the configuration with their values.
type Keys<'a> = Vec<(&'static str, &'a str)>;

fn given<'a>(keys: &[(&'static str, Option<&'a str>)]) -> Keys<'a> {
    let keys = keys.iter();
    keys.filter_map(|&(key, value)| Some((key, value?)))
        .collect()
}

/// The option for a key of the configuration.
pub fn option(key: &str) -> String {
    match key {
        "method" => "--login".to_owned(),
        key => format!("--{}", key.replace('_', "-")),
    }
}

impl ConnectArgs {
    /// The keys of `[[clusters]]` that say how to reach the members.
    pub(super) fn access_keys(&self) -> Keys<'_> {
        given(&[
            ("api_address_pattern", self.api_address_pattern.as_deref()),
            ("ca_file", self.ca_file.as_deref()),
            ("tls_server_name", self.tls_server_name.as_deref()),
            ("cert_file", self.cert_file.as_deref()),
            ("key_file", self.key_file.as_deref()),
            ("token_file", self.token_file.as_deref()),
            ("username", self.username.as_deref()),
            ("password_file", self.password_file.as_deref()),
        ])
    }

    /// The keys of `[clusters.login]`.
    pub(super) fn login_keys(&self) -> Keys<'_> {
        given(&[
            ("method", self.login.map(LoginOption::as_str)),
            ("mount", self.mount.as_deref()),
            ("role_id_file", self.role_id_file.as_deref()),
            ("secret_id_file", self.secret_id_file.as_deref()),
            ("role", self.role.as_deref()),
            ("jwt_file", self.jwt_file.as_deref()),
        ])
    }

    pub(super) fn files(&self) -> Keys<'_> {
        let mut keys = [self.access_keys(), self.login_keys()].concat();
        keys.retain(|(key, _)| key.ends_with("_file"));
        keys
    }

    /// The method that the options choose, and whether they are complete for it.
    pub(super) fn credential(&self) -> Option<(CredentialMethod, bool)> {
        use CredentialMethod as Method;
        let has_jwt = self.role.is_some() && self.jwt_file.is_some();
        Some(match self.login {
            Some(LoginOption::Approle) => (Method::AppRoleLogin, self.role_id_file.is_some()),
            Some(LoginOption::Kubernetes) => (Method::KubernetesLogin, has_jwt),
            Some(LoginOption::Jwt) => (Method::JwtLogin, has_jwt),
            Some(LoginOption::Cert) => (Method::CertificateLogin, self.cert_file.is_some()),
            None if self.token_file.is_some() => (Method::Token, true),
            None if self.username.is_some() => (Method::Password, true),
            None => return None,
        })
    }

    /// This command with another address, and with `changes` set. An empty value is a flag.
    pub(super) fn command(&self, address: &str, changes: &[(&'static str, String)]) -> String {
        let config = self.config.as_ref().map(|path| path.display().to_string());
        let mut keys = given(&[
            ("name", self.name.as_deref()),
            ("kind", self.kind.map(Kind::as_str)),
        ]);
        keys.extend(self.access_keys());
        keys.extend(self.login_keys());
        keys.retain(|(key, _)| changes.iter().all(|(changed, _)| changed != key));
        keys.extend(changes.iter().map(|(key, value)| (*key, value.as_str())));
        keys.extend(self.tags.iter().map(|tag| ("tag", tag.as_str())));
        keys.extend(
            self.join_allowed
                .iter()
                .map(|allowed| ("join_allowed", allowed.as_str())),
        );
        keys.extend(given(&[
            ("config", config.as_deref()),
            ("read_only", self.read_only.then_some("")),
            ("json", self.json.then_some("")),
            ("write", self.write.then_some("")),
        ]));
        let mut words = vec![format!("{}quorate connect", sudo()), quoted(address)];
        for (key, value) in keys {
            words.push(option(key));
            words.extend((!value.is_empty()).then(|| quoted(value)));
        }
        words.join(" ")
    }

    /// Never guesses a scheme: with the wrong guess, the credential would travel unencrypted.
    pub(super) fn origin(&self) -> Result<Url, ConnectFailure> {
        let text = self.address.trim();
        if let Ok(url) = origin(text) {
            return Ok(url);
        }
        let invalid = |why: &str| ConnectFailure::new(Exit::Usage, "invalid-address", why);
        // The address is not quoted, because it may contain a password.
        if text.contains('@') {
            let hint = "Give the credential with --username and --password-file, or --token-file.";
            return Err(invalid("The address must not contain a user or a password.").hint(hint));
        }
        if Seed::is_source(text) {
            let hint = "Give the address of one member. Then replace the seeds in the block.";
            return Err(invalid("This command does not discover members.").hint(hint));
        }
        if !text.contains("://")
            && let Ok(url) = origin(&format!("https://{text}"))
        {
            let text = "The address has no scheme.";
            return Err(ConnectFailure::new(Exit::Usage, "missing-scheme", text)
                .hint("Begin it with https://, or with http:// if the member does not use TLS.")
                .next(self.command(&address_of(&url), &[])));
        }
        let error = invalid(
            "The address must have only a scheme, a host and a port, like https://bao-1.example:8200.",
        );
        let parsed = Url::parse(text).ok();
        Err(
            match parsed.and_then(|url| origin(&address_of(&url)).ok()) {
                Some(url) => error.next(self.command(&address_of(&url), &[])),
                None => error,
            },
        )
    }

    /// Reads the certificates with the rights of the caller, who may not have given them to the service yet.
    pub(super) fn transport(
        &self,
        resolver: Option<SocketAddr>,
    ) -> Result<Transport, ConnectFailure> {
        let read = |key: &str,
                    path: Option<&str>,
                    begins: &str|
         -> Result<Option<String>, ConnectFailure> {
            let Some(path) = path else { return Ok(None) };
            let text = privileges::as_caller(|| read_file(path));
            let text =
                text.map_err(|error| ConnectFailure::unreadable(&option(key), path, &error))?;
            if !text.contains(begins) {
                let error = io::Error::other(format!("it has no {begins} in PEM format"));
                return Err(ConnectFailure::unreadable(&option(key), path, &error));
            }
            Ok(Some(text))
        };
        let chain = read("cert_file", self.cert_file.as_deref(), "CERTIFICATE")?;
        let key = read("key_file", self.key_file.as_deref(), "PRIVATE KEY")?;
        let pair = chain.zip(key);
        Ok(Transport {
            tls_server_name: self.tls_server_name.clone(),
            ca_pem: read("ca_file", self.ca_file.as_deref(), "CERTIFICATE")?
                .map(String::into_bytes),
            client_pem: pair.map(|(chain, key)| Secret::new(format!("{chain}\n{key}\n"))),
            resolver,
        })
    }
}

/// Refuses a pipe, because the server has to read the file again.
pub fn read_file(path: &str) -> io::Result<String> {
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let text = quorate_limits::read_text(path)?;
    if text.trim().is_empty() {
        Err(io::Error::other("it is empty"))
    } else {
        Ok(text)
    }
}

#[cfg(test)]
pub mod tests {
    #![allow(clippy::unwrap_used)]

    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct CheckLine {
        #[command(flatten)]
        connect: ConnectArgs,
    }

    pub fn parsed(arguments: &str) -> ConnectArgs {
        let words = ["connect"].into_iter().chain(arguments.split(' '));
        CheckLine::try_parse_from(words).unwrap().connect
    }

    #[test]
    fn next_command_keeps_and_replaces_options() {
        let connect = parsed("http://a:1 --write --tag eu --ca-file /old --login approle");
        let command = connect.command("https://a:1", &[("ca_file", "/my ca".to_owned())]);
        let expected =
            "quorate connect https://a:1 --login approle --ca-file '/my ca' --tag eu --write";
        assert!(command.ends_with(expected), "{command}");
    }

    #[test]
    fn wrong_address_is_corrected_without_its_password() {
        for (address, code, next) in [
            ("bao:8200", "missing-scheme", Some("https://bao:8200")),
            (
                "https://bao:8200/ui/",
                "invalid-address",
                Some("https://bao:8200"),
            ),
            ("https://root:hunter2@etcd:2379", "invalid-address", None),
            ("root:hunter2@etcd:2379", "invalid-address", None),
            ("tcp://etcd:2379", "invalid-address", None),
        ] {
            let error = serde_json::json!(parsed(address).origin().unwrap_err());
            assert_eq!(error["code"], code, "{address}");
            let command = error["next_command"].as_str();
            assert_eq!(command.and_then(|command| command.rsplit(' ').next()), next);
            assert!(!error.to_string().contains("hunter2"));
        }
    }
}
