//! The audit log as users and auditors get it: through REST, the page, and the command line without a server.

use std::process::{Command, Output};

use quorate_audit_verify::{
    manifest::Manifest,
    note::{SignedNote, SigningKey, verifier_keys},
};
use quorate_model::AccessRole;
use quorate_test_base::{pdf_text, wait};
use quorate_test_console::console::Running;
use serde_json::json;

fn quorate(arguments: &[&str]) -> (Output, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(arguments)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    (output, text)
}

/// A path in `directory` as text.
fn path(directory: &std::path::Path, name: &str) -> String {
    directory.join(name).display().to_string()
}

#[test]
fn generated_key_is_private_and_never_overwritten() {
    use std::os::unix::fs::PermissionsExt as _;

    let folder = tempfile::tempdir().unwrap();
    let file = path(folder.path(), "audit.key");
    let generate = ["audit", "key", "generate", "--out", file.as_str()];
    let (done, printed) = quorate(&generate);
    assert_eq!(done.status.code(), Some(0));
    let content = std::fs::read_to_string(&file).unwrap();
    let keys = SigningKey::all(&content).unwrap();
    assert_eq!(keys.len(), 1);
    let is_only_public_key = printed == format!("{}\n", keys[0].public());
    assert!(is_only_public_key);
    let mode = std::fs::metadata(&file).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);

    let (again, printed) = quorate(&generate);
    assert_eq!(again.status.code(), Some(1));
    assert!(printed.contains("File exists"), "{printed}");
    let is_unchanged = std::fs::read_to_string(&file).unwrap() == content;
    assert!(is_unchanged);
}

