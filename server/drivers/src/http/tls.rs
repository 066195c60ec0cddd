//! The TLS settings of all connections to one cluster. They need little memory, because there may be
//! thousands of clusters: those with the same certificate authorities share them, and none stores sessions.

use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock, Weak},
};

use parking_lot::Mutex;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        Resumption, VerifierBuilderError, WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, ring},
    pki_types::{
        CertificateDer, InvalidDnsNameError, PrivateKeyDer, ServerName, UnixTime, pem,
        pem::PemObject,
    },
};
use sha2::{Digest as _, Sha256};

use crate::ConnectionSettings;

pub(super) static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| ring::default_provider().into());

type Verifier = Arc<dyn ServerCertVerifier>;

/// Trusts the system's authorities; `None` on a machine without any.
static SYSTEM: LazyLock<Option<Verifier>> = LazyLock::new(|| {
    let verifier = rustls_platform_verifier::Verifier::new(Arc::clone(&PROVIDER)).ok()?;
    Some(Arc::new(verifier))
});

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the certificates or the key are not valid PEM")]
    Pem(#[from] pem::Error),
    #[error(transparent)]
    Authorities(#[from] VerifierBuilderError),
    #[error(transparent)]
    Tls(#[from] Error),
    #[error("tls_server_name is not a host name")]
    ServerName(#[from] InvalidDnsNameError),
}

/// `protocol` is the version of HTTP, as in ALPN.
///
/// # Errors
/// If the certificates cannot be used.
pub(super) fn client_config(
    connection: &ConnectionSettings,
    protocol: &str,
) -> Result<ClientConfig, TlsError> {
    let builder = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER));
    let builder = builder.with_safe_default_protocol_versions()?;
    let ca_pem = connection.ca_pem.as_deref().unwrap_or_default();
    let name = connection
        .tls_server_name
        .clone()
        .map(ServerName::try_from)
        .transpose()?;
    let builder = match verifier(ca_pem, SYSTEM.clone(), name)? {
        Some(verifier) => builder
            .dangerous()
            .with_custom_certificate_verifier(verifier),
        // Plain HTTP must work even on a machine without any certificates.
        None => builder.with_root_certificates(RootCertStore::empty()),
    };
    let mut config = match &connection.client_pem {
        Some(pem) => {
            let pem = pem.reveal().as_bytes();
            let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>()?;
            builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(pem)?)?
        }
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![protocol.into()];
    // In a resumed session, the server would also not show its current certificate.
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// Trusts the authorities of `system` and those in `ca_pem`; `None` if there are none at all.
fn verifier(
    ca_pem: &[u8],
    system: Option<Verifier>,
    name: Option<ServerName<'static>>,
) -> Result<Option<Verifier>, TlsError> {
    let (own, system) = match authorities(ca_pem)? {
        Some(own) => (Some(own), system),
        None => (system, None),
    };
    Ok(own.map(|own| -> Verifier { Arc::new(OwnOrSystem { own, system, name }) }))
}

/// Trusts only the authorities in `ca_pem`; `None` if it has none.
fn authorities(ca_pem: &[u8]) -> Result<Option<Verifier>, TlsError> {
    static IN_USE: Mutex<BTreeMap<[u8; 32], Weak<WebPkiServerVerifier>>> =
        Mutex::new(BTreeMap::new());
    let digest = Sha256::digest(ca_pem).into();
    let mut in_use = IN_USE.lock();
    if let Some(shared) = in_use.get(&digest).and_then(Weak::upgrade) {
        return Ok(Some(shared));
    }
    let mut authorities = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca_pem) {
        authorities.add(certificate?)?;
    }
    if authorities.is_empty() {
        return Ok(None);
    }
    let provider = Arc::clone(&PROVIDER);
    let new = WebPkiServerVerifier::builder_with_provider(authorities.into(), provider).build()?;
    in_use.retain(|_, shared| shared.strong_count() > 0);
    in_use.insert(digest, Arc::downgrade(&new));
    Ok(Some(new))
}

/// Verifies with the cluster's own authorities, and with the system's if the former did not issue the
/// certificate.
#[derive(Debug)]
struct OwnOrSystem {
    own: Verifier,
    system: Option<Verifier>,
    /// Replaces the host of the address.
    name: Option<ServerName<'static>>,
}

impl ServerCertVerifier for OwnOrSystem {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = self.name.as_ref().unwrap_or(name);
        let verify = |verifier: &dyn ServerCertVerifier| {
            verifier.verify_server_cert(certificate, intermediates, name, ocsp_response, now)
        };
        match (verify(&*self.own), &self.system) {
            (Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)), Some(system)) => {
                verify(&**system)
            }
            (result, _) => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.own
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.own
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.own.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

    use super::*;

    fn authority(name: &str) -> CertifiedIssuer<'static, KeyPair> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
    }

    #[test]
    fn trusts_only_own_and_system_authorities() {
        let [own, system, other] = ["own", "system", "other"].map(authority);
        let of_system = verifier(system.pem().as_bytes(), None, None).unwrap();
        let verifier = verifier(own.pem().as_bytes(), of_system, None)
            .unwrap()
            .unwrap();
        let accepts = |issuer: &CertifiedIssuer<'_, KeyPair>, host: &str| {
            let params = CertificateParams::new([host.to_owned()]).unwrap();
            let issued = params.signed_by(&KeyPair::generate().unwrap(), issuer);
            let name = ServerName::try_from("n1.example").unwrap();
            let now = UnixTime::now();
            let result = verifier.verify_server_cert(issued.unwrap().der(), &[], &name, &[], now);
            result.is_ok()
        };
        assert!(accepts(&own, "n1.example") && accepts(&system, "n1.example"));
        assert!(!accepts(&own, "n2.example") && !accepts(&system, "n2.example"));
        assert!(!accepts(&other, "n1.example"));
    }
}
