//! Two servers and one cluster: the lock in the cluster lets only one of them change it.

use std::time::{Duration, Instant};

use quorate_model::Kind;
use quorate_test_base::{process, wait};
use quorate_test_console::{
    console::watching::{act, rules},
    program::Program,
};
use quorate_test_support::{etcd, openbao::POLICY, seed};
use rand::{Rng, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};

use super::servers::{
    Real, end_stop, followers, has_succeeded, healthy, issue, read, request_stop, serve_openbao,
    start_openbao, submit,
};

async fn may_stop(program: &Program, member: &str) -> bool {
    let preview = request_stop(program, member, json!({ "dry_run": true })).await;
    preview.is_ok_and(|preview| preview["ready"] == true)
}

/// The second server is `delay` late.
async fn race(kind: Kind, delay: Duration) {
    // etcd refuses a removal while a voter is down. OpenBao does not: each alone leaves 2 of 3, and both 1 of 2.
    let voters = if kind == Kind::Etcd { 3 } else { 4 };
    let mut cluster = Real::start(kind, voters).await;
    let (first, second) = tokio::join!(cluster.serve(""), cluster.serve(""));
    let members = followers(&healthy(&first).await);
    let late = async {
        tokio::time::sleep(delay).await;
        request_stop(&second, &members[1], json!({})).await
    };
    match tokio::join!(request_stop(&first, &members[0], json!({})), late) {
        (Ok(granted), Err(refusal)) => {
            assert!(refusal.contains("Another Quorate"), "{refusal}");
            end_stop(&first, &granted).await;
        }
        (Err(refusal), Ok(granted)) => {
            assert!(refusal.contains("Another Quorate"), "{refusal}");
            end_stop(&second, &granted).await;
        }
        both => panic!("exactly one stop must be granted: {both:?}"),
    }
    for program in [&first, &second] {
        wait::until("the lock is free", 20, async || {
            may_stop(program, &members[0]).await
        })
        .await;
    }

    match &mut cluster {
        Real::Etcd(cluster) => cluster.accepts_changes().await,
        Real::Openbao(cluster) => cluster.node_mut(&members[2]).kill(),
    }
    let has_two_followers = |view: &Value| followers(view).len() == 2;
    second
        .wait_for_view("real", "two followers", has_two_followers)
        .await;
    let view = first
        .wait_for_view("real", "two followers", has_two_followers)
        .await;
    let remove = async |program: &Program, member: &str, delay: Duration| {
        tokio::time::sleep(delay).await;
        has_succeeded(program, submit(program, act("remove", member), &view).await).await
    };
    let removed = tokio::join!(
        remove(&first, &members[0], Duration::ZERO),
        remove(&second, &members[1], delay)
    );
    assert_ne!(removed.0, removed.1, "exactly one removal must succeed");
    assert_eq!(cluster.members_if_writable().await, Some(voters - 1));
}

