//! Interrupts each kind of task in the middle of its script, and continues with the printed command.

use std::collections::BTreeSet;

use quorate_test_base::wait;

use crate::hosts::{
    lab::{Lab, Running},
    site::{Site, one_command},
};

/// In front of `sync` and `systemctl`. It holds each task once: after it has changed something, and before
/// it has recorded that.
const HOLD: &str = r#"#!/bin/sh
status=0
"/usr/bin/${0##*/}" "$@" || status=$?
[ -e /proc/self/fd/9 ] && [ "$1" != show ] || exit $status
task=$(tail -n 1 /var/lib/quorate-tasks/log | cut -d ' ' -f 3,4)
case "$task $*" in
*" keep_off -q disable "* | *" restart restart "* | *" start -q enable "* | *" -f /var/"* | *" -f /opt/"*)
  if mkdir "/var/lib/held $task" 2>/dev/null; then
    echo "${task#* }" >/run/held
    while [ -e /run/held ]; do sleep 0.2; done
  fi ;;
esac
exit $status"#;

#[derive(Clone, Copy, Debug)]
enum Fault {
    KilledRunner,
    CutConnection,
    PowerCut,
}

const HOSTS: [&str; 3] = ["h1", "h3", "h4"];

fn watch<'a>(lab: &'a Lab, host: &str) -> Running<'a> {
    lab.spawn(
        host,
        "until [ -s /run/held ]; do sleep 0.3; done; sudo cat /run/held",
    )
}

fn resume_command(runner: &Running<'_>) -> String {
    let output = runner.output();
    let (_, rest) = output.split_once("continue with: ").unwrap();
    format!("{} 2>&1", rest.lines().next().unwrap())
}

/// Runs a job to its end, with the fault in the first task of each of these kinds. At the kind `cancel_at`, it
/// gives up instead.
fn interrupt(lab: &Lab, fault: Fault, job: &str, kinds: &[&str], cancel_at: Option<&str>) {
    let mut remaining: BTreeSet<&str> = kinds.iter().copied().collect();
    let mut watchers = ["h1", "h2", "h3", "h4"].map(|host| (host, watch(lab, host)));
    let mut runner = lab.spawn("ops", &one_command(job));
    loop {
        let mut held = None;
        wait::blocking_until(job, wait::seconds(300), || {
            held = watchers
                .iter_mut()
                .position(|(_, watcher)| watcher.has_ended());
            held.is_some() || runner.has_ended()
        });
        let Some((host, watcher)) = held.map(|at| &mut watchers[at]) else {
            break;
        };
        let kind = watcher.output().trim().to_owned();
        let release = || lab.run(host, "sudo rm -f /run/held").success();
        if cancel_at == Some(&kind) {
            runner.kill();
            release();
            let command = resume_command(&runner);
            lab.ctl(&format!(
                "plan cancel {}",
                command.split(' ').nth(4).unwrap()
            ))
            .success();
            return;
        }
        if remaining.remove(kind.as_str()) {
            eprintln!("{fault:?} in {kind} on {host}: {job}");
            match fault {
                Fault::KilledRunner => runner.kill(),
                Fault::CutConnection => {
                    let sessions = "sudo ss -Htnp dst ops sport = :22 | grep -oP 'pid=\\K[0-9]+'";
                    lab.run(host, &format!("sudo kill $({sessions} | head -n 1)"))
                        .success();
                }
                Fault::PowerCut => {
                    lab.power_off(host);
                    // Otherwise it would find the host again by itself.
                    runner.kill();
                    lab.power_on(host);
                }
            }
            if runner.has_ended() {
                runner = lab.spawn("ops", &resume_command(&runner));
            }
        }
        release();
        *watcher = watch(lab, host);
    }
    let output = runner.wait().success();
    assert!(
        remaining.is_empty() && cancel_at.is_none(),
        "no {remaining:?} in {output}"
    );
}

fn start_lab() -> Lab {
    let lab = Lab::start(&["etcd-flags", "openbao-shamir"]);
    lab.new_host("h4");
    let install = format!(
        "cd /usr/local/sbin; sudo install /dev/stdin sync <<'END'\n{HOLD}\nEND\nsudo ln sync systemctl"
    );
    for host in ["h1", "h2", "h3", "h4"] {
        lab.run(host, &install).success();
    }
    lab
}

fn etcd_jobs_finish(fault: Fault) {
    let lab = start_lab();
    let mut site = Site::new(&lab, "bao");
    let run = |job: &str, kinds: &[&str]| interrupt(&lab, fault, job, kinds, None);
    run("replace bao h2 --with h4.lab.test", &["join"]);
    run("replace etcd h2 --with h4.lab.test", &["join", "keep_off"]);
    run("restart etcd", &["restart"]);

    site.await_verdict(|verdict| verdict == "ok");
    let restore = "recover etcd --from-snapshot latest";
    site.losing_writes(|site| {
        site.take_snapshots();
        run(restore, &["keep_off", "rebuild"]);
    });
    assert_eq!(lab.get("etcd", "late"), None);

    lab.put("etcd", "later", "written");
    interrupt(&lab, fault, restore, &[], Some("rebuild"));
    let id = site.json("plans")["items"][0]["id"].clone();
    run(
        &format!("recover etcd --undo {id}"),
        &["switch_back", "start"],
    );
    site.assert_lasts(&HOSTS);
    site.assert_off("h2");
    assert_eq!(lab.get("etcd", "later").as_deref(), Some("written"));
}

fn openbao_recoveries_finish(fault: Fault) {
    let lab = start_lab();
    let mut site = Site::new(&lab, "bao");
    let stop = |site: &Site<'_>, hosts: &[&str]| {
        for host in hosts {
            lab.run(host, "sudo systemctl stop openbao").success();
        }
        site.await_view("bao", |view| view["leader"]["status"] != "agreed");
    };
    site.losing_writes(|site| {
        site.take_snapshots();
        stop(site, &["h2", "h3"]);
        interrupt(
            &lab,
            fault,
            "recover bao --from h1",
            &["retire", "write_peers"],
            None,
        );
        assert_eq!(lab.get("bao", "late").as_deref(), Some("written"));

        stop(site, &["h1"]);
        let snapshots = site.json("snapshots bao");
        let first = &snapshots["items"].as_array().unwrap().last().unwrap()["id"];
        let rebuild =
            format!("recover bao --from-snapshot {first} --refill h2.lab.test h3.lab.test");
        interrupt(&lab, fault, &rebuild, &["empty", "load", "join"], None);
    });
    site.assert_lasts(&["h1", "h2", "h3"]);
    assert_eq!(lab.get("bao", "late"), None);
}

#[test]
fn etcd_jobs_survive_a_killed_runner() {
    etcd_jobs_finish(Fault::KilledRunner);
}

#[test]
fn etcd_jobs_survive_a_cut_connection() {
    etcd_jobs_finish(Fault::CutConnection);
}

#[test]
fn etcd_jobs_survive_a_power_cut() {
    etcd_jobs_finish(Fault::PowerCut);
}

#[test]
fn openbao_recoveries_survive_a_killed_runner() {
    openbao_recoveries_finish(Fault::KilledRunner);
}

#[test]
fn openbao_recoveries_survive_a_cut_connection() {
    openbao_recoveries_finish(Fault::CutConnection);
}

#[test]
fn openbao_recoveries_survive_a_power_cut() {
    openbao_recoveries_finish(Fault::PowerCut);
}
