//! Reloads the configuration again and again while plans change a real etcd cluster and pages are open.

use std::{
    fs,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
};

use quorate_model::audit::Outcome;
use quorate_test_base::{process, process::run};
use serde_json::json;

use super::{Caller, QUORATE, killed::KillTest};

const RELOADS: usize = 100;
/// The first reloads fill caches and pools.
const WARM_UP: usize = 30;
/// A driver that stayed would cost more than this over the other reloads.
const MOST_GROWTH_KB: u64 = 6_000;

/// The resident memory in kB, and the number of open files.
fn usage(pid: u32) -> (u64, usize) {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status
        .lines()
        .find(|line| line.starts_with("RssAnon:"))
        .unwrap();
    let files = fs::read_dir(format!("/proc/{pid}/fd")).unwrap().count();
    (
        line.split_whitespace().nth(1).unwrap().parse().unwrap(),
        files,
    )
}

/// Changes the real cluster's settings, and adds another cluster, a storage, a schedule and a receiver.
fn additions(number: usize, folder: &str) -> String {
    let name = format!("extra-{}", number % 3);
    format!(
        "tags = [\"round-{number}\"]\ninterval = \"{seconds}s\"\n\
         [clusters.policy]\nmode = \"propose\"\nreplace_after = \"{seconds}h\"\n\
         [[clusters]]\nname = \"{name}\"\nkind = \"etcd\"\nseeds = [\"http://127.0.0.1:{seconds}\"]\n\
         [[storage]]\nname = \"{name}\"\nurl = \"file://{folder}/{name}\"\n\
         [[snapshots.schedules]]\nname = \"{name}\"\nclusters = [\"real\"]\ncron = \"0 0 29 2 *\"\n\
         storage = [\"{name}\"]\nallow_unencrypted = true\n\
         [[notify]]\nname = \"{name}\"\nto = \"webhook\"\nurl = \"http://127.0.0.1:1/\"\n",
        seconds = 10 + number % 7,
    )
}

/// Reads a stream until `is_done`, and fails if it ends before.
async fn follow(caller: &Caller, path: &str, is_done: &AtomicBool) {
    let request = reqwest::Client::new().get(format!("{}/api/v1{path}", caller.address));
    let mut stream = request.bearer_auth(&caller.token).send().await.unwrap();
    assert_eq!(stream.status(), 200, "{path}");
    while !is_done.load(Ordering::Relaxed) {
        assert!(stream.chunk().await.unwrap().is_some(), "{path} has ended");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hundred_reloads_interrupt_no_plan_and_no_page() {
    let mut test = KillTest::start().await;
    let caller = Caller::admin(&test.program);
    let pid = test.program.pid();
    let file = test.program.path("quorate.toml");
    let folder = test.program.path("storages");
    let original = fs::read_to_string(&file).unwrap();
    let reload = async |text: &str| {
        fs::write(&file, text).unwrap();
        let mut command = process::command(QUORATE);
        command.args(["reload", "--config", &file]);
        run(command).await
    };
    let is_done = AtomicBool::new(false);
    let reloads = AtomicUsize::new(0);
    let plans = async {
        while reloads.load(Ordering::Relaxed) < RELOADS || test.plans() < 2 {
            test.next_plan(0).await;
        }
        is_done.store(true, Ordering::Relaxed);
    };
    let reloading = async {
        let mut rejected = 0;
        let mut warm = (0, 0);
        for number in 0..RELOADS {
            let valid = original.clone() + &additions(number, &folder);
            let (text, is_valid) = match number % 5 {
                0 => (original.clone(), true),
                3 => (valid + "[nonsense", false),
                _ => (valid, true),
            };
            let (is_applied, output) = reload(&text).await;
            assert_eq!(is_applied, is_valid, "{output}");
            rejected += usize::from(!is_applied);
            reloads.fetch_add(1, Ordering::Relaxed);
            if number == WARM_UP {
                warm = usage(pid);
            }
        }
        (rejected, warm, usage(pid))
    };
    let pages = futures::future::join_all(
        ["/clusters/real/events"; 2].map(|path| follow(&caller, path, &is_done)),
    );
    let ((), (rejected, warm, last), _) = tokio::join!(plans, reloading, pages);
    eprintln!(
        "{RELOADS} reloads, {rejected} rejected, {} plans; (kB, files) after {WARM_UP}: {warm:?}, at the end: {last:?}",
        test.plans()
    );
    assert!(last.0 < warm.0 + MOST_GROWTH_KB && last.1 < warm.1 + 20);
    let entries = test.audit_entries().await.into_iter();
    let entries = entries.filter(|entry| entry.action == "configuration_reloaded");
    let (refused, applied): (Vec<_>, Vec<_>) =
        entries.partition(|entry| entry.outcome == Some(Outcome::Refused));
    assert_eq!(
        (applied.len(), refused.len()),
        (RELOADS - rejected, rejected)
    );

    let plan = test.open_plan(json!({ "goal": "restart" })).await;
    let removed = original.split_once("[[clusters]]").unwrap().0;
    let redirected = original.replace("seeds = [", "seeds = [\"http://127.0.0.1:1\", ");
    for text in [removed, &redirected] {
        let (is_applied, output) = reload(text).await;
        assert!(!is_applied && output.contains(&plan), "{output}");
    }
}
