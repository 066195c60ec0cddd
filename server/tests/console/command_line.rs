//! The program's commands.

use std::{
    ffi::OsStr,
    fs::{self, Permissions},
    os::unix::{
        ffi::OsStrExt as _,
        fs::{MetadataExt as _, PermissionsExt as _, chown},
    },
    path::Path,
    process::{Command, Output},
};

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{Form as _, Running};

/// The owner of data directories that root uses.
const OWNER: u32 = 4242;

fn quorate(arguments: &[&str], environment: &[(&str, &str)]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(arguments)
        .env("XDG_CONFIG_HOME", "/nonexistent")
        .env_remove("QUORATE_URL")
        .env_remove("QUORATE_TOKEN");
    command
        .envs(environment.iter().copied())
        .stdin(std::process::Stdio::null());
    command.output().unwrap()
}

fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn wrong_usage_exits_with_2() {
    for arguments in [
        &["nothing"][..],
        &["user", "list", "--config", "a", "--data", "b"],
        &["user", "add", "x", "--role", "king", "--data", "."],
        &["token", "create", "x", "--expires", "soon", "--data", "."],
        &["ctl", "clusters"],
        &["ctl", "promote", "c", "m"],
        &["ctl", "approve"],
        &["serve", "--config", "/nonexistent/quorate.toml"],
        &["check", "--config", "/nonexistent/quorate.toml"],
    ] {
        assert_eq!(
            quorate(arguments, &[]).status.code(),
            Some(2),
            "{arguments:?}"
        );
    }
}

#[test]
fn print_config_prints_only_the_configuration() {
    let output = quorate(&["serve", "--print-config"], &[]);
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(
        stdout(&output).trim_end(),
        quorate::configuration::printed().trim_end()
    );
    assert_eq!(stderr(&output), "");
}

#[test]
fn variable_that_is_not_utf8_is_ignored() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("quorate.toml");
    fs::write(&file, "colour = true").unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["serve", "--config", file.to_str().unwrap()])
        .env("OTHER_PROGRAM", OsStr::from_bytes(b"caf\xe9"))
        .output()
        .unwrap();
    let message = stderr(&output);
    assert_eq!(output.status.code(), Some(2), "{message}");
    assert!(message.contains("colour: unknown key"), "{message}");
}

#[test]
fn e6_user_add_with_single_sign_on_says_how_to_grant_access() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("quorate.toml");
    let secret = folder.path().join("secret");
    fs::write(&secret, "only-for-tests").unwrap();
    let text = format!(
        "[server]\ndata_dir = {:?}\nexternal_url = \"https://raft.example/\"\n\
         [identity]\nmode = \"oidc\"\nissuer = \"https://id.example\"\nclient_id = \"quorate\"\n\
         client_secret_file = {secret:?}\n[[identity.grants]]\ngroup = \"ops\"\nrole = \"admin\"\n\
         clusters = [\"*\"]\n",
        folder.path().join("data")
    );
    fs::write(&file, text).unwrap();
    let arguments = ["user", "add", "anna", "--config", file.to_str().unwrap()];
    let output = quorate(&arguments, &[]);
    assert_eq!(
        (output.status.code(), stdout(&output).as_str()),
        (Some(1), "")
    );
    let message = stderr(&output);
    assert!(message.contains("[[identity.grants]]"), "{message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_and_tokens_are_created_while_server_runs() {
    let console = Running::start().await;
    let data = console.data.path().join("data").display().to_string();
    let local = |arguments: &[&str]| {
        let output = quorate(&[arguments, &["--data", &data]].concat(), &[]);
        assert_eq!(
            output.status.code(),
            Some(0),
            "{arguments:?} {}",
            stderr(&output)
        );
        stdout(&output)
    };
    let added = local(&["user", "add", "anna", "--role", "operator"]);
    let link = added.lines().last().unwrap();
    assert!(
        link.starts_with(&format!("{}/sign-in/link/", console.address)),
        "{link}"
    );
    let button = console.http.post(link).form(&[]);
    let response = button.header("sec-fetch-site", "same-origin").send().await;
    let response = response.unwrap();
    assert_eq!(response.headers()["location"], "/access?signed-in=link");
    let accounts = local(&["user", "list"]);
    assert!(accounts.starts_with("NAME  ROLES  "), "{accounts}");
    assert!(accounts.contains("anna  operator on all clusters"));
    let made = local(&["token", "create", "ci", "--role", "viewer"]);
    let token = made.lines().last().unwrap().to_owned();
    assert!(token.starts_with("qt_"));
    let ask = async || {
        let request = console.get("/api/v1/clusters").bearer_auth(&token);
        request.send().await.unwrap().status().as_u16()
    };
    assert_eq!(ask().await, 200);
    assert!(!local(&["token", "list"]).contains(&token));
    local(&["token", "revoke", "ci"]);
    assert_eq!(ask().await, 401);
    local(&["user", "disable", "anna"]);
    assert!(local(&["user", "list"]).contains("disabled"));
}

