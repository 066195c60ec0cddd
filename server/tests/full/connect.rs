//! `quorate connect` as a new user runs it: every command comes from the output of the one before.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::{Output, Stdio},
};

use quorate::configuration::Configuration;
use quorate_test_base::tools;
use quorate_test_console::program::Program;
use quorate_test_support::{
    certificates::Certificates,
    etcd,
    openbao::{Certificate, Cluster, Seal, Shape},
    openraft,
};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair,
};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;

/// An administrator's shell, and a running server without clusters.
struct User {
    server: Program,
    /// The working directory, which also has the programs.
    home: TempDir,
    /// For the backend's own program; `quorate` does not get them.
    variables: Vec<(&'static str, String)>,
}

impl User {
    async fn new(programs: &[&str]) -> Self {
        let home = tempfile::tempdir().unwrap();
        symlink(env!("CARGO_BIN_EXE_quorate"), home.path().join("quorate")).unwrap();
        for program in programs {
            symlink(tools::path(program), home.path().join(program)).unwrap();
        }
        Self {
            server: Program::start("", &[]).await,
            home,
            variables: Vec::new(),
        }
    }

    async fn shell(&self, script: &str, variables: &[(&str, String)]) -> Output {
        let home = self.home.path();
        let path = format!("{}:{}", home.display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("bash");
        shell.args(["-e", "-o", "pipefail", "-c", script]);
        shell.current_dir(home).stdin(Stdio::null());
        shell
            .env("PATH", path)
            .env("HOME", home)
            .env_remove("SUDO_USER");
        shell.envs(variables.iter().cloned());
        shell.output().await.unwrap()
    }

    /// The first command.
    fn connect(&self, arguments: &str) -> String {
        let config = self.server.path("quorate.toml");
        format!("quorate connect {arguments} --config {config} --write --json")
    }

    /// Runs `command`, expects it to stop with `code`, and returns what it has printed.
    async fn stops(&self, command: &str, code: &str) -> Value {
        let output = self.shell(command, &[]).await;
        let stop: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        assert!(
            !output.status.success() && stop["code"] == code,
            "{command}: {output:?}"
        );
        stop
    }

    /// Like `stops`, and runs the printed steps. Returns the next command.
    async fn follow(&self, command: &str, code: &str) -> String {
        let stop = self.stops(command, code).await;
        let steps = stop["steps"].as_array().unwrap().iter();
        let commands: Vec<&str> = steps.filter_map(|step| step["command"].as_str()).collect();
        let script = commands.join("\n");
        let output = self.shell(&script, &self.variables).await;
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{script}\n{errors}");
        stop["next_command"].as_str().unwrap().to_owned()
    }

    /// Runs `command`, and expects the server to show three healthy voters without a restart.
    async fn connects(&self, command: &str, kind: &str) -> Value {
        let output = self.shell(command, &[]).await;
        assert!(output.status.success(), "{command}: {output:?}");
        let connected: Value = serde_json::from_slice(&output.stdout).unwrap();
        let name = connected["name"].as_str().unwrap();
        assert_eq!(connected["kind"], kind);
        assert_eq!(
            connected["seeds"].as_array().unwrap().len(),
            3,
            "{connected}"
        );
        assert_eq!(
            connected["url"],
            format!("{}/clusters/{name}", self.server.address)
        );
        let file = self.server.path(&format!("quorate.d/{name}.toml"));
        assert_eq!(connected["toml"], fs::read_to_string(file).unwrap());
        let is_healthy = |view: &Value| view["verdict"] == "ok" && view["quorum"]["tolerates"] == 1;
        self.server
            .wait_for_view(name, "it is ok", is_healthy)
            .await;
        connected
    }
}

/// Three voters with TLS and a Shamir seal, and the file of their authority.
async fn with_tls(program: &str, certificates: &Certificates) -> (Cluster, String) {
    let authority = certificates.path().join("authority.pem");
    let shape = Shape {
        program: Some(tools::path(program)),
        learners: 0,
        seal: Seal::Shamir,
        default_timing: true,
        options: match program {
            "vault" => "disable_mlock = true\n".to_owned(),
            _ => String::new(),
        },
        certificate: Some(Certificate {
            certificate: certificates.path().join("{id}.pem"),
            key: certificates.path().join("{id}.key"),
            authority: authority.clone(),
        }),
        ..Shape::default()
    };
    (Cluster::start(shape).await, authority.display().to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn new_user_connects_openbao() {
    let certificates = Certificates::new(&["n1", "n2", "n3"]);
    let (mut cluster, authority) = with_tls("bao", &certificates).await;
    let mut user = User::new(&["bao"]).await;
    user.variables = vec![("BAO_TOKEN", cluster.root.clone())];
    let api = cluster.node("n2").api.clone();

    let first = user.connect(&api.replace("https:", "http:"));
    let next = user.follow(&first, "needs-tls").await;
    let next = user.follow(&next, "unknown-authority").await;
    let next = next.replace("FILE", &authority);
    let next = user.follow(&next, "credential-missing").await;
    let connected = user.connects(&next, "openbao").await;
    assert_eq!(connected["name"], "openbao");
    // The printed policy allows no restore, and the printed step adds that.
    let restore = &connected["readiness"]["items"][5];
    let lacks = "token is not allowed to restore a snapshot";
    assert!(
        restore["text"].as_str().unwrap().contains(lacks),
        "{connected}"
    );
    let step = restore["next_steps"][0]["command"].as_str().unwrap();
    let output = user.shell(step, &user.variables).await;
    assert!(output.status.success(), "{step}: {output:?}");
    let (code, printed) = user.server.check().await;
    assert!(
        code == 0 && printed.contains("readiness: ") && !printed.contains(lacks),
        "{printed}"
    );
    let token = user.server.path("openbao.token");
    assert_eq!(
        fs::metadata(&token).unwrap().permissions().mode() & 0o077,
        0
    );

    // Without a configuration, stdout has only the block.
    let alone = format!(
        "quorate connect {api} --ca-file {authority} --token-file {token} --read-only --name alone"
    );
    let output = user.shell(&alone, &[]).await;
    let [block, errors] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(
        Configuration::parse(&block, []).unwrap().clusters.len(),
        1,
        "{errors}"
    );
    let secret = fs::read_to_string(&token).unwrap();
    assert!(!block.contains(secret.trim()) && !errors.contains(secret.trim()));

    let trusting = |address: &str| user.connect(&format!("{address} --ca-file {authority}"));
    user.stops(&trusting(&cluster.node("n3").api), "already-connected")
        .await;
    let by_name = trusting(&api.replace("127.0.0.1", "localhost"));
    user.stops(&by_name, "wrong-host-name").await;
    user.stops(&format!("{by_name} --name openbao"), "name-taken")
        .await;
    let second = format!("{} --read-only", trusting(&api));
    fs::write(user.home.path().join("wrong"), "s.wrong").unwrap();
    user.stops(
        &format!("{second} --token-file wrong"),
        "credential-refused",
    )
    .await;

    let port = cluster.node("n2").cluster.rsplit(':').next().unwrap();
    let output = user
        .shell(&trusting(&format!("https://127.0.0.1:{port}")), &[])
        .await;
    let stop = String::from_utf8(output.stdout).unwrap();
    assert!(stop.contains("the port for clients"), "{stop}");

    cluster.node_mut("n2").stop().await;
    cluster.node_mut("n2").start();
    let is_sealed = async |cluster: &Cluster| cluster.health("n2").await == Some(503);
    cluster.until("n2 is sealed", 60, is_sealed).await;
    let stop = user.stops(&second, "sealed").await;
    let unseal = stop["steps"][0]["command"].as_str().unwrap();
    assert!(unseal.starts_with("bao operator unseal"), "{unseal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_user_connects_vault_with_approle() {
    let certificates = Certificates::new(&["n1", "n2", "n3"]);
    let (cluster, authority) = with_tls("vault", &certificates).await;
    let mut user = User::new(&["vault"]).await;
    user.variables = vec![("VAULT_TOKEN", cluster.root.clone())];
    let api = &cluster.node("n1").api;
    let first = user.connect(&format!("{api} --ca-file {authority} --login approle"));
    let next = user.follow(&first, "credential-missing").await;
    user.connects(&next, "vault").await;
}

/// Writes an authority as `ca.pem` and `ca.key`, and a certificate for servers and clients with its key as
/// `server.pem`, which it also returns. That has no common name, because etcd's gateway refuses one.
fn write_etcd_certificates(folder: &Path) -> String {
    let named = |mut params: CertificateParams, kind: DnType, name: &str| {
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(kind, name);
        params
    };
    let mut authority = named(CertificateParams::default(), DnType::CommonName, "etcd-ca");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    fs::write(
        folder.join("ca.pem"),
        authority.self_signed(&key).unwrap().pem(),
    )
    .unwrap();
    fs::write(folder.join("ca.key"), key.serialize_pem()).unwrap();
    let issuer = Issuer::new(authority, key);
    let server = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let mut server = named(server, DnType::OrganizationName, "tests");
    server.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let key = KeyPair::generate().unwrap();
    let pem = server.signed_by(&key, &issuer).unwrap().pem() + &key.serialize_pem();
    fs::write(folder.join("server.pem"), &pem).unwrap();
    pem
}

#[tokio::test(flavor = "multi_thread")]
async fn new_user_connects_etcd_with_certificate_and_password() {
    let files = tempfile::tempdir().unwrap();
    let file = |name: &str| files.path().join(name).display().to_string();
    let shape = etcd::Shape {
        scheme: "https",
        has_peer_proxies: false,
        identity: Some(write_etcd_certificates(files.path())),
        options: vec![
            format!("--cert-file={}", file("server.pem")),
            format!("--key-file={}", file("server.pem")),
            format!("--trusted-ca-file={}", file("ca.pem")),
            "--client-cert-auth".to_owned(),
        ],
        ..etcd::Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    cluster
        .enable_authentication("for-tests", "for-tests")
        .await;
    let mut user = User::new(&["etcdctl"]).await;
    user.variables = vec![
        ("CA_CERT", file("ca.pem")),
        ("CA_KEY", file("ca.key")),
        ("ETCDCTL_USER", "root:for-tests".to_owned()),
    ];
    let node = cluster.node("n1");
    user.stops(&user.connect(&node.peer), "peer-port").await;

    let first = user.connect(&format!("{} --ca-file {}", node.client, file("ca.pem")));
    let next = user.follow(&first, "client-certificate-missing").await;
    let next = user.follow(&next, "credential-missing").await;
    let connected = user.connects(&next, "etcd").await;
    assert_eq!(connected["name"], "etcd");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_user_connects_agent_only_once() {
    let cluster = openraft::Cluster::start(3, 0).await;
    let mut user = User::new(&[]).await;
    let token: PathBuf = cluster.dir.path().join("token");
    user.variables = vec![("TOKEN_FILE", token.display().to_string())];
    let address = format!("http://{}", cluster.nodes[&1].address);
    let next = user
        .follow(&user.connect(&address), "credential-missing")
        .await;
    let connected = user.connects(&next, "agent").await;

    // With other spellings of all addresses, only the saved identity shows that it is the same cluster.
    let block = connected["toml"]
        .as_str()
        .unwrap()
        .replace("127.0.0.1", "localhost");
    fs::write(connected["file"].as_str().unwrap(), block).unwrap();
    let again = user.connect(&format!("{address} --token-file {}", token.display()));
    user.stops(&again, "already-connected").await;
}
