//! The certificate authority of each stand-in. Issues the certificates of the controllers, with
//! their SPIFFE ids, and that of Quorate.

use std::sync::Arc;

use rcgen::{
    BasicConstraints, Certificate, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType,
};
use rustls::{
    DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme,
    client::danger::HandshakeSignatureValid,
    crypto::{CryptoProvider, ring, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, PrivateKeyDer, UnixTime},
    server::danger::{ClientCertVerified, ClientCertVerifier},
};

/// The root authority of a network.
pub struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    /// The trust domain.
    pub domain: String,
}

/// A certificate with its key, also as one PEM file.
pub struct ClientIdentity {
    pub pem: String,
    pub certificate: Vec<u8>,
}

impl Authority {
    pub fn new(domain: &str) -> Self {
        let mut root = CertificateParams::new(Vec::<String>::new()).unwrap();
        root.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        Self {
            issuer: CertifiedIssuer::self_signed(root, key).unwrap(),
            domain: domain.to_owned(),
        }
    }

    pub fn pem(&self) -> String {
        self.issuer.pem()
    }

    fn sign(&self, names: Vec<SanType>) -> (Certificate, KeyPair) {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.subject_alt_names = names;
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        (certificate, key)
    }

    /// Issues a client certificate.
    pub fn client(&self, name: &str) -> ClientIdentity {
        let (certificate, key) = self.sign(vec![SanType::DnsName(name.try_into().unwrap())]);
        ClientIdentity {
            pem: format!("{}\n{}", certificate.pem(), key.serialize_pem()),
            certificate: certificate.der().to_vec(),
        }
    }

    /// The TLS configuration of the controller `id`. It requests a client certificate and accepts
    /// any or none, because the sign-in checks the identity. Without `has_controller_name` the
    /// certificate has no SPIFFE id.
    pub fn server(&self, id: &str, has_controller_name: bool) -> Arc<ServerConfig> {
        let uri = format!("spiffe://{}/controller/{id}", self.domain);
        let mut names = vec![SanType::IpAddress([127, 0, 0, 1].into())];
        if has_controller_name {
            names.push(SanType::URI(uri.as_str().try_into().unwrap()));
        }
        let (certificate, key) = self.sign(names);
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let provider = Arc::new(ring::default_provider());
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(Arc::new(AcceptsAnyClient(provider)))
            .with_single_cert(vec![certificate.der().clone()], key)
            .unwrap();
        Arc::new(config)
    }
}

#[derive(Debug)]
struct AcceptsAnyClient(Arc<CryptoProvider>);

impl ClientCertVerifier for AcceptsAnyClient {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(
            message,
            cert,
            dss,
            &self.0.signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(
            message,
            cert,
            dss,
            &self.0.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
