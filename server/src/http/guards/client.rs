//! The real origin of a request that came through proxies.
//!
//! Each proxy appends the address of its own client to the right end of a list; anything further
//! left may be forged. So the list is read from the right, and only while each address belongs to a
//! trusted proxy. An invalid address ends the list. This says nothing about the identity of the
//! user.

use std::net::{IpAddr, SocketAddr};

use axum::http::HeaderMap;

use crate::identity::TrustedProxies;

const LIST: &str = "x-forwarded-for";
/// The RFC 7239 header, used only without the older one: a proxy that writes one of them passes the
/// other one on unchanged.
const STANDARD: &str = "forwarded";
/// No real request passes more proxies.
const MAX_HOPS: usize = 32;

/// The address where the request originated, in its shortest form and without a port; `None` if no
/// trusted proxy reports any other address than `peer`.
#[must_use]
pub fn address(headers: &HeaderMap, peer: &str, trusted: &TrustedProxies) -> Option<String> {
    let mut hops = hops(headers).into_iter().rev().take(MAX_HOPS);
    let mut known: Option<String> = None;
    while trusted.include(Some(known.as_deref().unwrap_or(peer))) {
        match hops.next().flatten() {
            Some(hop) => known = Some(hop.to_canonical().to_string()),
            None => break,
        }
    }
    known.filter(|known| known != peer)
}

/// From left to right; `None` for an invalid address.
fn hops(headers: &HeaderMap) -> Vec<Option<IpAddr>> {
    if headers.contains_key(LIST) {
        return pieces(headers, LIST, hop);
    }
    pieces(headers, STANDARD, |piece| {
        piece.split(';').find_map(|pair| {
            let (name, value) = pair.split_once('=')?;
            name.trim().eq_ignore_ascii_case("for").then_some(())?;
            hop(value.trim().trim_matches('"'))
        })
    })
}

/// Several header lines of the same name form one list.
fn pieces(
    headers: &HeaderMap,
    name: &str,
    read: impl Fn(&str) -> Option<IpAddr>,
) -> Vec<Option<IpAddr>> {
    let mut found = Vec::new();
    for value in headers.get_all(name) {
        match value.to_str() {
            Ok(text) => found.extend(text.split(',').map(&read)),
            Err(_) => found.push(None),
        }
    }
    found
}

