//! The steps that create a credential for Quorate, with the fewest permissions that each backend offers.
//! No I/O. A test compares them with `docs/backends/`.

use quorate_domain::text::quoted;
use quorate_model::Kind;
use serde::Serialize;

/// What Quorate needs on OpenBao and Vault, without the optional permission to restore.
pub const OPENBAO_POLICY: &str = r#"path "sys/storage/raft/configuration"           { capabilities = ["read"] }
path "sys/storage/raft/autopilot/state"         { capabilities = ["read"] }
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
path "sys/ha-status"                            { capabilities = ["read"] }
path "sys/metrics"                              { capabilities = ["read"] }

# For changes. Without these lines, the buttons are disabled.
path "sys/storage/raft/snapshot"                { capabilities = ["read"] }
path "sys/storage/raft/promote"                 { capabilities = ["update"] }
path "sys/storage/raft/demote"                  { capabilities = ["update"] }
path "sys/storage/raft/remove-peer"             { capabilities = ["update"] }
path "sys/step-down"                            { capabilities = ["update", "sudo"] }
path "identity/entity/name/quorate-lock"        { capabilities = ["create", "read", "update", "delete"] }
"#;

/// The tokens of a role. A login needs a leader, so they must outlast an outage.
const ROLE_TOKENS: &str = "token_policies=quorate token_ttl=24h token_max_ttl=768h";

/// Where the Helm chart puts the token for each cluster.
const POD_TOKENS: &str = "/run/quorate/tokens";

/// How Quorate identifies itself, in addition to a client certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CredentialMethod {
    Token,
    Password,
    AppRoleLogin,
    KubernetesLogin,
    JwtLogin,
    CertificateLogin,
}

impl CredentialMethod {
    /// Those that the backend accepts. The first is the usual one.
    #[must_use]
    pub const fn of_backend(kind: Kind) -> &'static [Self] {
        match kind {
            Kind::Openbao | Kind::Vault => &[
                Self::Token,
                Self::AppRoleLogin,
                Self::KubernetesLogin,
                Self::JwtLogin,
                Self::CertificateLogin,
            ],
            Kind::Etcd => &[Self::Password, Self::Token],
            Kind::Openziti => &[Self::Password],
            Kind::Agent => &[Self::Token],
            Kind::Raftadmin | Kind::Simulated => &[],
        }
    }
}

/// What the commands have to know about the cluster and about this machine.
#[derive(Clone, Debug)]
pub struct GuideContext<'a> {
    /// The name of the cluster.
    pub name: &'a str,
    pub address: &'a str,
    pub ca_file: Option<&'a str>,
    pub tls_server_name: Option<&'a str>,
    /// The files of the client certificate and its key.
    pub client_files: Option<(&'a str, &'a str)>,
    /// The path of the auth method, if it is not the default.
    pub mount: Option<&'a str>,
    /// The path of new files, without their ending.
    pub stem: String,
    /// Copies a file so that only the service can read it; source and target follow.
    pub install: String,
    /// Precedes a command that reads such a file: `sudo `, or nothing.
    pub sudo: &'a str,
}

