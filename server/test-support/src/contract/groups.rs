//! Polls programs with many groups through one address.

use std::{
    sync::{Arc, RwLock},
    time::Duration,
};

use quorate_domain::groups::GroupTable;
use quorate_drivers::{Connection, Driver, connect};
use quorate_model::{Kind, Secret, Timestamp};

use crate::{dragonboat::TOKEN, wait};

/// For busy machines.
pub const TIMEOUT: Duration = Duration::from_secs(120);

pub fn connect_program(seed: String) -> Arc<dyn Driver> {
    connect(Connection {
        token: Some(Secret::new(TOKEN)),
        status_timeout: Duration::from_secs(20),
        change_timeout: Duration::from_secs(20),
        ..Connection::new("groups", Kind::Agent, vec![seed])
    })
    .unwrap()
}

/// Polls until `holds` is true for the groups.
pub async fn observe_until(
    driver: &Arc<dyn Driver>,
    what: &str,
    holds: impl Fn(&GroupTable) -> bool,
) {
    wait::for_ok(what, wait::within(TIMEOUT).every_ms(100), async || {
        driver.observe(TIMEOUT).await;
        let fleet = driver.groups();
        if fleet.as_ref().is_some_and(|it| holds(&it.read().unwrap())) {
            return Ok(());
        }
        let observation = fleet.map(|it| groups_view(&it));
        Err(format!("{observation:#?}"))
    })
    .await;
}

pub fn groups_view(fleet: &RwLock<GroupTable>) -> quorate_model::GroupsView {
    fleet.read().unwrap().view(Timestamp::default())
}

pub fn fleet(driver: &Arc<dyn Driver>) -> Arc<RwLock<GroupTable>> {
    driver.groups().unwrap()
}
