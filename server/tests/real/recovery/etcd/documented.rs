//! The commands of `quorate` in docs/recovery.md, as they are written there.

use std::fs;

use super::start;
use crate::{
    plans::machines::Etcd,
    recovery::{
        documented::{CHOOSE_SOURCE, RUNBOOK, UNDO, WITH_QUORATE, WITHOUT_SERVER},
        follow::Administrator,
    },
};

/// Runs a command for the test's cluster, and returns its output.
async fn run(admin: &mut Administrator<Etcd>, command: &str) -> String {
    let configuration = admin.site.program.path("quorate.toml");
    let command = command.replace("etcd-eu", "real");
    let command = command.replace("quorate.toml", &configuration);
    let output = admin.site.hooks.try_run(&command).await;
    output.unwrap_or_else(|output| panic!("{command}: {output}"))
}

/// Starts a plan with a command, and carries it out.
async fn recover(admin: &mut Administrator<Etcd>, command: &str) {
    // There is no terminal to type the name of the cluster.
    run(admin, &format!("{command} --yes")).await;
    admin.plan = admin.site.get("/plans").await["items"][0].clone();
    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_commands_start_both_kinds_of_recovery() {
    let [from_survivor] = WITH_QUORATE.blocks();
    let [from_snapshot] = CHOOSE_SOURCE.blocks();
    let (preview, from_survivor) = from_survivor.split_once('\n').unwrap();
    let mut admin = start(Etcd::shape()).await;
    let survivor = admin.lose_majority().await;
    let printed = run(&mut admin, preview).await;
    assert!(
        printed.contains(&format!("Rebuild {survivor}")),
        "{printed}"
    );
    assert!(admin.site.get("/plans").await["items"][0].is_null());
    recover(&mut admin, from_survivor).await;

    admin.write_past_snapshot().await;
    recover(&mut admin, from_snapshot).await;

    let [undo] = UNDO.blocks();
    let undo = undo.replace("PLAN", admin.plan["id"].as_str().unwrap());
    // These machines have no ssh. The part `hosts-recovery` runs the whole command.
    recover(&mut admin, &undo.replace(" --run", "")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_commands_need_no_server() {
    let [print_runbook] = RUNBOOK.blocks();
    let [print_steps] = WITHOUT_SERVER.blocks();
    let mut admin = start(Etcd::shape()).await;
    run(&mut admin, print_runbook).await;
    let runbook = run(&mut admin, "cat runbook.txt").await;
    assert!(
        runbook.contains("WANTED_TOOL='etcdutl ") && runbook.contains(" snapshot restore "),
        "{runbook}"
    );

    admin.store_snapshot().await;
    let save_keys = "quorate audit key list --config quorate.toml > keys.txt";
    run(&mut admin, save_keys).await;
    let survivor = admin.lose_majority().await;
    admin.site.program.kill();
    // Only the snapshot's manifest has the address of the survivor.
    let file = admin.site.program.path("quorate.toml");
    let seed = &admin.etcd().node(&survivor).client;
    let configuration = fs::read_to_string(&file).unwrap();
    fs::write(&file, configuration.replace(seed, "http://127.0.0.1:1")).unwrap();
    fs::remove_dir_all(admin.site.program.path("data")).unwrap();
    let printed = run(&mut admin, print_steps).await;
    assert!(
        printed.contains(&format!("Rebuild {survivor}")),
        "{printed}"
    );

    run(&mut admin, &format!("{print_steps} --json > plan.json")).await;
    let printout = run(&mut admin, "cat plan.json").await;
    fs::write(file, configuration).unwrap();
    admin.follow_printout(&printout).await;
    admin.check_data().await;
    admin.write().await;
    assert_eq!(admin.site.state().await.voters, [survivor]);
}
