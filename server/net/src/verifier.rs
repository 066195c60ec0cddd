//! Decides whether a server's certificate is trusted.

use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
    server::ParsedCertificate,
};
use sha2::{Digest as _, Sha256};
use x509_parser::{certificate::X509Certificate, prelude::FromDer as _, time::ASN1Time};

use crate::{PROVIDER, TlsError};

/// `None` on a machine without any authorities, where plain HTTP and own authorities must still work.
static SYSTEM: LazyLock<Option<rustls_platform_verifier::Verifier>> =
    LazyLock::new(|| rustls_platform_verifier::Verifier::new(Arc::clone(&PROVIDER)).ok());

/// Whether a handshake has failed because the server's certificate is older than X.509 version 3. No setting helps,
/// because rustls cannot read its key. rustls has no variant for this cause, so only the text shows it.
#[must_use]
pub fn is_version_1_certificate(error: &dyn std::fmt::Display) -> bool {
    error.to_string().contains("UnsupportedCertVersion")
}

/// The certificates of one `ca_file`.
#[derive(Debug)]
pub(crate) struct Authorities {
    anchors: RootCertStore,
    /// The SHA-256 of each certificate.
    digests: Vec<[u8; 32]>,
}

impl Authorities {
    /// Thousands of clusters may name the same bundle, so they share it.
    pub fn shared(pem: &[u8]) -> Result<Arc<Self>, TlsError> {
        static IN_USE: Mutex<BTreeMap<[u8; 32], Weak<Authorities>>> = Mutex::new(BTreeMap::new());
        let digest = Sha256::digest(pem).into();
        let mut in_use = IN_USE.lock();
        if let Some(shared) = in_use.get(&digest).and_then(Weak::upgrade) {
            return Ok(shared);
        }
        let (mut anchors, mut digests) = (RootCertStore::empty(), Vec::new());
        for certificate in CertificateDer::pem_slice_iter(pem) {
            let certificate = certificate?;
            digests.push(Sha256::digest(&certificate).into());
            anchors.add(certificate)?;
        }
        let new = Arc::new(Self { anchors, digests });
        in_use.retain(|_, shared| shared.strong_count() > 0);
        in_use.insert(digest, Arc::downgrade(&new));
        Ok(new)
    }

    fn contain(&self, certificate: &CertificateDer<'_>) -> bool {
        self.digests.contains(&Sha256::digest(certificate).into())
    }
}

#[derive(Debug)]
pub(crate) struct Verifier {
    pub own: Arc<Authorities>,
    pub trusts_system: bool,
    /// Replaces the host of the address.
    pub fixed_name: Option<ServerName<'static>>,
    pub accepts_common_name: bool,
    pub accepts_any_name: bool,
}

impl Verifier {
    fn verify_with_own(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = ParsedCertificate::try_from(certificate)?;
        if self.own.contain(certificate) {
            // It needs no chain. `openssl req -x509` also marks it as an authority, which no chain may end in.
            verify_dates(&parse(certificate)?, now)?;
        } else {
            let algorithms = PROVIDER.signature_verification_algorithms.all;
            let anchors = &self.own.anchors;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                anchors,
                intermediates,
                now,
                algorithms,
            )?;
        }
        if self.accepts_any_name
            || (self.accepts_common_name && has_only_common_name(&parse(certificate)?, name))
        {
            return Ok(());
        }
        verify_server_name(&parsed, name)
    }
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, CertificateError> {
    let parsed = X509Certificate::from_der(certificate);
    Ok(parsed.map_err(|_| CertificateError::BadEncoding)?.1)
}

fn verify_dates(certificate: &X509Certificate<'_>, time: UnixTime) -> Result<(), CertificateError> {
    let unix_time = |time: ASN1Time| {
        let seconds = u64::try_from(time.timestamp()).unwrap_or(0);
        UnixTime::since_unix_epoch(Duration::from_secs(seconds))
    };
    let validity = certificate.validity();
    let (not_before, not_after) = (
        unix_time(validity.not_before),
        unix_time(validity.not_after),
    );
    if time < not_before {
        Err(CertificateError::NotValidYetContext { time, not_before })
    } else if time > not_after {
        Err(CertificateError::ExpiredContext { time, not_after })
    } else {
        Ok(())
    }
}

