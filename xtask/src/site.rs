//! Builds the folder with all files that a browser downloads, with hashed names and compressed copies.
//!
//! The manifest `site.json` lists the files that a page loads first:
//! `{"js":…,"parts":…,"wasm":…,"css":…,"font":…}`, and in `part_files` those of each lazy part. A file with a
//! hash in its name never changes, so browsers can cache it without a time limit.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs,
    io::Write as _,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use flate2::{Compression, write::GzEncoder};
use sha2::{Digest as _, Sha256};

use crate::{
    bundle::{self, BuildProfile},
    node, step, style,
    workspace::Workspace,
};

/// Sources of the build process itself. A change in one of them makes an existing site outdated.
const BUILD_SOURCES: [&str; 5] = [
    include_str!("site.rs"),
    include_str!("bundle.rs"),
    include_str!("style.rs"),
    include_str!("node.rs"),
    include_str!("../Cargo.toml"),
];

/// The WOFF2 files in `style/fonts`. Pages preload the first; browsers load the other on demand.
const FONTS: [&str; 2] = ["inter-latin-wght-normal", "inter-latin-ext-wght-normal"];

/// `target/site`, or `target/site-dev` without optimisation.
pub fn folder(workspace: &Workspace, profile: BuildProfile) -> PathBuf {
    workspace.target().join(match profile {
        BuildProfile::Release => "site",
        BuildProfile::Development | BuildProfile::Test => "site-dev",
    })
}

/// Builds the site's [`folder`], unless it is already up to date.
///
/// # Errors
/// If the browser program does not compile or the folder cannot be written.
pub fn build(workspace: &Workspace, profile: BuildProfile) -> anyhow::Result<PathBuf> {
    let compiled = bundle::compile(workspace, profile)?;
    let wasm_opt = match profile {
        BuildProfile::Release => node::wasm_opt(workspace),
        BuildProfile::Development | BuildProfile::Test => None,
    };
    let mut sheet = style::join(&workspace.path("style"))?;
    let mut fonts = Vec::new();
    for stem in FONTS {
        let source = format!("{stem}.woff2");
        let content = fs::read(workspace.path("style/fonts").join(&source))?;
        let name = hashed_name(stem, "woff2", &content);
        // The style sheet then depends on the font's content, and so does the fingerprint below.
        sheet = sheet.replace(&source, &name);
        fonts.push((name, content));
    }
    let public_files = public_files(&workspace.path("public"))?;
    let site = folder(workspace, profile);
    let stamp = site.with_extension("built-from");
    let inputs = fingerprint(
        &fs::read(&compiled)?,
        &sheet,
        &public_files,
        profile,
        wasm_opt.is_some(),
    );
    if site.join("site.json").is_file()
        && fs::read_to_string(&stamp).is_ok_and(|built| built == inputs)
    {
        step::log("the site is up to date");
        return Ok(site);
    }
    // The stamp is written last, so that an interrupted build counts as outdated.
    remove_file_if_exists(&stamp)?;
    if site.exists() {
        fs::remove_dir_all(&site)?;
    }
    fs::create_dir_all(&site)?;
    let bundle = bundle::bind(workspace, &compiled, profile, wasm_opt.as_deref())?;
    step::log("writing and compressing the site");
    let writer = Writer {
        folder: &site,
        profile,
    };
    let named = hash_names(bundle.files);
    for (name, content) in named.values() {
        writer.write(name, content)?;
    }
    let name_of = |plain: &str| named.get(plain).map(|(name, _)| name.as_str());
    let css = writer.hashed("style", "css", sheet.as_bytes())?;
    for (name, content) in fonts.iter().chain(&public_files) {
        writer.write(name, content)?;
    }
    let mut part_files = bundle.part_files;
    // Pages request them in this order. The large ones then use the link while the many small ones wait for round trips.
    for files in part_files.values_mut() {
        files.sort_by_key(|file| Reverse(named.get(file).map(|(_, content)| content.len())));
    }
    for file in part_files.values_mut().flatten() {
        let hashed = name_of(file.as_str()).context("a file of a lazy part is missing")?;
        *file = hashed.to_owned();
    }
    let manifest = serde_json::json!({
        "js": name_of(bundle::SCRIPT),
        "wasm": name_of(bundle::WASM),
        "parts": name_of(bundle::PARTS),
        "part_files": part_files,
        "css": css,
        "font": fonts.first().map(|(name, _)| name),
    });
    fs::write(site.join("site.json"), format!("{manifest:#}\n"))?;
    fs::write(stamp, inputs)?;
    Ok(site)
}