#[tokio::test(flavor = "multi_thread")]
async fn ctl_exit_code_matches_the_response() {
    let console = Running::start().await;
    let admin = console.token(AccessRole::Admin).await;
    let viewer = console.token(AccessRole::Viewer).await;
    let run = |arguments: &[&str], token: &str| {
        let environment = [
            ("QUORATE_URL", console.address.as_str()),
            ("QUORATE_TOKEN", token),
        ];
        quorate(&[&["ctl"], arguments].concat(), &environment)
    };
    for (arguments, token, code) in [
        (&["clusters"][..], &viewer, 0),
        (&["show", "sim"], &viewer, 0),
        (&["show", "nowhere"], &viewer, 1),
        (&["clusters"], &"qt_wrong".to_owned(), 7),
        (
            &["promote", "sim", "n4", "--reason", "x", "--yes"],
            &viewer,
            7,
        ),
        (&["promote", "sim", "n4", "--dry-run"], &admin, 0),
        (
            &["remove", "sim", "n1", "--reason", "x", "--yes"],
            &admin,
            3,
        ),
        (&["remove", "sim", "n1", "--dry-run"], &admin, 3),
        (&["promote", "sim", "n4", "--reason", "x"], &admin, 2),
        (
            &["promote", "sim", "n4", "--reason", "x", "--yes", "--wait"],
            &admin,
            0,
        ),
        (&["audit"], &viewer, 7),
        (&["audit"], &admin, 0),
        (&["changes"], &viewer, 0),
    ] {
        let output = run(arguments, token);
        assert_eq!(
            output.status.code(),
            Some(code),
            "{arguments:?} {}",
            stderr(&output)
        );
    }
    assert_eq!(console.cluster.sent().len(), 1);
    let nobody = [
        ("QUORATE_URL", "http://127.0.0.1:1"),
        ("QUORATE_TOKEN", "qt_x"),
    ];
    assert_eq!(
        quorate(&["ctl", "clusters"], &nobody).status.code(),
        Some(6)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn read_commands_print_the_rest_json() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    let environment = [
        ("QUORATE_URL", console.address.as_str()),
        ("QUORATE_TOKEN", token.as_str()),
    ];
    for arguments in [
        &["clusters"][..],
        &["show", "sim"],
        &["changes"],
        &["audit"],
    ] {
        let output = quorate(&[&["ctl"], arguments, &["--json"]].concat(), &environment);
        let parsed: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert!(parsed.is_object(), "{arguments:?}");
    }
    let preview = quorate(
        &["ctl", "promote", "sim", "n4", "--dry-run", "--json"],
        &environment,
    );
    let preview: serde_json::Value = serde_json::from_slice(&preview.stdout).unwrap();
    assert!(preview["fingerprint"].is_string());
}

#[test]
fn check_reports_errors_and_exits_with_1() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("quorate.toml");
    std::fs::write(
        &file,
        "[[clusters]]\nname = \"gone\"\nkind = \"openbao\"\nseeds = [\"http://127.0.0.1:1\"]\n",
    )
    .unwrap();
    let output = quorate(&["check", "--config", file.to_str().unwrap()], &[]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    assert!(
        stdout(&output)
            .lines()
            .any(|line| line.starts_with("FAIL  gone")),
        "{}",
        stdout(&output)
    );

    let output = quorate(
        &["check", "--json", "--config", file.to_str().unwrap()],
        &[],
    );
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    let report: serde_json::Value = serde_json::from_str(&stdout(&output)).unwrap();
    let results = report["results"].as_array().unwrap().iter();
    let problems: Vec<_> = results
        .filter(|result| result["result"] == "problem")
        .collect();
    assert_eq!(report["problems"], problems.len());
    assert_eq!(problems[0]["subject"], "gone");
    assert!(problems[0]["code"].is_string() && problems[0]["next_steps"][0]["text"].is_string());
}

#[test]
fn check_warns_once_of_unreadable_saved_state() {
    let folder = tempfile::tempdir().unwrap();
    let [data, file] = ["data", "quorate.toml"].map(|name| folder.path().join(name));
    let text = format!(
        "[server]\ndata_dir = {data:?}\n[[clusters]]\nname = \"gone\"\nkind = \"etcd\"\nseeds = [\"http://127.0.0.1:1\"]\n"
    );
    fs::write(&file, text).unwrap();
    let warnings = || {
        let output = stdout(&quorate(
            &["check", "--config", file.to_str().unwrap()],
            &[],
        ));
        assert!(output.contains("FAIL  gone"), "{output}");
        output.matches("Cannot read the saved state").count()
    };
    assert_eq!(warnings(), 0);
    assert!(!data.exists());
    fs::create_dir(&data).unwrap();
    // A database without tables.
    fs::write(data.join("quorate.db"), "").unwrap();
    assert_eq!(warnings(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn show_prints_next_steps_and_members_that_do_not_replicate() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Viewer).await;
    let environment = [
        ("QUORATE_URL", console.address.as_str()),
        ("QUORATE_TOKEN", token.as_str()),
    ];
    console.cluster.kill("n2");
    console.cluster.partition(&["n4"]);
    wait::until(
        "a dead voter and a learner that is cut off",
        wait::DEFAULT,
        async || {
            let shown = stdout(&quorate(&["ctl", "show", "sim"], &environment));
            let cut_off = shown
                .lines()
                .any(|line| line.starts_with("n4") && line.contains("Not replicating"));
            let steps =
                "  1. Start n2 again.\n  2. If n2 does not come back, remove it.\n  3. Then add";
            cut_off && shown.contains(steps)
        },
    )
    .await;
}

mod needs_root {
    use super::*;

    fn assert_root() {
        let is_root = rustix::process::geteuid().is_root();
        assert!(is_root, "Only root can act as another user.");
    }

    #[test]
    fn root_leaves_new_files_to_the_owner_of_the_data_directory() {
        assert_root();
        let folder = tempfile::tempdir().unwrap();
        let [data, private] = ["data", "private"].map(|name| folder.path().join(name));
        for (path, mode) in [
            (folder.path(), 0o755),
            (data.as_path(), 0o700),
            (private.as_path(), 0o700),
        ] {
            fs::create_dir_all(path).unwrap();
            fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        }
        chown(&data, Some(OWNER), Some(OWNER)).unwrap();
        let export = private.join("log.bundle");
        for arguments in [
            &["user", "add", "anna"][..],
            &["audit", "export", "--out", export.to_str().unwrap()],
        ] {
            let arguments = [arguments, &["--data", data.to_str().unwrap()]].concat();
            let output = quorate(&arguments, &[]);
            assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        }
        let owner = |path: &Path| fs::metadata(path).unwrap().uid();
        let files: Vec<_> = fs::read_dir(&data).unwrap().map(Result::unwrap).collect();
        assert!(files.len() > 2, "{files:?}");
        for file in files {
            assert_eq!(owner(&file.path()), OWNER, "{file:?}");
        }
        assert_eq!(owner(&export), 0);
    }

    #[test]
    fn check_finds_unreadable_key_and_unwritable_folder() {
        assert_root();
        let folder = tempfile::tempdir().unwrap();
        let [data, key, storage, file] =
            ["data", "key", "it's", "toml"].map(|name| folder.path().join(name));
        fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
        fs::create_dir(&storage).unwrap();
        fs::create_dir(&data).unwrap();
        chown(&data, Some(OWNER), Some(OWNER)).unwrap();
        fs::write(&key, "").unwrap();
        fs::set_permissions(&key, Permissions::from_mode(0o600)).unwrap();
        let text = format!(
            "[server]\ndata_dir = {data:?}\n[server.tls]\ncert_file = \"/dev/null\"\nkey_file = {key:?}\n\
             [[storage]]\nname = \"local\"\nurl = \"file://{}\"\n",
            storage.display()
        );
        fs::write(&file, text).unwrap();
        let check = || {
            stdout(&quorate(
                &["check", "--config", file.to_str().unwrap()],
                &[],
            ))
        };
        let printed = check();
        for expected in [
            "Checked as the user 4242.",
            "FAIL  server.tls  key_file: cannot read",
            "FAIL  storage  Cannot write",
        ] {
            assert!(printed.contains(expected), "{printed}");
        }
        let advice = printed
            .lines()
            .find(|line| line.contains("sudo chown"))
            .unwrap();
        Command::new("sh")
            .args(["-c", &advice.replace("sudo ", "")])
            .status()
            .unwrap();
        assert!(check().contains("ok    storage"));
    }

    #[test]
    fn check_says_how_to_make_a_token_readable() {
        assert_root();
        let folder = tempfile::tempdir().unwrap();
        let [data, token, file] = ["data", "token", "toml"].map(|name| folder.path().join(name));
        fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
        fs::create_dir(&data).unwrap();
        chown(&data, Some(OWNER), Some(OWNER)).unwrap();
        fs::write(&token, "s.1").unwrap();
        fs::set_permissions(&token, Permissions::from_mode(0o600)).unwrap();
        let text = format!(
            "[server]\ndata_dir = {data:?}\n[[clusters]]\nname = \"a\"\nkind = \"openbao\"\nseeds = [\"http://127.0.0.1:1\"]\ntoken_file = {token:?}\n"
        );
        fs::write(&file, text).unwrap();
        let output = quorate(&["check", "--config", file.to_str().unwrap()], &[]);
        assert_eq!(output.status.code(), Some(2));
        let message = stderr(&output);
        assert!(message.contains("cannot read token_file"), "{message}");
        assert!(message.contains("chgrp quorate FILE"), "{message}");
    }
}
