//! A cluster with TLS, set up and registered with the commands and the block that its page in the docs shows.

use std::{fs, process::Command};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_test_base::{process::succeed, tools};
use quorate_test_console::program::Program;
use quorate_test_support::{
    kubeadm::ControlPlane,
    openbao::{Certificate, Cluster, Seal, Shape},
};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType,
    ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth},
    IsCa, KeyPair,
};
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use serde_json::json;
use tempfile::TempDir;

pub const CLUSTER: &str = "vault-eu";
const PAGE: &str = include_str!("../../../../docs/backends/openbao.md");
pub const DOCUMENTED_TTLS: &str = "token_ttl=24h token_max_ttl=768h";
const POD_TOKEN: &str = "/run/quorate/tokens/vault-eu";
/// As often as the configuration allows.
const POLLING: &str = "[polling]\ninterval = \"1s\"\ndetails_interval = \"5s\"\n";

/// The first block in this language below the heading.
fn documented(heading: &str, language: &str) -> &'static str {
    let (_, section) = PAGE.split_once(&format!("\n### {heading}\n")).unwrap();
    let (_, block) = section.split_once(&format!("```{language}\n")).unwrap();
    block.split_once("```").unwrap().0
}

pub struct Site {
    pub cluster: Cluster,
    /// `bao` or `vault`.
    program: &'static str,
    /// Stands for `/etc/quorate`, and is the administrator's working directory.
    dir: TempDir,
    kubernetes: Option<ControlPlane>,
}

impl Site {
    pub async fn start(program: &'static str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let is_vault = program == "vault";
        let shape = Shape {
            program: Some(tools::path(program)),
            options: ["", "disable_mlock = true\n"][usize::from(is_vault)].to_owned(),
            learners: 0,
            seal: Seal::Shamir,
            certificate: Some(write_certificates(&dir)),
            ..Shape::default()
        };
        Self {
            cluster: Cluster::start(shape).await,
            program,
            dir,
            kubernetes: None,
        }
    }

    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    /// Runs the commands below the heading. `role` replaces the documented TTLs.
    pub async fn set_up(&mut self, heading: &str, role: &str) {
        let mut commands = documented(heading, "sh").to_owned();
        assert!(commands.contains(DOCUMENTED_TTLS), "{commands}");
        if heading == "JWT" {
            self.write_jwt();
        }
        if heading == "Kubernetes" {
            let address = self.start_kubernetes().await;
            commands = commands.replace("https://kubernetes.example:6443", &address);
            // The chart and the kubelet do this for a pod.
            commands += "kubectl create serviceaccount quorate --namespace=quorate\n";
            commands += "kubectl create token quorate --namespace=quorate --audience=quorate-vault-eu > pod-token\n";
        }
        self.run(&commands.replace(DOCUMENTED_TTLS, role)).await;
    }

    /// Runs commands as the administrator of the cluster.
    pub async fn run(&self, commands: &str) {
        let commands = commands
            .replace("sudo install -g quorate", "install")
            .replace("/etc/quorate/", &self.path(""));
        let mut script = function("bao", &Command::new(tools::path(self.program)));
        if let Some(plane) = &self.kubernetes {
            script += &function("kubectl", &plane.kubectl());
        }
        script += &commands;
        let leader = self.cluster.leader().await.unwrap();
        let mut shell = Command::new("bash");
        shell.args(["-e", "-o", "pipefail", "-c", &script]);
        shell
            .current_dir(self.dir.path())
            .env("HOME", self.dir.path());
        for prefix in ["BAO", "VAULT"] {
            shell.env(format!("{prefix}_ADDR"), &self.cluster.node(&leader).api);
            shell.env(format!("{prefix}_TOKEN"), &self.cluster.root);
            shell.env(format!("{prefix}_CACERT"), self.path("vault-eu-ca.pem"));
        }
        succeed(shell).await;
    }

