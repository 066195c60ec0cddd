//! A Kubernetes control plane with the options and certificates that kubeadm gives it: three etcd members
//! with mutual TLS, and an API server that uses only the member on its own machine. kubeadm itself and the
//! kubelet do not run.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    process::Command,
    time::Duration,
};

use quorate_test_base::{ports, process, process::Process, tools, wait};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType,
    ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth},
    IsCa, KeyPair,
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::etcd::{Version, free_host, run};

const ADMIN_TOKEN: &str = "token-of-the-test";

/// A control plane node. Each has a loopback address of its own, and ports of its own on 127.0.0.1.
pub struct Machine {
    pub name: String,
    pub client: String,
    pub peer: String,
    /// etcd's options, as in the manifest of its pod.
    pub manifest: BTreeMap<String, String>,
    /// The only folder that outlives the pod.
    pub volume: PathBuf,
    pub etcd: Process,
    /// Where the API server of this machine expects etcd.
    local_client: String,
    /// Where the kubelet sends its probes.
    metrics: String,
}

impl Machine {
    pub fn start_etcd(&mut self) {
        let options = self.manifest.iter();
        let options: Vec<String> = options
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        self.etcd.start(&options);
    }
}

/// Its processes stop when it is dropped.
pub struct ControlPlane {
    pub machines: Vec<Machine>,
    /// More command-line options for the next start of the API server.
    pub api_server_options: Vec<String>,
    api_server: Process,
    api_port: u16,
    http: reqwest::Client,
    authority: CertifiedIssuer<'static, KeyPair>,
    dir: TempDir,
}