async fn races(kind: Kind, rounds: u32) {
    let mut random = StdRng::seed_from_u64(seed());
    for round in 0..rounds {
        // At once, or during a step of the first.
        let delay_ms = if round % 2 == 0 {
            0
        } else {
            random.random_range(0..700)
        };
        race(kind, Duration::from_millis(delay_ms)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_servers_race_on_etcd() {
    races(Kind::Etcd, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_servers_race_on_openbao() {
    races(Kind::Openbao, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_two_servers_race_on_etcd() {
    races(Kind::Etcd, 50).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_two_servers_race_on_openbao() {
    races(Kind::Openbao, 50).await;
}

/// Returns a follower, when the second sees the lock of the first.
async fn begin_change(first: &Program, second: &Program, action: Value) -> String {
    let view = healthy(first).await;
    let member = followers(&view).remove(0);
    submit(first, action, &view).await.unwrap();
    wait::until("the lock is taken", 10, async || {
        let preview = request_stop(second, &member, json!({ "dry_run": true })).await;
        format!("{preview:?}").contains("is changing this cluster")
    })
    .await;
    member
}

/// The first is killed while it holds the lock.
async fn other_goes_on(mut first: Program, second: &Program, action: Value) {
    let member = &begin_change(&first, second, action).await;
    first.kill();
    let killed = Instant::now();
    assert!(request_stop(second, member, json!({})).await.is_err());
    wait::until("the other goes on", 60, async || {
        request_stop(second, member, json!({})).await.is_ok()
    })
    .await;
    eprintln!("the other server went on after {:?}", killed.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
async fn lock_of_a_killed_change_ends_on_openbao() {
    let cluster = start_openbao(3).await;
    // With this token, the proof of replication takes 15 s.
    let slow = cluster.token_without_default_policy(&["quorate"]).await;
    let first = serve_openbao(&cluster, &slow, "").await;
    let second = serve_openbao(&cluster, &cluster.operator, "").await;
    let member = &followers(&healthy(&first).await)[1];
    other_goes_on(first, &second, act("remove", member)).await;
}

/// Two servers, and a change that the first holds back for five seconds, because of a change from outside.
async fn waiting_change_on_etcd() -> (Real, Program, Program, Value) {
    let real = Real::start(Kind::Etcd, 4).await;
    let (first, second) = tokio::join!(real.serve(""), real.serve(""));
    let Real::Etcd(cluster) = &real else { panic!() };
    cluster.accepts_changes().await;
    let leaver = &followers(&healthy(&first).await)[2];
    cluster.etcdctl(&["member", "remove", leaver]).await;
    let has_left = |view: &Value| view["quorum"]["voters"] == 3;
    let view = first.wait_for_view("real", "it has left", has_left).await;
    (real, first, second, act("transfer", &followers(&view)[1]))
}

#[tokio::test(flavor = "multi_thread")]
async fn lock_of_a_killed_change_ends_on_etcd() {
    let (_cluster, first, second, action) = waiting_change_on_etcd().await;
    other_goes_on(first, &second, action).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_server_does_not_wait_for_the_lock_of_its_own_change() {
    let (_cluster, mut first, second, action) = waiting_change_on_etcd().await;
    let member = begin_change(&first, &second, action).await;
    first.restart().await;
    healthy(&first).await;
    let preview = request_stop(&first, &member, json!({ "dry_run": true })).await;
    assert!(!format!("{preview:?}").contains("Another Quorate"));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_transfer_goes_on_if_the_lock_cannot_be_written() {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        options: vec!["--max-txn-ops=0".to_owned()],
        ..etcd::Shape::default()
    };
    let real = Real::Etcd(etcd::start(shape).await);
    let program = real.serve("").await;
    let view = healthy(&program).await;
    let members = followers(&view);
    let refusal = request_stop(&program, &members[0], json!({})).await;
    let refusal = refusal.unwrap_err();
    assert!(refusal.contains("cannot take the lock"), "{refusal}");
    let removal = submit(&program, act("remove", &members[0]), &view).await;
    assert!(!has_succeeded(&program, Some(removal.unwrap())).await);
    assert_eq!(real.members_if_writable().await, Some(3));

    let transfer = submit(&program, act("transfer", &members[0]), &view).await;
    assert!(has_succeeded(&program, transfer).await);
    let Real::Etcd(cluster) = &real else { panic!() };
    assert_eq!(cluster.id(&cluster.settled_leader().await), members[0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn server_that_is_killed_before_it_has_recorded_a_grant_knows_its_lock() {
    let cluster = start_openbao(3).await;
    let mut program = serve_openbao(&cluster, &cluster.operator, "").await;
    let member = &followers(&healthy(&program).await)[0];
    let leader = cluster.leader().await.unwrap();
    // After it has taken the lock, Quorate waits half a second.
    let is_locked = wait::until("the lock", wait::seconds(30).every_ms(10), async || {
        let lock = cluster.get(&leader, "identity/entity/name/quorate-lock");
        lock.await.0 == 200
    });
    tokio::select! {
        ended = request_stop(&program, member, json!({})) => panic!("too late: {ended:?}"),
        () = is_locked => {}
    }
    program.restart().await;
    healthy(&program).await;
    request_stop(&program, member, json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn grant_of_a_killed_server_stays_until_unblock() {
    let on = async |kind| {
        let cluster = Real::start(kind, 3).await;
        let (mut first, second) = tokio::join!(cluster.serve(""), cluster.serve(""));
        let members = followers(&healthy(&first).await);
        let granted = request_stop(&first, &members[0], json!({})).await.unwrap();
        // Its next process knows the lock as its own.
        first.restart().await;
        first
            .wait_for_view("real", "a leader", |view| {
                view["leader"]["status"] == "agreed"
            })
            .await;
        end_stop(&first, &granted).await;
        wait::until("the lock is free", 20, async || {
            may_stop(&second, &members[1]).await
        })
        .await;

        request_stop(&first, &members[0], json!({})).await.unwrap();
        first.kill();
        // Longer than the lock of a change lasts.
        tokio::time::sleep(Duration::from_secs(40)).await;
        let refusal = request_stop(&second, &members[1], json!({}))
            .await
            .unwrap_err();
        assert!(refusal.contains("Another Quorate, on "), "{refusal}");
        let view = read(&second, "/clusters/real").await;
        assert_eq!(
            submit(&second, act("remove", &members[1]), &view).await,
            None
        );

        let step = &issue(&view, "reserved-by-other").unwrap()["next_steps"][0];
        let words: Vec<&str> = step["command"].as_str().unwrap().split(' ').collect();
        let (code, output) = second.ctl(&words[2..]).await;
        assert_eq!(code, 0, "{output}");
        request_stop(&second, &members[1], json!({})).await.unwrap();
    };
    tokio::join!(on(Kind::Etcd), on(Kind::Openbao));
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_server_answers_and_grants_nothing() {
    let cluster = Real::start(Kind::Etcd, 3).await;
    let (writer, reader) = tokio::join!(cluster.serve(""), cluster.serve("read_only = true"));
    let members = followers(&healthy(&reader).await);
    assert!(may_stop(&reader, &members[0]).await);
    for body in [json!({}), json!({ "force": true }), json!({ "wait": true })] {
        let refusal = request_stop(&reader, &members[0], body).await.unwrap_err();
        assert!(refusal.contains("Read-only mode"), "{refusal}");
    }
    request_stop(&writer, &members[1], json!({})).await.unwrap();
    wait::until("it sees the grant", 5, async || {
        !may_stop(&reader, &members[0]).await
    })
    .await;
    let is_reserved = |view: &Value| issue(view, "reserved-by-other").is_some();
    let view = reader.wait_for_view("real", "the issue", is_reserved).await;
    let step = &issue(&view, "reserved-by-other").unwrap()["next_steps"][0];
    assert!(step["command"].is_null(), "it would be refused: {step}");
}

#[tokio::test(flavor = "multi_thread")]
async fn full_etcd_is_repaired_without_the_lock() {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        options: vec!["--quota-backend-bytes=2097152".to_owned()],
        ..etcd::Shape::default()
    };
    let real = Real::Etcd(etcd::start(shape).await);
    let program = real.serve("").await;
    let Real::Etcd(cluster) = &real else { panic!() };
    let leader = cluster.settled_leader().await;
    wait::until("it is full", wait::seconds(60).every_ms(20), async || {
        cluster.put(&leader, "same", 100_000).await.0 != 200
    })
    .await;
    let has_alarm = |view: &Value| issue(view, "backend-alarm").is_some();
    let view = program.wait_for_view("real", "the alarm", has_alarm).await;
    let members = view["members"].as_array().unwrap().iter();
    let mut repair = vec![json!({ "action": "compact" })];
    repair.extend(members.map(|member| act("defragment", member["id"].as_str().unwrap())));
    repair.push(json!({ "action": "disarm" }));
    for action in repair {
        let id = wait::for_some("it is accepted", 30, async || {
            submit(&program, action.clone(), &view).await
        });
        assert!(has_succeeded(&program, Some(id.await)).await, "{action}");
    }
    assert_eq!(real.members_if_writable().await, Some(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn token_without_the_lock_makes_changes_and_readiness_has_the_step() {
    let cluster = start_openbao(3).await;
    let leader = cluster.leader().await.unwrap();
    let earlier: Vec<&str> = POLICY
        .lines()
        .filter(|line| !line.contains("quorate-lock"))
        .collect();
    let policy = json!({ "policy": earlier.join("\n") });
    cluster
        .put(&leader, "sys/policies/acl/quorate", policy)
        .await;
    let more = "join_allowed = [\"http://127.0.0.0/8:*\"]";
    let program = serve_openbao(&cluster, &cluster.operator, more).await;
    let transfer = json!({ "action": "transfer" });
    let warns = async || {
        let (_, preview) = program.post("/clusters/real/preview", &transfer).await;
        rules(&preview["checks"], "warn").contains(&"no-lock".to_owned())
    };
    assert!(warns().await);
    let change = submit(&program, transfer.clone(), &healthy(&program).await).await;
    assert!(has_succeeded(&program, change).await);

    let command = wait::for_some("the step", 60, async || {
        let readiness = read(&program, "/clusters/real/readiness").await;
        let mut items = readiness["items"].as_array().unwrap().iter();
        let item = items.find(|item| item["text"].as_str().unwrap().contains("the lock"))?;
        Some(
            item["next_steps"][0]["command"]
                .as_str()
                .unwrap()
                .to_owned(),
        )
    })
    .await;
    let programs = cluster.nodes[0].program.parent().unwrap().display();
    let mut shell = process::command("/bin/sh");
    shell.args(["-c", &format!("PATH={programs}\n{command}")]);
    shell.env("BAO_TOKEN", &cluster.root);
    process::succeed(shell).await;
    wait::until("it has the lock", 20, async || !warns().await).await;
    let member = &followers(&healthy(&program).await)[0];
    request_stop(&program, member, json!({})).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let (_, entity) = cluster
        .get(&leader, "identity/entity/name/quorate-lock")
        .await;
    assert_eq!(entity["data"]["metadata"]["members"], *member);
}

fn is_reserved_by_other(view: &Value) -> bool {
    issue(view, "reserved-by-other").is_some()
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_sees_the_grant_of_another_server_without_a_preview() {
    let cluster = Real::start(Kind::Etcd, 3).await;
    let (first, second) = tokio::join!(cluster.serve(""), cluster.serve(""));
    healthy(&second).await;
    let members = followers(&healthy(&first).await);
    request_stop(&first, &members[0], json!({})).await.unwrap();
    wait::until("it sees the grant", 40, async || {
        is_reserved_by_other(&read(&second, "/clusters/real").await)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unblock_shows_the_grant_that_it_removes() {
    let cluster = Real::start(Kind::Etcd, 3).await;
    let (first, second) = tokio::join!(cluster.serve(""), cluster.serve(""));
    healthy(&second).await;
    let (_, output) = second.ctl(&["unblock", "real", "--dry-run"]).await;
    assert!(output.contains("Nothing blocks the cluster."), "{output}");

    let members = followers(&healthy(&first).await);
    request_stop(&first, &members[0], json!({})).await.unwrap();
    // A reading of the lock counts as current for a second.
    tokio::time::sleep(Duration::from_secs(1)).await;
    for option in ["--dry-run", "--yes"] {
        let (code, output) = second.ctl(&["unblock", "real", option]).await;
        assert_eq!(code, 0, "{output}");
        assert!(output.contains("Another Quorate"), "{output}");
        assert!(output.contains("If that Quorate still runs"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_does_not_report_the_end_of_the_grant_of_another_server() {
    let cluster = Real::start(Kind::Etcd, 3).await;
    let (first, mut second) = tokio::join!(cluster.serve(""), cluster.serve(""));
    let members = followers(&healthy(&first).await);
    request_stop(&first, &members[0], json!({})).await.unwrap();
    wait::until("it records the grant", 40, async || {
        read(&second, "/clusters/real").await;
        let (_, activity) = second.ctl(&["activity"]).await;
        activity.contains("Another Quorate")
    })
    .await;
    // Events and the state of the cluster are saved in the background.
    tokio::time::sleep(Duration::from_secs(2)).await;
    second.restart().await;
    second
        .wait_for_view("real", "the issue", is_reserved_by_other)
        .await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let (_, activity) = second.ctl(&["activity"]).await;
    assert!(activity.contains("Another Quorate"), "{activity}");
    assert!(
        !activity.contains("No longer reported in real: “Another"),
        "{activity}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_by_the_lock_name_the_other_server() {
    let cluster = Real::start(Kind::Etcd, 3).await;
    let (first, second) = tokio::join!(cluster.serve(""), cluster.serve(""));
    healthy(&second).await;
    let members = followers(&healthy(&first).await);
    request_stop(&first, &members[0], json!({})).await.unwrap();
    request_stop(&second, &members[1], json!({}))
        .await
        .unwrap_err();
    wait::until("the audit log names it", 10, async || {
        let audit = read(&second, "/audit").await.to_string();
        audit.contains("was refused: another Quorate has locked the cluster")
    })
    .await;
    let (_, output) = second.ctl(&["restart", "real", "--dry-run"]).await;
    assert!(output.contains("Wait until the other Quorate"), "{output}");
}
