//! What tests do with the StatefulSet of a lab, and how they judge it.

use quorate_test_base::wait;
use serde_json::Value;

use crate::hosts::{lab::Lab, site::Site};

pub const PODS: [&str; 5] = [
    "openbao-0",
    "openbao-1",
    "openbao-2",
    "openbao-3",
    "openbao-4",
];

/// Add `--set` to it.
pub const HELM_UPGRADE: &str =
    "helm upgrade --namespace openbao openbao /opt/lab/kubernetes/openbao --reuse-values";

/// The runner's warning if it cannot compare the log of any pod.
pub const UNPROVEN_PODS: &str = "these may be the pods of a copy";

/// The rest of the first line that has `start`.
#[track_caller]
pub fn advice_after<'a>(output: &'a str, start: &str) -> &'a str {
    let advice = output.lines().find_map(|line| line.split_once(start));
    advice.expect(output).1
}

/// The command of the first next step whose text has `part`.
pub fn command_for(view: &Value, part: &str) -> Option<String> {
    let issues = view["issues"].as_array()?.iter();
    let mut steps = issues.flat_map(|issue| issue["next_steps"].as_array().unwrap());
    let step = steps.find(|step| step["text"].as_str().unwrap().contains(part))?;
    step["command"].as_str().map(str::to_owned)
}

impl Lab {
    #[track_caller]
    pub fn kubectl(&self, arguments: &str) -> String {
        self.run("ops", &format!("kubectl --namespace openbao {arguments}"))
            .success()
    }

    /// Empty if there is no such object.
    #[track_caller]
    pub fn field(&self, object: &str, path: &str) -> String {
        self.kubectl(&format!(
            "get {object} --ignore-not-found --output 'jsonpath={{{path}}}'"
        ))
    }

    /// As a user does who has not inspected the StatefulSet.
    pub fn confirm_context(&self) {
        let line = "echo export QUORATE_CONTEXT=kubernetes-admin@lab >>~/.bashrc";
        self.run("ops", line).success();
    }

    /// Repeats a line on `ops` until it succeeds.
    #[track_caller]
    pub fn until(&self, line: &str) {
        wait::blocking_until(line, wait::seconds(300).every_ms(2_000), || {
            self.run("ops", line).code == Some(0)
        });
    }
}

impl Site<'_, 1> {
    /// Runs the command of the guide that has this reason, for the cluster of this lab.
    #[track_caller]
    pub fn run_documented(&self, reason: &str) -> String {
        let end = format!(r#" --run --reason "{reason}""#);
        let mut lines = include_str!("../../../../../docs/reference/deployments.md").lines();
        let job = lines.find_map(|line| line.strip_prefix("quorate ctl ")?.strip_suffix(&end));
        let mut words: Vec<_> = job.expect(reason).split(' ').collect();
        words[1] = self.clusters[0];
        self.run(&words.join(" "))
    }

    pub fn await_command(&self, part: &str) -> String {
        let view = self.await_view(self.clusters[0], |view| command_for(view, part).is_some());
        command_for(&view, part).unwrap()
    }

    /// Nothing starts before all of them are lost, and a last survivor has given up leading. Otherwise
    /// `retry_join` could heal the cluster.
    pub fn lose_volumes(&self, pods: &[&str]) {
        let claims: Vec<_> = pods.iter().map(|pod| format!("data-{pod}")).collect();
        self.lab.kubectl("cordon h1 h2 h3");
        self.lab
            .kubectl(&format!("delete pvc --wait=false {}", claims.join(" ")));
        self.lab.kubectl(&format!("delete pod {}", pods.join(" ")));
        self.await_view(self.clusters[0], |view| {
            view["quorum"]["answering"] == 3 - pods.len()
                && view["verdict"] != "ok"
                && (view["leader"]["status"] == "agreed") == (pods.len() == 1)
        });
        if pods.len() == 2 {
            let survivor = PODS.iter().find(|pod| !pods.contains(pod)).unwrap();
            self.lab.until(&format!(
                "kubectl --namespace openbao exec {survivor} -- bao status -tls-skip-verify | grep 'HA Mode *standby'"
            ));
        }
        self.lab.kubectl("uncordon h1 h2 h3");
    }

    /// Exactly this many pods exist and vote, with all data, and no job has left anything temporary.
    #[track_caller]
    pub fn assert_pods(&mut self, count: usize) {
        self.assert_members(&PODS[..count]);
        let lab = self.lab;
        assert_eq!(
            lab.field("pods", ".items[*].metadata.name"),
            PODS[..count].join(" ")
        );
        assert_eq!(
            lab.field("pods", ".items[*].metadata.ownerReferences[0].name"),
            vec!["openbao"; count].join(" ")
        );
        assert_eq!(
            lab.field("sts/openbao", ".spec.replicas"),
            count.to_string()
        );
        assert!(
            !lab.field("sts/openbao", ".metadata.annotations")
                .contains("quorate-former-replicas")
        );
    }

    #[track_caller]
    pub fn assert_pods_return(&mut self, count: usize) {
        self.lab.kubectl("delete pods --all");
        self.assert_pods(count);
    }
}
