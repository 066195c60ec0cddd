//! A lab with its clusters, clients that write, and a person who unseals; and the checks after each job.

use std::time::{Duration, Instant};

use quorate_test_base::wait;
use serde_json::Value;

use super::lab::{Lab, OUTAGE, Running, Writer};

pub struct Site<'a, const CLUSTERS: usize = 2> {
    pub lab: &'a Lab,
    pub clusters: [&'static str; CLUSTERS],
    /// What each cluster has acknowledged, and must have.
    keys: [Vec<String>; CLUSTERS],
    writers: Vec<Writer<'a>>,
    pub person: Running<'a>,
}

/// The one command of a job.
pub fn one_command(arguments: &str) -> String {
    format!("quorate ctl {arguments} --run --reason drill --yes 2>&1")
}

/// The command that a critical issue has for this host.
pub fn advice_for<'a>(view: &'a Value, host: &str) -> Option<&'a str> {
    let issues = view["issues"].as_array()?.iter();
    issues
        .filter(|issue| issue["severity"] == "critical")
        .flat_map(|issue| issue["next_steps"].as_array().unwrap())
        .filter(|step| step["text"].as_str().unwrap().contains(host))
        .find_map(|step| step["command"].as_str())
}

impl<'a> Site<'a> {
    /// `second` is the name of the cluster next to etcd.
    pub fn new(lab: &'a Lab, second: &'static str) -> Self {
        Self::of(lab, ["etcd", second])
    }
}

