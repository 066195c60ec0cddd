//! Parsers of untrusted input, each as a function of bytes. Fuzzing calls them, and a test replays
//! its corpus. Each returns whether it could parse the input. None may panic; the functions assert
//! what must be true for any input.

use std::io::{Cursor, Write as _};

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use flate2::{Compression, write::GzEncoder};
use quorate_control::RoleMapping;
use quorate_model::Secret;
use sha2::{Digest as _, Sha256};

use crate::{
    configuration::Configuration,
    http::guards::client,
    identity::{
        AssertionSource, HeaderNames, Identity, PeerCredentials, Preset, SignOnProxy,
        TrustedHeaders, TrustedProxies, claims_identity, fuzzing,
    },
};

/// The address of all requests.
const PEER: &str = "10.0.0.1";
const SECRET: &str = "rehearsed";

/// One parser per folder of the corpus.
pub type FuzzedParser = fn(&[u8]) -> bool;

/// All parsers, by the name of their folder.
pub const READERS: [(&str, FuzzedParser); 8] = [
    ("agent_answer", agent_answer),
    ("assertion", assertion),
    ("bundle", bundle),
    ("configuration", configuration),
    ("forwarded", forwarded),
    ("passkey", passkey),
    ("snapshot", snapshot),
    ("trusted_header", trusted_header),
];

/// A proxy's signed assertion, with every preset; checks everything except the signature.
pub fn assertion(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return fuzzing::keys(bytes);
    };
    let read = Preset::ALL
        .into_iter()
        .filter(|preset| fuzzing::assertion(text, *preset));
    read.count() > 0 || fuzzing::keys(bytes)
}

/// Lines of `name: value`, with or without the secret of a trusted proxy.
pub fn trusted_header(bytes: &[u8]) -> bool {
    let mut headers = headers(bytes);
    let trusted = TrustedHeaders {
        names: HeaderNames {
            user: "remote-user".to_owned(),
            name: Some("remote-name".to_owned()),
            email: Some("remote-email".to_owned()),
            groups: Some("remote-groups".to_owned()),
            groups_separator: ",".to_owned(),
        },
        peers: Some(peers()),
        certificate_names: Vec::new(),
        users: Vec::new(),
        secret: Some(("x-proxy-secret".to_owned(), Secret::new(SECRET))),
    };
    let user_headers = headers.get_all("remote-user").iter().count();
    let identity = Identity::Proxied(Box::new(SignOnProxy {
        assertion_source: AssertionSource::Headers(trusted),
        rules: RoleMapping::default(),
        sign_out: None,
    }));
    let presented = identity.take(&mut headers, PeerCredentials::Nothing);
    let left = headers.keys().find(|name| claims_identity(name.as_str()));
    assert!(left.is_none(), "{left:?} reaches what is behind");
    let Some(AssertionSource::Headers(trusted)) =
        identity.proxied().map(|proxied| &proxied.assertion_source)
    else {
        return false;
    };
    let untrusted = trusted.known(&presented, Some("203.0.113.9"));
    assert!(!matches!(untrusted, Ok(Some(_))), "anybody is believed");
    let Ok(Some(known)) = trusted.known(&presented, Some(PEER)) else {
        return false;
    };
    assert_eq!(user_headers, 1, "one of several names was chosen");
    fuzzing::check_user(&known);
    true
}

/// Lines of `name: value` that contain the origin of a request.
pub fn forwarded(bytes: &[u8]) -> bool {
    let headers = headers(bytes);
    let untrusted = client::address(&headers, "203.0.113.9", &peers());
    assert_eq!(untrusted, None, "anybody is believed");
    let Some(address) = client::address(&headers, PEER, &peers()) else {
        return false;
    };
    let read: Result<std::net::IpAddr, _> = address.parse();
    let shortest = read.map(|address| address.to_string());
    assert_eq!(shortest.as_deref(), Ok(address.as_str()));
    true
}

