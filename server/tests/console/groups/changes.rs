//! Changes and overrides apply to one group.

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
    until("the group's own view is led", async || {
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
    until("the change has ended", async || {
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
    until("the list shows it", async || {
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
async fn state_override_applies_to_one_group_only() {
    let hosts = FakeHosts::start(9).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 9).await;
    let admin = groups_setup.console.token(AccessRole::Admin).await;
    let post = async |path: &str, body: Value| {
        let url = format!(
            "{}/api/v1/clusters/many/{path}",
            groups_setup.console.address
        );
        let call = groups_setup
            .console
            .http
            .post(url)
            .bearer_auth(&admin)
            .json(&body);
        let response = call.send().await.unwrap();
        let status = response.status().as_u16();
        (status, response.text().await.unwrap())
    };
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let now = i64::try_from(now.unwrap().as_millis()).unwrap();
    let tomorrow = Timestamp::from_unix_ms(now)
        .plus_ms(24 * 3_600_000)
        .to_string();
    let change_body = |group: Option<&str>, member: &str| {
        let mut body = json!({ "member": member, "until": tomorrow, "reason": "its disk" });
        if let Some(group) = group {
            body["group"] = json!(group);
        }
        body
    };
    until("the group is shown", async || {
        let view = groups_setup.get("many/groups/group-00004").await;
        view["members"].as_array().is_some_and(|it| it.len() == 3)
    })
    .await;
    for (group, member, status) in [
        (None, "host-1", 400),
        (Some("group-00099"), "host-1", 404),
        (Some("group-00004"), "host-9", 404),
        (Some("group-00004"), "host-1", 200),
    ] {
        let (found, body) = post("overrides", change_body(group, member)).await;
        assert_eq!(found, status, "{group:?} {member}: {body}");
    }
    let set = async |group: &str| {
        let view = groups_setup.get(&format!("many/groups/{group}")).await;
        let members = view["members"].as_array().unwrap().clone();
        members
            .iter()
            .filter(|member| !member["override"].is_null())
            .map(|member| member["id"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(set("group-00004").await, ["host-1"]);
    assert!(set("group-00001").await.is_empty());
    let session = groups_setup.console.session(AccessRole::Admin).await;
    let page = groups_setup
        .console
        .get("/clusters/many/groups/group-00004?member=host-1");
    let page = page.header("cookie", &session).send().await.unwrap();
    let page = page.text().await.unwrap();
    assert!(
        page.contains("name=\"group\" value=\"group-00004\""),
        "{page}"
    );

    let lift = json!({ "member": "host-1", "group": "group-00004" });
    let (status, body) = post("overrides/lift", lift).await;
    assert_eq!(status, 204, "{body}");
    assert!(set("group-00004").await.is_empty());
    let audit = format!("{}/api/v1/audit?cluster=many", groups_setup.console.address);
    let audit = groups_setup.console.http.get(audit).bearer_auth(&admin);
    let audit: Value = audit.send().await.unwrap().json().await.unwrap();
    for action in ["override_set", "override_lifted"] {
        let mut entries = audit["items"].as_array().unwrap().iter();
        let entry = entries.find(|entry| entry["action"] == action).unwrap();
        assert_eq!(entry["group"], "group-00004", "{entry}");
    }
    groups_setup.console.stop().await;
}
