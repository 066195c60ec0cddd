//! Identifies a controller by its TLS certificate. OpenZiti writes the trust domain and the ID of a
//! controller into its certificates, as `spiffe://domain/controller/id`. No I/O.

use quorate_model::MemberId;

/// The identity in a certificate. The TLS library has already verified that it is trusted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    /// The network that the controller belongs to.
    pub domain: String,
    pub id: MemberId,
}

const SCHEME: &[u8] = b"spiffe://";
/// The DER tag of a URI in a certificate's subject alternative names. The length follows it.
const URI: u8 = 0x86;

impl Identity {
    /// The first controller URI in a certificate (DER). Listeners may also use certificates of
    /// other kinds, which have none.
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let starts = certificate
            .windows(SCHEME.len())
            .enumerate()
            .filter(|(_, window)| *window == SCHEME)
            .map(|(start, _)| start);
        starts
            .filter_map(|start| uri_at(certificate, start))
            .find_map(parse)
    }
}

/// The URI that begins at `start`, if the preceding bytes are its tag and length.
fn uri_at(certificate: &[u8], start: usize) -> Option<&str> {
    let [kind, length] = *certificate.get(start.checked_sub(2)?..start)? else {
        return None;
    };
    // Longer values have a different encoding of the length, but no ID is that long.
    if kind != URI || length >= 0x80 {
        return None;
    }
    let bytes = certificate.get(start..start + usize::from(length))?;
    std::str::from_utf8(bytes).ok()
}

fn parse(uri: &str) -> Option<Identity> {
    let (domain, path) = uri.strip_prefix("spiffe://")?.split_once('/')?;
    let id = path.strip_prefix("controller/")?;
    let plain = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_ascii_graphic());
    (plain(domain) && plain(id) && !id.contains('/')).then(|| Identity {
        domain: domain.to_owned(),
        id: MemberId::from(id),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn certificate(uri: &str) -> Vec<u8> {
        let length = u8::try_from(uri.len()).unwrap_or(0x7f);
        [&[0x30, 0x10, URI, length], uri.as_bytes(), &[0x04, 0x01]].concat()
    }

    #[test]
    fn reads_network_and_id_from_certificate() {
        let found = Identity::of(&certificate("spiffe://net-1/controller/ctrl2"));
        let expected = Identity {
            domain: "net-1".to_owned(),
            id: "ctrl2".into(),
        };
        assert_eq!(found, Some(expected));
    }

    #[test]
    fn ignores_other_names_in_certificate() {
        for uri in [
            "spiffe://net-1/identity/abc",
            "spiffe://net-1",
            "spiffe://net-1/controller/",
            "https://net-1/controller/ctrl2",
        ] {
            assert_eq!(Identity::of(&certificate(uri)), None, "{uri}");
        }
        let mut cut = certificate("spiffe://net-1/controller/ctrl2");
        cut.truncate(12);
        assert_eq!(Identity::of(&cut), None);
        assert_eq!(Identity::of(b"spiffe://net-1/controller/x"), None);
    }
}