/// Adds a hash to the names of files that refer to each other, and updates the references in the
/// scripts. All files get the same hash, because a file works only with the others of its build.
fn hash_names(files: Vec<(String, Vec<u8>)>) -> BTreeMap<String, (String, Vec<u8>)> {
    let mut hash = Sha256::new();
    for (name, content) in &files {
        hash.update(name);
        hash.update(Sha256::digest(content));
    }
    let hash = hex(&hash.finalize());
    let hashed = |name: &str| match name.rsplit_once('.') {
        Some((stem, extension)) => format!(
            "{}-{}.{extension}",
            stem.trim_end_matches("_bg"),
            &hash[..8]
        ),
        None => name.to_owned(),
    };
    let names: Vec<String> = files.iter().map(|(name, _)| name.clone()).collect();
    files
        .into_iter()
        .map(|(name, content)| {
            let content = if name.ends_with(".js") {
                let mut script = String::from_utf8_lossy(&content).into_owned();
                // Replace names only where a file is loaded. The program also uses them as plain text.
                for other in &names {
                    for loads in ["from ", "new URL("] {
                        for (quote, before) in [('"', "./"), ('\'', "")] {
                            let old = format!("{loads}{quote}{before}{other}{quote}");
                            let new = format!("{loads}{quote}./{}{quote}", hashed(other));
                            script = script.replace(&old, &new);
                        }
                    }
                }
                script.into_bytes()
            } else {
                content
            };
            let new = hashed(&name);
            (name, (new, content))
        })
        .collect()
}

/// Returns the files that a cluster page loads first, with their brotli-compressed sizes in bytes.
///
/// # Errors
/// If there is no site.
pub fn compressed_size(site: &Path) -> anyhow::Result<Vec<(String, u64)>> {
    let manifest: serde_json::Value = serde_json::from_slice(&fs::read(site.join("site.json"))?)?;
    ["js", "parts", "wasm", "css", "font"]
        .into_iter()
        .map(|key| manifest[key].as_str())
        .chain(["stream.js", "icon.svg"].map(Some))
        .map(|name| {
            let name = name.context("site.json names no such file")?;
            let compressed = site.join(format!("{name}.br"));
            let path = if compressed.is_file() {
                compressed
            } else {
                site.join(name)
            };
            Ok((name.to_owned(), fs::metadata(path)?.len()))
        })
        .collect()
}

struct Writer<'a> {
    folder: &'a Path,
    profile: BuildProfile,
}

impl Writer<'_> {
    /// Writes the file with a hash of its content in the name, and returns that name.
    fn hashed(&self, stem: &str, extension: &str, content: &[u8]) -> anyhow::Result<String> {
        let name = hashed_name(stem, extension, content);
        self.write(&name, content)?;
        Ok(name)
    }

    /// Writes the file and, if they are smaller, its compressed copies.
    fn write(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        fs::write(self.folder.join(name), content)?;
        let (quality, level) = match self.profile {
            BuildProfile::Release => (11, Compression::best()),
            BuildProfile::Development | BuildProfile::Test => (1, Compression::fast()),
        };
        let copies = [
            ("br", brotli(content, quality)?),
            ("gz", gzip(content, level)?),
        ];
        for (extension, compressed) in copies {
            if compressed.len() < content.len() {
                fs::write(self.folder.join(format!("{name}.{extension}")), compressed)?;
            }
        }
        Ok(())
    }
}

fn hashed_name(stem: &str, extension: &str, content: &[u8]) -> String {
    let hash = hex(&Sha256::digest(content));
    format!("{stem}-{}.{extension}", &hash[..8])
}

fn brotli(mut content: &[u8], quality: i32) -> anyhow::Result<Vec<u8>> {
    let parameters = brotli::enc::BrotliEncoderParams {
        quality,
        lgwin: 22,
        ..Default::default()
    };
    let mut out = Vec::new();
    brotli::BrotliCompress(&mut content, &mut out, &parameters)?;
    Ok(out)
}

fn gzip(content: &[u8], level: Compression) -> anyhow::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(content)?;
    Ok(encoder.finish()?)
}

/// The files of `public/` by name, without subfolders.
fn public_files(folder: &Path) -> anyhow::Result<Vec<(String, Vec<u8>)>> {
    let mut public_files = Vec::new();
    if folder.is_dir() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                let content = fs::read(entry.path())?;
                public_files.push((entry.file_name().to_string_lossy().into_owned(), content));
            }
        }
    }
    public_files.sort();
    Ok(public_files)
}

fn fingerprint(
    wasm: &[u8],
    sheet: &str,
    public_files: &[(String, Vec<u8>)],
    profile: BuildProfile,
    is_optimized: bool,
) -> String {
    let mut hash = Sha256::new();
    hash.update(format!("{profile:?} {is_optimized}\n"));
    for source in BUILD_SOURCES {
        hash.update(Sha256::digest(source));
    }
    hash.update(Sha256::digest(wasm));
    hash.update(Sha256::digest(sheet));
    for (name, content) in public_files {
        hash.update(name);
        hash.update(Sha256::digest(content));
    }
    hex(&hash.finalize())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn remove_file_if_exists(path: &Path) -> std::io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
