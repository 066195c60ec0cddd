//! Recoveries through REST and the command line. The simulated cluster has no recovery, so it reports
//! that it is OpenBao; the tests of `real` run the steps.

use std::{fs, path::PathBuf};

use quorate::configuration::Configuration;
use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, ClusterSelector, Kind, NodeProbe, Verb};
use quorate_simulated::{DriverHooks, SimulatedCluster};
use quorate_test_base::wait;
use quorate_test_console::{
    console::{ConsoleParts, Running, json as body_of},
    object_storage::new_identity,
};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};

use crate::{
    ctl::{Ctl, exits_with, printed_command},
    recovery::{Browser, PASSWORD},
    step_up::{location, rules},
};

const RECOVER: &str = "recover sim --from n3 --reason x";

/// `plain_file` receives the first snapshot before it is encrypted. Probes find all nodes stopped.
fn as_openbao(plain_file: PathBuf) -> DriverHooks {
    DriverHooks {
        after_poll: Box::new(|_, observation| observation.kind = Kind::Openbao),
        after_apply: Box::new(move |target, _| {
            if !plain_file.exists() {
                fs::copy(&target.file, &plain_file).unwrap();
            }
        }),
        after_probe: Box::new(|address, probe| {
            *probe = NodeProbe {
                address: address.to_owned(),
                ..NodeProbe::default()
            };
        }),
        ..DriverHooks::default()
    }
}

/// A server whose snapshots are encrypted, and stored in a folder.
struct Server {
    console: Running,
    admin: Ctl,
    folder: TempDir,
}

impl Server {
    async fn start() -> Self {
        Self::with_approvals(Vec::new()).await
    }

    async fn with_approvals(rules: Vec<Rule>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("backups")).unwrap();
        let recipient = new_identity(&folder.path().join("identity"));
        // Nothing listens at the seed, and the data directory does not exist: that site is lost.
        let text = format!(
            "[server]\ndata_dir = \"DIR/lost\"\n\
             [[clusters]]\nname = \"sim\"\nkind = \"openbao\"\nseeds = [\"http://127.0.0.1:1\"]\n\
             [[storage]]\nname = \"backups\"\nurl = \"file://DIR/backups\"\n\
             [[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"sim\"]\ncron = \"0 0 1 1 *\"\n\
             storage = [\"backups\"]\nencrypt_to = [{recipient:?}]\n"
        );
        let file = folder.path().join("quorate.toml");
        fs::write(&file, text.replace("DIR", folder.path().to_str().unwrap())).unwrap();
        let configuration = Configuration::read(&file).unwrap();
        let cluster = SimulatedCluster::healthy(3, 1);
        // A snapshot has one byte for each entry, so it exceeds the limit of other requests.
        cluster.write(2 * quorate_limits::REQUEST_BODY.most);
        let data = tempfile::tempdir().unwrap();
        let driver = cluster.driver_with(as_openbao(folder.path().join("plain")));
        let console = Running::on(ConsoleParts { data, cluster }, |settings| {
            let setup = &mut settings.clusters[0];
            setup.registration = configuration.clusters[0].registration.clone();
            setup.driver = driver;
            settings.approvals.rules = rules;
            settings.storage = configuration.storage;
            settings.schedules = configuration.schedules;
        })
        .await;
        Self {
            admin: Ctl::new(&console, AccessRole::Admin).await,
            console,
            folder,
        }
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    async fn get(&self, path: &str) -> Value {
        let request = self.console.get(&format!("/api/v1{path}"));
        body_of(request.bearer_auth(&self.admin.token).send().await.unwrap()).await
    }

    async fn newest_plan(&self) -> Value {
        self.get("/plans").await["items"][0].clone()
    }

