//! The browser's files, embedded in the program: scripts, wasm, styles, icons.
//!
//! A file with a hash in its name never changes and can be cached forever. Browsers revalidate any
//! other file with its ETag.

use std::{
    collections::BTreeMap,
    io::Read as _,
    sync::{LazyLock, OnceLock},
};

use axum::{
    body::Body,
    extract::Path,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use flate2::read::GzDecoder;
use quorate_app::assets::Assets;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::http::guards::{headers::WORKER_POLICY, problems::HttpError};

/// A worker does not inherit the policy of its page.
const WORKER: &str = "stream.js";

pub struct Asset {
    pub name: &'static str,
    pub content: AssetContent,
}

/// Where compression helps, only the compressed versions are embedded. This makes the program smaller.
pub enum AssetContent {
    Plain(&'static [u8]),
    Compressed {
        brotli: &'static [u8],
        gzip: &'static [u8],
    },
}

mod table {
    use super::Asset;

    include!(concat!(env!("OUT_DIR"), "/site.rs"));
}

/// The paths of the files that every page loads; the defaults if this build has no site.
#[must_use]
pub fn names() -> Assets {
    let manifest: Value = serde_json::from_str(table::MANIFEST).unwrap_or_default();
    let path = |key: &str, default: String| {
        manifest
            .get(key)
            .and_then(Value::as_str)
            .map_or(default, |name| format!("/assets/{name}"))
    };
    let mut parts: BTreeMap<String, Vec<String>> =
        serde_json::from_value(manifest["part_files"].clone()).unwrap_or_default();
    for file in parts.values_mut().flatten() {
        file.insert_str(0, "/assets/");
    }
    let style = table::FILES
        .iter()
        .find(|file| manifest["css"] == file.name);
    let style_text = style.map(content).unwrap_or_default();
    let default = Assets::default();
    Assets {
        style: path("css", default.style),
        style_text: String::from_utf8_lossy(&style_text).into(),
        font: path("font", default.font),
        script: path("js", default.script),
        part_loader: path("parts", default.part_loader),
        wasm: path("wasm", default.wasm),
        parts,
        ..default
    }
}

/// Whether this build has a site. Without one (a plain `cargo build`), pages have no scripts.
#[must_use]
pub fn is_built_in() -> bool {
    !table::FILES.is_empty()
}

/// `GET /assets/{name}`.
pub async fn serve(Path(name): Path<String>, headers: HeaderMap) -> Response {
    match table::FILES.iter().position(|file| file.name == name) {
        Some(index) => answer(index, &headers),
        None => HttpError::not_found().into_response(),
    }
}

fn answer(index: usize, headers: &HeaderMap) -> Response {
    let Some(file) = table::FILES.get(index) else {
        return HttpError::not_found().into_response();
    };
    let (body, encoding) = choose(index, file, headers);
    let etag = format!(
        "\"{}{}\"",
        tag(index),
        encoding.map_or("", |encoding| encoding.mark)
    );
    let known = headers
        .get_all(header::IF_NONE_MATCH)
        .iter()
        .filter_map(|tags| tags.to_str().ok())
        .any(|tags| {
            tags.split(',')
                .any(|tag| tag.trim().trim_start_matches("W/") == etag)
        });
    let mut response = if known {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        Response::new(Body::from(body))
    };
    let cache = if is_hashed(file.name) {
        "public, max-age=31536000, immutable"
    } else {
        "public, max-age=300, must-revalidate"
    };
    let headers = response.headers_mut();
    headers.insert(
        header::CONTENT_TYPE,
        HeaderValue::from_static(kind(file.name)),
    );
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static(cache));
    headers.append(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    if file.name == WORKER {
        let policy = HeaderValue::from_static(WORKER_POLICY);
        headers.insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    if let Some(encoding) = encoding {
        headers.insert(
            header::CONTENT_ENCODING,
            HeaderValue::from_static(encoding.name),
        );
    }
    if let Ok(etag) = HeaderValue::from_str(&etag) {
        headers.insert(header::ETAG, etag);
    }
    response
}

#[derive(Clone, Copy)]
struct Encoding {
    name: &'static str,
    mark: &'static str,
}

fn choose(index: usize, file: &Asset, headers: &HeaderMap) -> (Bytes, Option<Encoding>) {
    let accepted: Vec<&str> = headers
        .get_all(header::ACCEPT_ENCODING)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .map(str::trim)
        .collect();
    let accepts = |name: &str| accepted.iter().any(|item| takes(item, name));
    match file.content {
        AssetContent::Plain(body) => (Bytes::from_static(body), None),
        AssetContent::Compressed { brotli, .. } if accepts("br") => (
            Bytes::from_static(brotli),
            Some(Encoding {
                name: "br",
                mark: "-br",
            }),
        ),
        AssetContent::Compressed { gzip, .. } if accepts("gzip") => (
            Bytes::from_static(gzip),
            Some(Encoding {
                name: "gzip",
                mark: "-gz",
            }),
        ),
        AssetContent::Compressed { .. } => (decompressed(index), None),
    }
}

/// For the few clients that accept no compression. The files are decompressed once, not for each request.
fn decompressed(index: usize) -> Bytes {
    static FILES: LazyLock<Vec<Bytes>> =
        LazyLock::new(|| table::FILES.iter().map(content).collect());
    FILES.get(index).cloned().unwrap_or_default()
}

fn content(file: &Asset) -> Bytes {
    match file.content {
        AssetContent::Plain(content) => Bytes::from_static(content),
        AssetContent::Compressed { gzip, .. } => {
            let mut content = Vec::new();
            // The file is part of this program, so it is not damaged.
            let _ = GzDecoder::new(gzip).read_to_end(&mut content);
            content.into()
        }
    }
}

/// Whether one item of `Accept-Encoding` (`br`, `gzip;q=0.5`) accepts the encoding `name`.
fn takes(item: &str, name: &str) -> bool {
    let mut parts = item.split(';').map(str::trim);
    let named = parts
        .next()
        .is_some_and(|encoding| encoding.eq_ignore_ascii_case(name));
    let refused = parts.any(|part| {
        part.strip_prefix("q=")
            .is_some_and(|weight| weight.trim_matches(['0', '.']).is_empty())
    });
    named && !refused
}

fn tag(index: usize) -> &'static str {
    static TAGS: OnceLock<Vec<String>> = OnceLock::new();
    let tags = TAGS.get_or_init(|| {
        let tag = |file: &Asset| match file.content {
            AssetContent::Plain(bytes) | AssetContent::Compressed { gzip: bytes, .. } => {
                format!("{:.16x}", Sha256::digest(bytes))
            }
        };
        table::FILES.iter().map(tag).collect()
    });
    tags.get(index).map_or("", String::as_str)
}

/// `quorate-1f2e3d4c.wasm`: eight hex digits before the extension.
fn is_hashed(name: &str) -> bool {
    let stem = name.split_once('.').map_or(name, |(stem, _)| stem);
    stem.rsplit_once('-').is_some_and(|(_, hash)| {
        hash.len() >= 8 && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

fn kind(name: &str) -> &'static str {
    match name.rsplit_once('.').map_or("", |(_, extension)| extension) {
        "js" => "text/javascript; charset=utf-8",
        "wasm" => "application/wasm",
        "css" => "text/css; charset=utf-8",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "ico" => "image/x-icon",
        "webmanifest" => "application/manifest+json",
        "json" => "application/json",
        "woff2" => "font/woff2",
        "txt" => "text/plain; charset=utf-8",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hashed_names_are_cached_forever() {
        assert!(is_hashed("quorate-0123abcd.wasm"));
        assert!(!is_hashed("icon.svg"));
        assert!(!is_hashed("icon-192.png"));
    }

    #[test]
    fn encoding_with_weight_zero_is_refused() {
        assert!(takes("br", "br"));
        assert!(takes("gzip;q=0.5", "gzip"));
        assert!(!takes("br;q=0", "br"));
        assert!(!takes("br; q=0.000", "br"));
        assert!(!takes("gzip", "br"));
    }
}
