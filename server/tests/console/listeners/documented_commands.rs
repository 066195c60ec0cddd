//! The commands for programs in docs/guides/emergency-access.md, run as they are printed there.

use std::process::Command;

use super::break_glass::BreakGlassSetup;

const BEGIN: &str =
    "# For scripts on the server: sign in, then send the session as a bearer token.\n";

#[tokio::test(flavor = "multi_thread")]
async fn documented_commands_reach_the_api() {
    let setup = BreakGlassSetup::start().await;
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../docs/guides/emergency-access.md"
    );
    let docs = std::fs::read_to_string(path).unwrap();
    let (_, commands) = docs.split_once(BEGIN).unwrap();
    let (commands, _) = commands.split_once("```").unwrap();
    let socket = format!("S={}", setup.socket.display());
    let commands = commands
        .replace("S=/run/quorate/break-glass.sock", &socket)
        .replace("/sign-in/break-glass/…", &setup.link().await);
    let folder = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-ec", &commands]).current_dir(folder.path());
    let output = shell.output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains(r#""name":"sim""#), "{output:?}");
}
