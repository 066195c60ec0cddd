//! The contract on stand-ins for OpenZiti controllers of three generations.

use std::sync::Arc;

use quorate_driver_api::Driver;
use quorate_drivers::connect;
use quorate_model::Kind;
use quorate_test_support::{
    contract::checks::{self, DEADLINE, ExpectedCluster},
    openziti::{Shape, StandIn},
};

async fn cluster(shape: Shape) -> (StandIn, Arc<dyn Driver>) {
    let stand_in = StandIn::start(shape).await;
    let driver = connect(stand_in.connection(&["n2"])).unwrap();
    (stand_in, driver)
}

fn expected() -> ExpectedCluster {
    ExpectedCluster::of_four("n1")
}

#[tokio::test]
async fn openziti_controllers_keep_contract_from_any_seed() {
    for shape in [
        Shape::of_1_6(),
        Shape::default(),
        Shape::with_other_certificates(),
        Shape::of_2_1(),
    ] {
        let stand_in = StandIn::start(shape.clone()).await;
        for seed in ["n1", "n3", "n4"] {
            let driver = connect(stand_in.connection(&[seed])).unwrap();
            checks::assert_reports_healthy_cluster(&driver, &expected()).await;
            let observation = driver.observe(DEADLINE).await;
            assert_eq!(observation.kind, Kind::Openziti);
            assert_eq!(observation.version.as_deref(), Some(&shape.version[1..]));
            assert_eq!(observation.notes, []);
            let n4 = observation
                .membership
                .unwrap()
                .member(&"n4".into())
                .cloned();
            assert_eq!(n4.unwrap().api_address, Some(stand_in.url("n4")));
        }
    }
}

#[tokio::test]
async fn failed_controller_affects_only_itself() {
    let (mut stand_in, driver) = cluster(Shape::default()).await;
    checks::assert_reports_healthy_cluster(&driver, &expected()).await;
    stand_in.freeze("n3");
    checks::assert_only_failed_member_is_silent(&driver, "n3").await;
    stand_in.thaw("n3");
    stand_in.kill("n4").await;
    checks::assert_only_failed_member_is_silent(&driver, "n4").await;
}

#[tokio::test]
async fn runs_all_verbs() {
    let dir = tempfile::tempdir().unwrap();
    for shape in [Shape::of_1_6(), Shape::of_2_1()] {
        let (stand_in, driver) = cluster(shape).await;
        let new_member = stand_in.address("n5");
        checks::runs_all_verbs(&driver, &new_member, dir.path()).await;
    }
}

#[tokio::test]
async fn rejects_unknown_member() {
    let dir = tempfile::tempdir().unwrap();
    let (_stand_in, driver) = cluster(Shape::default()).await;
    checks::rejects_unknown_member(&driver, dir.path()).await;
}
