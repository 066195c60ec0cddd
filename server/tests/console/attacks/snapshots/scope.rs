//! A user of one cluster looks for the storage of another team.

use quorate_model::{AccessRole, ClusterSelector, Grant};
use quorate_test_console::console::cookie;

use super::{CLUSTER, Machine, OTHER_CLUSTER, create_token, scheduled_storage};

const THEIRS: &str = "team-red";

#[tokio::test(flavor = "multi_thread")]
async fn storage_of_another_team_is_invisible_and_unusable() {
    let machine = Machine::new();
    let text = format!(
        "{}[[storage]]\nname = {THEIRS:?}\nurl = \"file://DIR/second\"\n\
         clusters = [{OTHER_CLUSTER:?}]\n\
         [[snapshots.schedules]]\nname = \"theirs\"\nclusters = [{OTHER_CLUSTER:?}]\n\
         cron = \"0 0 1 * *\"\nstorage = [{THEIRS:?}]\nallow_unencrypted = true\n",
        scheduled_storage("backups", "")
    );
    let server = machine.start(&text).await;
    let running = &server.console.running;
    let admin = &server.console.admin;
    server.take_as(admin, OTHER_CLUSTER, None).await;
    let grant = Grant {
        role: AccessRole::Operator,
        selector: ClusterSelector::new(&[CLUSTER], &[]),
    };
    let token = create_token(running, grant.clone()).await;
    server.take_as(&token, CLUSTER, Some("backups")).await;

    // The response is the same as for a storage that does not exist, also for an administrator.
    for (token, storage) in [(&token, THEIRS), (&token, "absent"), (admin, THEIRS)] {
        let response = server.request(token, CLUSTER, Some(storage)).await;
        assert_eq!(response.status(), 400);
        let problem = response.text().await.unwrap();
        let problem = problem.replace(&format!("`{storage}`"), "NAME");
        assert!(problem.contains("no storage named NAME"), "{problem}");
        assert!(problem.contains("Configured are: backups."), "{problem}");
        assert!(!problem.contains(THEIRS), "{problem}");
    }
    assert!(!machine.path("second/snapshots").join(CLUSTER).exists());

    for path in ["/api/v1/snapshots", "/api/v1/schedules", "/api/v1/changes"] {
        for (token, is_visible) in [(admin, true), (&token, false)] {
            let response = running.get(path).bearer_auth(token).send().await.unwrap();
            assert_eq!(response.status(), 200, "{path}");
            let text = response.text().await.unwrap();
            assert_eq!(text.contains(THEIRS), is_visible, "{path}: {text}");
        }
    }
    let actor = running.control.access.command_line_operator();
    let account = running.control.accounts.create(&actor, "blue", vec![grant]);
    let (_, link) = account.await.unwrap();
    let own_session = cookie(&running.enter(link.reveal()).await);
    let admin_session = running.session(AccessRole::Admin).await;
    for (session, is_visible) in [(admin_session, true), (own_session, false)] {
        let request = running.get("/snapshots").header("cookie", session);
        let page = request.send().await.unwrap().text().await.unwrap();
        assert!(page.contains("backups"));
        assert_eq!(page.contains(THEIRS), is_visible);
    }
    server.stop().await;
}
