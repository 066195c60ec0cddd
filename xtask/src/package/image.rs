//! The container image in the OCI format: the program, the shared libraries and authorities of this
//! machine, and nothing else. There is no base image.

use std::path::Path;

use anyhow::Context as _;
use serde_json::{Value, json};

use super::{
    Archive, Compression, Contents, FONT_LICENSE, VERSION, architecture, gzip, read, sha256,
};
use crate::step;

/// The number that images without root commonly use. Kubernetes cannot check names.
const USER: u64 = 65532;
const DATA: &str = "/var/lib/quorate";
/// Certificate authorities, where TLS libraries on Debian look for them.
const AUTHORITIES: &str = "/etc/ssl/certs/ca-certificates.crt";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// # Errors
/// If a library or another file of this machine cannot be read.
pub fn build(contents: &Contents, compression: Compression) -> anyhow::Result<Vec<u8>> {
    let layer = layer(contents)?;
    let time = format!("--date=@{}", contents.time);
    let created = step::output_of("date", &["--utc", &time, "+%Y-%m-%dT%H:%M:%SZ"]);
    let created = created.context("`date` cannot format the time of the commit")?;
    let config = json!({
        "created": created,
        "architecture": architecture(),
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
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sha256(&layer))]},
        "history": [{"created": created, "created_by": "cargo xtask package"}],
    });

    let mut image = Archive::new(contents.time);
    let mut blob = |kind: &str, content: &[u8]| -> anyhow::Result<Value> {
        let sha256 = sha256(content);
        image.file(&format!("blobs/sha256/{sha256}"), 0o644, content)?;
        let digest = format!("sha256:{sha256}");
        Ok(json!({"mediaType": kind, "digest": digest, "size": content.len()}))
    };
    let layer = match compression {
        Compression::Gzip => blob(
            "application/vnd.oci.image.layer.v1.tar+gzip",
            &gzip(&layer)?,
        )?,
        Compression::None => blob("application/vnd.oci.image.layer.v1.tar", &layer)?,
    };
    let config = blob(
        "application/vnd.oci.image.config.v1+json",
        config.to_string().as_bytes(),
    )?;
    let manifest =
        json!({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [layer]});
    let mut manifest = blob(MANIFEST, manifest.to_string().as_bytes())?;
    manifest["annotations"] = json!({
        "org.opencontainers.image.ref.name": VERSION,
        "io.containerd.image.name": format!("docker.io/library/quorate:{VERSION}"),
    });
    let index = json!({"schemaVersion": 2, "manifests": [manifest]});
    image.file("index.json", 0o644, index.to_string().as_bytes())?;
    image.file("oci-layout", 0o644, br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    // `docker load` reads this file instead of the index.
    let path = |blob: &Value| {
        let digest = blob["digest"].as_str().unwrap_or_default();
        digest.replace("sha256:", "blobs/sha256/")
    };
    let docker = json!([{
        "Config": path(&config),
        "RepoTags": [format!("quorate:{VERSION}")],
        "Layers": [path(&layer)],
    }]);
    image.file("manifest.json", 0o644, docker.to_string().as_bytes())?;
    Ok(image.finish()?)
}

fn layer(contents: &Contents) -> anyhow::Result<Vec<u8>> {
    let mut layer = Archive::new(contents.time);
    layer.file("usr/bin/quorate", 0o755, &contents.program)?;
    for library in libraries(contents)? {
        let content = read(library.as_ref())?;
        layer.file(library.trim_start_matches('/'), 0o755, &content)?;
    }
    let authorities = read(AUTHORITIES.as_ref())?;
    layer.file(AUTHORITIES.trim_start_matches('/'), 0o644, &authorities)?;
    let packages = contents.libraries.split(", ");
    let packages = packages.filter_map(|package| package.split(' ').next());
    for package in packages.chain(["ca-certificates"]) {
        let license = format!("usr/share/doc/{package}/copyright");
        layer.file(&license, 0o644, &read(&Path::new("/").join(&license))?)?;
    }
    let passwd = format!("quorate:x:{USER}:{USER}:Quorate:{DATA}:/usr/sbin/nologin\n");
    layer.file("etc/passwd", 0o644, passwd.as_bytes())?;
    layer.file(
        "etc/group",
        0o644,
        format!("quorate:x:{USER}:\n").as_bytes(),
    )?;
    layer.file("etc/nsswitch.conf", 0o644, b"hosts: files dns\n")?;
    for (path, source) in [
        ("etc/quorate/quorate.toml", "packaging/quorate.toml"),
        ("usr/share/doc/quorate/LICENSE", "LICENSE"),
        ("usr/share/doc/quorate/OFL.txt", FONT_LICENSE),
    ] {
        layer.file(path, 0o644, &contents.source(source)?)?;
    }
    // A new volume takes over its owner.
    layer.folder(DATA.trim_start_matches('/'), 0o700, USER)?;
    Ok(layer.finish()?)
}

/// The shared libraries that the program loads, and the loader.
fn libraries(contents: &Contents) -> anyhow::Result<Vec<String>> {
    let program = contents.program_path.to_string_lossy();
    let listed = step::output_of("ldd", &[&program]).context("ldd cannot read the program")?;
    let paths = listed
        .split_whitespace()
        .filter(|word| word.starts_with('/'));
    Ok(paths.map(str::to_owned).collect())
}
