//! What the demo prints. No I/O.

use std::path::PathBuf;

use quorate_clock::TimeSpan;
use quorate_demo::supervisor::{Leadership, NodeLine, Request};

use super::setup::{REPLACE_AFTER, request_command, zone_of};

pub struct Guide {
    /// The folder in which the supervisor expects requests.
    pub folder: PathBuf,
    pub restart_after: TimeSpan,
}

impl Guide {
    pub fn welcome(&self, link: &str, nodes: &[NodeLine], leader: Option<&Leadership>) -> String {
        let lines: Vec<String> = nodes.iter().map(node_line).collect();
        let numbered = (1_u32..).zip(self.suggestions(nodes, leader));
        let suggestions: Vec<String> = numbered
            .map(|(number, text)| format!("  {number}. {}", text.replace('\n', "\n     ")))
            .collect();
        format!(
            "Quorate is running with a real Raft cluster. Open this link to sign in:

  {link}

{}
{}

Try this, with the commands in a second terminal:

{}

Ctrl+C ends the demo.
",
            lines.join("\n"),
            leader_line(leader),
            suggestions.join("\n")
        )
    }

    /// Only what works with these members.
    fn suggestions(&self, nodes: &[NodeLine], leader: Option<&Leadership>) -> Vec<String> {
        let mut all = Vec::new();
        if let Some(leader) = leader.filter(|leader| leader.followers.len() >= 2) {
            all.push(self.kill_leader(&leader.node));
            if let Some(voter) = leader
                .followers
                .last()
                .filter(|_| !leader.learners.is_empty())
            {
                all.push(self.stop_voter(voter));
            }
            all.push("Choose \"Rolling restart\" in the cluster's menu, and paste each command of the plan.".to_owned());
        }
        if let Some(spare) = nodes.iter().find(|node| node.spare) {
            all.push(format!(
                "Replace a member with the spare node {}",
                spare.url
            ));
        }
        all.push(
            "Open Activity to see what happened. Ctrl K finds members and actions.".to_owned(),
        );
        all
    }

    fn kill_leader(&self, leader: &NodeLine) -> String {
        let afterwards = if self.restart_after.duration().is_zero() {
            let start = request_command(&self.folder, Request::Start, &leader.id);
            format!("Then start it again:\n  {start}")
        } else {
            format!("The demo restarts it after {}.", self.restart_after)
        };
        format!(
            "Kill the leader, and watch the election:\n  kill -9 {}\n{afterwards}",
            leader.pid
        )
    }

    fn stop_voter(&self, voter: &str) -> String {
        format!(
            "When all nodes run, stop a voter and leave it stopped:\n  {}\n\
             The policy waits {}s, then proposes a repair. Review and start its plan.\n\
             The node then returns as a learner:\n  {}",
            request_command(&self.folder, Request::Stop, voter),
            REPLACE_AFTER.as_secs(),
            request_command(&self.folder, Request::Start, voter)
        )
    }
}

pub fn node_line(node: &NodeLine) -> String {
    let NodeLine { id, url, pid, .. } = node;
    let spare = if node.spare { "  spare" } else { "" };
    format!("{id}  {}  {url}  pid {pid}{spare}", zone_of(id))
}

pub fn leader_line(leader: Option<&Leadership>) -> String {
    match leader {
        Some(Leadership { node, term, .. }) => {
            format!("Leader: {} (term {term}, pid {})", node.id, node.pid)
        }
        None => "No leader".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn welcome(followers: &[&str], learners: &[&str], restart_after_ms: u64) -> String {
        let owned = |names: &[&str]| -> Vec<String> {
            names.iter().map(|name| (*name).to_owned()).collect()
        };
        let node = NodeLine {
            id: "node-1".to_owned(),
            url: "http://127.0.0.1:7001".to_owned(),
            pid: 41,
            spare: false,
        };
        let leader = Leadership {
            node: node.clone(),
            term: 1,
            followers: owned(followers),
            learners: owned(learners),
        };
        let guide = Guide {
            folder: PathBuf::from("/demo"),
            restart_after: TimeSpan {
                ms: restart_after_ms,
            },
        };
        guide.welcome("LINK", &[node], Some(&leader))
    }

    #[test]
    fn suggests_only_what_the_cluster_survives() {
        let voters = ["node-2", "node-3"];
        let usual = welcome(&voters, &["node-4"], 20_000);
        assert!(usual.contains("kill -9 41\n"), "{usual}");
        assert!(usual.contains("/node-3.stop\n"), "{usual}");
        assert!(!usual.contains("spare"), "{usual}");
        assert!(!welcome(&voters, &[], 20_000).contains("policy"));
        assert!(!welcome(&["node-2"], &["node-4"], 20_000).contains("kill"));
    }

    #[test]
    fn without_restarts_shows_the_start_command() {
        let text = welcome(&["node-2", "node-3"], &[], 0);
        assert!(text.contains("/node-1.start\n"), "{text}");
    }
}
