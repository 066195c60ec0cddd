//! Three real etcd members, each in its own network namespace, with unplugged links between them:
//! packets disappear, connections stay open, and clients reach every member through another link.

mod needs_root;

use std::{
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    time::Duration,
};

use quorate_driver_api::Driver;
use quorate_drivers::connect;
use quorate_model::Observation;
use quorate_test_base::{process::Process, wait};
use quorate_test_support::{
    contract::checks::{DEADLINE, claims, observe_until},
    etcd::{driving::connection, hex},
};
use serde_json::{Value, json};
use tempfile::TempDir;

/// For busy machines.
const TIMEOUT_SECONDS: u64 = 120;

const NUMBERS: [u8; 3] = [1, 2, 3];

/// One network namespace per member and a hub that connects them. Deleted when dropped.
struct Networks {
    /// The name prefix of all namespaces.
    prefix: String,
    namespaces: Vec<String>,
}

impl Networks {
    /// Returns an error if the kernel or the permissions are missing.
    fn make() -> Result<Self, String> {
        let prefix = format!("qr{}", std::process::id() % 100_000);
        let mut networks = Self {
            prefix,
            namespaces: Vec::new(),
        };
        let hub = networks.add("h")?;
        ip(&["-n", &hub, "link", "add", "hub", "type", "bridge"])?;
        ip(&["-n", &hub, "link", "set", "hub", "up"])?;
        for number in NUMBERS {
            networks.add_member(&hub, number)?;
        }
        Ok(networks)
    }

    fn add(&mut self, name: &str) -> Result<String, String> {
        let name = format!("{}{name}", self.prefix);
        ip(&["netns", "add", &name])?;
        self.namespaces.push(name.clone());
        Ok(name)
    }

    /// Creates two links: `peer` to the hub and `client` to the namespace of this test.
    fn add_member(&mut self, hub: &str, number: u8) -> Result<(), String> {
        let own = self.add(&number.to_string())?;
        let port = format!("port{number}");
        let outside = format!("{}c{number}", self.prefix);
        let pid = std::process::id();
        let set = |rest: &str| ip_in(&own, rest);
        set("link set lo up")?;
        set(&format!(
            "link add peer type veth peer name {port} netns {hub}"
        ))?;
        ip_in(hub, &format!("link set {port} master hub up"))?;
        set(&format!("addr add {} dev peer", peer(number) + "/24"))?;
        set("link set peer up")?;
        set(&format!(
            "link add client type veth peer name {outside} netns {pid}"
        ))?;
        set(&format!("addr add {} dev client", client(number) + "/30"))?;
        set("link set client up")?;
        ip(&[
            "addr",
            "add",
            &format!("10.213.{number}.2/30"),
            "dev",
            &outside,
        ])?;
        ip(&["link", "set", &outside, "up"])
    }

    fn namespace(&self, number: u8) -> String {
        format!("{}{number}", self.prefix)
    }

    /// Sets the link between this member and the hub up or down.
    fn set_link(&self, number: u8, state: &str) {
        let hub = format!("{}h", self.prefix);
        ip_in(&hub, &format!("link set port{number} {state}")).unwrap();
    }
}

impl Drop for Networks {
    fn drop(&mut self) {
        // Deleting a namespace deletes its links.
        for name in &self.namespaces {
            let _ = ip(&["netns", "del", name]);
        }
    }
}

fn peer(number: u8) -> String {
    format!("10.214.7.{number}")
}

fn client(number: u8) -> String {
    format!("10.213.{number}.1")
}

fn ip_in(network: &str, rest: &str) -> Result<(), String> {
    let mut arguments = vec!["-n", network];
    arguments.extend(rest.split(' '));
    ip(&arguments)
}

fn ip(arguments: &[&str]) -> Result<(), String> {
    let response = Command::new("ip").args(arguments).output();
    let response = response.map_err(|error| format!("ip: {error}"))?;
    if response.status.success() {
        Ok(())
    } else {
        Err(String::from_utf8_lossy(&response.stderr).trim().to_owned())
    }
}

struct IsolatedCluster {
    driver: Arc<dyn Driver>,
    http: reqwest::Client,
    /// Stops before the namespaces are deleted.
    _processes: Vec<Process>,
    networks: Networks,
    dir: TempDir,
}