impl ControlPlane {
    /// Starts etcd, and waits until all members are ready.
    pub async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
            .distinguished_name
            .push(DnType::CommonName, "etcd-ca");
        let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap());
        let http = crate::http_client()
            .tls_danger_accept_invalid_certs(true)
            .timeout(Duration::from_secs(5));
        let log = dir.path().join("kube-apiserver.log");
        let mut plane = Self {
            machines: Vec::new(),
            api_server_options: Vec::new(),
            api_server: Process::new(&tools::path("kube-apiserver"), log),
            api_port: ports::reserve(),
            http: http.build().unwrap(),
            authority: authority.unwrap(),
            dir,
        };
        plane.write("ca.crt", &plane.authority_pem());
        plane.machines = Vec::from(["cp1", "cp2", "cp3"].map(|name| plane.new_machine(name)));
        let members = plane.machines.iter();
        let members: Vec<String> = members
            .map(|machine| format!("{}={}", machine.name, machine.peer))
            .collect();
        for machine in &mut plane.machines {
            let option = "--initial-cluster".to_owned();
            machine.manifest.insert(option, members.join(","));
            machine.start_etcd();
        }
        for at in 0..plane.machines.len() {
            plane.wait_until_ready(at).await;
        }
        plane
    }

    fn new_machine(&self, name: &str) -> Machine {
        let host = free_host();
        let client = format!("https://{host}:2379");
        let peer = format!("https://{host}:2380");
        let local_client = format!("https://127.0.0.1:{}", ports::reserve());
        let metrics = format!("http://127.0.0.1:{}", ports::reserve());
        let volume = self.dir.path().join(name);
        let (certificate, key) = self.issue(name, &[host.as_str(), "127.0.0.1"]);
        let manifest = [
            ("--name", name.to_owned()),
            ("--data-dir", volume.display().to_string()),
            ("--listen-client-urls", format!("{local_client},{client}")),
            ("--advertise-client-urls", client.clone()),
            ("--listen-peer-urls", peer.clone()),
            ("--initial-advertise-peer-urls", peer.clone()),
            ("--listen-metrics-urls", metrics.clone()),
            ("--client-cert-auth", "true".to_owned()),
            ("--trusted-ca-file", self.path("ca.crt")),
            ("--cert-file", certificate.clone()),
            ("--key-file", key.clone()),
            ("--peer-client-cert-auth", "true".to_owned()),
            ("--peer-trusted-ca-file", self.path("ca.crt")),
            ("--peer-cert-file", certificate),
            ("--peer-key-file", key),
            ("--feature-gates", "InitialCorruptCheck=true".to_owned()),
            ("--snapshot-count", "10000".to_owned()),
            ("--watch-progress-notify-interval", "5s".to_owned()),
        ];
        let log = self.dir.path().join(format!("{name}.log"));
        Machine {
            name: name.to_owned(),
            client,
            peer,
            manifest: BTreeMap::from(manifest.map(|(option, value)| (option.to_owned(), value))),
            volume,
            etcd: Process::new(&Version::V3_6.program(), log),
            local_client,
            metrics,
        }
    }

    /// The path of a file in the folder of the machines, such as `ca.crt`.
    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    /// Returns the path of the file.
    fn write(&self, name: &str, text: &str) -> String {
        fs::write(self.path(name), text).unwrap();
        self.path(name)
    }

    /// Returns the paths of a new certificate and its key. Without hosts, it is for a client.
    pub fn issue(&self, name: &str, hosts: &[&str]) -> (String, String) {
        let names: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.extended_key_usages = match hosts {
            [] => vec![ClientAuth],
            _ => vec![ServerAuth, ClientAuth],
        };
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.authority).unwrap();
        (
            self.write(&format!("{name}.crt"), &certificate.pem()),
            self.write(&format!("{name}.key"), &key.serialize_pem()),
        )
    }

    pub fn authority_pem(&self) -> String {
        self.authority.pem()
    }

    /// A client certificate for etcd, and its key.
    pub fn client_pem(&self) -> String {
        let (certificate, key) = self.issue("kube-etcd-healthcheck-client", &[]);
        let texts = [certificate, key].map(|path| fs::read_to_string(path).unwrap());
        texts.join("\n")
    }

    /// Waits until etcd passes the kubelet's readiness probe.
    pub async fn wait_until_ready(&self, at: usize) {
        let machine = &self.machines[at];
        let probe = || async move {
            let request = self.http.get(format!("{}/readyz", machine.metrics));
            let response = request.send().await;
            let is_ready = response.is_ok_and(|response| response.status() == 200);
            (is_ready, last_lines(&machine.etcd))
        };
        wait::for_value("etcd is ready", 60, probe, |(is_ready, _)| *is_ready).await;
    }

    /// Starts or restarts the API server of this machine.
    pub fn start_api_server(&mut self, at: usize) {
        self.api_server.kill();
        let (certificate, key) = self.issue("kube-apiserver-etcd-client", &[]);
        let signer = KeyPair::generate().unwrap();
        let public = self.write("sa.pub", &signer.public_key_pem());
        let private = self.write("sa.key", &signer.serialize_pem());
        let admin = format!("{ADMIN_TOKEN},admin,1,system:masters\n");
        let options = [
            format!("--etcd-servers={}", self.machines[at].local_client),
            format!("--etcd-cafile={}", self.path("ca.crt")),
            format!("--etcd-certfile={certificate}"),
            format!("--etcd-keyfile={key}"),
            "--bind-address=127.0.0.1".to_owned(),
            format!("--secure-port={}", self.api_port),
            format!("--cert-dir={}", self.path("kube-apiserver")),
            // It must not be a loopback address. Without the reconciler, nothing uses it.
            "--advertise-address=192.0.2.1".to_owned(),
            "--endpoint-reconciler-type=none".to_owned(),
            "--service-cluster-ip-range=10.96.0.0/16".to_owned(),
            "--service-account-issuer=https://kubernetes.default.svc".to_owned(),
            format!("--service-account-key-file={public}"),
            format!("--service-account-signing-key-file={private}"),
            "--authorization-mode=RBAC".to_owned(),
            format!("--token-auth-file={}", self.write("tokens.csv", &admin)),
        ];
        let options = [&options[..], &self.api_server_options[..]].concat();
        self.api_server.start(&options);
    }

    /// `kubectl` as an administrator. It reads no configuration of the machine.
    pub fn kubectl(&self) -> Command {
        let mut kubectl = process::command(tools::path("kubectl"));
        kubectl
            .env_clear()
            .env("HOME", self.dir.path())
            .args(["--server", &self.api_url(""), "--token", ADMIN_TOKEN])
            .arg("--insecure-skip-tls-verify");
        kubectl
    }

    /// Writes the configuration of an administrator, for programs other than [`Self::kubectl`]. Returns its path.
    pub fn kubeconfig(&self) -> String {
        let cluster = json!({ "server": self.api_url(""), "insecure-skip-tls-verify": true });
        let config = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{ "name": "test", "cluster": cluster }],
            "users": [{ "name": "admin", "user": { "token": ADMIN_TOKEN } }],
            "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "admin" } }],
            "current-context": "test",
        });
        self.write("kubeconfig", &config.to_string())
    }

    /// Waits until the API server reports that it is ready. It exits if it loses etcd before that.
    pub async fn wait_for_api_server(&self) {
        let probe = || async move {
            let status = status_of(self.http.get(self.api_url("readyz"))).await;
            (status, last_lines(&self.api_server))
        };
        let what = "the API server is ready";
        wait::for_value(what, 120, probe, |(status, _)| *status == 200).await;
    }

    /// Creates a `ConfigMap`. Returns the HTTP status, or 0 without a response.
    pub async fn create_object(&self, name: &str) -> u16 {
        let object =
            json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": name } });
        let url = self.api_url("api/v1/namespaces/default/configmaps");
        status_of(self.http.post(url).json(&object)).await
    }

    /// Reads a `ConfigMap`. Returns the HTTP status, or 0 without a response.
    pub async fn read_object(&self, name: &str) -> u16 {
        let url = self.api_url(&format!("api/v1/namespaces/default/configmaps/{name}"));
        status_of(self.http.get(url)).await
    }

    /// Whether the API server lists the `ConfigMap` from its cache, as it does for controllers.
    pub async fn lists_object(&self, name: &str) -> bool {
        self.listed_objects().await.unwrap().contains(name)
    }

    /// The names of the `ConfigMap`s in the API server's cache; `None` while it refuses to list them.
    pub async fn listed_objects(&self) -> Option<BTreeSet<String>> {
        let url = self.api_url("api/v1/namespaces/default/configmaps?resourceVersion=0");
        let response = self.http.get(url).bearer_auth(ADMIN_TOKEN).send().await;
        let list: Value = response.ok()?.json().await.ok()?;
        let name = |item: &Value| item["metadata"]["name"].as_str().map(str::to_owned);
        list["items"].as_array()?.iter().map(name).collect()
    }

    /// The names of the `ConfigMap`s in etcd.
    pub fn stored_objects(&self) -> BTreeSet<String> {
        let prefix = "/registry/configmaps/default/";
        let keys = self.etcdctl(&["get", prefix, "--prefix", "--keys-only"]);
        let names = keys.lines().filter_map(|key| key.strip_prefix(prefix));
        names.map(str::to_owned).collect()
    }

    /// Builds requests that create a `ConfigMap` with this name, and succeed if it exists.
    pub fn object_writer(&self) -> impl Fn(&str) -> reqwest::RequestBuilder + Send + use<> {
        let url = self.api_url("api/v1/namespaces/default/configmaps");
        let http = self.http.clone();
        move |name: &str| {
            let object =
                json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": name } });
            http.patch(format!("{url}/{name}?fieldManager=test"))
                .bearer_auth(ADMIN_TOKEN)
                .header("Content-Type", "application/apply-patch+yaml")
                .body(object.to_string())
        }
    }

    /// The name of the etcd member that claims leadership.
    pub async fn leader(&self) -> Option<String> {
        for machine in &self.machines {
            let request = self.http.get(format!("{}/metrics", machine.metrics));
            let metrics = request.send().await.ok()?.text().await.ok()?;
            if metrics.contains("\netcd_server_is_leader 1") {
                return Some(machine.name.clone());
            }
        }
        None
    }

    /// Runs `etcdctl` on the first machine. It must succeed.
    pub fn etcdctl(&self, arguments: &[&str]) -> String {
        let (certificate, key) = self.issue("etcdctl", &[]);
        let mut command = Command::new(Version::V3_6.etcdctl());
        command.args(["--endpoints", &self.machines[0].client]);
        command.args(["--cacert", &self.path("ca.crt")]);
        command.args(["--cert", &certificate, "--key", &key]);
        run(command.args(arguments))
    }

    pub fn save_snapshot(&self) {
        self.etcdctl(&["snapshot", "save", &self.path("snapshot")]);
    }

    /// Restores all members from the saved snapshot, with their old IDs. The API server keeps running.
    pub fn restore_snapshot(&mut self) {
        let snapshot = self.path("snapshot");
        self.machines
            .iter_mut()
            .for_each(|machine| machine.etcd.kill());
        for machine in &mut self.machines {
            fs::remove_dir_all(&machine.volume).unwrap();
            let mut restore = Command::new(tools::path("etcdutl"));
            restore.args(["snapshot", "restore", &snapshot]);
            for option in [
                "--name",
                "--data-dir",
                "--initial-cluster",
                "--initial-advertise-peer-urls",
            ] {
                restore.args([option, &machine.manifest[option]]);
            }
            run(&mut restore);
            machine.start_etcd();
        }
    }

    pub fn api_url(&self, path: &str) -> String {
        format!("https://127.0.0.1:{}/{path}", self.api_port)
    }
}

async fn status_of(request: reqwest::RequestBuilder) -> u16 {
    let response = request.bearer_auth(ADMIN_TOKEN).send().await;
    response.map_or(0, |response| response.status().as_u16())
}

/// For the message of a timeout.
fn last_lines(process: &Process) -> Vec<String> {
    let log = process.log();
    log.lines().rev().take(5).map(str::to_owned).collect()
}
