//! Tests that a program outside this repository can use the agents, with the commands of their READMEs.
#![allow(clippy::unwrap_used)]

use std::{
    env, fs,
    net::Ipv4Addr,
    path::Path,
    process::{self, Child, Command},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{golang, step, toolchain, workspace::Workspace};

pub const GO_AGENTS: [&str; 2] = ["agents/hashicorp-raft", "agents/dragonboat"];
const RUST_AGENT: &str = "agents/openraft";
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The code blocks in one section of a page.
pub fn blocks(page: &Path, heading: &str) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap();
    let (_, rest) = text.split_once(&format!("\n## {heading}\n")).unwrap();
    let section = rest.split("\n## ").next().unwrap();
    let blocks = section.split("```").skip(1).step_by(2);
    let without_language = |block: &str| block.split_once('\n').unwrap().1.to_owned();
    blocks.map(without_language).collect()
}

/// A user's shell, with the Go of the other tests. What it compiles is kept for the next run.
pub fn shell(checkout: &Workspace, folder: &Path, script: &str) -> Command {
    let go = golang::go(checkout, "");
    let path = env::var_os("PATH").unwrap();
    let go_folder = Path::new(go.get_program()).parent().unwrap().to_owned();
    let path = [go_folder].into_iter().chain(env::split_paths(&path));
    let mut shell = toolchain::builder("sh");
    shell
        .args(["-euc", script])
        .current_dir(folder)
        .envs(go.get_envs().map(|(name, value)| (name, value.unwrap())))
        .env("PATH", env::join_paths(path).unwrap())
        .env("CARGO_TARGET_DIR", checkout.target().join("agent-example"))
        .env("CHECKOUT", checkout.root());
    shell
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Follows "Get started" in an empty folder, until the agent reports a leader.
fn follow_readme(checkout: &Workspace, agent: &str, source_file: &str) {
    // The README has fixed ports. cargo-nextest runs each test in its own process, which so gets its own address.
    let [_, b, c, d] = process::id().to_be_bytes();
    let own_address = Ipv4Addr::new(127, 128 | b, c, d).to_string();
    let readme = checkout.path(&format!("{agent}/README.md"));
    let mut steps = blocks(&readme, "Get started");
    for block in &mut steps {
        *block = block.replace("127.0.0.1", &own_address);
    }
    let [install, code, start, request] = <[String; 4]>::try_from(steps).unwrap();
    let (build, start) = start.trim_end().rsplit_once('\n').unwrap();

    let folder = tempfile::tempdir().unwrap();
    let command = |script: &str| shell(checkout, folder.path(), script);
    step::run_quietly(&mut command(&install)).unwrap();
    fs::write(folder.path().join(source_file), code).unwrap();
    step::run_quietly(&mut command(build)).unwrap();
    let mut program = Running(command(&format!("exec env {start}")).spawn().unwrap());

    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let response = command(&request).output().unwrap();
        let view: Value = serde_json::from_slice(&response.stdout).unwrap_or_default();
        if view["state"] == "leader" {
            return;
        }
        assert_eq!(program.0.try_wait().unwrap(), None, "the program has ended");
        assert!(Instant::now() < deadline, "no leader: {response:?}");
        thread::sleep(Duration::from_millis(200));
    }
}

#[test]
fn hashicorp_raft_readme_works_in_a_new_program() {
    follow_readme(&Workspace::find().unwrap(), GO_AGENTS[0], "main.go");
}

#[test]
fn dragonboat_readme_works_in_a_new_program() {
    follow_readme(&Workspace::find().unwrap(), GO_AGENTS[1], "main.go");
}

/// A module or a crate is only its own folder. Go leaves links out, so these are copies.
#[test]
fn each_agent_has_the_license() {
    let checkout = Workspace::find().unwrap();
    let license = fs::read(checkout.path("LICENSE")).unwrap();
    for folder in GO_AGENTS.into_iter().chain(["agents/go", RUST_AGENT]) {
        let copy = fs::read(checkout.path(folder).join("LICENSE")).unwrap();
        assert!(copy == license, "{folder}/LICENSE differs");
    }
}

/// With an older requirement, a published agent would get other shared code than it was tested with.
#[test]
fn go_agents_have_the_version_of_the_workspace() {
    let checkout = Workspace::find().unwrap();
    for agent in GO_AGENTS {
        for (file, expected) in [
            ("go.mod", format!("/agents/go v{VERSION}\n")),
            ("agent.go", format!("const Version = \"{VERSION}\"\n")),
            ("README.md", format!("/{agent}@v{VERSION}\n")),
        ] {
            let text = fs::read_to_string(checkout.path(agent).join(file)).unwrap();
            assert!(text.contains(&expected), "{agent}/{file} lacks {expected}");
        }
    }
}

mod full {
    use super::{RUST_AGENT, VERSION, Workspace, follow_readme, shell, step};

    #[test]
    fn openraft_readme_works_from_checkout_and_package() {
        let checkout = Workspace::find().unwrap();
        follow_readme(&checkout, RUST_AGENT, "src/main.rs");

        let folder = tempfile::tempdir().unwrap();
        let unpacked = checkout.with_root(folder.path());
        let script = format!(
            r#"cargo package --manifest-path "$CHECKOUT/{RUST_AGENT}/Cargo.toml" --allow-dirty --no-verify
            mkdir -p {RUST_AGENT}
            cd {RUST_AGENT}
            tar --strip-components=1 -xf "$CARGO_TARGET_DIR/package/quorate-agent-openraft-{VERSION}.crate"
            test -f LICENSE"#
        );
        step::run_quietly(&mut shell(&checkout, folder.path(), &script)).unwrap();
        follow_readme(&unpacked, RUST_AGENT, "src/main.rs");
    }
}
