//! Notices that another cluster has taken the place of the polled one, for example because it was
//! initialized again. The driver continues with it only after an administrator has accepted it, or a
//! recovery has adopted it.

use std::collections::BTreeSet;

use quorate_driver_api::{Applied, Exchange};
use quorate_model::{Action, Answer, Note, Step};
use serde_json::{Value, json};
use url::Url;

use super::{
    node::NodeResponse,
    outcome::{accepted, not_sent},
};

/// Another cluster that answers, while no node of the polled one does.
#[derive(Clone, Debug, Default)]
pub(crate) struct Replacement {
    /// `None` if there is no such cluster.
    cluster_id: Option<String>,
    /// Where it answers.
    addresses: Vec<String>,
}

impl Replacement {
    /// Reads all responses of one poll of the cluster with the ID `known`.
    pub(crate) fn detect<'a, S: 'a>(
        known: Option<&str>,
        responses: impl IntoIterator<Item = &'a NodeResponse<S>>,
    ) -> Self {
        let mut ids = BTreeSet::new();
        let mut addresses = Vec::new();
        for node in responses {
            match (&node.cluster_id, &node.answer) {
                (Some(id), _) => {
                    ids.insert(id.as_str());
                    addresses.push(node.address());
                }
                // It may be a member of the known cluster.
                (None, Answer::Sealed | Answer::Denied(_)) => return Self::default(),
                (None, _) => {}
            }
        }
        addresses.sort();
        let only = ids.first().filter(|_| ids.len() == 1);
        let other = only.filter(|id| known.is_some_and(|known| known != **id));
        Self {
            cluster_id: other.map(|id| (*id).to_owned()),
            addresses,
        }
    }

    pub(crate) fn note(&self) -> Option<Note> {
        Some(Note::ClusterReplaced {
            cluster_id: self.cluster_id.clone()?,
            addresses: self.addresses.clone(),
        })
    }

    /// Decides what happens with a step before the backend gets it.
    pub(crate) fn decide(&mut self, step: &Step) -> Decision {
        if step.action != Action::AcceptCluster {
            let text = "Another cluster responds at the seeds. Nothing was sent.";
            return match self.cluster_id {
                Some(_) => Decision::Refuse(not_sent("cluster-replaced", text)),
                None => Decision::Send,
            };
        }
        let Some(cluster_id) = self.cluster_id.take_if(|id| id == step.revision.as_str()) else {
            let text = "The cluster of the preview no longer responds in place of the known one.";
            return Decision::Refuse(not_sent("not-replaced", text));
        };
        let received = json!({ "cluster_id": cluster_id, "addresses": self.addresses });
        let successor = Successor {
            cluster_id: Some(cluster_id),
            addresses: Vec::new(),
        };
        Decision::accept(successor, received)
    }
}

/// The cluster that a driver continues with.
pub(crate) struct Successor {
    pub cluster_id: Option<String>,
    /// Where it responds, in addition to the seeds.
    pub addresses: Vec<Url>,
}

pub(crate) enum Decision {
    /// The step is for the backend.
    Send,
    Refuse(Applied),
    /// The driver must forget the known cluster and continue with this one.
    Accept(Successor, Applied),
}

impl Decision {
    /// `received` is for the audit log.
    pub(super) fn accept(successor: Successor, received: Value) -> Self {
        let exchange = Exchange {
            received,
            ..Exchange::default()
        };
        Self::Accept(successor, accepted(exchange, None))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::Revision;

    use super::*;

    /// `"sealed"` stands for a sealed node, which reports no ID.
    fn detect(ids: [Option<&str>; 2]) -> Replacement {
        let seeds = ["https://a:1", "https://b:1"].into_iter();
        let nodes = seeds.zip(ids).map(|(seed, id)| {
            let url = Url::parse(seed).unwrap();
            let mut response = NodeResponse::<()>::new(url, None, Answer::Answered);
            match id {
                None => response.answer = Answer::Silent("refused".to_owned()),
                Some("sealed") => response.answer = Answer::Sealed,
                Some(id) => response.cluster_id = Some(id.to_owned()),
            }
            response
        });
        Replacement::detect(Some("old"), &nodes.collect::<Vec<_>>())
    }

    #[test]
    fn cluster_is_replaced_if_only_one_other_answers() {
        for (ids, expected) in [
            ([Some("old"), Some("old")], None),
            ([Some("old"), Some("new")], None),
            ([Some("sealed"), Some("new")], None),
            ([Some("other"), Some("new")], None),
            ([None, None], None),
            ([None, Some("new")], Some("new")),
            ([Some("new"), Some("new")], Some("new")),
        ] {
            assert_eq!(detect(ids).cluster_id.as_deref(), expected, "{ids:?}");
        }
    }

    #[test]
    fn accepts_only_the_cluster_of_the_preview() {
        let step = |action, revision: &str| Step {
            action,
            revision: Revision(revision.to_owned()),
            leader: None,
            address: None,
        };
        let mut replacement = detect([Some("new"), None]);
        let mut decide = |action, revision| replacement.decide(&step(action, revision));
        assert!(matches!(
            decide(Action::Snapshot, "new"),
            Decision::Refuse(_)
        ));
        assert!(matches!(
            decide(Action::AcceptCluster, "other"),
            Decision::Refuse(_)
        ));
        assert!(
            matches!(decide(Action::AcceptCluster, "new"), Decision::Accept(successor, _) if successor.cluster_id.as_deref() == Some("new"))
        );
        assert!(matches!(
            decide(Action::AcceptCluster, "new"),
            Decision::Refuse(_)
        ));
        assert!(matches!(decide(Action::Snapshot, "7"), Decision::Send));
    }
}
