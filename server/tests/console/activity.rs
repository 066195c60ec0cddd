//! `quorate ctl activity`.

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::Running;

use crate::ctl::Ctl;

#[tokio::test(flavor = "multi_thread")]
async fn ctl_lists_activity_with_date_and_seconds() {
    let console = Running::start().await;
    let ctl = Ctl::new(&console, AccessRole::Viewer).await;
    wait::until("the first leader is listed", wait::DEFAULT, async || {
        let table = ctl.expect(0, "activity").await;
        table.contains("Quorate found n1 as leader of sim")
    })
    .await;
    console.cluster.elect("n2");
    let title = "n2 became leader of sim";
    wait::until("the election is listed", wait::DEFAULT, async || {
        ctl.json("show sim").await;
        ctl.expect(0, "activity sim --since 1h")
            .await
            .contains(title)
    })
    .await;

    let leaders = ctl.json("activity --kind leader").await;
    let items = leaders["items"].as_array().unwrap();
    assert!(
        items.iter().all(|item| item["kind"] == "leader"),
        "{leaders}"
    );
    let at = items[0]["at"].as_str().unwrap();
    let table = ctl.expect(0, "activity").await;
    let heading = table.lines().next().unwrap().to_lowercase();
    assert!(
        heading
            .split_whitespace()
            .eq(["time", "cluster", "kind", "event"]),
        "{table}"
    );
    let line = table.lines().find(|line| line.contains(title)).unwrap();
    assert!(line.starts_with(&at[..19].replace('T', " ")), "{table}");
    assert!(
        table.lines().nth(1).unwrap().contains("Quorate started"),
        "{table}"
    );

    let earlier = ctl.expect(0, "activity --since 3h --until 2h").await;
    assert!(earlier.contains("Nothing happened"), "{earlier}");
    ctl.expect(2, "activity --since yesterday").await;
    ctl.expect(2, "activity --until 2d").await;
}