fn has_only_common_name(certificate: &X509Certificate<'_>, name: &ServerName<'_>) -> bool {
    let common_name = certificate.subject().iter_common_name().next();
    let common_name = common_name.and_then(|name| name.as_str().ok());
    matches!(certificate.subject_alternative_name(), Ok(None))
        && common_name.is_some_and(|common_name| common_name.eq_ignore_ascii_case(&name.to_str()))
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = self.fixed_name.as_ref().unwrap_or(name);
        let own = self.verify_with_own(certificate, intermediates, name, now);
        let is_unknown = own == Err(CertificateError::UnknownIssuer.into());
        if self.trusts_system
            && (is_unknown || self.own.anchors.is_empty())
            && let Some(system) = &*SYSTEM
        {
            return system.verify_server_cert(certificate, intermediates, name, ocsp_response, now);
        }
        own.map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use rcgen::{
        BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd,
    };

    use super::*;

    type Issuer = CertifiedIssuer<'static, KeyPair>;

    /// As `openssl req -x509` creates it.
    fn self_signed(common_name: &str, names: &[&str], years: (i32, i32)) -> Issuer {
        let names: Vec<String> = names.iter().map(|&name| name.to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params
            .distinguished_name
            .push(DnType::CommonName, common_name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_before = date_time_ymd(years.0, 1, 1);
        params.not_after = date_time_ymd(years.1, 1, 1);
        CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
    }

    const VALID: (i32, i32) = (2020, 2999);

    fn trusting(issuer: &Issuer) -> Verifier {
        Verifier {
            own: Authorities::shared(issuer.pem().as_bytes()).unwrap(),
            trusts_system: true,
            fixed_name: None,
            accepts_common_name: false,
            accepts_any_name: false,
        }
    }

    fn accepts(verifier: &Verifier, certificate: &CertificateDer<'_>) -> bool {
        let name = ServerName::try_from("n1.example").unwrap();
        let result = verifier.verify_server_cert(certificate, &[], &name, &[], UnixTime::now());
        result.is_ok()
    }

    fn issued(issuer: &Issuer, host: &str) -> CertificateDer<'static> {
        let params = CertificateParams::new([host.to_owned()]).unwrap();
        let issued = params.signed_by(&KeyPair::generate().unwrap(), issuer);
        issued.unwrap().der().clone()
    }

    #[test]
    fn issued_certificate_needs_the_authority_and_the_name() {
        let [own, other] = ["own", "other"].map(|name| self_signed(name, &[], VALID));
        let mut verifier = trusting(&own);
        assert!(accepts(&verifier, &issued(&own, "n1.example")));
        assert!(!accepts(&verifier, &issued(&own, "n2.example")));
        assert!(!accepts(&verifier, &issued(&other, "n1.example")));
        verifier.accepts_any_name = true;
        assert!(accepts(&verifier, &issued(&own, "n2.example")));
        assert!(!accepts(&verifier, &issued(&other, "n1.example")));
    }

    #[test]
    fn certificate_of_version_1_is_told_apart_from_an_untrusted_one() {
        const VERSION_3: [u8; 5] = [0xa0, 3, 2, 1, 2];
        let [own, other] = ["own", "other"].map(|name| self_signed(name, &[], VALID));
        let mut old = issued(&own, "n1.example").to_vec();
        let version = old.windows(5).position(|bytes| bytes == VERSION_3);
        old[version.unwrap() + 4] = 0;
        let name = ServerName::try_from("n1.example").unwrap();
        for (certificate, is_old) in [
            (CertificateDer::from(old), true),
            (issued(&other, "n1.example"), false),
        ] {
            let verifier = trusting(&own);
            let result =
                verifier.verify_server_cert(&certificate, &[], &name, &[], UnixTime::now());
            assert_eq!(is_version_1_certificate(&result.unwrap_err()), is_old);
        }
    }

    #[test]
    fn certificate_in_the_file_needs_its_name_and_its_dates() {
        for (name, years, is_accepted) in [
            ("n1.example", VALID, true),
            ("n2.example", VALID, false),
            ("n1.example", (2019, 2020), false),
            ("n1.example", (2998, 2999), false),
        ] {
            let own = self_signed("server", &[name], years);
            let found = accepts(&trusting(&own), own.der());
            assert_eq!(found, is_accepted, "{name} {years:?}");
        }
        let [own, twin] = [(); 2].map(|()| self_signed("server", &["n1.example"], VALID));
        assert!(!accepts(&trusting(&own), twin.der()));
    }

    #[test]
    fn common_name_counts_only_on_request_and_without_other_names() {
        for (common_name, names, accepts_common_name, is_accepted) in [
            ("N1.example", &[][..], true, true),
            ("n1.example", &[], false, false),
            ("n2.example", &[], true, false),
            ("n1.example", &["n2.example"], true, false),
        ] {
            let own = self_signed(common_name, names, VALID);
            let verifier = Verifier {
                accepts_common_name,
                ..trusting(&own)
            };
            let found = accepts(&verifier, own.der());
            assert_eq!(found, is_accepted, "{common_name} {names:?}");
        }
    }
}
