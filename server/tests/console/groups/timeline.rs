//! The event stream and the activity of one group.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn group_stream_is_live_and_continues_its_timeline() {
    let hosts = FakeHosts::start(9).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 9).await;
    for (query, status) in [("group=group-00099", 404), ("groups=group-00007", 400)] {
        let (found, _) = groups_setup.ask(&format!("many/events?{query}")).await;
        assert_eq!(found, status, "{query}");
    }
    let path = "/api/v1/clusters/many/events?group=group-00007";
    let stream = groups_setup
        .console
        .get(path)
        .bearer_auth(&groups_setup.token)
        .send()
        .await;
    let mut events = Events::of(stream.unwrap());
    let first = events.next().await.unwrap();
    assert_eq!(
        (first.name.as_str(), &first.data["group"]),
        ("snapshot", &json!("group-00007"))
    );
    led_by(&mut events, &first.data, "host-2").await;
    hosts.set_leader(7, Some(2));
    led_by(&mut events, &Value::Null, "host-3").await;

    let session = groups_setup.console.session(AccessRole::Viewer).await;
    let page = async |path: &str| {
        let call = groups_setup.console.get(path).header("cookie", &session);
        call.send().await.unwrap().text().await.unwrap()
    };
    wait::until("its page shows the election", wait::DEFAULT, async || {
        let page = page("/clusters/many/groups/group-00007").await;
        page.matches("class=\"history-line\"").count() >= 2
    })
    .await;
    let (status, known) = activity(&groups_setup, "group-00007").await;
    assert_eq!(status, 200, "{known}");
    assert!(known["items"][0]["title"].is_string(), "{known}");
    let (unknown, _) = activity(&groups_setup, "group-00099").await;
    assert_eq!(unknown, 404);
    let page = page("/clusters/many/groups/group-00007").await;
    for way_back in ["/clusters/many", "/clusters/many/groups"] {
        assert!(page.contains(&format!("href=\"{way_back}\"")), "{page}");
    }
    groups_setup.console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_of_unwatched_group_appear_once_later() {
    let hosts = FakeHosts::start(9).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 9).await;
    let events = async |group: &str| {
        let (_, page) = activity(&groups_setup, group).await;
        let oldest_first = page["items"].as_array().unwrap().iter().rev();
        oldest_first.cloned().collect::<Vec<Value>>()
    };
    let agreed = |event: &Value, host: &str| {
        event["title"] == format!("{host} became leader of many/group-00004")
    };
    hosts.set_leader(4, Some(0));
    wait::until("the election is reported", wait::DEFAULT, async || {
        let events = events("group-00004").await;
        events.iter().any(|event| agreed(event, "host-1"))
    })
    .await;
    hosts.set_learners(4, 1);
    wait::until("the new learner is reported", wait::DEFAULT, async || {
        let title = "many/group-00004: 3 voters and 1 learner";
        let events = events("group-00004").await;
        events
            .iter()
            .any(|event| event["title"] == title && event["detail"] == "Before: 3 voters")
    })
    .await;
    assert!(
        events("group-00007").await.is_empty(),
        "nothing has happened"
    );

    // From here on the group is watched, and its timeline continues the one of its hosts.
    let session = groups_setup.console.session(AccessRole::Viewer).await;
    let path = "/clusters/many/groups/group-00004";
    let page = groups_setup.console.get(path).header("cookie", &session);
    let page = page.send().await.unwrap().text().await.unwrap();
    assert!(page.contains("host-1"), "{page}");
    wait::until("the group's own view is led", wait::DEFAULT, async || {
        let view = groups_setup.get("many/groups/group-00004").await;
        view["leader"]["member"] == "host-1"
    })
    .await;
    hosts.set_leader(4, Some(2));
    wait::until("the next election is reported", wait::DEFAULT, async || {
        groups_setup.get("many/groups/group-00004").await;
        let events = events("group-00004").await;
        events.iter().any(|event| agreed(event, "host-3"))
    })
    .await;
    let events = events("group-00004").await;
    let leaders: Vec<&Value> = events
        .iter()
        .filter(|event| event["kind"] == "leader")
        .collect();
    let of = |event: &Value| event["title"].clone();
    assert!(agreed(leaders[0], "host-1"), "{events:#?}");
    let twice = leaders.windows(2).find(|two| of(two[0]) == of(two[1]));
    assert_eq!(twice, None, "{events:#?}");
    groups_setup.console.stop().await;
}

/// The status and the activity of a group.
async fn activity(setup: &GroupsSetup, group: &str) -> (u16, Value) {
    let path = format!("/api/v1/activity?cluster=many/{group}");
    let call = setup.console.get(&path).bearer_auth(&setup.token);
    let response = call.send().await.unwrap();
    let status = response.status().as_u16();
    (status, quorate_test_console::console::json(response).await)
}

/// Reads events until this host leads the group.
async fn led_by(events: &mut Events, first: &Value, host: &str) {
    let leads = |data: &Value| data["leader"]["member"] == host;
    let reading = async {
        let mut led = leads(first);
        while !led {
            led = leads(&events.next().await.unwrap().data);
        }
    };
    let most = Duration::from_secs(60);
    let read = tokio::time::timeout(most, reading).await;
    read.unwrap_or_else(|_| panic!("never led by {host}"));
}
