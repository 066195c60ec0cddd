//! Quorate's own TLS: a client certificate with a pinned name identifies the proxy. Forged headers over any
//! other connection are rejected and audited.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use quorate::{configuration::Configuration, http::listening::tls::TlsFiles};
use quorate_model::Assurance;
use quorate_test_base::wait;
use quorate_test_console::console::{Running, client_builder, json as body_of};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use reqwest::{Certificate, Client, Identity, Response};
use tempfile::TempDir;

use super::{headers, recorded};

const NAME: &str = "proxy.example";

pub(super) struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub(super) fn new() -> Self {
        let mut root = CertificateParams::new(Vec::<String>::new()).unwrap();
        root.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        Self(CertifiedIssuer::self_signed(root, key).unwrap())
    }

    /// The root certificate for clients that trust this CA.
    pub(super) fn root(&self) -> Certificate {
        Certificate::from_pem(self.0.pem().as_bytes()).unwrap()
    }

    /// Certificate and key, as PEM.
    fn signs(&self, names: Vec<SanType>) -> (String, String) {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.subject_alt_names = names;
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.0).unwrap();
        (certificate.pem(), key.serialize_pem())
    }

    fn client(&self, name: &str) -> Identity {
        let (certificate, key) = self.signs(vec![SanType::DnsName(name.try_into().unwrap())]);
        Identity::from_pem(format!("{certificate}\n{key}").as_bytes()).unwrap()
    }
}

struct MutualTlsSetup {
    console: Running,
    address: String,
    /// Signs the server's certificate.
    server_ca: Authority,
    /// Signs the proxies' certificates.
    proxy_ca: Authority,
    files: TlsFiles,
    _folder: TempDir,
}

pub(super) fn files(folder: &Path) -> TlsFiles {
    TlsFiles {
        cert_file: folder.join("tls.pem"),
        key_file: folder.join("tls.key"),
        client_ca_file: Some(folder.join("proxies.pem")),
    }
}

pub(super) fn write_own(server_ca: &Authority, files: &TlsFiles) {
    let (certificate, key) = server_ca.signs(vec![SanType::IpAddress([127, 0, 0, 1].into())]);
    std::fs::write(&files.cert_file, certificate).unwrap();
    std::fs::write(&files.key_file, key).unwrap();
}

fn write_proxies(proxy_ca: &Authority, files: &TlsFiles) {
    let file = files.client_ca_file.as_ref().unwrap();
    std::fs::write(file, proxy_ca.0.pem()).unwrap();
}

impl MutualTlsSetup {
    async fn start(more: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server_ca = Authority::new();
        let proxy_ca = Authority::new();
        let files = files(folder.path());
        write_own(&server_ca, &files);
        write_proxies(&proxy_ca, &files);
        let tls = "tls = { cert_file = \"a\", key_file = \"b\", client_ca_file = \"c\" }";
        let pinned = format!("proxy_certificate_names = [{NAME:?}]\n{more}");
        let identity = headers(tls, &pinned);
        let certificates = files.clone();
        let console = Running::with(move |settings| {
            settings.identity = identity;
            settings.certificates = Some(certificates);
        })
        .await;
        Self {
            address: console.origin.replace("http://", "https://"),
            console,
            server_ca,
            proxy_ca,
            files,
            _folder: folder,
        }
    }

    /// A new client each time, so that no earlier connection is reused.
    fn client(&self, identity: Option<Identity>) -> Client {
        let mut client = client_builder().tls_certs_only([self.server_ca.root()]);
        if let Some(identity) = identity {
            client = client.identity(identity);
        }
        client.build().unwrap()
    }

    /// Claims to be root, with this client certificate.
    async fn send_forged_headers(
        &self,
        identity: Option<Identity>,
    ) -> Result<Response, reqwest::Error> {
        let request = self
            .client(identity)
            .get(format!("{}/access", self.address))
            .header("accept", "text/html")
            .header("remote-user", "root")
            .header("remote-groups", "ops");
        request.send().await
    }

