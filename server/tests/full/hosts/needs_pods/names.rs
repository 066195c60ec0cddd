//! Pods keep their names, and lose their IP addresses.

use serde_json::Value;

use super::pods::PODS;
use crate::hosts::{lab::Lab, site::Site};

const BLOCK: &str = "/etc/quorate/quorate.d/bao.toml";
const POD_NETWORK: &str = "10.78.";
/// Prints the names of the headers of each request.
const STRANGER: &str = "from http.server import *
class Stranger(BaseHTTPRequestHandler):
    def do_GET(self):
        print(self.headers.keys(), flush=True)
        self.send_error(404)
    do_POST = do_PUT = do_GET
HTTPServer((str(), 8200), Stranger).serve_forever()";

fn assert_whole_block(block: &str) {
    for part in PODS[..3].iter().chain(&[
        "api_address_pattern",
        "\njoin_allowed",
        "\ndeployment = \"statefulset\"\nnamespace = \"openbao\"\nstatefulset = \"openbao\"",
    ]) {
        assert!(block.contains(part), "{part}: {block}");
    }
    assert!(!block.contains(POD_NETWORK), "{block}");
}

fn issues<'a>(view: &'a Value, code: &'a str) -> impl Iterator<Item = &'a Value> {
    view["issues"]
        .as_array()
        .unwrap()
        .iter()
        .filter(move |issue| issue["code"] == code)
}

#[test]
fn healthy_cluster_with_tls_is_ok() {
    let lab = Lab::start(&["pods-auto"]);
    let site = Site::of(&lab, ["bao"]);
    assert_whole_block(&lab.run("ops", &format!("sudo cat {BLOCK}")).success());
    lab.run("ops", "sudo quorate check").success();
    let view = site.json("show bao").to_string();
    assert!(!view.contains(POD_NETWORK), "{view}");
    let inspected = lab.ctl("inspect bao").success();
    for fact in [
        "data-openbao-2",
        "/openbao/data",
        "static",
        "retry_join",
        "Helm",
    ] {
        assert!(inspected.contains(fact), "{fact}: {inspected}");
    }
}

#[test]
fn stranger_at_a_former_address_gets_no_token() {
    let lab = Lab::start(&["pods-shamir"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.run(
        "ops",
        "sudo install -o admin -m 600 /etc/quorate/bao.token .",
    )
    .success();
    for service in ["openbao", "openbao-active", "openbao-internal"] {
        let connect = format!(
            "quorate connect http://{service}.openbao.svc.cluster.local:8200 --token-file bao.token"
        );
        assert_whole_block(&lab.run("ops", &connect).success());
    }
    let table = lab.ctl("show bao").success();
    assert!(PODS[..3].iter().all(|pod| table.contains(pod)), "{table}");
    lab.ctl("remove bao openbao-2 --dry-run").success();

    // Only a seed still leads to the address of a pod.
    let address = lab.field("pod/openbao-2", ".status.podIP");
    lab.run("ops", &format!(r#"sudo sed -i '/^api_address_pattern/d; /^seeds/s|"[^"]*"]|"http://{address}:8200"]|' {BLOCK} && sudo quorate reload"#)).success();
    let view = site.await_view("bao", |view| view["verdict"] == "ok");
    assert_eq!(issues(&view, "plain-http").count(), 1, "{}", view["issues"]);
    site.person.kill();
    let mut stranger = lab.spawn("ops", &format!("python3 -c '{STRANGER}'"));
    lab.kubectl("delete pod openbao-2");
    lab.run("ops", &format!("sudo ip address add {address}/32 dev lo"))
        .success();
    stranger.wait_for("host");
    let view = site.await_view("bao", |view| issues(view, "member-sealed").count() == 1);

    let advice = &issues(&view, "member-sealed").next().unwrap()["next_steps"][0]["command"];
    lab.on_terminal(&format!("sh -c '{0} && {0}'", advice.as_str().unwrap()))
        .success();
    lab.assert_healthy("bao", &PODS[..3], &[]);
    let headers = stranger.output().to_lowercase();
    assert!(
        !headers.contains("token") && !headers.contains("authorization"),
        "{headers}"
    );
}