impl<'a, const CLUSTERS: usize> Site<'a, CLUSTERS> {
    pub fn of(lab: &'a Lab, clusters: [&'static str; CLUSTERS]) -> Self {
        let mut site = Self {
            lab,
            clusters,
            keys: clusters.map(|_| Vec::new()),
            writers: Vec::new(),
            person: lab.keep_unsealing(),
        };
        site.start_writers();
        site.await_verdict(|verdict| verdict == "ok");
        site
    }

    pub fn start_writers(&mut self) {
        self.writers = self.clusters.map(|name| self.lab.start_writer(name)).into();
    }

    /// All that they have written must stay. Returns the longest pause of each.
    pub fn stop_writers(&mut self) -> Vec<Duration> {
        let mut gaps = Vec::new();
        for (keys, writer) in self.keys.iter_mut().zip(self.writers.drain(..)) {
            let written = writer.stop();
            keys.extend(written.keys);
            gaps.push(written.longest_gap);
        }
        gaps
    }

    /// Runs a job that loses recent writes by design, while clients go on writing.
    pub fn losing_writes(&mut self, job: impl FnOnce(&Self)) {
        self.stop_writers();
        self.start_writers();
        job(self);
        self.start_writers();
    }

    pub fn json(&self, arguments: &str) -> Value {
        let printed = self.lab.ctl(&format!("{arguments} --json"));
        printed
            .stdout
            .parse()
            .unwrap_or_else(|_| panic!("{printed:?}"))
    }

    pub fn await_verdict(&self, is_expected: impl Fn(&Value) -> bool) {
        for cluster in self.clusters {
            self.await_view(cluster, |view| is_expected(&view["verdict"]));
        }
    }

    pub fn await_view(&self, cluster: &str, is_expected: impl Fn(&Value) -> bool) -> Value {
        let start = Instant::now();
        loop {
            let view = self.json(&format!("show {cluster}"));
            if is_expected(&view) {
                return view;
            }
            assert!(
                start.elapsed().as_secs() < 150,
                "{cluster}: {} {}",
                view["verdict"],
                view["issues"]
            );
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    /// Returns when Quorate has noticed it.
    pub fn lose(&self, hosts: &[&str]) {
        hosts.iter().for_each(|host| self.lab.power_off(host));
        self.await_loss(hosts.len());
    }

    /// Waits until Quorate misses this many of three voters, and any election is over.
    pub fn await_loss(&self, count: usize) {
        for cluster in self.clusters {
            self.await_view(cluster, |view| {
                let has_leader = view["leader"]["status"] == "agreed";
                view["verdict"] != "ok"
                    && view["quorum"]["answering"] == 3 - count
                    && view["quorum"]["participating"] != 3
                    && has_leader == (count == 1)
            });
        }
    }

    /// Runs a job that must succeed, and prints its output and its time.
    pub fn run(&self, arguments: &str) -> String {
        let start = Instant::now();
        let output = self.lab.run("ops", &one_command(arguments)).success();
        eprintln!("{output}{:.0?}: {arguments}", start.elapsed());
        output
    }

    #[track_caller]
    pub fn assert_refused(&self, arguments: &str, reason: &str) {
        let refused = self.lab.run("ops", &one_command(arguments));
        assert!(
            refused.code == Some(3) && refused.stdout.contains(reason),
            "{refused:?}"
        );
    }

    /// Runs it for both clusters at the same time. `CLUSTER` stands for the name.
    pub fn run_for_each(&self, arguments: &str) {
        std::thread::scope(|scope| {
            for cluster in self.clusters {
                scope.spawn(move || self.run(&arguments.replace("CLUSTER", cluster)));
            }
        });
    }

    /// Takes a snapshot of each cluster, and then writes the key `late`.
    pub fn take_snapshots(&self) {
        for cluster in self.clusters {
            self.lab
                .ctl(&format!("snapshot {cluster} --reason drill --yes --wait"))
                .success();
            self.lab.put(cluster, "late", "written");
        }
    }

    pub fn assert_restored(&self, hosts: &[&str]) {
        for cluster in self.clusters {
            assert_eq!(self.lab.get(cluster, "late"), None, "{cluster}");
        }
        for host in hosts.iter().chain(&["ops"]) {
            let find = "sudo find /tmp /var/tmp /var/lib /opt /srv /home -ignore_readdir_race -path '*/tmp/quorate[-.]*' -o -path '*/.quorate/*/snapshot'";
            assert_eq!(self.lab.run(host, find).success(), "", "a copy on {host}");
        }
    }

    /// Reboots all hosts. Both clusters must return on exactly these, with all data.
    pub fn assert_lasts(&mut self, hosts: &[&str]) {
        self.lab.reboot_all();
        let gaps = self.stop_writers();
        assert!(
            gaps.iter().all(|gap| *gap > OUTAGE),
            "the clients missed the outage: {gaps:?}"
        );
        self.assert_members(hosts);
    }

    /// Exactly these are the voters, with all data.
    pub fn assert_members(&mut self, hosts: &[&str]) {
        self.stop_writers();
        for (cluster, keys) in self.clusters.iter().zip(&self.keys) {
            self.lab.assert_healthy(cluster, hosts, keys);
        }
        self.await_verdict(|verdict| verdict == "ok");
        self.start_writers();
    }

    pub fn assert_off(&self, host: &str) {
        let started = "sudo journalctl --quiet --boot _COMM=etcd _COMM=bao _COMM=vault";
        assert_eq!(self.lab.run(host, started).success(), "", "{host}");
    }

    /// Gives a printed command to the user's shell.
    pub fn paste(&self, host: &str, command: &str) -> String {
        self.lab
            .run(host.trim_end_matches(".lab.test"), command)
            .success()
    }

    /// Carries out a plan without the runner.
    pub fn run_by_pasting(&self, arguments: &str) {
        let plan = self.json(&format!("{arguments} --reason drill --yes"));
        let id = plan["id"].as_str().unwrap();
        let mut pasted = None;
        wait::blocking_until(arguments, wait::seconds(300).every_ms(1_000), || {
            let plan = self.json(&format!("plan show {id}"));
            let mut steps = plan["steps"].as_array().unwrap().iter().zip(1..);
            let Some((step, number)) = steps.find(|(step, _)| step["state"] != "done") else {
                return plan["state"] == "succeeded";
            };
            assert!(plan["outcome"].is_null(), "{}", plan["outcome"]);
            if plan["state"] == "waiting" && step["machine_task"]["action"]["type"] != "unseal" {
                if pasted.replace(number) != Some(number) {
                    let is_on_host = step["machine_task"]["identity"].is_null();
                    let host = step["host"]
                        .as_str()
                        .filter(|_| is_on_host)
                        .unwrap_or("ops");
                    self.paste(host, step["command"].as_str().unwrap());
                }
                if step["needs_confirmation"] == true {
                    // It is refused until the node responds.
                    let _ = self.lab.ctl(&format!("plan confirm {id} --step {number}"));
                }
            }
            false
        });
    }
}
