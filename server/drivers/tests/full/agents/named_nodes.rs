//! Nodes of the Go example for hashicorp/raft that know each other by host name and whose agents use
//! TLS. A node can come back at another IP address, like a container.

use std::{
    collections::BTreeMap,
    fs,
    io::{BufRead, BufReader},
    net::Ipv4Addr,
    path::PathBuf,
    process::{Child, ChildStdin, Command, Stdio},
    time::Duration,
};

use quorate_drivers::ConnectionSettings;
use quorate_model::{Kind, Secret};
use quorate_test_base::tools;
use quorate_test_support::dns::Dns;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use tempfile::TempDir;

const TOKEN: &str = "a-token-for-tests";
const PORT: u16 = 27000;
pub const NAMES: [&str; 3] = ["a", "b", "c"];

/// Mounts the file `$0` as the hosts file of the program in the other arguments.
const WITH_HOSTS: &str = r#"mount --bind "$0" /etc/hosts && exec "$@""#;

struct Node {
    child: Child,
    /// The node stops when this closes.
    stdin: Option<ChildStdin>,
}

pub struct NamedNodes {
    pub dir: TempDir,
    program: PathBuf,
    authority: String,
    issuer: Issuer<'static, KeyPair>,
    dns: Dns,
    addresses: BTreeMap<&'static str, Ipv4Addr>,
    running: BTreeMap<&'static str, Node>,
}

impl NamedNodes {
    /// Starts the node a as a cluster of one, and the others outside of it.
    pub async fn start(certificate_lifetime: Duration) -> Self {
        let allowed = Command::new("unshare")
            .args(["--map-root-user", "--mount", "true"])
            .status();
        assert!(
            allowed.is_ok_and(|status| status.success()),
            "this test needs `unshare` with user and mount namespaces"
        );
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let authority = params.self_signed(&key).unwrap().pem();
        let dir = TempDir::new().unwrap();
        fs::write(dir.path().join("token"), TOKEN).unwrap();
        fs::write(dir.path().join("authority"), &authority).unwrap();
        let mut nodes = Self {
            dir,
            program: tools::path("hashicorp-raft-node"),
            authority,
            issuer: Issuer::new(params, key),
            dns: Dns::start().await,
            addresses: BTreeMap::new(),
            running: BTreeMap::new(),
        };
        nodes.install_certificate(certificate_lifetime);
        for name in NAMES {
            nodes.assign_address(name);
        }
        for name in NAMES {
            nodes.run(name);
        }
        nodes
    }

    /// The agent of a node.
    pub fn origin(name: &str) -> String {
        format!("https://{}:{}", host(name), PORT + 1)
    }

    pub fn connection(&self) -> ConnectionSettings {
        let seeds = NAMES.map(Self::origin).to_vec();
        let mut connection = ConnectionSettings {
            token: Some(Secret::new(TOKEN)),
            ca_pem: Some(self.authority.clone().into_bytes().into()),
            change_timeout: Duration::from_secs(10),
            ..ConnectionSettings::new("named", Kind::Agent, seeds)
        };
        connection.lookups.resolver = Some(self.dns.address);
        connection
    }

    /// Writes a certificate for all nodes. They read it for each new connection.
    pub fn install_certificate(&self, lifetime: Duration) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(NAMES.map(host).to_vec()).unwrap();
        params.not_after = time::OffsetDateTime::now_utc() + lifetime;
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        // One file for both, because a node may read it at any moment.
        let new = self.path("certificate.new");
        fs::write(&new, certificate.pem() + &key.serialize_pem()).unwrap();
        fs::rename(&new, self.path("certificate")).unwrap();
    }

    /// Stops a node and starts it at another IP address, with its name and data.
    pub fn move_to_new_address(&mut self, name: &'static str) {
        self.running.remove(name).expect("it runs");
        self.assign_address(name);
        self.run(name);
    }

    /// Points the name of a node to an address where nothing listens.
    pub fn make_unreachable(&self, name: &str) {
        self.dns
            .host_at(&format!("{}.", host(name)), Ipv4Addr::new(127, 99, 99, 99));
    }

    pub fn make_reachable(&self, name: &str) {
        self.dns
            .host_at(&format!("{}.", host(name)), self.addresses[name]);
    }

    /// A client certificate and its key.
    pub fn client_certificate(&self, lifetime: Duration) -> Secret {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec!["quorate".to_owned()]).unwrap();
        params.not_after = time::OffsetDateTime::now_utc() + lifetime;
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        Secret::new(certificate.pem() + &key.serialize_pem())
    }

    /// Gives a node an address that it did not have before.
    fn assign_address(&mut self, name: &'static str) {
        let pid = std::process::id().to_be_bytes();
        let last = self
            .addresses
            .values()
            .map(|address| address.octets()[3])
            .max();
        let address = Ipv4Addr::new(127, 100 + pid[2] % 100, pid[3], last.unwrap_or(0) + 1);
        self.addresses.insert(name, address);
        self.dns.host_at(&format!("{}.", host(name)), address);
        let lines = self.addresses.iter();
        let lines: String = lines
            .map(|(name, address)| format!("{address} {}\n", host(name)))
            .collect();
        // The mounted file keeps its inode.
        fs::write(self.path("hosts"), format!("127.0.0.1 localhost\n{lines}")).unwrap();
    }

    fn run(&mut self, name: &'static str) {
        let mut command = Command::new("unshare");
        command
            .args(["--map-root-user", "--mount", "sh", "-c", WITH_HOSTS])
            .arg(self.path("hosts"))
            .arg(&self.program)
            .args(["serve", "-with-parent", "-timeout", "500ms", "-id", name])
            .args(["-raft", &format!("{}:{PORT}", host(name))])
            .arg("-dir")
            .arg(self.path(name))
            .arg("-token-file")
            .arg(self.path("token"))
            .arg("-cert")
            .arg(self.path("certificate"))
            .arg("-key")
            .arg(self.path("certificate"))
            .env("SSL_CERT_FILE", self.path("authority"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        if name == NAMES[0] {
            command.arg("-bootstrap");
        }
        let mut child = command.spawn().unwrap();
        let mut line = String::new();
        let out = child.stdout.take().unwrap();
        BufReader::new(out).read_line(&mut line).unwrap();
        assert!(line.contains("https://"), "{name} did not start: {line}");
        let stdin = child.stdin.take();
        self.running.insert(name, Node { child, stdin });
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        drop(self.stdin.take());
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn host(name: &str) -> String {
    format!("{name}.quorate.test")
}
