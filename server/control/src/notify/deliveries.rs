//! Whether each receiver has accepted its last message. `quorate notify test` records that too, from another process.

use std::{path::Path, sync::Arc};

use quorate_database::{query, query_as};
use quorate_domain::readiness::{DeliveryResult, ReceiverFacts};
use quorate_model::{ClusterSelector, Registration, Timestamp};

use super::{NotificationReceiver, Notifications};
use crate::{
    Database, Result,
    base::{data_version::DataVersion, database::read_only_connection},
    secrets,
};

const ALL: &str = "SELECT name, destination, accepted_at FROM notification_deliveries";

/// Name, digest of the destination, and the time unless it has failed.
type SavedDelivery = (String, String, Option<String>);

/// The configured receivers, with the clusters of each.
#[derive(Default)]
pub(crate) struct Deliveries(Vec<(ClusterSelector, ReceiverFacts)>);

impl Deliveries {
    fn new(receivers: &[&dyn NotificationReceiver], saved: &[SavedDelivery]) -> Self {
        let mut all = Vec::new();
        for receiver in receivers {
            let settings = receiver.settings();
            let destination = secrets::digest(receiver.destination());
            let own = saved
                .iter()
                .find(|(name, to, _)| *name == settings.name && *to == destination);
            let delivery = own.map(|(_, _, at)| {
                let at = at.as_deref().and_then(Timestamp::parse);
                at.map_or(DeliveryResult::Failed, DeliveryResult::Accepted)
            });
            let name = settings.name.clone();
            all.push((settings.selector.clone(), ReceiverFacts { name, delivery }));
        }
        Self(all)
    }

    /// Without a server. A store that cannot be read is no evidence.
    pub(crate) async fn read(data_dir: &Path, receivers: &[&dyn NotificationReceiver]) -> Self {
        let mut saved: Vec<SavedDelivery> = Vec::new();
        if !receivers.is_empty()
            && let Ok(Some(mut connection)) = read_only_connection(data_dir).await
        {
            saved = query_as(ALL)
                .fetch_all(&mut connection)
                .await
                .unwrap_or_default();
            let _closed_anyway = connection.close().await;
        }
        Self::new(receivers, &saved)
    }

    pub(crate) fn has_receivers(&self) -> bool {
        !self.0.is_empty()
    }

    pub(crate) fn of(&self, cluster: &Registration) -> Vec<ReceiverFacts> {
        let own = self
            .0
            .iter()
            .filter(|(selector, _)| selector.covers(&cluster.name, &cluster.tags));
        own.map(|(_, facts)| facts.clone()).collect()
    }
}

impl Notifications {
    pub(crate) async fn deliveries(&self) -> Result<Deliveries> {
        let receivers: Vec<Arc<dyn NotificationReceiver>> = self
            .receivers
            .lock()
            .values()
            .map(|slot| slot.borrow().clone())
            .collect();
        if receivers.is_empty() {
            return Ok(Deliveries::default());
        }
        let saved: Vec<SavedDelivery> = self
            .table
            .0
            .rows("reading deliveries", query_as(ALL))
            .await?;
        let receivers: Vec<&dyn NotificationReceiver> =
            receivers.iter().map(|receiver| &**receiver).collect();
        Ok(Deliveries::new(&receivers, &saved))
    }

    pub(super) async fn save_delivery(
        &self,
        receiver: &dyn NotificationReceiver,
        is_accepted: bool,
    ) {
        let accepted_at = is_accepted.then(|| self.core.now());
        if self.core.is_active()
            && let Err(error) = save(&self.table.0, receiver, accepted_at).await
        {
            tracing::warn!(%error, "readiness may show an earlier delivery");
        }
    }
}

/// Saves the result of a test message, if `data_dir` has an installation.
///
/// # Errors
/// `File`, `Store`.
pub async fn save_receiver_test(
    data_dir: &Path,
    receiver: &dyn NotificationReceiver,
    is_accepted: bool,
) -> Result<()> {
    let Some(connection) = read_only_connection(data_dir).await? else {
        return Ok(());
    };
    let _closed_anyway = connection.close().await;
    DataVersion::of(data_dir).await?.require_current()?;
    let database = Database::open(data_dir, None).await?;
    let saved = save(&database, receiver, is_accepted.then(quorate_clock::now)).await;
    database.close().await;
    saved
}

async fn save(
    database: &Database,
    receiver: &dyn NotificationReceiver,
    accepted_at: Option<Timestamp>,
) -> Result<()> {
    let replace = query(
        "INSERT INTO notification_deliveries (name, destination, accepted_at) VALUES (?, ?, ?)
         ON CONFLICT (name) DO UPDATE SET destination = excluded.destination, accepted_at = excluded.accepted_at",
    )
    .bind(receiver.settings().name.as_str())
    .bind(secrets::digest(receiver.destination()))
    .bind(accepted_at.map(|at| at.to_string()));
    database.execute("saving a delivery", replace).await
}
