//! A change applies to one group, and a maintenance to all groups of a host.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn change_and_audit_entry_name_the_group() {
    let hosts = FakeHosts::start(12).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 12).await;
    let admin = groups_setup.console.token(AccessRole::Admin).await;
    let call = |method, path: &str| {
        let url = format!("{}/api/v1/{path}", groups_setup.console.address);
        groups_setup
            .console
            .http
            .request(method, url)
            .bearer_auth(&admin)
    };
    let ask = |group: Option<&str>, revision: &str| {
        let mut body = json!({
            "action": "transfer", "member": "host-3", "revision": revision, "reason": "a test",
        });
        if let Some(group) = group {
            body["group"] = json!(group);
        }
        call(Method::POST, "clusters/many/changes").json(&body)
    };
    for (group, revision, status) in [
        (None, "3", 400),
        (Some("group-00099"), "3", 404),
        (Some("group-00007"), "2", 409),
    ] {
        let refused = ask(group, revision).send().await.unwrap();
        assert_eq!(refused.status(), status, "{group:?}");
    }
    wait::until("the group's own view is led", wait::DEFAULT, async || {
        let view = groups_setup.get("many/groups/group-00007").await;
        view["leader"]["member"] == "host-2"
    })
    .await;
    let preview = json!({ "action": "transfer", "member": "host-3", "group": "group-00007" });
    let preview = call(Method::POST, "clusters/many/preview").json(&preview);
    let preview = preview.send().await.unwrap();
    assert_eq!(preview.status(), 200);

    let accepted = ask(Some("group-00007"), "3").send().await.unwrap();
    let status = accepted.status();
    let accepted: Value = accepted.json().await.unwrap();
    assert_eq!(status, 202, "{accepted}");
    let path = format!("changes/{}", accepted["id"].as_str().unwrap());
    let mut change = Value::Null;
    wait::until("the change has ended", wait::DEFAULT, async || {
        let response = call(Method::GET, &path).send().await.unwrap();
        change = response.json().await.unwrap();
        !["queued", "running"].contains(&change["state"].as_str().unwrap())
    })
    .await;
    assert_eq!(change["state"], "succeeded", "{change}");
    assert_eq!(change["group"], "group-00007");
    let view = groups_setup.get("many/groups/group-00007").await;
    assert_eq!(view["leader"]["member"], "host-3");
    // The neighbouring group had the same leader and keeps it.
    wait::until("the list shows it", wait::DEFAULT, async || {
        let page = groups_setup.get("many/groups?q=group-0000").await;
        let leader = |group: usize| page["items"][group]["leader"].clone();
        (leader(7), leader(4)) == (json!("host-3"), json!("host-2"))
    })
    .await;

    let audit = call(Method::GET, "audit?cluster=many")
        .send()
        .await
        .unwrap();
    let audit: Value = audit.json().await.unwrap();
    let entries = audit["items"].as_array().unwrap();
    for kind in ["intent", "outcome"] {
        let entry = entries.iter().find(|entry| entry["kind"] == kind).unwrap();
        assert_eq!(entry["group"], "group-00007", "{entry}");
        assert_eq!(entry["cluster"], "many");
    }
    groups_setup.console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_of_host_covers_all_its_groups() {
    let hosts = FakeHosts::start(9).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 9).await;
    let ctl = crate::ctl::Ctl::new(&groups_setup.console, AccessRole::Admin).await;
    let start = |host: &str| format!("maintenance start many {host} --reason x --force");
    ctl.expect(1, &start("host-9")).await;
    let id = ctl.json(&start("host-1")).await["id"].clone();
    let until_reserved = async |expected: &Value| {
        for group in ["group-00001", "group-00004"] {
            wait::until(
                &format!("{group} shows {expected}"),
                wait::DEFAULT,
                async || {
                    let view = groups_setup.get(&format!("many/groups/{group}")).await;
                    view["members"].as_array().unwrap().iter().any(|member| {
                        member["id"] == "host-1" && member["maintenance"] == *expected
                    })
                },
            )
            .await;
        }
    };
    until_reserved(&id).await;
    let ask = "maintenance start many host-2 --dry-run";
    ctl.expect(3, ask).await;
    ctl.expect(0, "maintenance end many host-1 --force").await;
    until_reserved(&Value::Null).await;
    groups_setup.console.stop().await;
}
