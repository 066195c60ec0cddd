//! Server certificates of the members, and the authority that issues them.

use std::{fs, path::Path, time::Duration};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use tempfile::TempDir;
use time::OffsetDateTime;

/// How long a certificate is valid that ends soon.
pub const SOON: Duration = Duration::from_secs(5);

pub struct Certificates {
    issuer: CertifiedIssuer<'static, KeyPair>,
    dir: TempDir,
}

impl Certificates {
    /// Writes `NAME.pem` and `NAME.key` for each name, and `authority.pem`.
    pub fn new(names: &[&str]) -> Self {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let certificates = Self {
            issuer: CertifiedIssuer::self_signed(params, key).unwrap(),
            dir: tempfile::tempdir().unwrap(),
        };
        let authority = certificates.path().join("authority.pem");
        fs::write(authority, certificates.authority()).unwrap();
        for name in names {
            certificates.issue(name, None);
        }
        certificates
    }

    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    pub fn authority(&self) -> String {
        self.issuer.pem()
    }

    /// Replaces a certificate by one that is valid for this time, or for years.
    pub fn issue(&self, name: &str, valid: Option<Duration>) {
        self.issue_for(name, &["127.0.0.1"], valid);
    }

    /// Like `issue`, for other hosts.
    pub fn issue_for(&self, name: &str, hosts: &[&str], valid: Option<Duration>) {
        let mut params =
            CertificateParams::new(hosts.iter().map(ToString::to_string).collect::<Vec<_>>())
                .unwrap();
        if let Some(valid) = valid {
            params.not_after = OffsetDateTime::now_utc() + valid;
        }
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        fs::write(
            self.dir.path().join(format!("{name}.key")),
            key.serialize_pem(),
        )
        .unwrap();
        fs::write(
            self.dir.path().join(format!("{name}.pem")),
            certificate.pem(),
        )
        .unwrap();
    }
}
