//! The live content of a page: rendered by the server first, then patched through an event stream.

use leptos::prelude::*;
use quorate_model::{
    ActivityItem, ClusterName, ClusterSummary, ClusterView, Issue, Plan, PlanStep, Problem,
    ReadinessScore, Timestamp,
};
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, Error as _},
};
use serde_json::Value;

use crate::{base::segment, reactive::memo, title};

#[cfg(feature = "ssr")]
mod content;
#[cfg(feature = "ssr")]
mod hosts;

#[cfg(feature = "ssr")]
pub use content::{initial_state, page_state, split_group_name, without_cluster};

/// All live data of a page. Lists that a page does not show are empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PageState {
    pub navigation: Navigation,
    /// The clusters by name, on pages that list them.
    pub fleet: Vec<ClusterSummary>,
    /// The cluster of a cluster page.
    pub cluster: Option<ClusterView>,
    /// Of the clusters of this page that have been checked, by name.
    pub readiness: Vec<(ClusterName, ReadinessScore)>,
    /// The activity list, newest first.
    pub events: Vec<ActivityItem>,
    /// The running and newest changes of the cluster or of all clusters; a single one for a
    /// change's page. See [`parsed`].
    pub changes: Vec<Value>,
    /// The open and newest plans, each a [`ShownPlan`]; a single one for a plan's page. See
    /// [`parsed`].
    pub plans: Vec<Value>,
    /// The open maintenance of the cluster, or the open and newest of all clusters. See [`parsed`].
    pub maintenance: Vec<Value>,
    /// The rows of the list of hosts; a single one for a host's page. See [`parsed`].
    pub hosts: Vec<Value>,
    /// A [`crate::pages::hosts::HostContent`].
    pub host_content: Option<Value>,
    /// On the page of issues: the hosts on which no member responds.
    pub host_outages: Vec<Issue>,
    /// On the fleet's page: at most one issue, with its cluster and its next steps. See [`parsed`].
    pub most_urgent: Vec<Value>,
}

/// Reads a list that stays JSON in the document. The code for its type is then loaded with the
/// part that shows it, and not with the first page.
#[must_use]
pub fn parsed<T: DeserializeOwned>(list: &[Value]) -> Vec<T> {
    list.iter()
        .filter_map(|element| T::deserialize(element).ok())
        .collect()
}

/// What every page shows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Navigation {
    pub clusters: usize,
    /// The number on the page of issues; not all of them may be alarms.
    pub issues: usize,
    /// The worst issue is critical.
    pub is_alert: bool,
    /// The worst issue is a warning.
    pub has_warning: bool,
    /// With open plans and maintenance.
    pub running_changes: u32,
    /// Issues about Quorate itself, included in `issues`.
    pub console: Vec<Issue>,
    /// Present while somebody is signed in through the emergency socket.
    pub emergency: Option<EmergencyStatus>,
    /// The build of the server: a page of another build should be reloaded.
    pub build: String,
}

