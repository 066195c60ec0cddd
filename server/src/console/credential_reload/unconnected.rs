//! The driver of a cluster whose credentials have never been readable. It sends nothing.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use quorate_drivers::{Applied, Depth, Diagnosis, Driver, Exchange, SnapshotTarget};
use quorate_model::{Kind, MemberId, Observation, Step};

pub struct Unconnected(pub Kind);

#[async_trait]
impl Driver for Unconnected {
    fn kind(&self) -> Kind {
        self.0
    }

    async fn poll(&self, _: Depth, _: Duration) -> Observation {
        Observation {
            kind: self.0,
            program: None,
            version: None,
            taken_at: quorate_drivers::clock::now(),
            membership: None,
            membership_remembered: false,
            nodes: Vec::new(),
            progress: BTreeMap::new(),
            notes: Vec::new(),
            capabilities: Vec::new(),
        }
    }

    async fn apply(&self, _: &Step, _: &SnapshotTarget) -> Applied {
        Applied::Refused {
            exchange: Exchange::default(),
            code: "credential-unreadable".to_owned(),
            text: "Quorate cannot read its credential for this cluster.".to_owned(),
        }
    }

    async fn confirm_replication(&self, _: &[MemberId], _: Duration) -> Option<Vec<MemberId>> {
        Some(Vec::new())
    }

    /// Without a driver, open work on a group would end as if its cluster were no longer configured.
    fn group(&self, _: &str) -> Option<Arc<dyn Driver>> {
        if self.0.profile().can_have_groups {
            Some(Arc::new(Self(self.0)))
        } else {
            None
        }
    }

    async fn diagnose(&self) -> Vec<Diagnosis> {
        Vec::new()
    }
}