impl IsolatedCluster {
    fn start(program: &Path, networks: Networks) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let all: Vec<String> = NUMBERS
            .map(|number| format!("n{number}=http://{}:2380", peer(number)))
            .to_vec();
        let start = |number: u8| {
            let log = dir.path().join(format!("n{number}.log"));
            let mut process = Process::new(&which_ip(), log);
            let network = networks.namespace(number);
            process.start(&arguments(
                program,
                dir.path(),
                &network,
                number,
                &all.join(","),
            ));
            process
        };
        let seeds = NUMBERS.map(|number| format!("http://{}:2379", client(number)));
        let http = quorate_test_support::http_client();
        Self {
            driver: connect(connection(seeds.to_vec())).unwrap(),
            http: http.timeout(Duration::from_secs(5)).build().unwrap(),
            _processes: NUMBERS.map(start).into(),
            dir,
            networks,
        }
    }

    /// (id, leader) as the member itself reports them.
    async fn raft_status(&self, number: u8) -> Option<(String, Option<String>)> {
        let url = format!("http://{}:2379/v3/maintenance/status", client(number));
        let sent = self.http.post(url).json(&json!({})).send().await.ok()?;
        let response: Value = sent.json().await.ok()?;
        let named = Some(&response["leader"]).filter(|leader| leader.is_string());
        Some((hex(&response["header"]["member_id"]), named.map(hex)))
    }

    /// Retries until the driver reports the same leaders as the members, with no change during the
    /// poll.
    async fn assert_report_matches(&self) -> Observation {
        let limit = wait::seconds(TIMEOUT_SECONDS).every_ms(100);
        wait::for_ok("the reports match", limit, async || {
            let raft_status = async || {
                [
                    self.raft_status(1).await,
                    self.raft_status(2).await,
                    self.raft_status(3).await,
                ]
            };
            let before = raft_status().await;
            let observation = self.driver.observe(DEADLINE).await;
            let same = before == raft_status().await && before.iter().all(Option::is_some);
            let is_reported = |(id, named): &(String, Option<String>)| {
                let node = observation
                    .nodes
                    .iter()
                    .find(|node| node.id.as_str() == id)?;
                let response = node.says.as_ref()?.names_leader.as_ref();
                Some(response.map(|leader| leader.as_str()) == named.as_deref())
            };
            if same
                && before
                    .iter()
                    .flatten()
                    .all(|status| is_reported(status) == Some(true))
            {
                return Ok(observation);
            }
            Err(format!("{before:?}: {observation:#?}"))
        })
        .await
    }

    async fn settled(&self) -> Observation {
        observe_until(
            &self.driver,
            "all name one leader",
            TIMEOUT_SECONDS,
            |observation| {
                let [leader] = claims(observation)[..] else {
                    return false;
                };
                let names = |id: &str| Some(reported_leader(observation, id)? == leader);
                observation.nodes.len() == 3
                    && observation
                        .nodes
                        .iter()
                        .all(|node| names(node.id.as_str()) == Some(true))
            },
        )
        .await
    }

    async fn number_of(&self, id: &str) -> u8 {
        for number in NUMBERS {
            if self
                .raft_status(number)
                .await
                .is_some_and(|(own, _)| own == id)
            {
                return number;
            }
        }
        panic!("nobody is {id}");
    }
}

fn reported_leader<'a>(observation: &'a Observation, id: &str) -> Option<&'a str> {
    let node = observation
        .nodes
        .iter()
        .find(|node| node.id.as_str() == id)?;
    Some(node.says.as_ref()?.names_leader.as_ref()?.as_str())
}

fn which_ip() -> PathBuf {
    let paths = ["/usr/sbin/ip", "/sbin/ip", "/usr/bin/ip", "/bin/ip"];
    let mut found = paths.into_iter().map(PathBuf::from);
    found.find(|path| path.is_file()).unwrap()
}

fn arguments(program: &Path, dir: &Path, network: &str, number: u8, all: &str) -> Vec<String> {
    let peer = format!("http://{}:2380", peer(number));
    let client = format!("http://{}:2379", client(number));
    let data = dir.join(format!("n{number}")).display().to_string();
    let name = format!("n{number}");
    let mut line = ["netns", "exec", network].map(str::to_owned).to_vec();
    line.push(program.display().to_string());
    for (key, value) in [
        ("--name", &name),
        ("--data-dir", &data),
        ("--listen-client-urls", &client),
        ("--advertise-client-urls", &client),
        ("--listen-peer-urls", &peer),
        ("--initial-advertise-peer-urls", &peer),
        ("--initial-cluster", &all.to_owned()),
    ] {
        line.extend([key.to_owned(), value.clone()]);
    }
    line
}
