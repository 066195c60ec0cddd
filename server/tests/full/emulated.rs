//! The arm64 program from the archive of the release, under QEMU. `cargo xtask test --full release` builds it,
//! and names it in `QUORATE_TEST_PROGRAM`.

use quorate_test_console::program::Program;
use quorate_test_support::etcd::{self, Shape};
use serde_json::Value;

#[tokio::test(flavor = "multi_thread")]
async fn arm64_program_serves_etcd_and_transfers_leadership() {
    let cluster = etcd::start(Shape::default()).await;
    let configuration = format!(
        "[[clusters]]\nname = \"kv\"\nkind = \"etcd\"\nseeds = [{:?}]\n",
        cluster.node("n1").client
    );
    let program = Program::start(&configuration, &[]).await;
    let command = std::fs::read_to_string(format!("/proc/{}/cmdline", program.pid())).unwrap();
    assert!(
        command.contains("qemu-aarch64"),
        "this test needs `cargo xtask test --full release`, but runs {command}"
    );
    let is_healthy = |view: &Value| view["verdict"] == "ok" && view["quorum"]["tolerates"] == 1;
    program.wait_for_view("kv", "it is ok", is_healthy).await;

    let successor = cluster.follower().await;
    let id = cluster.id(&successor);
    let transfer = ["transfer", "kv", &id, "--reason", "x", "--yes", "--wait"];
    let (code, output) = program.ctl(&transfer).await;
    assert_eq!(code, 0, "{output}\n{}", program.log());
    assert_eq!(cluster.settled_leader().await, successor);
    let shows_it = |view: &Value| is_healthy(view) && view["leader"]["member"] == id.as_str();
    program
        .wait_for_view("kv", "the new leader", shows_it)
        .await;
}
