//! `quorate check` names each cause in one line.

use quorate_driver_api::{Diagnosis, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Kind, Secret};
use quorate_test_base::ports;
use quorate_test_support::openziti::{NOBODY, Shape, StandIn, UserPassword, login};

async fn problems(connection: ConnectionSettings) -> Vec<Diagnosis> {
    let lines = connect(connection)
        .unwrap()
        .diagnose(&PollContext::default())
        .await;
    lines.into_iter().filter(|line| !line.ok).collect()
}

/// Expects exactly one problem, with this code and a hint.
async fn expect_one_problem(connection: ConnectionSettings, code: &str) -> Diagnosis {
    let found = problems(connection).await;
    assert_eq!(found.len(), 1, "{found:#?}");
    assert_eq!(found[0].code, code, "{found:#?}");
    assert!(found[0].hint.as_ref().is_some_and(|hint| !hint.is_empty()));
    found[0].clone()
}

#[tokio::test]
async fn check_finds_no_problem_in_healthy_cluster() {
    for shape in [Shape::of_1_6(), Shape::default(), Shape::of_2_1()] {
        let cluster = StandIn::start(shape).await;
        let found = problems(cluster.connection(&["n1", "n2"])).await;
        assert!(found.is_empty(), "{found:#?}");
    }
}

#[tokio::test]
async fn check_names_wrong_password_once() {
    for shape in [Shape::of_1_6(), Shape::of_1_6_with_oidc(), Shape::default()] {
        let cluster = StandIn::start(shape).await;
        let mut connection = cluster.connection(&["n1", "n2", "n3"]);
        connection.login = Some(login(UserPassword {
            username: "quorate",
            password: "wrong",
        }));
        let line = expect_one_problem(connection, "sign-in-refused").await;
        assert!(line.hint.unwrap().contains("password_file"));
    }
}

#[tokio::test]
async fn check_names_missing_permission() {
    for shape in [Shape::of_1_6(), Shape::default()] {
        let cluster = StandIn::start(shape).await;
        let mut connection = cluster.connection(&["n1", "n2"]);
        connection.login = Some(login(NOBODY));
        let line = expect_one_problem(connection, "permission-missing").await;
        assert!(line.hint.unwrap().contains("administrator"));
    }
}

#[tokio::test]
async fn check_names_missing_credentials_and_second_factor() {
    let cluster = StandIn::start(Shape::default()).await;
    let mut connection = cluster.connection(&["n1"]);
    connection.login = None;
    expect_one_problem(connection, "credentials-missing").await;
    for oidc in [true, false] {
        let shape = Shape {
            multi_factor: true,
            oidc,
            ..Shape::default()
        };
        let cluster = StandIn::start(shape).await;
        expect_one_problem(cluster.connection(&["n1"]), "second-factor").await;
    }
}

#[tokio::test]
async fn check_names_wrong_certificates() {
    let cluster = StandIn::start(Shape::default()).await;
    let other = StandIn::start(Shape::default()).await;
    let mut connection = cluster.connection(&["n1"]);
    connection.ca_pem = Some(other.authority.pem().into_bytes().into());
    expect_one_problem(connection, "certificate-not-trusted").await;
    let mut connection = cluster.connection(&["n1"]);
    connection.login = None;
    connection.client_pem = Some(Secret::new(other.administrator.pem.clone()));
    let line = expect_one_problem(connection, "sign-in-refused").await;
    assert!(line.hint.unwrap().contains("cert_file"));
}

#[tokio::test]
async fn check_names_wrong_port_and_http() {
    let cluster = StandIn::start(Shape::default()).await;
    let mut connection = cluster.connection(&[]);
    connection.seeds = vec![format!("https://127.0.0.1:{}", ports::reserve())];
    expect_one_problem(connection, "connection-refused").await;
    let mut connection = cluster.connection(&["n1"]);
    connection.seeds[0] = connection.seeds[0].replace("https", "http");
    expect_one_problem(connection, "needs-tls").await;
}

#[tokio::test]
async fn check_names_wrong_backend_kind() {
    let cluster = StandIn::start(Shape::default()).await;
    // Configured as another backend.
    let mut connection = cluster.connection(&["n1"]);
    connection.kind = Kind::Openbao;
    connection.token = Some(Secret::new("t"));
    let found = problems(connection).await;
    assert!(!found.is_empty());
    // Another program responds.
    let mut connection = cluster.connection(&[]);
    connection.seeds = vec![format!("{}/", cluster.url("n1"))];
    cluster.simulation.state().node_mut("n1").version = "v1.3.9".to_owned();
    expect_one_problem(connection, "version-too-old").await;
    let page = super::bad_input::page(200, "{\"hello\":1}");
    let mut connection = cluster.connection(&[]);
    connection.seeds = vec![page];
    expect_one_problem(connection, "not-openziti").await;
}