impl PageState {
    /// Applies the changed fields. A list is complete, or an object with the changed elements by
    /// position.
    ///
    /// # Errors
    /// If a field does not have the expected type.
    pub fn apply(&mut self, changes: &Value) -> serde_json::Result<()> {
        let changes = changes
            .as_object()
            .ok_or_else(|| serde_json::Error::custom("the changes are not an object"))?;
        for (name, change) in changes {
            match name.as_str() {
                "navigation" => self.navigation = Navigation::deserialize(change)?,
                "fleet" => apply_to_list(&mut self.fleet, change)?,
                "cluster" => self.cluster = Option::deserialize(change)?,
                "readiness" => apply_to_list(&mut self.readiness, change)?,
                "events" => apply_to_list(&mut self.events, change)?,
                "changes" => apply_to_list(&mut self.changes, change)?,
                "hosts" => apply_to_list(&mut self.hosts, change)?,
                "host_content" => self.host_content = Option::deserialize(change)?,
                "host_outages" => apply_to_list(&mut self.host_outages, change)?,
                "most_urgent" => apply_to_list(&mut self.most_urgent, change)?,
                "plans" => apply_to_list(&mut self.plans, change)?,
                "maintenance" => apply_to_list(&mut self.maintenance, change)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// The change with this ID, or the fields of it that `T` has.
    #[must_use]
    pub fn change<T: DeserializeOwned>(&self, id: &str) -> Option<T> {
        T::deserialize(self.changes.iter().find(|change| change["id"] == id)?).ok()
    }

    /// `None` until the first check.
    #[must_use]
    pub fn readiness_of(&self, cluster: &str) -> Option<ReadinessScore> {
        let place = self
            .readiness
            .binary_search_by(|(name, _)| name.as_str().cmp(cluster));
        self.readiness.get(place.ok()?).map(|(_, score)| *score)
    }

    /// After a client-side navigation, the clusters arrive a moment later.
    #[must_use]
    pub fn is_fleet_loading(&self) -> bool {
        self.fleet.is_empty() && self.navigation.clusters > 0
    }
}

fn apply_to_list<T: DeserializeOwned>(list: &mut Vec<T>, change: &Value) -> serde_json::Result<()> {
    let Some(elements) = change.as_object() else {
        *list = Vec::deserialize(change)?;
        return Ok(());
    };
    for (position, element) in elements {
        let position: usize = position.parse().map_err(serde_json::Error::custom)?;
        let target = list
            .get_mut(position)
            .ok_or_else(|| serde_json::Error::custom("the list has no such element"))?;
        *target = T::deserialize(element)?;
    }
    Ok(())
}

/// A session through the emergency socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmergencyStatus {
    pub open: bool,
    pub text: String,
}

/// The page that a stream is for: `/events?page=cluster&name=vault-eu`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "page", rename_all = "snake_case")]
pub enum Topic {
    /// Pages that list the clusters.
    Fleet,
    Issues,
    Hosts {
        filter: String,
    },
    Host {
        name: String,
    },
    Cluster {
        name: String,
    },
    Changes,
    Change {
        id: String,
    },
    Plan {
        id: String,
    },
    /// Pages without live content of their own: only the counters in the navigation.
    Rail,
}

impl Topic {
    /// The topic of a page, by its path without the base.
    #[must_use]
    pub fn of_path(path: &str) -> Self {
        let mut parts = path.trim_matches('/').splitn(2, '/');
        match (parts.next().unwrap_or_default(), parts.next()) {
            ("" | "snapshots", None) => Self::Fleet,
            ("hosts", None) => Self::Hosts {
                filter: String::new(),
            },
            ("hosts", Some(name)) => Self::Host {
                name: title::decode(name),
            },
            ("issues", None) => Self::Issues,
            ("clusters", Some(rest)) => Self::Cluster {
                name: title::cluster_name(rest),
            },
            ("changes", None) => Self::Changes,
            ("changes", Some(id)) => Self::Change {
                id: title::decode(id),
            },
            ("plans", Some(id)) => Self::Plan {
                id: title::decode(id),
            },
            _ => Self::Rail,
        }
    }

    /// With the filter in the query of the page, for a list that the server filters.
    #[must_use]
    pub fn filtered_by(mut self, query: &str) -> Self {
        const MOST_CHARACTERS: usize = 200;
        let mut pairs = query.trim_start_matches('?').split('&');
        if let Self::Hosts { filter } = &mut self
            && let Some(text) = pairs.find_map(|pair| pair.strip_prefix("q="))
        {
            *filter = title::decode(&text.replace('+', " "))
                .chars()
                .take(MOST_CHARACTERS)
                .collect();
        }
        self
    }

    /// The query of the event stream's URL.
    #[must_use]
    pub fn query(&self) -> String {
        match self {
            Self::Fleet => "page=fleet".to_owned(),
            Self::Hosts { filter } => format!("page=hosts&filter={}", segment(filter)),
            Self::Host { name } => format!("page=host&name={}", segment(name)),
            Self::Issues => "page=issues".to_owned(),
            Self::Cluster { name } => format!("page=cluster&name={}", segment(name)),
            Self::Changes => "page=changes".to_owned(),
            Self::Change { id } => format!("page=change&id={}", segment(id)),
            Self::Plan { id } => format!("page=plan&id={}", segment(id)),
            Self::Rail => "page=rail".to_owned(),
        }
    }
}

/// The connection between the page and the server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StreamState {
    /// Scripts are not running (yet): the page is as old as its rendering.
    #[default]
    Still,
    /// The first message of the stream has not arrived yet.
    Opening,
    Live,
    /// The stream broke; the browser is reconnecting.
    Reconnecting,
    /// The session ended. The page is no longer live.
    SignedOut,
    /// The browser keeps trying to reconnect.
    Away(Outage),
}

/// Why a page gets no updates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// Quorate does not respond, neither to the browser nor to a proxy.
    Unreachable,
    DatabaseDown,
    /// The instance that responds is not the active one.
    Standby,
    /// A proxy has no ready instance, and does not say why.
    NotReady,
}

/// The live document in context: one per page, from [`use_live`].
#[derive(Clone, Copy)]
pub struct Live {
    pub state: RwSignal<PageState>,
    /// Why the page's own part of `state` is missing.
    pub problem: RwSignal<Option<Problem>>,
    pub connection: RwSignal<StreamState>,
    /// Milliseconds since the server's last sign of life; 0 while the page is live. Add it to every
    /// age in `state` to get the current age.
    pub silence_ms: RwSignal<u64>,
    /// The server's time: set at rendering, then advanced by the browser once a second.
    pub now: RwSignal<Timestamp>,
}

impl Live {
    #[must_use]
    pub fn new(state: PageState, problem: Option<Problem>, now: Timestamp) -> Self {
        Self {
            state: RwSignal::new(state),
            problem: RwSignal::new(problem),
            connection: RwSignal::new(StreamState::Still),
            silence_ms: RwSignal::new(0),
            now: RwSignal::new(now),
        }
    }
}