/// An IPv4 or IPv6 address, with or without a port and brackets.
fn hop(text: &str) -> Option<IpAddr> {
    let text = text.trim();
    if let Ok(address) = text.parse::<IpAddr>() {
        return Some(address);
    }
    if let Ok(socket) = text.parse::<SocketAddr>() {
        return Some(socket.ip());
    }
    let inside = text.strip_prefix('[')?.strip_suffix(']')?;
    inside.parse().ok().map(IpAddr::V6)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const PROXY: &str = "10.0.0.1";

    fn read(peer: &str, lines: &[(&'static str, &str)]) -> Option<String> {
        let mut headers = HeaderMap::new();
        for (name, value) in lines {
            headers.append(*name, value.parse().unwrap());
        }
        let trusted = ["10.0.0.0/24", "2001:db8:0:1::/64", "unix"].map(str::to_owned);
        address(&headers, peer, &TrustedProxies::parse(&trusted).unwrap())
    }

    fn list(peer: &str, value: &str) -> Option<String> {
        read(peer, &[(LIST, value)])
    }

    #[test]
    fn ignores_addresses_forged_by_client() {
        assert_eq!(
            list(PROXY, "1.1.1.1, 203.0.113.9").as_deref(),
            Some("203.0.113.9")
        );
        assert_eq!(
            list(PROXY, "1.1.1.1, 203.0.113.9, 10.0.0.2").as_deref(),
            Some("203.0.113.9"),
            "over two proxies"
        );
        let lines = [(LIST, "1.1.1.1"), (LIST, "203.0.113.9")];
        assert_eq!(
            read(PROXY, &lines).as_deref(),
            Some("203.0.113.9"),
            "over two lines"
        );
    }

    #[test]
    fn ignores_header_from_untrusted_peer() {
        assert_eq!(list("203.0.113.9", "1.1.1.1"), None);
        assert_eq!(list("203.0.113.9", "1.1.1.1, 10.0.0.1"), None);
        assert_eq!(
            list("::ffff:10.0.0.1", "203.0.113.9").as_deref(),
            Some("203.0.113.9")
        );
        assert_eq!(list("unix", "203.0.113.9").as_deref(), Some("203.0.113.9"));
        assert_eq!(read(PROXY, &[]), None);
    }

    #[test]
    fn parses_every_address_format() {
        for (written, meant) in [
            ("203.0.113.9:4711", "203.0.113.9"),
            ("2001:db8::9", "2001:db8::9"),
            ("[2001:db8::9]", "2001:db8::9"),
            ("[2001:db8::9]:4711", "2001:db8::9"),
            ("2001:0DB8:0000::9", "2001:db8::9"),
            ("::ffff:203.0.113.9", "203.0.113.9"),
            ("[::ffff:203.0.113.9]:80", "203.0.113.9"),
            ("  203.0.113.9  ", "203.0.113.9"),
        ] {
            assert_eq!(list(PROXY, written).as_deref(), Some(meant), "{written}");
        }
        assert_eq!(
            list("2001:db8:0:1::7", "2001:db8:0:2::7, 2001:db8:0:1::8").as_deref(),
            Some("2001:db8:0:2::7")
        );
    }

    #[test]
    fn invalid_address_ends_the_list() {
        for garbage in [
            "",
            "unknown",
            "_hidden",
            "evil",
            "203.0.113",
            "203.0.113.9:x",
            "203.0.113.9:99999",
            "[203.0.113.9]",
            "[2001:db8::9",
            "fe80::1%eth0",
            "\"203.0.113.9\"",
            "203.0.113.9;10.0.0.2",
            "0x7f.1",
        ] {
            assert_eq!(list(PROXY, garbage), None, "{garbage:?}");
            let behind = format!("1.1.1.1, {garbage}, 10.0.0.2");
            assert_eq!(
                list(PROXY, &behind).as_deref(),
                Some("10.0.0.2"),
                "the last that is known: {garbage:?}"
            );
        }
        let mut headers = HeaderMap::new();
        let value = axum::http::HeaderValue::from_bytes(b"203.0.113.9, \xff").unwrap();
        headers.append(LIST, value);
        let trusted = TrustedProxies::parse(&[PROXY.to_owned()]).unwrap();
        assert_eq!(address(&headers, PROXY, &trusted), None);
    }

    #[test]
    fn forwarded_header_counts_without_older_one() {
        for (written, meant) in [
            ("for=203.0.113.9", Some("203.0.113.9")),
            (
                "for=1.1.1.1, For=203.0.113.9;proto=https",
                Some("203.0.113.9"),
            ),
            (
                "proto=https; for=\"[2001:db8::9]:4711\"; by=10.0.0.1",
                Some("2001:db8::9"),
            ),
            ("for=unknown", None),
            ("proto=https", None),
        ] {
            assert_eq!(
                read(PROXY, &[(STANDARD, written)]).as_deref(),
                meant,
                "{written}"
            );
        }
        let both = [(STANDARD, "for=1.1.1.1"), (LIST, "203.0.113.9")];
        assert_eq!(read(PROXY, &both).as_deref(), Some("203.0.113.9"));
        let both = [(STANDARD, "for=1.1.1.1"), (LIST, "unknown")];
        assert_eq!(read(PROXY, &both), None);
    }

    #[test]
    fn stops_after_maximum_number_of_proxies() {
        let long = vec!["10.0.0.2"; 5_000].join(",");
        let found = list(PROXY, &format!("203.0.113.9,{long}"));
        assert_eq!(found.as_deref(), Some("10.0.0.2"));
    }
}
