//! A real S3-compatible server: SeaweedFS.

use std::{fs, path::Path, process::Command};

use quorate_audit_verify::note::{SignedNote, SigningKey};
use quorate_model::ClusterSelector;
use quorate_object_storage::{Digest, SnapshotManifest, Storage, StorageSettings};
use quorate_test_base::{ports, process::Process, tools, wait};
use tempfile::TempDir;

use crate::console::client;

const BUCKET: &str = "backups";
/// Each part has a port for HTTP and one for gRPC.
const PARTS: [&str; 4] = ["master", "volume", "filer", "s3"];

/// Killed when dropped.
pub struct ObjectStorage {
    folder: TempDir,
    ports: Vec<u16>,
    pub process: Process,
}

impl ObjectStorage {
    /// Starts a server with an empty bucket.
    pub async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let identity = r#"{ "identities": [{ "name": "quorate", "actions": ["Admin"],
            "credentials": [{ "accessKey": "quorate", "secretKey": "only-for-tests" }] }] }"#;
        for (name, text) in [
            ("s3.json", identity),
            ("access-key", "quorate\n"),
            ("secret-key", "only-for-tests\n"),
        ] {
            fs::write(folder.path().join(name), text).unwrap();
        }
        fs::create_dir(folder.path().join("data")).unwrap();
        let mut storage = Self {
            ports: (0..8).map(|_| ports::reserve()).collect(),
            process: Process::new(&tools::path("weed"), folder.path().join("log")),
            folder,
        };
        storage.restart().await;
        storage
    }

    /// Kills the server, starts it with the same data, and waits until it works.
    pub async fn restart(&mut self) {
        self.process.kill();
        let mut arguments = ["-logtostderr=true", "server", "-filer", "-s3"]
            .map(str::to_owned)
            .to_vec();
        for option in [
            "ip=127.0.0.1",
            "ip.bind=127.0.0.1",
            // Room for 2 GB. The long kill loop stores half of that.
            "volume.max=32",
            "master.volumeSizeLimitMB=64",
            "metricsPort=0",
            "s3.port.iceberg=0",
        ] {
            arguments.push(format!("-{option}"));
        }
        for (name, ports) in PARTS.iter().zip(self.ports.chunks(2)) {
            arguments.push(format!("-{name}.port={}", ports[0]));
            arguments.push(format!("-{name}.port.grpc={}", ports[1]));
        }
        for (option, file) in [
            ("dir", "data"),
            ("s3.config", "s3.json"),
            ("s3.localSocket", "s3.sock"),
            ("filer.localSocket", "filer.sock"),
        ] {
            let file = self.folder.path().join(file);
            arguments.push(format!("-{option}={}", file.display()));
        }
        self.process.start(&arguments);
        let bucket = format!("http://127.0.0.1:{}/buckets/{BUCKET}/", self.ports[4]);
        wait::for_some("the bucket exists", 60, async || {
            let created = client().post(&bucket).send().await.ok()?;
            [201, 409]
                .contains(&created.status().as_u16())
                .then_some(())
        })
        .await;
        let bucket = format!("http://127.0.0.1:{}/{BUCKET}", self.ports[6]);
        wait::for_some("S3 checks credentials", 60, async || {
            let denied = client().get(&bucket).send().await.ok()?;
            (denied.status() == 403).then_some(())
        })
        .await;
    }

    /// Sends a signed request for a path below the bucket. Returns the response with its status in the last
    /// line.
    pub fn request(&self, method: &str, path: &str, body: &str) -> String {
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--noproxy",
            "*",
            "--write-out",
            "\n%{http_code}",
        ])
        .args(["--aws-sigv4", "aws:amz:us-east-1:s3"])
        .args(["--user", "quorate:only-for-tests"])
        .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
        .args(["--header", "content-type: application/xml"])
        .args(["--request", method, "--data-binary", body])
        .arg(format!("http://127.0.0.1:{}/{BUCKET}{path}", self.ports[6]));
        String::from_utf8(curl.output().unwrap().stdout).unwrap()
    }

    /// Its `[[storage]]` block, with the name `backups`.
    pub fn configuration(&self) -> String {
        let settings = self.settings();
        format!(
            "[[storage]]\nname = \"backups\"\nurl = \"{}\"\nendpoint = \"{}\"\n\
             access_key_file = {:?}\nsecret_key_file = {:?}\n",
            settings.url,
            settings.endpoint.unwrap(),
            settings.access_key_file.unwrap(),
            settings.secret_key_file.unwrap(),
        )
    }

    pub fn settings(&self) -> StorageSettings {
        let file = |name: &str| Some(self.folder.path().join(name));
        let endpoint = format!("http://127.0.0.1:{}", self.ports[6]);
        StorageSettings {
            name: "backups".to_owned(),
            url: format!("s3://{BUCKET}/quorate").parse().unwrap(),
            selector: ClusterSelector::all(),
            endpoint: Some(endpoint.parse().unwrap()),
            region: None,
            access_key_file: file("access-key"),
            secret_key_file: file("secret-key"),
            ca_file: None,
        }
    }
}

impl Drop for ObjectStorage {
    fn drop(&mut self) {
        self.process.kill();
        // It creates these sockets outside its folder.
        for (name, ports) in PARTS.iter().zip(self.ports.chunks(2)) {
            let _ = fs::remove_file(format!("/tmp/seaweedfs-{name}-grpc-{}.sock", ports[1]));
        }
    }
}

/// Writes a new identity of age to `file`, and returns its public key.
#[expect(deprecated, reason = "most users of age have X25519 keys")]
pub fn new_identity(file: &Path) -> String {
    use age::secrecy::ExposeSecret as _;

    let identity = age::x25519::Identity::generate();
    fs::write(file, identity.to_string().expose_secret()).unwrap();
    identity.to_public().to_string()
}

/// Stores `file` as a snapshot that a key of the tests has signed.
pub async fn store_snapshot(storage: &Storage, cluster: &str, id: &str, file: &Path) {
    let manifest = SnapshotManifest {
        id: id.to_owned(),
        cluster: cluster.to_owned(),
        origin: Default::default(),
        schedule: None,
        at: Default::default(),
        index: None,
        term: None,
        content: Digest::of_file(file).unwrap(),
        encrypted: None,
    };
    let key = SigningKey::of_seed("test", [1; 32]).unwrap();
    let sign = |text: &str| SignedNote::sign(text, &[key]).map_err(|error| error.to_string());
    storage.save_snapshot(file, &manifest, sign).await.unwrap();
}
