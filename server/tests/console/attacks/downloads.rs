//! A stolen session or token of an administrator downloads a snapshot, with all data of the cluster.

use quorate::configuration::Configuration;
use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{Form as _, Running, cookie, json};

use crate::step_up::{attribute, audit_entries_of, location};

const PASSWORD: &str = "kelp violin tundra";
const CONFIGURATION: &str = "[identity.step_up]\nactions = [\"download\"]\n\
    [[clusters]]\nname = \"sim\"\nkind = \"simulated\"\n\
    [[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"sim\"]\ncron = \"0 0 1 1 *\"\n";

#[tokio::test(flavor = "multi_thread")]
async fn each_download_needs_its_own_step_up() {
    let configuration = Configuration::parse(CONFIGURATION, []).unwrap();
    let console = Running::with(|settings| {
        settings.step_up = configuration.step_up;
        settings.schedules = configuration.schedules;
    })
    .await;
    let stolen = console.session(AccessRole::Admin).await;
    let token = console.token(AccessRole::Admin).await;
    let post = async |path: &str, fields: &[(&str, &str)]| {
        let request = console.post(path).header("cookie", &stolen);
        request.form(fields).send().await.unwrap()
    };
    let get = async |path: &str, session: &str| {
        let request = console.get(path).header("cookie", session);
        request.send().await.unwrap()
    };
    post("/password", &[("new", PASSWORD)]).await;
    post("/snapshots/schedules/yearly", &[("action", "run")]).await;
    let mut id = None;
    wait::until("the snapshot is taken", wait::DEFAULT, async || {
        let list = console.get("/api/v1/snapshots").bearer_auth(&token);
        let list = json(list.send().await.unwrap()).await;
        id = list["items"][0]["id"].as_str().map(str::to_owned);
        id.is_some()
    })
    .await;
    let content = format!("/snapshots/{}/content", id.unwrap());

    let by_token = console
        .get(&format!("/api/v1{content}"))
        .bearer_auth(&token);
    let refused = json(by_token.send().await.unwrap()).await;
    assert_eq!(refused["code"], "step-up-needed");
    let guessed = get(&format!("{content}?proof=guessed"), &stolen).await;
    assert!(location(&guessed).starts_with("/step-up/"));

    let challenge = location(&get(&content, &stolen).await);
    let confirmed = post(
        &challenge,
        &[("method", "password"), ("password", PASSWORD)],
    )
    .await;
    let session = cookie(&confirmed);
    let page = confirmed.text().await.unwrap();
    let link = attribute(page.split_once("<main").unwrap().1, "href");
    assert!(link.starts_with(&content));
    let file = get(&link, &session).await;
    assert_eq!(file.headers()["content-type"], "application/octet-stream");
    assert!(!file.bytes().await.unwrap().is_empty());
    assert!(location(&get(&link, &session).await).starts_with("/step-up/"));

    let entries = audit_entries_of(&console, "snapshot_downloaded").await;
    let is_proved = |seen: &serde_json::Value| seen["step_up"]["method"] == "password";
    assert_eq!(
        entries
            .iter()
            .filter(|entry| is_proved(&entry.seen))
            .count(),
        1
    );
    console.stop().await;
}
