//! The container image in the OCI format: the program, Debian's shared libraries and
//! authorities, and nothing else. There is no base image.

use std::{fs, path::Path};

use anyhow::Context as _;
use serde_json::{Value, json};

use super::{Archive, Compression, Contents, VERSION, gzip, libraries, read, sha256};
use crate::step;

/// The number that images without root commonly use. Kubernetes cannot check names.
const USER: u64 = 65532;
const DATA: &str = "/var/lib/quorate";
/// Certificate authorities, where TLS libraries on Debian look for them.
const AUTHORITIES: &str = "/etc/ssl/certs/ca-certificates.crt";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const INDEX: &str = "application/vnd.oci.image.index.v1+json";
/// The notice of the authorities, and the licenses to which Debian's notices refer.
const LICENSES: [&str; 5] = [
    "usr/share/doc/ca-certificates/copyright",
    "usr/share/common-licenses/GPL-2",
    "usr/share/common-licenses/GPL-3",
    "usr/share/common-licenses/LGPL-2.1",
    "usr/share/common-licenses/MPL-2.0",
];

/// One image with a variant for each architecture.
///
/// # Errors
/// If a library or another file of this machine cannot be read.
pub fn build(variants: &[Contents], compression: Compression) -> anyhow::Result<Vec<u8>> {
    let first = variants.first().context("the image has no program")?;
    let mut image = Archive::new(first.time);
    let mut blob = |kind: &str, content: &[u8]| -> anyhow::Result<Value> {
        let sha256 = sha256(content);
        image.file(&format!("blobs/sha256/{sha256}"), 0o644, content)?;
        let digest = format!("sha256:{sha256}");
        Ok(json!({"mediaType": kind, "digest": digest, "size": content.len()}))
    };
    let path = |blob: &Value| {
        let digest = blob["digest"].as_str().unwrap_or_default();
        digest.replace("sha256:", "blobs/sha256/")
    };
    let (mut manifests, mut docker) = (Vec::new(), Vec::new());
    for contents in variants {
        let architecture = contents.architecture.debian;
        let layer = layer(contents)?;
        let config = blob(
            "application/vnd.oci.image.config.v1+json",
            config(contents, &layer)?.to_string().as_bytes(),
        )?;
        let layer = match compression {
            Compression::Gzip => blob(
                "application/vnd.oci.image.layer.v1.tar+gzip",
                &gzip(&layer)?,
            )?,
            Compression::None => blob("application/vnd.oci.image.layer.v1.tar", &layer)?,
        };
        // Docker's older store has one architecture for each tag.
        let tag = if docker.is_empty() {
            format!("quorate:{VERSION}")
        } else {
            format!("quorate:{VERSION}-{architecture}")
        };
        docker.push(json!({"Config": path(&config), "RepoTags": [tag], "Layers": [path(&layer)]}));
        let manifest =
            json!({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [layer]});
        let mut manifest = blob(MANIFEST, manifest.to_string().as_bytes())?;
        manifest["platform"] = json!({"architecture": architecture, "os": "linux"});
        manifests.push(manifest);
    }
    let index = json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": manifests});
    let mut index = blob(INDEX, index.to_string().as_bytes())?;
    index["annotations"] = json!({
        "org.opencontainers.image.ref.name": VERSION,
        "io.containerd.image.name": format!("docker.io/library/quorate:{VERSION}"),
    });
    let names = json!({"schemaVersion": 2, "manifests": [index]});
    image.file("index.json", 0o644, names.to_string().as_bytes())?;
    image.file("oci-layout", 0o644, br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    // `docker load` reads this file instead of the index.
    image.file("manifest.json", 0o644, &serde_json::to_vec(&docker)?)?;
    Ok(image.finish()?)
}

fn config(contents: &Contents, layer: &[u8]) -> anyhow::Result<Value> {
    let time = format!("--date=@{}", contents.time);
    let created = step::output_of("date", &["--utc", &time, "+%Y-%m-%dT%H:%M:%SZ"]);
    let created = created.context("`date` cannot format the time of the commit")?;
    Ok(json!({
        "created": created,
        "architecture": contents.architecture.debian,
        "os": "linux",
        "config": {
            "User": format!("{USER}:{USER}"),
            "Entrypoint": ["/usr/bin/quorate"],
            "Cmd": ["serve"],
            // Ports of a container can only be published if the program listens on all addresses.
            "Env": ["PATH=/usr/bin", "QUORATE_SERVER__LISTEN=0.0.0.0:7878"],
            "ExposedPorts": {"7878/tcp": {}},
            "WorkingDir": DATA,
            "Volumes": {DATA: {}},
            "Labels": {
                "org.opencontainers.image.title": "Quorate",
                "org.opencontainers.image.description": "Admin console for Raft clusters",
                "org.opencontainers.image.source": "https://unpublished.invalid/quorate",
                "org.opencontainers.image.version": VERSION,
                "org.opencontainers.image.licenses": "Apache-2.0",
            },
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sha256(layer))]},
        "history": [{"created": created, "created_by": "cargo xtask package"}],
    }))
}

fn layer(contents: &Contents) -> anyhow::Result<Vec<u8>> {
    let mut layer = Archive::new(contents.time);
    layer.file("usr/bin/quorate", 0o755, &contents.program)?;
    for (path, content) in libraries::files(contents.workspace, contents.architecture)? {
        let mode = if path.starts_with("lib") {
            0o755
        } else {
            0o644
        };
        layer.file(&path, mode, &content)?;
    }
    layer.file(
        AUTHORITIES.trim_start_matches('/'),
        0o644,
        &public_authorities()?,
    )?;
    for path in LICENSES {
        layer.file(path, 0o644, &read(&Path::new("/").join(path))?)?;
    }
    layer.files("usr/share/doc/quorate", contents.notices)?;
    let passwd = format!("quorate:x:{USER}:{USER}:Quorate:{DATA}:/usr/sbin/nologin\n");
    layer.file("etc/passwd", 0o644, passwd.as_bytes())?;
    layer.file(
        "etc/group",
        0o644,
        format!("quorate:x:{USER}:\n").as_bytes(),
    )?;
    layer.file("etc/nsswitch.conf", 0o644, b"hosts: files dns\n")?;
    let configuration = contents.source("packaging/quorate.toml")?;
    layer.file("etc/quorate/quorate.toml", 0o644, &configuration)?;
    // A new volume takes over its owner.
    layer.folder(DATA.trim_start_matches('/'), 0o700, USER)?;
    Ok(layer.finish()?)
}

/// Not this machine's own [`AUTHORITIES`]: every user of the image would trust its private ones.
fn public_authorities() -> anyhow::Result<Vec<u8>> {
    const FOLDER: &str = "/usr/share/ca-certificates/mozilla";
    let mut certificates = Vec::new();
    for entry in fs::read_dir(FOLDER).with_context(|| format!("cannot read {FOLDER}"))? {
        certificates.push(read(&entry?.path())?);
    }
    certificates.sort();
    Ok(certificates.join(&b'\n'))
}