    /// Starts Quorate with the block below the heading. Its only seed is a standby.
    pub async fn start_quorate(&self, heading: &str) -> Program {
        let leader = self.cluster.leader().await.unwrap();
        let standby = self.cluster.nodes.iter().find(|node| node.id != leader);
        let kind = ["\"openbao\"", "\"vault\""][usize::from(self.program == "vault")];
        let block = documented(heading, "toml")
            .replace("\"openbao\"", kind)
            .replace("https://bao-1.example:8200", &standby.unwrap().api)
            .replace(POD_TOKEN, &self.path("pod-token"))
            .replace("/etc/quorate/", &self.path(""));
        Program::start(&format!("{POLLING}{block}"), &[]).await
    }

    /// Returns the address of the API server.
    async fn start_kubernetes(&mut self) -> String {
        let mut plane = ControlPlane::start().await;
        let (certificate, key) = plane.issue("kube-apiserver-serving", &["127.0.0.1"]);
        plane.api_server_options = vec![
            format!("--tls-cert-file={certificate}"),
            format!("--tls-private-key-file={key}"),
        ];
        plane.start_api_server(0);
        plane.wait_for_api_server().await;
        fs::write(self.path("kubernetes-ca.pem"), plane.authority_pem()).unwrap();
        let address = plane.api_url("").trim_end_matches('/').to_owned();
        self.kubernetes = Some(plane);
        self.run("kubectl create namespace quorate").await;
        address
    }

    /// Acts as the issuer.
    fn write_jwt(&self) {
        let key = KeyPair::generate().unwrap();
        let random = SystemRandom::new();
        fs::write(self.path("issuer.pem"), key.public_key_pem()).unwrap();
        let now = quorate_clock::now().unix_ms() / 1_000;
        let header = json!({ "alg": "ES256", "typ": "JWT" });
        let claims = json!({
            "sub": "quorate", "aud": CLUSTER, "iat": now, "nbf": now, "exp": now + 3_600,
        });
        let parts = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let signed = parts.join(".");
        let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let signer = EcdsaKeyPair::from_pkcs8(algorithm, &key.serialize_der(), &random).unwrap();
        let signature = signer.sign(&random, signed.as_bytes()).unwrap();
        let jwt = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature));
        fs::write(self.path("vault-eu.jwt"), jwt).unwrap();
    }
}

/// A function of the shell that runs `command` with more arguments.
fn function(name: &str, command: &Command) -> String {
    let words = [command.get_program()]
        .into_iter()
        .chain(command.get_args());
    let words: Vec<String> = words
        .map(|word| format!("'{}'", word.to_str().unwrap()))
        .collect();
    format!("{name}() {{ {} \"$@\"; }}\n", words.join(" "))
}

/// One authority signs the certificates of the members and that of Quorate.
fn write_certificates(dir: &TempDir) -> Certificate {
    let write = |name: &str, pem: String| {
        let path = dir.path().join(name);
        fs::write(&path, pem).unwrap();
        path
    };
    let named = |name: &str, hosts: Vec<String>| {
        let mut params = CertificateParams::new(hosts).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params
    };
    let mut root = named("authority", Vec::new());
    root.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = CertifiedIssuer::self_signed(root, KeyPair::generate().unwrap()).unwrap();
    let issue = |file: &str, mut params: CertificateParams| {
        params.extended_key_usages = vec![ServerAuth, ClientAuth];
        let key = KeyPair::generate().unwrap();
        let signed = params.signed_by(&key, &issuer).unwrap();
        (
            write(&format!("{file}.pem"), signed.pem()),
            write(&format!("{file}.key"), key.serialize_pem()),
        )
    };
    issue("client", named("quorate", Vec::new()));
    write("client-ca.pem", issuer.pem());
    let (certificate, key) = issue("member", named("member", vec!["127.0.0.1".to_owned()]));
    Certificate {
        certificate,
        key,
        authority: write("vault-eu-ca.pem", issuer.pem()),
    }
}