#[tokio::test(flavor = "multi_thread")]
async fn auditor_verifies_bundle_with_public_key_only() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Auditor).await;
    let get = async |at: &str| {
        let answer = console.get(at).bearer_auth(&token).send().await.unwrap();
        assert_eq!(answer.status(), 200, "{at}");
        answer.text().await.unwrap()
    };
    let exported = console
        .call("POST", "/api/v1/audit/exports")
        .bearer_auth(&token)
        .json(&json!({ "format": "bundle" }))
        .send()
        .await
        .unwrap();
    assert_eq!(exported.status(), 200);
    let disposition = exported.headers()["content-disposition"].to_str().unwrap();
    assert!(disposition.starts_with("attachment; filename=\"quorate-audit-"));
    let bundle = exported.bytes().await.unwrap();
    // The entry of the export is signed within a second.
    let actor = console.control.access.command_line_operator();
    let size = console.control.audit_log.size(&actor).await.unwrap();
    let mut checkpoint = String::new();
    wait::until("the export's record is signed", wait::DEFAULT, async || {
        checkpoint = get("/api/v1/audit/checkpoint").await;
        checkpoint.contains(&format!("\n{size}\n"))
    })
    .await;
    let keys = get("/api/v1/audit/keys").await;
    let proof = get("/api/v1/audit/1/proof").await;
    let standing = get("/api/v1/audit/standing").await;
    assert!(standing.contains("\"trouble\":null"), "{standing}");

    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| path(folder.path(), name);
    std::fs::write(at("log.tar"), &bundle).unwrap();
    std::fs::write(at("keys"), &keys).unwrap();
    std::fs::write(at("outside"), &checkpoint).unwrap();
    std::fs::write(at("one.tlog-proof"), &proof).unwrap();
    let listed = Command::new("tar")
        .args(["-xf", &at("log.tar"), "-C"])
        .arg(folder.path())
        .status();
    assert!(listed.unwrap().success(), "any tar unpacks it");
    let records = std::fs::read_to_string(at("records.jsonl")).unwrap();
    std::fs::write(at("entry"), records.lines().next().unwrap()).unwrap();

    let (done, output) = quorate(&["audit", "verify", &at("log.tar"), "--key", &at("keys")]);
    assert_eq!(done.status.code(), Some(0), "{output}");
    assert!(output.contains("proved     entries 1 to "), "{output}");
    let arguments = [
        "audit",
        "verify",
        &at("one.tlog-proof"),
        "--key",
        &at("keys"),
    ];
    let (done, output) = quorate(&[&arguments[..], &["--entry", &at("entry")]].concat());
    assert_eq!(done.status.code(), Some(0), "{output}");
    assert!(output.contains("is entry 1 of the"), "{output}");

    // The checkpoint is newer: the bundle does not reach it.
    let arguments = ["audit", "verify", &at("log.tar"), "--key", &at("keys")];
    let (done, output) = quorate(&[&arguments[..], &["--checkpoint", &at("outside")]].concat());
    assert_eq!(done.status.code(), Some(0), "{output}");
    assert!(output.contains("the log has continued"), "{output}");
    let later = format!("; not the later entries up to {size}");
    assert!(output.contains(&later), "{output}");

    let mut changed = bundle.to_vec();
    changed[4_000] ^= 4;
    std::fs::write(at("changed.tar"), &changed).unwrap();
    let (done, output) = quorate(&["audit", "verify", &at("changed.tar"), "--key", &at("keys")]);
    assert_eq!(done.status.code(), Some(1), "{output}");
    assert!(output.contains("NOT PROVED"), "{output}");
    let (done, _) = quorate(&["audit", "verify", &at("nothing.tar")]);
    assert_eq!(done.status.code(), Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_page_form_downloads_files() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Auditor).await;
    let post = |body: &'static str| {
        console
            .call("POST", "/audit/exports")
            .header("cookie", &cookie)
            .header("sec-fetch-site", "same-origin")
            .header("content-type", "application/x-www-form-urlencoded")
            .body(body)
            .send()
    };
    let report = post("format=zip").await.unwrap();
    assert_eq!(report.headers()["content-type"], "application/zip");
    assert!(report.bytes().await.unwrap().starts_with(b"PK"));
    let answer = post("format=csv&kind=console").await.unwrap();
    assert_eq!(answer.status(), 200);
    assert!(
        answer.headers()["content-type"]
            .to_str()
            .unwrap()
            .starts_with("text/csv")
    );
    let note = answer.headers()["quorate-audit-manifest"]
        .to_str()
        .unwrap()
        .to_owned();
    let csv = answer.text().await.unwrap();
    assert!(csv.starts_with("seq,time,kind"), "{csv}");
    assert!(csv.contains(",started,"), "{csv}");
    assert!(!csv.contains("sign_in"), "{csv}");
    use base64::{Engine as _, engine::general_purpose::STANDARD};
    let note = String::from_utf8(STANDARD.decode(note).unwrap()).unwrap();
    let note = SignedNote::parse(&note).unwrap();
    let actor = console.control.access.command_line_operator();
    let keys = console
        .control
        .audit_administration
        .signing_keys(&actor)
        .await
        .unwrap()
        .join("\n");
    assert!(note.signers(&verifier_keys(&keys).unwrap()).is_ok());
    let manifest = Manifest::of(&note).unwrap();
    assert_eq!(manifest.filter, "{\"kinds\":[\"console\"]}");
    assert_eq!(manifest.files[0].bytes, u64::try_from(csv.len()).unwrap());
    assert_eq!(post("format=odt").await.unwrap().status(), 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn command_line_exports_and_verifies_while_server_runs() {
    let console = Running::start().await;
    let data = console.data.path().join("data").display().to_string();
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| path(folder.path(), name);
    let (done, key) = quorate(&["audit", "key", "list", "--data", &data]);
    assert_eq!(done.status.code(), Some(0), "{key}");
    let key = key.trim();
    for (format, name) in [
        ("bundle", "log.tar"),
        ("csv", "log.csv"),
        ("jsonl", "log.jsonl"),
    ] {
        let out = at(name);
        let arguments = [
            "audit", "export", "--data", &data, "--format", format, "--out", &out,
        ];
        let (done, output) = quorate(&arguments);
        assert_eq!(done.status.code(), Some(0), "{output}");
        assert!(output.contains("sha256"), "{output}");
        let (again, _) = quorate(&arguments);
        assert_eq!(
            again.status.code(),
            Some(1),
            "an export is never overwritten"
        );
        let checked = if format == "bundle" {
            out
        } else {
            format!("{out}.manifest")
        };
        let (done, output) = quorate(&["audit", "verify", &checked, "--key", key]);
        assert_eq!(done.status.code(), Some(0), "{output}");
    }
    let mut text = std::fs::read_to_string(at("log.csv")).unwrap();
    text.push_str("9999,\r\n");
    std::fs::write(at("log.csv"), text).unwrap();
    let (done, output) = quorate(&["audit", "verify", &at("log.csv.manifest"), "--key", key]);
    assert_eq!(done.status.code(), Some(1), "{output}");

    let (done, output) = quorate(&["audit", "prove", "2", "--data", &data, "--out", &at("p")]);
    assert_eq!(done.status.code(), Some(0), "{output}");
    let (done, output) = quorate(&["audit", "verify", &at("p"), "--key", key]);
    assert_eq!(done.status.code(), Some(0), "{output}");
    let (done, output) = quorate(&["audit", "checkpoint", "--data", &data]);
    assert_eq!(done.status.code(), Some(0), "{output}");
    std::fs::write(at("outside"), &output).unwrap();
    let arguments = [
        "audit",
        "verify",
        &data,
        "--key",
        key,
        "--checkpoint",
        &at("outside"),
    ];
    let (done, output) = quorate(&arguments);
    assert_eq!(done.status.code(), Some(0), "{output}");
    assert!(
        output.contains("copies     1 external checkpoints match"),
        "{output}"
    );
    std::fs::create_dir(at("empty")).unwrap();
    for (what, copy, code, cause) in [
        (at("p"), "outside", 2, "has no log to compare it with"),
        (
            at("log.csv.manifest"),
            "outside",
            2,
            "has no log to compare it with",
        ),
        (data.clone(), "empty", 1, "has no files"),
    ] {
        let (done, output) = quorate(&[
            "audit",
            "verify",
            &what,
            "--key",
            key,
            "--checkpoint",
            &at(copy),
        ]);
        assert_eq!(done.status.code(), Some(code), "{output}");
        assert!(output.contains(cause), "{output}");
    }
    for wrong in [
        &["audit", "export", "--out", "x"][..],
        &["audit", "prove", "1", "--out", "x"],
    ] {
        assert_eq!(quorate(wrong).0.status.code(), Some(2), "{wrong:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_page_shows_progress_of_external_copy() {
    let elsewhere = tempfile::tempdir().unwrap();
    let file = elsewhere.path().join("checkpoints");
    let console = Running::with(|settings| {
        settings.copies = vec![std::sync::Arc::new(quorate_control::FileSink::new(
            file.clone(),
        ))];
    })
    .await;
    let cookie = console.session(AccessRole::Auditor).await;
    let shown = format!("{}: up to date", file.display());
    wait::until("the copy has caught up", wait::DEFAULT, async || {
        let page = console.get("/audit").header("cookie", &cookie).send().await;
        let html = page.unwrap().text().await.unwrap();
        assert!(html.contains("Signed up to entry"), "{html}");
        html.contains(&shown)
    })
    .await;
    let copied = std::fs::read_to_string(&file).unwrap();
    assert!(
        !quorate_audit_verify::checkpoint::Signed::all(&copied)
            .unwrap()
            .is_empty()
    );
}

/// Runs a command line that an auditor types from the report.
fn run_typed(line: &str, folder: &std::path::Path) -> (Output, String) {
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_quorate"));
    let path = format!(
        "{}:{}",
        program.parent().unwrap().display(),
        std::env::var("PATH").unwrap()
    );
    let output = Command::new("sh")
        .args(["-c", line])
        .env("PATH", path)
        .current_dir(folder)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    (output, text)
}

#[tokio::test(flavor = "multi_thread")]
async fn auditor_verifies_bundle_by_following_the_report() {
    let console = Running::start().await;
    let data = console.data.path().join("data").display().to_string();
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| path(folder.path(), name);
    let (done, key) = quorate(&["audit", "key", "list", "--data", &data]);
    assert_eq!(done.status.code(), Some(0), "{key}");
    std::fs::write(at("keys.txt"), &key).unwrap();
    let export = [
        "audit", "export", "--data", &data, "--format", "pdf", "--out",
    ];
    let (done, output) = quorate(&[&export[..], &[&at("report.pdf")]].concat());
    assert_eq!(done.status.code(), Some(0), "{output}");

    let report = std::fs::read(at("report.pdf")).unwrap();
    let text = pdf_text::File::read(&report).text();
    let commands_in_report = |begin: &str| -> Vec<String> {
        let lines = text.lines().filter(|line| line.starts_with(begin));
        lines.map(str::to_owned).collect()
    };
    // The two commands of the last page, exactly as printed.
    let [digest] = commands_in_report("sha256sum ").try_into().unwrap();
    let (done, printed) = run_typed(&digest, folder.path());
    assert_eq!(done.status.code(), Some(0), "{printed}");
    assert!(
        text.lines().any(|line| line == printed.trim_end()),
        "{printed}\n{text}"
    );
    let digest = printed.split(' ').next().unwrap();
    let [verify] = commands_in_report("quorate audit verify ")
        .try_into()
        .unwrap();
    let (done, proved) = run_typed(&verify, folder.path());
    assert_eq!(done.status.code(), Some(0), "{proved}");
    assert!(proved.contains("proved     entries 1 to "), "{proved}");
    // The tree root in the report is the verified one.
    let root = proved
        .lines()
        .find_map(|line| line.strip_prefix("root       "));
    let root = root.unwrap().split(' ').next().unwrap();
    assert!(text.contains(root), "{root}\n{text}");

    // The printed checkpoint is valid when typed: any tool for signed notes reads it.
    let at_note = text.find(&format!("\n{root}\n\n\u{2014} ")).unwrap();
    let before: Vec<&str> = text[..at_note].lines().rev().take(2).collect();
    let signature: String = text[at_note..].lines().nth(3).unwrap().to_owned();
    let note = format!("{}\n{}\n{root}\n\n{signature}\n", before[1], before[0]);
    std::fs::write(at("checkpoint"), note).unwrap();
    let (done, output) = run_typed(&format!("{verify} --checkpoint checkpoint"), folder.path());
    assert_eq!(done.status.code(), Some(0), "{output}");
    assert!(output.contains("external checkpoints match"), "{output}");

    // An administrator can produce the same bundle again.
    let [again] = commands_in_report("quorate audit export ")
        .try_into()
        .unwrap();
    let again = again
        .replace("DIR", &data)
        .replace("--out ", "--out again-");
    let (done, output) = run_typed(&again, folder.path());
    assert_eq!(done.status.code(), Some(0), "{output}");
    assert!(output.contains(digest), "{output}");

    // The report is signed too, so a changed report is detected.
    let manifest = format!(
        "quorate audit verify {} --key keys.txt",
        "report.pdf.manifest"
    );
    let (done, output) = run_typed(&manifest, folder.path());
    assert_eq!(done.status.code(), Some(0), "{output}");
    std::fs::write(at("report.pdf"), &report[..report.len() - 1]).unwrap();
    assert_eq!(run_typed(&manifest, folder.path()).0.status.code(), Some(1));
}

/// Writes forgeries of `download.zip`.
const FORGE_ZIP_FILES: &str = r#"
import io, pathlib, zipfile

genuine = zipfile.ZipFile("download.zip")
files = {name: genuine.read(name) for name in genuine.namelist()}
report, bundle = (next(name for name in files if name.endswith(end)) for end in (".pdf", ".tar"))

def packed(changes):
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.comment = genuine.comment
        for name, content in (files | changes).items():
            archive.writestr(name, content)
    return out.getvalue()

download = pathlib.Path("download.zip").read_bytes()
comment = genuine.comment + "\u2014 forged AAAAAAAA\n".encode()
for name, content in {
    "commented": download[:-len(genuine.comment) - 2] + len(comment).to_bytes(2, "little") + comment,
    "mixed": packed({bundle: pathlib.Path("later.tar").read_bytes()}),
    # Many programs end a name at a zero byte, and overwrite the report.
    "hidden": packed({report + "@x": "forged"}).replace(b".pdf@x", b".pdf\0x"),
    "instructions": packed({"README.txt": "forged"}),
    # Programs that read a stream unpack the first archive.
    "prefixed": packed({report: "forged"}) + download,
    "appended": download + b"forged",
}.items():
    pathlib.Path(name + ".zip").write_bytes(content)
"#;

#[tokio::test(flavor = "multi_thread")]
async fn auditor_verifies_report_and_bundle_from_one_download() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Auditor).await;
    let get = async |request: reqwest::RequestBuilder| {
        let answer = request.bearer_auth(&token).send().await.unwrap();
        assert_eq!(answer.status(), 200);
        answer
    };
    let export = console.call("POST", "/api/v1/audit/exports");
    let answer = get(export.json(&json!({ "format": "zip" }))).await;
    assert_eq!(answer.headers()["content-type"], "application/zip");
    let disposition = answer.headers()["content-disposition"].to_str().unwrap();
    assert!(disposition.ends_with(".zip\""), "{disposition}");
    let name = disposition.split('"').nth(1).unwrap().to_owned();
    let package = answer.bytes().await.unwrap();
    let keys = get(console.get("/api/v1/audit/keys")).await.text().await;

    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| path(folder.path(), name);
    std::fs::write(at("download.zip"), &package).unwrap();
    std::fs::write(at("keys.txt"), keys.unwrap()).unwrap();
    let unpacked = Command::new("python3")
        .args(["-m", "zipfile", "-e", "download.zip", "."])
        .current_dir(folder.path())
        .status();
    assert!(unpacked.unwrap().success(), "any ZIP program unpacks it");

    // Both commands of the instructions, exactly as printed.
    let readme = std::fs::read_to_string(at("README.txt")).unwrap();
    let commands = readme.lines().map(str::trim_start);
    let commands: Vec<&str> = commands
        .filter(|command| command.starts_with("quorate "))
        .collect();
    assert_eq!(commands.len(), 2, "{readme}");
    for command in &commands {
        let (done, output) = run_typed(command, folder.path());
        assert_eq!(done.status.code(), Some(0), "{command}\n{output}");
        assert!(output.contains("proved     "), "{output}");
    }
    // The report names the bundle that is next to it.
    let report = commands[1].split(' ').nth(3).unwrap();
    let report = std::fs::read(at(report.strip_suffix(".manifest").unwrap())).unwrap();
    let report = pdf_text::File::read(&report).text();
    let printed = |begin: &str| report.lines().find(|line| line.starts_with(begin)).unwrap();
    let (_, digest) = run_typed(printed("sha256sum "), folder.path());
    assert!(
        report.lines().any(|line| line == digest.trim_end()),
        "{digest}\n{report}"
    );

    // The command in the report checks the file as it was downloaded.
    std::fs::write(at(&name), &package).unwrap();
    let (done, output) = run_typed(printed("quorate audit verify "), folder.path());
    assert_eq!(done.status.code(), Some(0), "{output}");
    assert_eq!(output.matches("proved     ").count(), 2, "{output}");

    // Each forgery has genuine files, and the genuine comment.
    let export = console.call("POST", "/api/v1/audit/exports");
    let later = get(export.json(&json!({ "format": "bundle" }))).await;
    std::fs::write(at("later.tar"), later.bytes().await.unwrap()).unwrap();
    std::fs::write(at("forge.py"), FORGE_ZIP_FILES).unwrap();
    let (done, output) = run_typed("python3 forge.py", folder.path());
    assert!(done.status.success(), "{output}");
    for forgery in [
        "commented",
        "mixed",
        "hidden",
        "instructions",
        "prefixed",
        "appended",
    ] {
        let verify = format!("quorate audit verify {forgery}.zip --key keys.txt");
        let (done, output) = run_typed(&verify, folder.path());
        assert_eq!(done.status.code(), Some(1), "{forgery}: {output}");
        let is_named = output.contains("was changed or repacked");
        assert!(is_named && output.ends_with("NOT PROVED\n"), "{output}");
    }

    // A genuine file of another kind does not stand in for the one that was asked for.
    std::fs::write(at("forged.pdf"), "forged").unwrap();
    for (genuine, name) in [
        ("download.zip", "forged.pdf.manifest"),
        ("download.zip", "forged.tlog-proof"),
        ("download.zip", "forged.tar"),
        ("later.tar", "forged.zip"),
    ] {
        let verify = format!("cp {genuine} {name} && quorate audit verify {name} --key keys.txt");
        let (done, output) = run_typed(&verify, folder.path());
        assert_eq!(done.status.code(), Some(1), "{name}: {output}");
    }

    let verify = "quorate audit verify download.zip --key keys.txt";
    let mut changed = package.to_vec();
    let middle = changed.len() / 2;
    changed[middle] ^= 4;
    std::fs::write(at("download.zip"), changed).unwrap();
    assert_eq!(run_typed(verify, folder.path()).0.status.code(), Some(1));
}
