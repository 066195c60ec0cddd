//! Tests of the command, on a copy of the checkout.
#![allow(clippy::unwrap_used)]

use std::{collections::BTreeMap, fs, process::Command};

use tempfile::TempDir;

use super::{parse, read, replace, set};
use crate::{golang, step, workspace::Workspace};

/// They sort before and after all other Go imports.
const HOSTS: [&str; 2] = ["a.example", "z.example"];

/// This file is in the copy too. If it contained a whole address, the command would change it.
fn url(host: &str) -> String {
    format!("https://{host}/Team/quorate.git")
}

fn git(workspace: &Workspace, arguments: &[&str]) -> String {
    let mut git = Command::new("git");
    step::read(git.args(arguments).current_dir(workspace.root())).unwrap()
}

fn files(workspace: &Workspace) -> BTreeMap<String, Vec<u8>> {
    let list = [
        "ls-files",
        "-z",
        "--cached",
        "--others",
        "--exclude-standard",
    ];
    git(workspace, &list)
        .split_terminator('\0')
        .filter(|name| workspace.path(name).is_file())
        .map(|name| (name.to_owned(), fs::read(workspace.path(name)).unwrap()))
        .collect()
}

fn copy_checkout() -> (TempDir, Workspace) {
    let checkout = Workspace::find().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let copy = checkout.with_root(folder.path());
    for (name, content) in files(&checkout) {
        let path = copy.path(&name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    git(&copy, &["init", "--quiet"]);
    (folder, copy)
}

#[test]
fn accepts_only_addresses_that_go_can_use() {
    let parsed = parse("https://git.example/Team/a_b-c.d/").unwrap();
    assert_eq!(parsed, "git.example/Team/a_b-c.d");
    for wrong in [
        "git.example/quorate",
        "http://git.example/quorate",
        "https://git.example",
        "https://git.example/",
        "https://localhost/quorate",
        "https://Git.example/quorate",
        "https://git.example:8443/quorate",
        "https://user@git.example/quorate",
        "https://git.example//quorate",
        "https://git.example/../quorate",
        "https://git.example/quorate?tab=1",
        "https://git.example/quo\"rate",
        "https://github.com/OWNER/NAME.git",
    ] {
        assert!(parse(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn keeps_longer_addresses() {
    let moved = |text| replace(text, "a.test/q", "a.test/q/r");
    let own = moved("a.test/q/agents, https://a.test/q. a.test/q");
    assert_eq!(own, "a.test/q/r/agents, https://a.test/q/r. a.test/q/r");
    let others = "a.test/q-ui a.test/q.js www.a.test/q ba.test/q";
    assert_eq!(moved(others), others);
}

#[test]
fn moves_everything_repeatedly_and_back() {
    let (_folder, copy) = copy_checkout();
    let original = files(&copy);
    let first = read(&copy).unwrap();
    for url in HOSTS.map(url) {
        let old = read(&copy).unwrap();
        set(&copy, &url).unwrap();
        // The same address again changes nothing.
        set(&copy, &url).unwrap();
        golang::check_format(&copy).unwrap();
        for module in golang::MODULES {
            let path = step::read(golang::go(&copy, module).args(["list", "-m"])).unwrap();
            assert_eq!(format!("https://{path}"), format!("{url}/{module}\n"));
        }
        for (name, content) in files(&copy) {
            let text = String::from_utf8_lossy(&content);
            assert!(!text.contains(&old), "{name} still has {old}");
        }
    }
    set(&copy, &format!("https://{first}")).unwrap();
    let restored = files(&copy);
    for (name, content) in original {
        assert!(restored[&name] == content, "{name} differs");
    }
}

#[test]
fn packages_have_the_address_but_the_program_not() {
    let checkout = Workspace::find().unwrap();
    let address = read(&checkout).unwrap();
    let found = git(&checkout, &["grep", "--untracked", "-lF", &address]);
    let found: Vec<&str> = found.lines().collect();
    for file in [
        "SECURITY.md",
        "packaging/debian/control",
        "packaging/helm/quorate/Chart.yaml",
        "packaging/quorate.service",
    ] {
        assert!(found.contains(&file), "{file} lacks the address");
    }
    // What these store and send must stay the same when the repository moves.
    let stable = [
        "agents/openapi.yaml",
        "agents/openraft/src/",
        "app/",
        "packaging/helm/quorate/templates/",
        "packaging/kubernetes/",
        "server/",
    ];
    for file in found {
        let is_stable = stable.iter().any(|start| file.starts_with(start));
        let is_go = golang::MODULES.iter().any(|start| file.starts_with(start));
        assert!(is_go || !is_stable, "{file} has the address");
    }
}

mod full {
    use super::{HOSTS, copy_checkout, fs, git, golang, set, step, url};
    use crate::agents::{GO_AGENTS, blocks, shell};

    #[test]
    fn go_modules_build_at_a_new_address() {
        let (_folder, copy) = copy_checkout();
        for url in HOSTS.map(url) {
            set(&copy, &url).unwrap();
        }
        for module in golang::MODULES {
            // Unlike `build`, it also compiles the tests.
            step::run_quietly(golang::go(&copy, module).args(["vet", "./..."])).unwrap();
        }
    }

    /// Git reads the copy instead of the address. Go finds the tags and folders as it would on a server.
    #[test]
    fn tagged_agents_install_without_a_checkout() {
        let (_folder, copy) = copy_checkout();
        let url = url(HOSTS[0]);
        set(&copy, &url).unwrap();
        git(&copy, &["add", "agents", "LICENSE"]);
        let settings = tempfile::tempdir().unwrap();
        let git_config = settings.path().join("gitconfig");
        let (root, remote) = (copy.root().display(), url.trim_end_matches(".git"));
        let text = format!(
            "[user]\nname = Test\nemail = test@example.com\n\
             [url \"file://{root}/\"]\ninsteadOf = {remote}\n"
        );
        fs::write(&git_config, text).unwrap();
        let tags = &blocks(&copy.path("CONTRIBUTING.md"), "The public address")[0];
        let script = format!("git commit --quiet --message release\n{tags}");
        let mut release = shell(&copy, copy.root(), &script);
        step::run_quietly(release.env("GIT_CONFIG_GLOBAL", &git_config)).unwrap();

        let go_env = |name: &str| {
            let value = step::read(golang::go(&copy, "").args(["env", name])).unwrap();
            value.trim().to_owned()
        };
        let (cache, proxy) = (go_env("GOMODCACHE"), go_env("GOPROXY"));
        for agent in GO_AGENTS {
            let readme = copy.path(&format!("{agent}/README.md"));
            let program = tempfile::tempdir().unwrap();
            let code = &blocks(&readme, "Get started")[1];
            fs::write(program.path().join("main.go"), code).unwrap();
            let get = &blocks(&readme, "Without a checkout")[0];
            let script = format!("go mod init orders\n{get}go mod tidy\ngo list -deps");
            let mut install = shell(&copy, program.path(), &script);
            // The machine's cache would keep this version for later runs, so it is only read.
            install
                .env("GOMODCACHE", settings.path().join("modules"))
                .env("GOFLAGS", "-modcacherw -buildvcs=false")
                .env("GOPROXY", format!("file://{cache}/cache/download,{proxy}"))
                .env("GONOPROXY", HOSTS[0])
                .env("GONOSUMDB", "*")
                .env("GIT_CONFIG_GLOBAL", &git_config);
            let packages = step::read(&mut install).unwrap();
            assert!(packages.contains("/agents/go/protocol\n"), "{packages}");
        }
    }
}
