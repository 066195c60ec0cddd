//! Readiness of a cluster in any condition.

use proptest::prelude::*;
use quorate_model::{ReadinessCode, ReadinessState};

use super::{configuration, has_majority, world};
use crate::rules::readiness::tests::Prepared;

proptest! {
    #![proptest_config(configuration())]

    /// Each member has a zone of its own.
    #[test]
    fn ready_cluster_survives_the_loss_of_any_voter(world in world()) {
        let mut prepared = Prepared::new(world.test_cluster());
        prepared.now = prepared.now.plus_ms(world.viewed_after_ms);
        let voters = world.voter_names();
        let survives = voters.iter().all(|lost| {
            let mut running = world.answering_within(u64::MAX);
            running.remove(lost);
            has_majority(&running, &voters)
        });
        for item in prepared.assess().items {
            let is_loss = matches!(item.code, ReadinessCode::MemberLoss | ReadinessCode::ZoneLoss);
            prop_assert!(survives || !is_loss || item.state != ReadinessState::Ready, "{:?}", item);
        }
    }
}