/// The configuration file.
pub fn configuration(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return false;
    };
    match Configuration::parse(text, []) {
        Ok(_) => true,
        Err(error) => {
            assert!(!error.messages.is_empty(), "refused without a reason");
            false
        }
    }
}

/// An exported part of the audit log.
pub fn bundle(bytes: &[u8]) -> bool {
    let known = quorate_audit_verify::verify::TrustedInputs::default();
    let Ok(report) = quorate_audit_verify::verify::bundle(Cursor::new(bytes), known) else {
        return false;
    };
    assert_eq!(report.holds(), report.faults().is_empty());
    assert!(!report.to_string().is_empty());
    report.holds()
}

/// A snapshot of any backend. Also tries it with the digest of etcd and as a gzip stream, because a fuzzer does
/// not get past their checksums.
pub fn snapshot(bytes: &[u8]) -> bool {
    let mut with_digest = bytes.to_vec();
    with_digest.extend(Sha256::digest(bytes));
    let mut gzip = GzEncoder::new(Vec::new(), Compression::none());
    let compressed = gzip.write_all(bytes).and_then(|()| gzip.finish());
    let files = [bytes.to_vec(), with_digest, compressed.unwrap_or_default()];
    let verify = |file: Vec<u8>| quorate_drivers::snapshot::verify_seekable(Cursor::new(file));
    files.map(verify).iter().any(Result::is_ok)
}

/// The response of a browser and its passkey, for a registration or a sign-in.
pub fn passkey(bytes: &[u8]) -> bool {
    quorate_control::step_up::fuzzing::is_accepted(bytes)
}

/// An agent's identity on the first line, and its view of the group on the others.
pub fn agent_answer(bytes: &[u8]) -> bool {
    let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
    let identity = parts.next().unwrap_or_default();
    let view = parts.next().unwrap_or_default();
    quorate_drivers::agent::fuzzing::evaluate(identity, view)
}

fn peers() -> TrustedProxies {
    TrustedProxies::parse(&["10.0.0.0/24".to_owned(), "2001:db8:0:1::/64".to_owned()])
        .unwrap_or_else(|message| {
            // Both are valid networks.
            unreachable!("{message}")
        })
}

fn headers(bytes: &[u8]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for line in bytes.split(|byte| *byte == b'\n').take(64) {
        let mut parts = line.splitn(2, |byte| *byte == b':');
        let (Some(name), Some(value)) = (parts.next(), parts.next()) else {
            continue;
        };
        let value = HeaderValue::from_bytes(value.trim_ascii());
        if let (Ok(name), Ok(value)) = (HeaderName::from_bytes(name), value) {
            headers.append(name, value);
        }
    }
    headers
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{collections::BTreeSet, fs, path::Path};

    use super::*;

    #[test]
    fn fuzzing_corpus_causes_no_panic() {
        let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/corpus");
        let folders: BTreeSet<String> = fs::read_dir(&corpus)
            .unwrap()
            .map(|folder| folder.unwrap().file_name().into_string().unwrap())
            .collect();
        let names: BTreeSet<String> = READERS.map(|(name, _)| name.to_owned()).into();
        assert_eq!(folders, names, "a reader for each folder, and the reverse");
        for (name, read) in READERS {
            let mut readable = 0;
            let mut refused = 0;
            for file in fs::read_dir(corpus.join(name)).unwrap() {
                if read(&fs::read(file.unwrap().path()).unwrap()) {
                    readable += 1
                } else {
                    refused += 1
                }
            }
            assert!(readable > 0, "{name}: nothing in its corpus can be read");
            assert!(refused > 0, "{name}: nothing in its corpus is refused");
        }
    }

    #[test]
    fn every_parser_has_a_fuzz_target() {
        let targets = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/fuzz_targets");
        let mut found: Vec<String> = fs::read_dir(targets)
            .unwrap()
            .map(|file| file.unwrap().path().file_stem().unwrap().to_owned())
            .map(|stem| stem.into_string().unwrap())
            .collect();
        found.sort();
        assert_eq!(found, READERS.map(|(name, _)| name.to_owned()));
    }
}
