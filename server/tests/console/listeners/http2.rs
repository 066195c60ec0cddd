//! HTTP/2 and HTTP/1.1 over Quorate's own TLS: negotiated by ALPN, pages and streams by each.

use std::time::Duration;

use quorate::http::listening::tls::TlsFiles;
use quorate_model::AccessRole;
use quorate_test_console::console::{Events, Form as _, Running, client_builder, cookie};
use reqwest::{Client, Version};
use tempfile::TempDir;

use super::mutual_tls::{Authority, files, write_own};

/// The longest wait for the first events of a stream.
const SOON: Duration = Duration::from_secs(60);

struct Http2Setup {
    console: Running,
    address: String,
    server_ca: Authority,
    _folder: TempDir,
}

impl Http2Setup {
    async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server_ca = Authority::new();
        let files = TlsFiles {
            client_ca_file: None,
            ..files(folder.path())
        };
        write_own(&server_ca, &files);
        let console = Running::with(move |settings| settings.certificates = Some(files)).await;
        Self {
            address: console.origin.replace("http://", "https://"),
            console,
            server_ca,
            _folder: folder,
        }
    }

    fn client(&self, version: Version) -> Client {
        let client = client_builder().tls_certs_only([self.server_ca.root()]);
        match version {
            Version::HTTP_2 => client.build().unwrap(),
            _ => client.http1_only().build().unwrap(),
        }
    }

    async fn stream(&self, client: &Client, session: &str) -> Events {
        let stream = client.get(format!("{}/events?page=fleet", self.address));
        // Browsers send cookies in separate headers over HTTP/2.
        let stream = stream.header("cookie", "theme=dark");
        let stream = stream.header("cookie", session).timeout(SOON);
        Events::of(stream.send().await.unwrap())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_and_streams_work_over_http1_and_http2() {
    let setup = Http2Setup::start().await;
    for (version, name) in [(Version::HTTP_2, "two"), (Version::HTTP_11, "one")] {
        let client = setup.client(version);
        let secret = setup.console.account(name, AccessRole::Viewer).await;
        let link = client.post(format!("{}/sign-in/link/{secret}", setup.address));
        let link = link.header("sec-fetch-site", "same-origin").form(&[]);
        let response = link.send().await.unwrap();
        assert_eq!(response.version(), version);
        let session = cookie(&response);
        let page = client.get(format!("{}/access", setup.address));
        let page = page.header("cookie", &session).send().await.unwrap();
        assert_eq!((page.status().as_u16(), page.version()), (200, version));
        let mut events = setup.stream(&client, &session).await;
        assert_eq!(events.next().await.unwrap().name, "snapshot");
        assert_eq!(events.next().await.unwrap().name, "delta");
    }
}
