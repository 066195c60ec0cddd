//! Sessions of the OpenZiti driver: sign-in with a password or certificate, through OIDC or the older API,
//! renewal, and rejected credentials.

use std::time::Duration;

use quorate_drivers::connect;
use quorate_model::{Answer, Secret};
use quorate_test_base::wait;
use quorate_test_support::{
    contract::checks::report,
    openziti,
    openziti::{NOBODY, Shape, StandIn, UserPassword, login},
};

use super::fixture::{DEADLINE, Fixture, add};

#[tokio::test]
async fn oidc_signs_in_once_for_all_members() {
    for shape in [Shape::of_1_6_with_oidc(), Shape::default()] {
        let fixture = Fixture::start(shape).await;
        for _ in 0..5 {
            fixture.poll().await;
        }
        assert_eq!(fixture.cluster.sign_ins(), 1);
        assert!(
            fixture
                .poll()
                .await
                .nodes
                .iter()
                .all(|node| node.answered())
        );
    }
}

#[tokio::test]
async fn renews_token_before_it_expires() {
    // The driver renews tokens at half of their lifetime, which is enough for a busy machine.
    let fixture = Fixture::start(Shape {
        token_lifetime: Duration::from_secs(8),
        ..Shape::default()
    })
    .await;
    let token_requests = |fixture: &Fixture| fixture.cluster.calls("n1", "/oidc/oauth/token");
    assert_eq!(token_requests(&fixture), 1);
    wait::until("a renewal", wait::seconds(20).every_ms(100), async || {
        fixture.poll().await;
        token_requests(&fixture) != 1
    })
    .await;
    fixture
        .observe_until("nobody is denied", |observation| {
            observation.nodes.iter().all(|node| node.answered())
        })
        .await;
    assert_eq!(fixture.cluster.sign_ins(), 1);
}

#[tokio::test]
async fn older_sign_in_needs_session_per_member() {
    let fixture = Fixture::start(Shape::of_1_6()).await;
    for _ in 0..5 {
        fixture.poll().await;
    }
    assert_eq!(fixture.cluster.sign_ins(), 4);
    assert!(
        fixture
            .poll()
            .await
            .nodes
            .iter()
            .all(|node| node.answered())
    );
}

#[tokio::test]
async fn client_certificate_signs_in_both_ways() {
    for shape in [Shape::default(), Shape::of_1_6()] {
        let cluster = StandIn::start(shape).await;
        let mut connection = cluster.connection(&["n1"]);
        connection.login = None;
        connection.client_pem = Some(Secret::new(cluster.administrator.pem.clone()));
        let driver = connect(connection).unwrap();
        driver.observe(DEADLINE).await;
        let observation = driver.observe(DEADLINE).await;
        assert!(
            observation.nodes.iter().all(|node| node.answered()),
            "{observation:#?}"
        );
    }
}

#[tokio::test]
async fn renews_expired_session_once() {
    for shape in [Shape::default(), Shape::of_1_6()] {
        let fixture = Fixture::start(shape).await;
        fixture.poll().await;
        fixture.cluster.simulation.state().tokens.clear();
        let observation = fixture
            .observe_until("all answer again", |observation| {
                observation.nodes.iter().all(|node| node.answered())
            })
            .await;
        assert_eq!(observation.nodes.len(), 4);
    }
}

#[tokio::test]
async fn does_not_retry_rejected_password_each_poll() {
    let cluster = StandIn::start(Shape::default()).await;
    let mut connection = cluster.connection(&["n1"]);
    connection.login = Some(login(UserPassword {
        username: "quorate",
        password: "wrong",
    }));
    let driver = connect(connection).unwrap();
    for _ in 0..5 {
        let observation = driver.observe(DEADLINE).await;
        let Answer::Denied(why) = &observation.nodes[0].answer else {
            panic!("{observation:#?}")
        };
        assert!(why.contains("sign-in rejected"), "{why}");
    }
    assert_eq!(cluster.sign_ins(), 1);
}

#[tokio::test]
async fn does_not_retry_unauthorized_identity_each_poll() {
    let cluster = StandIn::start(Shape::default()).await;
    let mut connection = cluster.connection(&["n1"]);
    connection.login = Some(login(NOBODY));
    let driver = connect(connection).unwrap();
    for _ in 0..5 {
        let observation = driver.observe(DEADLINE).await;
        assert!(
            matches!(observation.nodes[0].answer, Answer::Denied(_)),
            "{observation:#?}"
        );
    }
    assert!(cluster.sign_ins() <= 3, "{}", cluster.sign_ins());
}

#[tokio::test]
async fn new_member_without_identities_is_denied() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n4")
        .has_identities = false;
    let observation = fixture.poll().await;
    assert!(
        matches!(report(&observation, "n4").answer, Answer::Denied(_)),
        "{observation:#?}"
    );
    assert!(report(&observation, "n1").answered());
}

#[tokio::test]
async fn never_shows_or_stores_password() {
    let fixture = Fixture::start(Shape::default()).await;
    let password = openziti::ADMINISTRATOR.password;
    let observation = format!("{:?}", fixture.poll().await);
    assert!(!observation.contains(password));
    let outcome = fixture.apply(add(fixture.cluster.address("n5"))).await;
    let outcome = format!("{outcome:?}");
    assert!(
        !outcome.contains(password) && !outcome.contains("Bearer"),
        "{outcome}"
    );
}
