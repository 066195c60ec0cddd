//! Three machines with etcd and OpenBao. etcd knows them by name, and OpenBao by address.

use std::{fs, path::Path, process::Command};

use quorate_test_base::{
    process::{Process, succeed},
    tools, wait,
};
use quorate_test_console::{console, program::Program};
use quorate_test_support::{
    dns::Dns,
    etcd::Version,
    own_network::{Machine, in_own_network},
};
use serde_json::{Value, json};

use super::{Caller, sleep_ms};

struct Host {
    number: u8,
    machine: Machine,
    etcd: Option<Process>,
    bao: Option<Process>,
}

impl Host {
    /// Its peers use a second network, so that only DNS shows who shares a machine.
    fn start_etcd(&mut self, dir: &Path) {
        let number = self.number;
        let program = Version::V3_6.program();
        let data = dir.join(format!("etcd-{number}"));
        let peers = [1, 2, 3]
            .map(|peer| format!("etcd-{peer}=http://10.97.0.{peer}:2380"))
            .join(",");
        let command = format!(
            "ip addr replace 10.97.0.{number}/24 dev eth0; exec {program:?} --name etcd-{number} --data-dir {data:?} \
             --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://h{number}.lab.test:2379 \
             --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://10.97.0.{number}:2380 \
             --initial-cluster {peers}"
        );
        self.etcd = Some(self.machine.start(&command, &data.with_extension("log")));
    }

    fn start_bao(&mut self, dir: &Path) {
        self.bao = None;
        let number = self.number;
        let address = &self.machine.host;
        let data = dir.join(format!("bao-{number}"));
        fs::create_dir_all(&data).unwrap();
        let configuration = json!({
            "listener": [{ "tcp": { "address": "0.0.0.0:8200", "tls_disable": true } }],
            "api_addr": format!("http://{address}:8200"),
            "cluster_addr": format!("https://{address}:8201"),
            "storage": { "raft": {
                "path": data, "node_id": format!("bao-{number}"),
                "retry_join": [{ "leader_api_addr": "http://10.98.0.1:8200" }],
            } },
        });
        let file = data.with_extension("json");
        fs::write(&file, configuration.to_string()).unwrap();
        let command = format!(
            "HOME={data:?} exec {:?} server -config={file:?}",
            tools::path("bao")
        );
        self.bao = Some(self.machine.start(&command, &data.with_extension("log")));
    }

    /// Repeats a call to OpenBao until it succeeds.
    async fn put(&self, path: &str, body: &Value) -> Value {
        let url = format!("http://{}:8200/v1/{path}", self.machine.host);
        wait::for_some(path, 90, async || {
            let response = console::client().put(&url).json(body).send().await.ok()?;
            response.error_for_status().ok()?.json().await.ok()
        })
        .await
    }

    async fn set_link(&self, state: &str) {
        let mut command = Command::new("ip");
        command.args(["link", "set", &format!("port{}", self.number), state]);
        succeed(command).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn machine_with_two_names_stops_and_reboots_as_one() {
    let name = "machine_with_two_names_stops_and_reboots_as_one";
    Box::pin(in_own_network(module_path!(), name, stop_and_reboot())).await;
}

async fn stop_and_reboot() {
    let folder = tempfile::tempdir().unwrap();
    let dns = Dns::start().await;
    let dir = folder.path();
    let mut hosts = Vec::new();
    for number in 1..=3 {
        let machine = Machine::create(number).await;
        dns.host_at(
            &format!("h{number}.lab.test."),
            machine.host.parse().unwrap(),
        );
        let mut host = Host {
            number,
            machine,
            etcd: None,
            bao: None,
        };
        host.start_etcd(dir);
        host.start_bao(dir);
        hosts.push(host);
    }
    let keys = hosts[0]
        .put(
            "sys/init",
            &json!({ "secret_shares": 1, "secret_threshold": 1 }),
        )
        .await;
    let key = json!({ "key": keys["keys"][0] });
    for host in &hosts {
        host.put("sys/unseal", &key).await;
    }
    let configuration = format!(
        "resolver = \"{}\"\n\
         [[clusters]]\nname = \"etcd\"\nkind = \"etcd\"\nseeds = [\"http://h1.lab.test:2379\"]\n\
         [[clusters]]\nname = \"bao\"\nkind = \"openbao\"\nseeds = [\"http://10.98.0.1:8200\"]\ntoken_file = \"DIR/token\"\n",
        dns.address
    );
    let program = Program::start(
        &configuration,
        &[("token", keys["root_token"].as_str().unwrap())],
    )
    .await;
    let caller = Caller::admin(&program);
    let tolerates = async |cluster: &str, failures: i64| {
        program
            .wait_for_view(cluster, "the tolerance", |view| {
                view["quorum"]["tolerates"] == failures
            })
            .await;
    };
    let ctl = async |expected: i32, line: &str| {
        let (code, output) = program.ctl(&line.split(' ').collect::<Vec<_>>()).await;
        assert_eq!(code, expected, "{line}: {output}");
        output
    };
    tolerates("etcd", 1).await;
    tolerates("bao", 1).await;
    for preview in [
        "restart bao",
        "restart etcd --expect reboot",
        "maintenance start --host h2",
    ] {
        let output = ctl(0, &format!("{preview} --dry-run")).await;
        assert!(output.contains("unseal keys"), "{preview}: {output}");
    }
    let unknown = ctl(1, "maintenance start --host h9 --dry-run").await;
    assert!(
        unknown.contains("h1.lab.test, h2.lab.test, h3.lab.test"),
        "{unknown}"
    );

    hosts[2].start_bao(dir);
    tolerates("bao", 0).await;
    for target in [
        "--host h2.lab.test",
        "--host h2",
        "--host 10.98.0.2",
        "etcd etcd-2 --expect reboot",
        "bao h2",
    ] {
        let refusal = ctl(3, &format!("maintenance start {target} --reason patch")).await;
        assert!(refusal.contains("bao-3"), "{target}: {refusal}");
    }
    hosts[2].put("sys/unseal", &key).await;
    tolerates("bao", 1).await;
    eprintln!("{}", ctl(0, "hosts").await);

    let granted = ctl(
        0,
        "maintenance start --host h2 --expect reboot --reason patch --wait --timeout 1m",
    )
    .await;
    assert!(granted.contains("unseal keys"), "{granted}");
    let host = &mut hosts[1];
    // It goes down before the command returns, so only the absence of the host can be the proof.
    host.set_link("down").await;
    (host.etcd, host.bao) = (None, None);
    ctl(0, "maintenance end --host 10.98.0.2").await;
    sleep_ms(8_000).await;
    host.set_link("up").await;
    host.start_etcd(dir);
    host.start_bao(dir);
    let asks_for_keys = |open: &Vec<Value>| {
        open[0]["waiting_for"]
            .to_string()
            .contains("bao-2 is sealed")
    };
    let open = wait::for_value(
        "the request for keys",
        60,
        || caller.open_maintenance(),
        asks_for_keys,
    )
    .await;
    assert_eq!(open[0]["members"][0]["reboot"], "host_away", "{open:#?}");
    host.put("sys/unseal", &key).await;
    ctl(0, "maintenance end --host h2 --wait --timeout 1m").await;
}
