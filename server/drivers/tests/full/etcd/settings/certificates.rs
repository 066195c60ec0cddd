//! TLS certificates for members and clients.

use std::time::{Duration, SystemTime};

use quorate_test_support::etcd::Shape;
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    date_time_ymd,
};

/// A certificate for 127.0.0.1 and its authority, in PEM form.
pub struct Signed {
    pub authority: String,
    certificate: String,
    key: String,
    issuer: Issuer<'static, KeyPair>,
    /// For etcd.
    files: tempfile::TempDir,
}

/// Whether the members ask clients for a certificate.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ClientCertificates {
    Required,
    Ignored,
}

impl Signed {
    /// A certificate that does not expire.
    pub fn new() -> Self {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let mut signed = Self {
            authority: params.self_signed(&key).unwrap().pem(),
            certificate: String::new(),
            key: String::new(),
            issuer: Issuer::new(params, key),
            files: tempfile::tempdir().unwrap(),
        };
        signed.renew(None);
        signed
    }

    /// Replaces the certificate. etcd reads the files again for each connection.
    pub fn renew(&mut self, valid_for: Option<Duration>) {
        use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
        params.extended_key_usages = vec![ServerAuth, ClientAuth];
        if let Some(valid_for) = valid_for {
            let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
            params.not_after = date_time_ymd(1970, 1, 1) + now.unwrap() + valid_for;
        }
        self.certificate = params.signed_by(&key, &self.issuer).unwrap().pem();
        self.key = key.serialize_pem();
        for (name, text) in [
            ("ca.pem", &self.authority),
            ("server.pem", &self.certificate),
            ("server.key", &self.key),
        ] {
            std::fs::write(self.files.path().join(name), text).unwrap();
        }
    }

    /// Certificate and key of a client.
    pub fn identity(&self) -> String {
        format!("{}\n{}", self.certificate, self.key)
    }

    pub fn shape(&self, client_certificates: ClientCertificates) -> Shape {
        let path = |name: &str| self.files.path().join(name).to_str().unwrap().to_owned();
        let mut options = vec![
            "--cert-file".to_owned(),
            path("server.pem"),
            "--key-file".to_owned(),
            path("server.key"),
        ];
        if client_certificates == ClientCertificates::Required {
            options.extend(["--trusted-ca-file".to_owned(), path("ca.pem")]);
            options.push("--client-cert-auth".to_owned());
        }
        Shape {
            options,
            scheme: "https",
            identity: (client_certificates == ClientCertificates::Required)
                .then(|| self.identity()),
            ..Shape::default()
        }
    }
}
