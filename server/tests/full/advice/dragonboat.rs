//! Issues about multi-group programs, on real Dragonboat hosts.

use quorate_test_console::program::Program;
use quorate_test_support::dragonboat::{Hosts, TOKEN};
use rustix::process::Signal;
use serde_json::Value;

use super::issue;

const HOSTS: [&str; 3] = ["host-1", "host-2", "host-3"];

fn advises(view: &Value, code: &str, words: &str) -> bool {
    issue(view, code, None).is_some_and(|issue| issue["hint"].to_string().contains(words))
}

#[tokio::test(flavor = "multi_thread")]
async fn recovered_hosts_resolve_group_issues() {
    let hosts = Hosts::start(3);
    let seed = hosts.origin("host-1");
    let cluster = format!(
        "[[clusters]]\nname = \"many\"\nkind = \"agent\"\nseeds = [\"{seed}\"]\n\
         token_file = \"DIR/token\"\n"
    );
    let program = Program::start(&cluster, &[("token", TOKEN)]).await;
    let is_whole = |view: &Value| view["verdict"] == "ok" && view["classes"]["ok"] == 3;
    program
        .wait_for_view("many", "all groups are led", is_whole)
        .await;
    for (frozen, code, words) in [
        (1, "member-unreachable", "Start the host"),
        (1, "member-unconfirmed", "Restore the missing replicas"),
        (2, "no-quorum", "Start the hosts of these groups"),
        (3, "leader-unknown", "Start the hosts that do not respond"),
    ] {
        let frozen = HOSTS.iter().rev().take(frozen);
        frozen
            .clone()
            .for_each(|host| hosts.signal(host, Signal::STOP));
        program
            .wait_for_view("many", words, |view| advises(view, code, words))
            .await;
        frozen
            .clone()
            .for_each(|host| hosts.signal(host, Signal::CONT));
        program
            .wait_for_view("many", "all is well again", is_whole)
            .await;
    }
    let words = "can reach each other";
    for host in HOSTS {
        hosts.switch(host, "partition?cut=1").await;
    }
    program
        .wait_for_view("many", words, |view| advises(view, "no-leader", words))
        .await;
    for host in HOSTS {
        hosts.switch(host, "partition?cut=0").await;
    }
    program
        .wait_for_view("many", "all groups are led", is_whole)
        .await;
}