impl GuideContext<'_> {
    /// Where the file for this key of the configuration belongs.
    #[must_use]
    pub fn file(&self, key: &str) -> String {
        let ending = match key.trim_end_matches("_file") {
            "ca" => "-ca.pem".to_owned(),
            "cert" => ".pem".to_owned(),
            other => format!(".{}", other.replace('_', "-")),
        };
        format!("{}{ending}", self.stem)
    }

    /// `command` with its output saved, so that the secret appears neither on the screen nor in arguments.
    fn saved(&self, command: &str, key: &str) -> String {
        let file = quoted(&self.file(key));
        format!("{command} |\n  {} /dev/stdin {file}", self.install)
    }

    /// Sets the variables for the address, the authority, the client certificate, its key and the server name,
    /// as far as there are `names`.
    fn export(&self, prefix: &str, names: &[&str]) -> String {
        let (certificate, key) = self.client_files.unzip();
        let values = [
            Some(self.address),
            self.ca_file,
            certificate,
            key,
            self.tls_server_name,
        ];
        let set = names.iter().zip(values);
        let set =
            set.filter_map(|(name, value)| Some(format!(" {prefix}_{name}={}", quoted(value?))));
        format!("export{}", set.collect::<String>())
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct GuideStep {
    /// Full sentences.
    pub text: String,
    /// Lines for a POSIX shell.
    pub command: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub struct CredentialGuide {
    pub steps: Vec<GuideStep>,
    /// The keys of the configuration that use the credential, and their values.
    pub keys: Vec<(&'static str, String)>,
}

impl CredentialGuide {
    pub fn add_step(&mut self, text: impl Into<String>, command: Option<String>) {
        let text = text.into();
        self.steps.push(GuideStep { text, command });
    }

    /// The steps for a client certificate, which are the same for all backends.
    pub fn add_client_certificate(&mut self, context: &GuideContext<'_>) {
        let create = "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256";
        let sudo = context.sudo;
        let key = quoted(&context.file("key_file"));
        self.add_step(
            "Create a key and a certificate request:",
            Some(format!(
                "{}\n{sudo}openssl req -new -key {key} -subj /CN=quorate > quorate.csr",
                context.saved(create, "key_file")
            )),
        );
        // Without an extension, the certificate would have version 1, which the TLS library rejects.
        let sign = "echo extendedKeyUsage=clientAuth |\n  openssl x509 -req -in quorate.csr -CA \"${CA_CERT:?}\" -CAkey \"${CA_KEY:?}\" -days 365 -extfile /dev/stdin";
        self.add_step(
            "Have it signed by the authority that the cluster trusts for clients. If you have its files, set CA_CERT and CA_KEY to their paths:",
            Some(context.saved(sign, "cert_file")),
        );
        self.use_file(context, "cert_file");
        self.use_file(context, "key_file");
    }

    /// The steps for a method of [`CredentialMethod::of_backend`].
    pub fn add_credential(
        &mut self,
        kind: Kind,
        method: CredentialMethod,
        context: &GuideContext<'_>,
    ) {
        match kind {
            Kind::Openbao => self.add_policy_and_access("bao", method, context),
            Kind::Vault => self.add_policy_and_access("vault", method, context),
            Kind::Etcd => {
                self.add_password(context);
                let export = context.export("ETCDCTL", &["ENDPOINTS", "CACERT", "CERT", "KEY"]);
                let sudo = context.sudo;
                let file = quoted(&context.file("password_file"));
                self.add_step(
                    "Create a user with the role root: etcd has no smaller role for membership and snapshots. Run etcdctl as an administrator, for example with ETCDCTL_USER=root:PASSWORD:",
                    Some(format!(
                        "{export}\n{sudo}cat {file} | etcdctl user add quorate --interactive=false\netcdctl user grant-role quorate root"
                    )),
                );
            }
            Kind::Openziti => {
                self.add_password(context);
                self.add_step(
                    "Create an administrator with the user name quorate and this password, without a second factor. OpenZiti has no smaller role for the cluster.",
                    None,
                );
            }
            Kind::Agent => {
                let file = quoted(&context.file("token_file"));
                self.add_step(
                    "The program defines the tokens of its agent. Set TOKEN_FILE to a file with its change token, and copy it. With --read-only, its read token is enough:",
                    Some(format!("{} \"${{TOKEN_FILE:?}}\" {file}", context.install)),
                );
                self.use_file(context, "token_file");
            }
            Kind::Raftadmin | Kind::Simulated => {}
        }
    }

    /// For Quorate in a pod. The earlier steps have created the files whose paths are relative.
    pub fn move_files_to_secret(&mut self, namespace: &str, cluster: &str) {
        let first = GuideStep {
            text: "Run the next commands on your own machine. Replace addresses and paths that exist only in the pod.".to_owned(),
            command: None,
        };
        self.steps.insert(0, first);
        let secret = format!("quorate-{}", cluster.to_lowercase().replace('_', "-"));
        let mut sources = Vec::new();
        for (key, file) in &mut self.keys {
            if key.ends_with("_file") && !file.starts_with('/') {
                sources.push(format!("--from-file={}", quoted(file)));
                *file = format!("/run/secrets/{secret}/{file}");
            }
        }
        if !sources.is_empty() {
            let sources = sources.join(" ");
            self.add_step(
                format!("Put the files into a Secret. Then delete them, add {secret} to the Helm value `secrets`, and run `helm upgrade`:"),
                Some(format!("kubectl -n {namespace} create secret generic {secret} {sources}")),
            );
        }
    }

    fn use_file(&mut self, context: &GuideContext<'_>, key: &'static str) {
        self.keys.push((key, context.file(key)));
    }

    fn add_password(&mut self, context: &GuideContext<'_>) {
        let command = context.saved("openssl rand -hex 16", "password_file");
        self.add_step("Create a password:", Some(command));
        self.keys.push(("username", "quorate".to_owned()));
        self.use_file(context, "password_file");
    }

    fn add_policy_and_access(
        &mut self,
        program: &str,
        method: CredentialMethod,
        context: &GuideContext<'_>,
    ) {
        let names = [
            "ADDR",
            "CACERT",
            "CLIENT_CERT",
            "CLIENT_KEY",
            "TLS_SERVER_NAME",
        ];
        let export = context.export(&program.to_uppercase(), &names);
        self.add_step(
            format!("Create a policy with the permissions that Quorate needs. Run {program} with an administrator's token:"),
            Some(format!("{export}\n{program} policy write quorate - <<'EOF'\n{OPENBAO_POLICY}EOF")),
        );
        let path = |default: &str, rest: &str| {
            quoted(&format!("auth/{}/{rest}", context.mount.unwrap_or(default)))
        };
        let write = |path: String, fields: &str| {
            let next_line = if fields.is_empty() { "" } else { " \\\n  " };
            format!("{program} write {path} {ROLE_TOKENS}{next_line}{fields}")
        };
        match method {
            CredentialMethod::Token | CredentialMethod::Password => {
                let create = format!(
                    "{program} token create -policy=quorate -orphan -period=768h -field=token"
                );
                self.add_step(
                    "Create a token with this policy. Quorate renews it. To avoid a static token, run quorate connect with --login instead:",
                    Some(context.saved(&create, "token_file")),
                );
                self.use_file(context, "token_file");
            }
            CredentialMethod::AppRoleLogin => {
                let mount = quoted(context.mount.unwrap_or("approle"));
                self.add_step(
                    "Enable AppRole, unless it is enabled already:",
                    Some(format!("{program} auth enable -path={mount} approle")),
                );
                let [role, role_id, secret_id] = ["", "/role-id", "/secret-id"]
                    .map(|rest| path("approle", &format!("role/quorate{rest}")));
                let role_id = format!("{program} read -field=role_id {role_id}");
                let secret_id = format!("{program} write -force -field=secret_id {secret_id}");
                let commands = [
                    write(role, ""),
                    context.saved(&role_id, "role_id_file"),
                    context.saved(&secret_id, "secret_id_file"),
                ];
                let text = "Create a role with this policy, and save its IDs:";
                self.add_step(text, Some(commands.join("\n")));
                self.use_file(context, "role_id_file");
                self.use_file(context, "secret_id_file");
            }
            CredentialMethod::KubernetesLogin => {
                let name = context.name;
                let audience = format!("quorate-{}", context.name);
                let bounds = "bound_service_account_names=\"${SERVICE_ACCOUNT:?}\" bound_service_account_namespaces=\"${NAMESPACE:?}\"";
                self.add_step(
                    "Create a role in your Kubernetes auth method. Set SERVICE_ACCOUNT and NAMESPACE to those of Quorate's pod:",
                    Some(write(path("kubernetes", "role/quorate"), &format!("{bounds} audience={}", quoted(&audience)))),
                );
                self.add_step(
                    format!("Give the pod a token with the audience {audience}, which no other cluster accepts. With the Helm chart, add {name} to serviceAccount.tokensFor."),
                    None,
                );
                self.keys.push(("role", "quorate".to_owned()));
                self.keys.push(("jwt_file", format!("{POD_TOKENS}/{name}")));
            }
            CredentialMethod::JwtLogin => {
                let bounds = "role_type=jwt user_claim=sub bound_subject=\"${SUBJECT:?}\" bound_audiences=\"${AUDIENCE:?}\"";
                self.add_step(
                    "Create a role in your JWT auth method. Set SUBJECT and AUDIENCE to the claims of Quorate's JWT. No other cluster may accept this audience:",
                    Some(write(path("jwt", "role/quorate"), bounds)),
                );
                let file = context.file("jwt_file");
                self.add_step(
                    format!("Keep a current JWT in {file}, or name its file with --jwt-file."),
                    None,
                );
                self.keys.push(("role", "quorate".to_owned()));
                self.use_file(context, "jwt_file");
            }
            CredentialMethod::CertificateLogin => {
                self.add_client_certificate(context);
                let trusted = "certificate=@\"${CA_CERT:?}\" allowed_common_names=quorate";
                self.add_step(
                    "Create a role in your certificate auth method:",
                    Some(write(path("cert", "certs/quorate"), trusted)),
                );
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    //! The documentation shows what `quorate connect` prints.

    use std::{fs, path::Path};

    use quorate_model::Kind;

    use super::{CredentialGuide, CredentialMethod, GuideContext, OPENBAO_POLICY};

    fn page(name: &str) -> String {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/backends");
        fs::read_to_string(folder.join(name)).unwrap()
    }

    /// The commands for the usual credential.
    fn commands(kind: Kind, name: &str) -> Vec<String> {
        commands_for(kind, CredentialMethod::of_backend(kind)[0], name)
    }

    /// On a machine with the package.
    fn commands_for(kind: Kind, method: CredentialMethod, name: &str) -> Vec<String> {
        let context = GuideContext {
            name,
            address: "https://member.example",
            ca_file: None,
            tls_server_name: None,
            client_files: None,
            mount: None,
            stem: format!("/etc/quorate/{name}"),
            install: "sudo install -g quorate -m 640".to_owned(),
            sudo: "sudo ",
        };
        let mut guide = CredentialGuide::default();
        guide.add_credential(kind, method, &context);
        let steps = guide.steps.into_iter();
        steps.filter_map(|step| step.command).collect()
    }

    #[test]
    fn openbao_page_has_printed_policy_and_token() {
        let page = page("openbao.md");
        let commands = commands(Kind::Openbao, "vault-eu");
        assert!(page.contains(&format!("```hcl\n{OPENBAO_POLICY}```")));
        assert!(commands[0].contains(OPENBAO_POLICY));
        assert!(page.contains(&commands[1]), "{}", commands[1]);
    }

    #[test]
    fn shipped_policy_is_the_printed_one() {
        let shipped = include_str!("../../../../packaging/kubernetes/openbao-policy.hcl");
        assert_eq!(shipped, OPENBAO_POLICY);
    }

    #[test]
    fn new_files_of_a_pod_go_into_a_secret() {
        let mut guide = CredentialGuide::default();
        guide.keys.push(("token_file", "eu_1.token".to_owned()));
        guide.keys.push(("jwt_file", "/run/jwt".to_owned()));
        guide.move_files_to_secret("tools", "eu_1");
        assert_eq!(
            guide.steps[1].command.as_deref(),
            Some("kubectl -n tools create secret generic quorate-eu-1 --from-file=eu_1.token")
        );
        assert_eq!(guide.keys[0].1, "/run/secrets/quorate-eu-1/eu_1.token");
    }

    #[test]
    fn etcd_page_has_printed_commands() {
        let page = page("etcd.md");
        let commands = commands(Kind::Etcd, "etcd-eu").join("\n");
        for line in commands.lines().filter(|line| !line.starts_with("export ")) {
            assert!(page.contains(line.trim()), "{line}");
        }
    }

    #[test]
    fn openbao_page_has_printed_role_of_each_login() {
        let page = page("openbao.md");
        for method in &CredentialMethod::of_backend(Kind::Openbao)[1..] {
            let commands = commands_for(Kind::Openbao, *method, "vault-eu");
            let mut role = commands.last().unwrap().clone();
            assert!(role.starts_with("bao write auth/"), "{role}");
            for (variable, example) in [
                ("SERVICE_ACCOUNT", "quorate"),
                ("NAMESPACE", "quorate"),
                ("SUBJECT", "quorate"),
                ("AUDIENCE", "vault-eu"),
                ("CA_CERT", "client-ca.pem"),
            ] {
                role = role.replace(&format!("\"${{{variable}:?}}\""), example);
            }
            assert!(page.contains(&format!("\n{role}\n```")), "{role}");
        }
    }
}
