//! Polls programs with many groups through one address.

use std::{
    sync::{Arc, RwLock},
    time::Duration,
};

use quorate_domain::groups::GroupTable;
use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Kind, Secret, Timestamp};
use quorate_test_base::wait;

use crate::dragonboat::TOKEN;

/// For busy machines.
pub const TIMEOUT: Duration = Duration::from_secs(120);

pub fn connect_program(seed: String) -> Arc<dyn Driver> {
    connect(ConnectionSettings {
        token: Some(Secret::new(TOKEN)),
        status_timeout: Duration::from_secs(20),
        change_timeout: Duration::from_secs(20),
        ..ConnectionSettings::new("groups", Kind::Agent, vec![seed])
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
        let groups = driver.groups();
        if groups
            .as_ref()
            .is_some_and(|groups| holds(&groups.read().unwrap()))
        {
            return Ok(());
        }
        let observation = groups.map(|groups| groups_view(&groups));
        Err(format!("{observation:#?}"))
    })
    .await;
}

pub fn groups_view(groups: &RwLock<GroupTable>) -> quorate_model::GroupsView {
    groups.read().unwrap().view(Timestamp::default())
}

pub fn group_table(driver: &Arc<dyn Driver>) -> Arc<RwLock<GroupTable>> {
    driver.groups().unwrap()
}