    async fn refusals(&self) -> Vec<String> {
        let entries = recorded(&self.console.control, "identity_refused").await;
        entries.into_iter().map(|entry| entry.text).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_pinned_proxy_certificate_can_assert_users() {
    let setup = MutualTlsSetup::start("").await;
    let response = setup
        .send_forged_headers(Some(setup.proxy_ca.client(NAME)))
        .await
        .unwrap();
    assert_eq!(response.status(), 200);
    let html = response.text().await.unwrap();
    assert!(html.contains("Unsigned identity") && html.contains(">root<"));
    let entry = recorded(&setup.console.control, "sign_in").await.remove(0);
    assert_eq!(entry.source.assurance, Some(Assurance::Mtls));
    assert_eq!(entry.source.peer.as_deref(), Some("127.0.0.1"));

    let wrong = [
        None,
        Some("other.example"),
        Some("*.example"),
        Some("proxy.example.evil.example"),
        Some("PROXY.EXAMPLE.evil"),
    ];
    for name in wrong {
        let identity = name.map(|name| setup.proxy_ca.client(name));
        let refused = setup.send_forged_headers(identity).await.unwrap();
        assert_eq!(refused.status(), 403, "{name:?}");
        assert_eq!(body_of(refused).await["code"], "identity-refused");
    }
    let refusals = setup.refusals().await;
    assert_eq!(refusals.len(), wrong.len(), "{refusals:?}");
    for text in refusals {
        assert!(text.contains("no client certificate"), "{text}");
    }
    assert_eq!(recorded(&setup.console.control, "sign_in").await.len(), 1);
}

/// The right name signed by another CA: the TLS handshake fails.
#[tokio::test(flavor = "multi_thread")]
async fn rejects_and_logs_certificate_of_other_ca() {
    let setup = MutualTlsSetup::start("").await;
    for stranger in [Authority::new().client(NAME), setup.server_ca.client(NAME)] {
        assert!(setup.send_forged_headers(Some(stranger)).await.is_err());
    }
    wait::until("both records", wait::DEFAULT, async || {
        let refusals = setup.refusals().await;
        refusals.len() == 2 && refusals.iter().all(|text| text.contains("authority"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_client_certificate_only_health_and_tokens_work() {
    let setup = MutualTlsSetup::start("").await;
    let client = setup.client(None);
    let health = client.get(format!("{}/healthz", setup.address));
    assert_eq!(health.send().await.unwrap().status(), 200);
    let token = setup.console.token(quorate_model::AccessRole::Viewer).await;
    let rest = client.get(format!("{}/api/v1/clusters", setup.address));
    let rest = rest.bearer_auth(&token).header("remote-user", "root");
    assert_eq!(rest.send().await.unwrap().status(), 200);
    assert!(setup.console.get("/healthz").send().await.is_err());
}

/// All configured checks must pass: a certificate does not replace the address check.
#[tokio::test(flavor = "multi_thread")]
async fn client_certificate_does_not_replace_other_checks() {
    let setup = MutualTlsSetup::start("trusted_proxies = [\"192.0.2.7\"]").await;
    let refused = setup
        .send_forged_headers(Some(setup.proxy_ca.client(NAME)))
        .await
        .unwrap();
    assert_eq!(refused.status(), 403);
    let refusals = setup.refusals().await;
    assert!(refusals[0].contains("trusted proxy"), "{refusals:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reloads_valid_certificates_and_keeps_old_on_error() {
    let mut setup = MutualTlsSetup::start("").await;
    let old = setup.proxy_ca.client(NAME);
    assert_eq!(
        setup
            .send_forged_headers(Some(old.clone()))
            .await
            .unwrap()
            .status(),
        200
    );
    // The key does not match the certificate, as in the middle of a renewal.
    let right = std::fs::read(&setup.files.key_file).unwrap();
    let (_, other) = Authority::new().signs(Vec::new());
    std::fs::write(&setup.files.key_file, other).unwrap();
    tokio::time::sleep(Duration::from_millis(1_200)).await;
    for _ in 0..2 {
        assert_eq!(
            setup
                .send_forged_headers(Some(old.clone()))
                .await
                .unwrap()
                .status(),
            200
        );
    }
    std::fs::write(&setup.files.key_file, right).unwrap();

    let server_ca = Authority::new();
    let proxy_ca = Authority::new();
    write_own(&server_ca, &setup.files);
    write_proxies(&proxy_ca, &setup.files);
    (setup.server_ca, setup.proxy_ca) = (server_ca, proxy_ca);
    wait::until("the new certificates", wait::DEFAULT, async || {
        let response = setup
            .send_forged_headers(Some(setup.proxy_ca.client(NAME)))
            .await;
        response.is_ok_and(|answer| answer.status() == 200)
    })
    .await;
    assert!(setup.send_forged_headers(Some(old)).await.is_err());
}

#[test]
fn proxy_names_require_client_ca_and_full_names() {
    let text = |server: &str, more: &str| {
        format!(
            "[server]\n{server}\n[identity]\nmode = \"trusted-header\"\n\
             user_header = \"Remote-User\"\n{more}"
        )
    };
    let pinned = "proxy_certificate_names = [\"proxy.example\"]";
    let own = "tls = { cert_file = \"a\", key_file = \"b\" }";
    let both = "tls = { cert_file = \"a\", key_file = \"b\", client_ca_file = \"c\" }";
    for (server, more, key) in [
        ("", pinned, "identity.proxy_certificate_names"),
        (own, pinned, "identity.proxy_certificate_names"),
        (
            both,
            "proxy_certificate_names = [\"*.example\"]",
            "identity.proxy_certificate_names",
        ),
        (
            both,
            "proxy_certificate_names = []",
            "identity.trusted_proxies",
        ),
        ("tls = { cert_file = \"a\" }", pinned, "server.tls.key_file"),
        (
            "listen = \"unix:/run/quorate.sock\"\ntls = { cert_file = \"a\", key_file = \"b\", client_ca_file = \"c\" }",
            pinned,
            "server.tls",
        ),
    ] {
        let error = Configuration::parse(&text(server, more), []).unwrap_err();
        let found = error
            .messages
            .iter()
            .any(|line| line.starts_with(&format!("{key}: ")));
        assert!(found, "{server} {more}: {error}");
    }
    let right = Configuration::parse(&text(both, pinned), []).unwrap();
    let expected = PathBuf::from("c");
    assert_eq!(right.certificates.unwrap().client_ca_file, Some(expected));
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_unusable_certificates_at_start() {
    use quorate::{
        configuration::Listen,
        console::{Application, ConsoleSettings},
    };

    let folder = tempfile::tempdir().unwrap();
    let files = files(folder.path());
    let start = async || {
        let listen = Listen::Tcp((std::net::Ipv4Addr::LOCALHOST, 0).into());
        let mut settings = ConsoleSettings::new(folder.path().join("data"), listen);
        settings.certificates = Some(files.clone());
        match Application::build(settings).await {
            Ok(_) => String::new(),
            Err(error) => format!("{error:#}"),
        }
    };
    assert!(
        start()
            .await
            .starts_with("server.tls: cert_file: cannot read")
    );
    write_own(&Authority::new(), &files);
    std::fs::write(files.client_ca_file.as_ref().unwrap(), "nothing").unwrap();
    assert!(start().await.starts_with("server.tls: client_ca_file: "));
}
