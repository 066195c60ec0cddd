//! Quorate with the variables and the mounted configuration of a pod of the Helm chart.

use std::{fs, os::unix::fs::symlink, process::Command};

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{client, json};

use crate::{
    eviction::review,
    program::{ADMIN, Site},
};

const IN_POD: &str = "export QUORATE_NAMESPACE=raft QUORATE_POD=quorate-0";

/// Writes the configuration, and changes the link that the kubelet would.
fn mount(site: &Site, version: &str, text: &str) {
    let next_to = |name: &str| site.configuration().with_file_name(name);
    fs::write(site.configuration(), text).unwrap();
    symlink(version, next_to("..data_tmp")).unwrap();
    fs::rename(next_to("..data_tmp"), next_to("..data")).unwrap();
}

/// The exit code and the errors of a command.
fn run(site: &Site, arguments: &str) -> (i32, String) {
    let script = format!("{IN_POD}; exec \"$0\" {arguments} --config \"$1\"");
    let mut command = Command::new("sh");
    command.args(["-c", &script, env!("CARGO_BIN_EXE_quorate")]);
    let output = command.arg(site.configuration()).output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stderr).unwrap(),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn mounted_configuration_is_applied_or_reported() {
    let site = Site::new("");
    let first = fs::read_to_string(site.configuration()).unwrap();
    mount(&site, "1", &first);
    let token = site.account(ADMIN, AccessRole::Admin).await;
    let program = site.start(IN_POD).await;
    let http = client();
    let wait_for = async |path: &str, text: &str| {
        let url = format!("{}/api/v1/{path}", program.address);
        wait::until(text, wait::seconds(60).every_ms(200), async || {
            let response = http.get(&url).bearer_auth(&token).send().await.unwrap();
            response.text().await.unwrap().contains(text)
        })
        .await;
    };

    mount(&site, "2", &format!("{first}tag = 1\n"));
    wait_for("issues", "run `helm upgrade`").await;
    wait_for("clusters", "\"sim\"").await;

    mount(&site, "3", &format!("read_only = true\n{first}"));
    wait_for("issues", "pods to apply read_only").await;

    // The Secret arrives after the configuration that names it.
    let secret = site.configuration().with_file_name("url");
    let more = format!(
        "[[clusters]]\nname = \"added\"\nkind = \"simulated\"\n[[notify]]\nname = \"chat\"\nto = \"slack\"\nurl_file = \"{}\"\n",
        secret.display()
    );
    mount(&site, "4", &format!("{first}{more}"));
    wait_for("issues", "configuration-rejected").await;
    fs::write(secret, "https://127.0.0.1:1/").unwrap();
    wait_for("clusters", "\"added\"").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_active_pod_waits_for_its_eviction() {
    let site = Site::new("");
    let token = site.account(ADMIN, AccessRole::Admin).await;
    let program = site.start(IN_POD).await;
    let url = format!("{}/api/v1/kubernetes/eviction", program.address);
    for (pod, is_allowed) in [("quorate-0", false), ("quorate-1", true)] {
        let call = client().post(&url).bearer_auth(&token).json(&review(pod));
        let answer = json(call.send().await.unwrap()).await;
        assert_eq!(answer["response"]["allowed"], is_allowed, "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_advise_helm_values() {
    let site = Site::new("");
    let _program = site.start(IN_POD).await;
    for command in [
        "restore backup.tar.gz",
        "connect http://127.0.0.1:1 --write",
    ] {
        let (_, errors) = run(&site, command);
        assert!(
            errors.contains("Helm value") && !errors.contains("sudo"),
            "{errors}"
        );
    }
}

#[test]
fn offline_check_needs_only_a_valid_configuration() {
    let site = Site::new(
        "[[clusters]]\nname = \"down\"\nkind = \"openbao\"\nseeds = [\"http://127.0.0.1:1\"]\ntoken_file = \"/nonexistent\"\n",
    );
    assert_eq!(run(&site, "check --offline"), (0, String::new()));
    assert!(!site.data().exists());
    let (code, errors) = run(&Site::new("tag = 1\n"), "check --offline");
    assert!(code == 2 && errors.contains("tag: unknown key"), "{errors}");
}