    async fn lose_all_members(&self) {
        for member in ["n4", "n3", "n2", "n1"] {
            self.console.cluster.kill(member);
        }
        wait::until("no source is available", wait::DEFAULT, async || {
            let options = self.get("/clusters/sim/recovery").await;
            options["has_leader"] == false
                && options["sources"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .all(|source| source["is_available"] == false)
        })
        .await;
    }

    /// Returns the ID of the snapshot once it is in the storage.
    async fn take_snapshot(&self) -> String {
        let take = "snapshot sim --reason x --yes --wait";
        let change = self.admin.json(take).await;
        let id = change["id"].as_str().unwrap();
        wait::until("the snapshot is stored", wait::DEFAULT, async || {
            self.get(&format!("/snapshots/{id}")).await["copies"][0]["state"] == "stored"
        })
        .await;
        id.to_owned()
    }
}

fn one_approval() -> Rule {
    Rule {
        selector: ClusterSelector::all(),
        actions: vec![Verb::Recover],
        approvals: 1,
        expires_after_ms: 3_600_000,
        execute_within_ms: 3_600_000,
    }
}

/// Fails unless `printed` has each step, with its command in lines that can be pasted.
fn assert_is_runbook(printed: &str, plan: &Value) {
    let steps = plan["steps"].as_array().unwrap();
    assert!(
        steps.iter().any(|step| step["command"].is_string()),
        "{plan}"
    );
    // Names of copies contain the time.
    let without_digits =
        |text: &str| text.replace(|character: char| character.is_ascii_digit(), "");
    for step in steps {
        let text = step["text"].as_str().unwrap();
        assert!(printed.contains(text), "{text}: {printed}");
        if let Some(command) = step["command"].as_str() {
            let lines = without_digits(&format!(":\n\n{}\n", command.trim_end()));
            assert!(
                without_digits(printed).contains(&lines),
                "{command}: {printed}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn healthy_cluster_gets_runbook_but_no_recovery() {
    let server = Server::start().await;
    let admin = &server.admin;
    let preview = admin.json("recover sim --dry-run").await;
    let printed = admin.expect(0, "recover sim --dry-run").await;
    assert_is_runbook(&printed, &preview);
    for part in ["--from n4", "not now"] {
        assert!(printed.contains(part), "{part}: {printed}");
    }
    for (code, line) in [
        (3, "recover sim --reason x --yes"),
        (3, "recover sim --from n9 --dry-run"),
        (3, "recover sim --from-snapshot latest --dry-run"),
        (2, "recover sim --from n3 --from-snapshot latest --dry-run"),
        (1, "recover nowhere --dry-run"),
    ] {
        admin.expect(code, line).await;
    }
    assert_eq!(server.newest_plan().await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_malformed_recoveries() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    let change = json!({ "action": "recover" });
    let operation = json!({ "action": "recover", "operation": "verify" });
    let two_sources = json!({ "goal": "recover", "from": "n3", "from_snapshot": "latest" });
    let other_goal = json!({ "goal": "restart", "from": "n3" });
    for (route, body, title) in [
        ("preview", &change, "not a single change"),
        ("changes", &change, "not a single change"),
        ("preview", &operation, "unknown field `operation`"),
        ("changes", &operation, "unknown field `operation`"),
        ("plans", &two_sources, "only one source"),
        ("plans", &other_goal, "takes no `from`"),
    ] {
        let request = console.call("POST", &format!("/api/v1/clusters/sim/{route}"));
        let response = request.bearer_auth(&token).json(body).send().await.unwrap();
        assert_eq!(response.status(), 400, "{route} {body}");
        let problem = body_of(response).await;
        assert!(
            problem["title"].as_str().unwrap().contains(title),
            "{problem}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_needs_administrator_and_cluster_name() {
    let server = Server::start().await;
    server.lose_all_members().await;
    let operator = Ctl::new(&server.console, AccessRole::Operator).await;
    operator.expect(7, &format!("{RECOVER} --yes")).await;
    server.admin.expect(2, RECOVER).await;
    let mut terminal = server.admin.spawn_in_terminal(RECOVER);
    let mut keyboard = terminal.stdin.take().unwrap();
    keyboard.write_all(b"yes\n").await.unwrap();
    let printed = exits_with(1, terminal).await;
    assert!(printed.contains("not the cluster's name"), "{printed}");
    assert_eq!(server.newest_plan().await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn requested_recovery_is_void_after_members_change() {
    let server = Server::with_approvals(vec![one_approval()]).await;
    let snapshot = server.take_snapshot().await;
    let revision = server.get("/clusters/sim").await["revision"].clone();
    let request = json!({ "goal": "recover", "from_snapshot": snapshot, "revision": revision, "reason": "x" });
    let call = server
        .console
        .call("POST", "/api/v1/clusters/sim/plans")
        .json(&request);
    let plan = body_of(call.bearer_auth(&server.admin.token).send().await.unwrap()).await;
    assert_eq!(plan["state"], "awaiting_approval", "{plan}");
    server
        .admin
        .expect(0, "remove sim n4 --reason x --yes --wait")
        .await;
    let approver = Ctl::new(&server.console, AccessRole::Approver).await;
    approver
        .expect(4, &format!("plan approve {}", plan["id"]))
        .await;
    assert_eq!(server.newest_plan().await["state"], "cancelled");
}

#[tokio::test(flavor = "multi_thread")]
async fn requested_recovery_is_void_if_it_would_be_refused_now() {
    let returns: [fn(&SimulatedCluster, &str); 2] =
        [SimulatedCluster::revive, SimulatedCluster::seal];
    for come_back in returns {
        let server = Server::with_approvals(vec![one_approval()]).await;
        server.lose_all_members().await;
        let preview = server.admin.json("recover sim --from n3 --dry-run").await;
        let request =
            json!({ "goal": "recover", "from": "n3", "digest": preview["digest"], "reason": "x" });
        let call = server
            .console
            .call("POST", "/api/v1/clusters/sim/plans")
            .json(&request);
        let plan = body_of(call.bearer_auth(&server.admin.token).send().await.unwrap()).await;
        assert_eq!(plan["state"], "awaiting_approval", "{plan}");
        for member in ["n1", "n2", "n3", "n4"] {
            come_back(&server.console.cluster, member);
        }
        wait::until("a new request is refused", wait::DEFAULT, async || {
            let preview = server.admin.json("recover sim --from n3 --dry-run").await;
            preview["checks"]
                .as_array()
                .unwrap()
                .iter()
                .any(|check| check["code"] == "would-heal" && check["level"] == "refuse")
        })
        .await;
        let approver = Ctl::new(&server.console, AccessRole::Approver).await;
        approver
            .expect(4, &format!("plan approve {}", plan["id"]))
            .await;
        assert_eq!(server.newest_plan().await["state"], "cancelled");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_waits_for_step_up_and_approval() {
    let server = Server::with_approvals(vec![one_approval()]).await;
    let console = &server.console;
    console.control.step_up.set_rules(rules(Verb::Recover));
    let browser = Browser::with_account(console, "admin-1", AccessRole::Admin).await;
    server.lose_all_members().await;
    let preview = server.admin.json("recover sim --from n3 --dry-run").await;
    let digest = preview["digest"].as_str().unwrap();
    let form = [
        ("digest", digest),
        ("reason", "x"),
        ("ticket", ""),
        ("confirmation", "sim"),
    ];
    let asked = browser
        .post_form("/clusters/sim/recovery?from=n3", &form)
        .await;
    assert_eq!(server.newest_plan().await, Value::Null);

    let page = console
        .get(&location(&asked))
        .header("cookie", &browser.cookie);
    let page = page.send().await.unwrap().text().await.unwrap();
    for step in preview["steps"].as_array().unwrap() {
        assert!(
            page.contains(step["text"].as_str().unwrap()),
            "{step}: {page}"
        );
    }
    let answer = [("method", "password"), ("password", PASSWORD)];
    let confirmed = browser.post_form(&location(&asked), &answer).await;
    let plan = server.newest_plan().await;
    assert_eq!(plan["state"], "awaiting_approval", "{plan}");
    let id = plan["id"].as_str().unwrap();
    assert_eq!(location(&confirmed), format!("/plans/{id}"));

    let approver = Ctl::new(console, AccessRole::Approver).await;
    approver
        .expect(0, &format!("plan approve {id} --reason x"))
        .await;
    let has_begun = async || server.newest_plan().await["state"] == "waiting";
    wait::until(
        "the plan waits for the first command",
        wait::DEFAULT,
        has_begun,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn terminal_starts_recovery_and_confirms_one_step() {
    let server = Server::start().await;
    server.lose_all_members().await;
    let mut terminal = server.admin.spawn_in_terminal(&format!("{RECOVER} --wait"));
    let mut keyboard = terminal.stdin.take().unwrap();
    let mut screen = BufReader::new(terminal.stdout.take().unwrap()).lines();
    // The first `yes` comes before any question about a step, and must not count.
    for (typed, step) in [("sim\nyes\n", 1), ("yes\n", 2)] {
        keyboard.write_all(typed.as_bytes()).await.unwrap();
        let question = format!("carry out step {step} ");
        while !screen
            .next_line()
            .await
            .unwrap()
            .unwrap()
            .contains(&question)
        {}
        let plan = server.newest_plan().await;
        assert_eq!(plan["steps"][step - 1]["state"], "current", "{plan}");
    }
    let plan = server.newest_plan().await;
    let id = plan["id"].as_str().unwrap();
    let shown = server.admin.expect(0, &format!("plan show {id}")).await;
    assert!(shown.contains("n3 (chosen)"), "{shown}");
    server.admin.expect(0, &format!("plan cancel {id}")).await;
    exits_with(1, terminal).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_accepts_only_the_awaited_snapshot() {
    let server = Server::start().await;
    let admin = &server.admin;
    let id = server.take_snapshot().await;
    let upload = |file: &str| format!("upload-snapshot {id} {}", server.path(file));
    let refusal = admin.expect(1, &upload("plain")).await;
    assert!(refusal.contains("wrong-state"), "{refusal}");

    let recover = "recover sim --from-snapshot latest --reason x --yes";
    admin.expect(0, recover).await;
    wait::until("the safety copy is labelled", wait::DEFAULT, async || {
        let listed = admin.expect(0, "snapshots sim").await;
        listed.matches("safety copy").count() == 1
    })
    .await;
    let upload_state = async || {
        let plan = server.newest_plan().await;
        plan["steps"]
            .as_array()
            .unwrap()
            .iter()
            .find(|step| step["task"]["step"] == "upload")
            .unwrap()["state"]
            .clone()
    };
    wait::until("the upload is due", wait::DEFAULT, async || {
        upload_state().await == "current"
    })
    .await;
    let operator = Ctl::new(&server.console, AccessRole::Operator).await;
    operator.expect(7, &upload("plain")).await;
    let plain = fs::read(server.path("plain")).unwrap();
    assert!(plain.len() > quorate_limits::REQUEST_BODY.most_usize());
    for length in [plain.len() - 1, plain.len(), 3 * plain.len()] {
        fs::write(server.path("other"), vec![b'x'; length]).unwrap();
        admin.expect(2, &upload("other")).await;
    }
    admin.expect(0, &(upload("plain") + " --dry-run")).await;
    assert_eq!(upload_state().await, "current");
    let mut terminal = admin.spawn_in_terminal(&upload("plain"));
    let _keyboard = terminal.stdin.take();
    let screen = crate::ctl::exits_with(0, terminal).await;
    assert!(
        screen.contains("Uploading [") && screen.contains("B/s"),
        "{screen}"
    );
    wait::until("the plan goes on", wait::DEFAULT, async || {
        upload_state().await == "done"
    })
    .await;
}

mod full {
    use super::*;

    async fn quorate(arguments: &[&str]) -> String {
        let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        let output = command.args(arguments).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn recover_needs_only_configuration_and_one_storage() {
        let server = Server::start().await;
        let id = server.take_snapshot().await;
        let data = server.console.data.path().join("data");
        let key = quorate(&["audit", "key", "list", "--data", data.to_str().unwrap()]).await;
        let file = server.path("quorate.toml");
        let lost = server.path("lost");
        let text = format!(
            "{}[[storage]]\nname = \"lost\"\nurl = \"file://{lost}/backups\"\n\
             [[clusters]]\nname = \"other\"\nkind = \"openbao\"\nseeds = [\"http://127.0.0.1:2\"]\n\
             token_file = \"{lost}/token\"\n",
            fs::read_to_string(&file).unwrap()
        );
        fs::write(&file, text).unwrap();

        let recover = ["recover", "sim", "--config", &file, "--key", key.trim()];
        let as_json = [&recover[..], &["--json"]].concat();
        let (printed, plan) = tokio::join!(quorate(&recover), quorate(&as_json));
        let plan: Value = serde_json::from_str(&plan).unwrap();
        assert_eq!(plan["from_snapshot"], id.as_str());
        assert_is_runbook(&printed, &plan);
        let fetch = format!("quorate snapshot fetch {id} --cluster sim --config {file}");
        assert!(printed.contains(&fetch), "{printed}");
        assert!(printed.contains(key.trim()), "{printed}");
        assert!(!fs::exists(lost).unwrap());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn recover_chooses_no_source_if_snapshots_cannot_be_read() {
        let server = Server::start().await;
        let file = server.path("quorate.toml");
        let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(["recover", "sim", "--config", &file]);
        command.args(["--no-key", "--storage", "unknown"]);
        let output = command.output().await.unwrap();
        assert_eq!(output.status.code(), Some(3), "{output:?}");
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(printed.contains("none could be read"), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn client_decrypts_a_snapshot_from_the_storage() {
    let server = Server::start().await;
    let admin = &server.admin;
    let id = server.take_snapshot().await;
    let control = &server.console.control;
    let operator = control.access.command_line_operator();
    let (local, _) = control.snapshots.file(&operator, &id, None).await.unwrap();
    fs::remove_file(local).unwrap();
    let key = format!("--identity {}", server.path("identity"));
    let download = format!("download-snapshot {id} {} {key}", server.path("copy"));
    admin.expect(1, &download).await;

    let recover = format!("recover sim --from-snapshot {id} --reason x --yes --run");
    assert!(
        admin
            .expect(2, &recover)
            .await
            .contains("AGE_IDENTITY_FILE")
    );
    assert_eq!(server.newest_plan().await, Value::Null);
    new_identity(&server.folder.path().join("wrong"));
    let wrong = format!("--identity {}", server.path("wrong"));
    let printed = admin.expect(1, &format!("{recover} {wrong}")).await;
    assert!(printed.contains("cannot decrypt"), "{printed}");
    admin.expect(0, &download).await;
    assert!(fs::read(server.path("copy")).unwrap() == fs::read(server.path("plain")).unwrap());

    let _runner = admin.spawn(&printed_command(&printed, "plan resume").replace(&wrong, &key));
    wait::until("the upload is done", wait::DEFAULT, async || {
        let step = &server.newest_plan().await["steps"][1];
        step["task"]["step"] == "upload" && step["state"] == "done"
    })
    .await;
}
