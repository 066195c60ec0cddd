//! The Debian package. Its unit, scripts and configuration are in `packaging/`.

use std::env;

use super::{Archive, Contents, gzip, libraries};

/// Where files are installed, their modes, and where they are in the repository.
const FILES: [(&str, u32, &str); 13] = [
    ("etc/quorate/quorate.toml", 0o640, "packaging/quorate.toml"),
    (
        "usr/lib/systemd/system/quorate.service",
        0o644,
        "packaging/quorate.service",
    ),
    (
        "usr/lib/systemd/system/quorate-restore-test@.service",
        0o644,
        "packaging/quorate-restore-test@.service",
    ),
    (
        "usr/lib/systemd/system/quorate-restore-test@.timer",
        0o644,
        "packaging/quorate-restore-test@.timer",
    ),
    (
        "usr/lib/sysusers.d/quorate.conf",
        0o644,
        "packaging/quorate.sysusers",
    ),
    (
        "usr/share/doc/quorate/copyright",
        0o644,
        "packaging/debian/copyright",
    ),
    (
        "usr/share/doc/quorate/examples/nginx.conf",
        0o644,
        "docs/proxies/nginx/plain.conf",
    ),
    (
        "usr/share/doc/quorate/examples/rolling-reboot.yml",
        0o644,
        "packaging/ansible/rolling-reboot.yml",
    ),
    (
        "usr/share/doc/quorate/examples/admission-configuration.yaml",
        0o644,
        "packaging/kubernetes/admission-configuration.yaml",
    ),
    (
        "usr/share/doc/quorate/examples/admission-kubeconfig.yaml",
        0o644,
        "packaging/kubernetes/admission-kubeconfig.yaml",
    ),
    (
        "usr/share/doc/quorate/examples/eviction-webhook.yaml",
        0o644,
        "packaging/kubernetes/eviction-webhook.yaml",
    ),
    (
        "usr/share/quorate/prometheus-alerts.yml",
        0o644,
        "packaging/prometheus-alerts.yml",
    ),
    (
        "usr/share/quorate/grafana-dashboard.json",
        0o644,
        "packaging/grafana-dashboard.json",
    ),
];

/// How the installed files are stored in the package.
#[derive(Clone, Copy)]
pub enum Compression {
    Gzip,
    None,
}

/// # Errors
/// If a file is missing, or gzip fails.
pub fn package(
    contents: &Contents,
    version: &str,
    compression: Compression,
) -> anyhow::Result<Vec<u8>> {
    let mut data = Archive::new(contents.time);
    // Also for tokens and keys. `postinst` gives it to the service's group.
    data.folder("etc/quorate", 0o750, 0)?;
    data.file("usr/bin/quorate", 0o755, &contents.program)?;
    for (path, mode, source) in FILES {
        data.file(path, mode, &contents.source(source)?)?;
    }
    data.file(
        "usr/share/doc/quorate/changelog.gz",
        0o644,
        &gzip(&contents.source("CHANGELOG.md")?)?,
    )?;
    data.files("usr/share/doc/quorate", contents.notices)?;
    data.files("usr", contents.generated)?;
    let data = data.finish()?;

    let mut control = Archive::new(contents.time);
    let fields = String::from_utf8(contents.source("packaging/debian/control")?)?
        .replace("@VERSION@", version)
        .replace("@MAINTAINER@", &maintainer())
        .replace("@ARCHITECTURE@", contents.architecture.debian)
        .replace("@SIZE@", &(data.len() / 1024).to_string())
        .replace(
            "@LIBRARIES@",
            &libraries::dependencies(contents.oldest_glibc),
        );
    control.file("control", 0o644, fields.as_bytes())?;
    control.file("conffiles", 0o644, b"/etc/quorate/quorate.toml\n")?;
    for script in ["postinst", "prerm", "postrm"] {
        let source = contents.source(&format!("packaging/debian/{script}"))?;
        control.file(script, 0o755, &source)?;
    }
    let (data_name, data) = match compression {
        Compression::Gzip => ("data.tar.gz", gzip(&data)?),
        Compression::None => ("data.tar", data),
    };
    Ok(ar(
        contents.time,
        [
            ("debian-binary", b"2.0\n"),
            ("control.tar.gz", &gzip(&control.finish()?)?),
            (data_name, &data),
        ],
    ))
}

/// Who builds the package, from the variables of Debian's own tools. Debian requires an address, and the
/// project has none.
fn maintainer() -> String {
    let variable = |name, default: &str| env::var(name).unwrap_or_else(|_| default.to_owned());
    let name = variable("DEBFULLNAME", "Quorate maintainers");
    format!(
        "{name} <{}>",
        variable("DEBEMAIL", "maintainers@quorate.example")
    )
}

/// A Debian package is an archive in the format of `ar`.
fn ar(time: u64, members: [(&str, &[u8]); 3]) -> Vec<u8> {
    let mut archive = b"!<arch>\n".to_vec();
    for (name, content) in members {
        let length = content.len();
        let header = format!(
            "{name:<16}{time:<12}{:<6}{:<6}{:<8}{length:<10}`\n",
            0, 0, 100_644
        );
        archive.extend(header.bytes());
        archive.extend(content);
        // Members begin at even positions.
        if length % 2 == 1 {
            archive.push(b'\n');
        }
    }
    archive
}