/// The page's live document.
#[must_use]
pub fn use_live() -> Live {
    use_context::<Live>()
        .unwrap_or_else(|| Live::new(PageState::default(), None, Timestamp::default()))
}

/// The notice for an active emergency session.
pub fn open_emergency_notice() -> Memo<Option<String>> {
    emergency_notice(|emergency| emergency.open)
}

/// The notice for an emergency session that has ended.
pub fn ended_emergency_notice() -> Memo<Option<String>> {
    emergency_notice(|emergency| !emergency.open)
}

fn emergency_notice(is_shown: fn(&EmergencyStatus) -> bool) -> Memo<Option<String>> {
    let state = use_live().state;
    memo(move || {
        state.with(|state| {
            let emergency = state.navigation.emergency.as_ref()?;
            is_shown(emergency).then(|| emergency.text.clone())
        })
    })
}

/// The most steps on a page.
const MOST_STEPS: usize = 100;
/// How many of them come before the current one, if some are left out.
const EARLIER_STEPS: usize = 5;

/// A plan as pages receive it: a plan for many groups has thousands of steps, and a page gets only
/// those around the current one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownPlan {
    /// With the steps from `first_step` on, and without its membership.
    pub plan: Plan,
    /// A position in the whole plan, from 0.
    pub first_step: usize,
    pub step_count: usize,
    /// The user has the permissions for all its steps.
    pub can_control: bool,
}

impl ShownPlan {
    #[must_use]
    pub fn new(plan: Plan, can_control: bool) -> Self {
        Self::with_steps(plan, can_control, EARLIER_STEPS, MOST_STEPS)
    }

    /// For a list: only the current step.
    #[must_use]
    pub fn row(plan: Plan) -> Self {
        Self::with_steps(plan, false, 0, 1)
    }

    /// For a runbook: all steps.
    #[must_use]
    pub fn whole(plan: Plan, can_control: bool) -> Self {
        Self::with_steps(plan, can_control, 0, usize::MAX)
    }

    fn with_steps(mut plan: Plan, can_control: bool, earlier: usize, most: usize) -> Self {
        let step_count = plan.steps.len();
        let current = plan.current().map_or(step_count, |(at, _)| at);
        let first_step = current
            .saturating_sub(earlier)
            .min(step_count.saturating_sub(most));
        plan.steps.drain(..first_step);
        plan.steps.truncate(most);
        plan.membership.clear();
        Self {
            plan,
            first_step,
            step_count,
            can_control,
        }
    }

    /// The first step that is not done, with its position in the whole plan, from 0.
    #[must_use]
    pub fn current(&self) -> Option<(usize, &PlanStep)> {
        let (at, step) = self.plan.current()?;
        Some((self.first_step + at, step))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::{ActivityKind, ActivityTone, ChangeState};
    use serde_json::json;

    use super::*;
    use crate::sample;

    #[test]
    fn path_maps_to_topic_and_stream_query() {
        let topic = Topic::of_path("/clusters/a%20%26b");
        assert_eq!(
            topic,
            Topic::Cluster {
                name: "a &b".to_owned()
            }
        );
        assert_eq!(topic.query(), "page=cluster&name=a%20%26b");
        let group = Topic::of_path("/clusters/a/groups/g%207");
        assert_eq!(group.query(), "page=cluster&name=a%2Fg%207");
        let list = Topic::of_path("/clusters/a/groups");
        assert_eq!(list.query(), "page=cluster&name=a");
        assert_eq!(Topic::of_path("/"), Topic::Fleet);
        assert_eq!(Topic::of_path("/issues").query(), "page=issues");
        assert_eq!(Topic::of_path("/audit/3"), Topic::Rail);
    }

    #[test]
    fn lists_receive_single_elements() {
        let mut state = PageState {
            fleet: ["a", "b"].map(sample::healthy).to_vec(),
            ..PageState::default()
        };
        let mut changed = sample::healthy("b");
        changed.worst_lag = Some(70);
        state.apply(&json!({ "fleet": { "1": changed } })).unwrap();
        assert_eq!(state.fleet, [sample::healthy("a"), changed]);
        state.apply(&json!({"fleet": [], "cluster": null})).unwrap();
        assert_eq!(state, PageState::default());
        let unknown = json!({ "fleet": { "0": sample::healthy("a") } });
        assert!(state.apply(&unknown).is_err());
    }

    #[test]
    fn page_state_survives_serialization() {
        let state = PageState {
            cluster: Some(sample::view()),
            events: vec![ActivityItem {
                id: u64::MAX,
                at: Timestamp::from_unix_ms(1_795_270_972_412),
                cluster: Some(sample::view().name),
                kind: ActivityKind::Leader,
                tone: ActivityTone::Warning,
                title: "demo lost its leader n1".to_owned(),
                detail: String::new(),
                change: None,
                plan: None,
            }],
            changes: vec![serde_json::json!(crate::rendered::change(
                ChangeState::Running
            ))],
            ..PageState::default()
        };
        assert_eq!(PageState::deserialize(json!(state)).unwrap(), state);
        assert!(PageState::deserialize(json!([])).is_err());
    }
}
