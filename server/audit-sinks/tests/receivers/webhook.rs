//! A webhook against an HTTPS server that verifies the signature independently.

use quorate_audit_log::{
    copies::{AuditSink as _, CopyDelivery, DeliveryContent, SinkSettings},
    reports::{ReportFile, ReportRecipient as _},
};
use quorate_audit_sinks::{TlsCredentials, Webhook, WebhookSettings};
use quorate_model::Secret;
use quorate_test_base::process;
use sha2::{Digest as _, Sha256};
use url::Url;

use crate::{certificates::Authority, checkpoint, program::Program};

const SECRET: &str = "a secret that both sides know";

fn webhook(url: &str, authorities: &Authority, secret: &str) -> Webhook {
    let settings = WebhookSettings {
        sink: SinkSettings::new("keeper"),
        url: Url::parse(url).unwrap(),
        token: Some(Secret::new("bearer-t0ken")),
        secret: Some(Secret::new(secret)),
        tls: TlsCredentials {
            authorities: Some(authorities.pem()),
            identity: None,
        },
    };
    Webhook::new(settings).unwrap()
}

#[tokio::test]
async fn webhook_receiver_accepts_only_signed_requests() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    let authority = Authority::new();
    let (certificate, key) = authority.server(dir);
    let secret = dir.join("secret");
    std::fs::write(&secret, SECRET).unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/receivers/keeper.py");
    let mut command = process::command("python3");
    command
        .arg(script)
        .args([&certificate, &key, &secret])
        .arg(dir);
    let (_keeper, port) = Program::start(command);
    let at = |path: &str| format!("https://127.0.0.1:{port}{path}?key=hidden-in-query");

    let keeper = webhook(&at("/keep"), &authority, SECRET);
    keeper.diagnose().await.unwrap();
    let note = "log\n7\nroot\n\n\u{2014} log sig\n";
    keeper.store(&checkpoint(7, note)).await.unwrap();
    let stored = std::fs::read_to_string(dir.join("checkpoint-7")).unwrap();
    assert_eq!(stored, note);
    let entries = CopyDelivery {
        content: DeliveryContent::Entries(vec![
            (8, b"{\"seq\":8}".to_vec()),
            (9, b"{\"seq\":9}".to_vec()),
        ]),
        ..checkpoint(9, "")
    };
    keeper.store(&entries).await.unwrap();
    let stored = std::fs::read_to_string(dir.join("entries-9")).unwrap();
    assert_eq!(stored, "{\"seq\":8}\n{\"seq\":9}\n");

    // A report is streamed from disk.
    let content: Vec<u8> = (0..300_000_u32).flat_map(u32::to_be_bytes).collect();
    let path = dir.join("report");
    std::fs::write(&path, &content).unwrap();
    let file = ReportFile {
        report: "board".to_owned(),
        name: "board-2026-12-01.pdf".to_owned(),
        media: "application/pdf".to_owned(),
        bytes: u64::try_from(content.len()).unwrap(),
        sha256: Sha256::digest(&content).into(),
        path,
    };
    keeper.deliver(&file).await.unwrap();
    let stored = std::fs::read(dir.join("report-board-2026-12-01.pdf")).unwrap();
    assert!(stored == content);

    let mut errors = Vec::new();
    for (path, secret, expected) in [
        ("/keep", "another secret", "status 401"),
        ("/fails", SECRET, "status 500"),
        ("/redirect", SECRET, "redirects are not followed"),
    ] {
        let refused = webhook(&at(path), &authority, secret);
        let error = refused.store(&checkpoint(8, note)).await.unwrap_err();
        assert!(error.contains(expected), "{path}: {error}");
        errors.push(error);
    }
    let stranger = webhook(&at("/keep"), &Authority::new(), SECRET);
    let error = stranger.store(&checkpoint(8, note)).await.unwrap_err();
    assert!(error.contains("certificate"), "{error}");
    errors.push(error);
    assert!(
        !dir.join("checkpoint-8").exists(),
        "nothing was kept by any of them"
    );
    let nobody = webhook(
        "https://127.0.0.1:1/keep?key=hidden-in-query",
        &authority,
        SECRET,
    );
    let error = nobody.store(&checkpoint(8, note)).await.unwrap_err();
    assert!(error.starts_with("it is unreachable"), "{error}");
    errors.push(error);
    for error in errors {
        let leaks = ["hidden", "t0ken", "secret", "/keep"];
        assert!(
            !leaks.iter().any(|secret| error.contains(secret)),
            "{error}"
        );
    }
}
