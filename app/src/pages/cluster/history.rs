//! The activity list of a cluster or of the fleet: elections, findings, changes and snapshots on one
//! timeline.

use leptos::prelude::*;
use quorate_domain::{
    cluster::MemberId,
    event::{Event, EventKind},
    health::FindingCode,
};

use crate::{
    base::change_path,
    components::{panel::Panel, tags::Tone, unbroken::unbroken},
    live::{PageState, use_live},
    reactive::{keyed_list, memo, reactive_view},
    words::activity as words,
};

#[component]
pub fn History() -> impl IntoView {
    let live = use_live();
    let events = memo(move || live.state.with(|state| without_superseded(&state.events)));
    let today = memo(move || live.now.get().day());
    let none = memo(move || events.with(Vec::is_empty));
    let aside = view! { <span class="panel-aside">{words::UTC}</span> }.into_any();
    view! {
        <Panel id="history" title=words::ACTIVITY aside>
            <ol class="history" tabindex="0" aria-labelledby="history-title">
                {keyed_list(
                    move || events.with(|events| events.iter().map(key).collect()),
                    move |wanted| {
                        let today = today.get_untracked();
                        let item = events.with_untracked(|events| {
                            let event = events.iter().find(|event| key(event) == wanted)?;
                            let text = live.state.with_untracked(|state| text(event, state));
                            Some(line(event, text, &today))
                        });
                        item.unwrap_or_else(|| ().into_any())
                    },
                )}
            </ol>
            {reactive_view(move || none.get().then(|| view! { <p class="history-none">{words::NO_ACTIVITY}</p> }))}
        </Panel>
    }
    .into_any()
}

/// A new timestamp makes a new line.
fn key(event: &Event) -> String {
    format!("{} {}", event.id, event.at.unix_ms())
}

/// Leaves out what another line says: earlier states of a change that has ended, its effect on the
/// membership, and issues that lasted only for moments, as in every election.
fn without_superseded(events: &[Event]) -> Vec<Event> {
    let is_listed = |event: &&Event| !events.iter().any(|other| supersedes(other, event));
    events.iter().filter(is_listed).cloned().collect()
}

fn supersedes(other: &Event, event: &Event) -> bool {
    use EventKind::{Change, MembershipChanged};
    match (&event.what, &other.what) {
        (
            Change { id, state, .. },
            Change {
                id: of, state: end, ..
            },
        ) => id == of && !state.is_final() && end.is_final(),
        (MembershipChanged { text }, Change { text: whole, .. }) => {
            whole.ends_with(text.trim_end_matches('.')) && follows_soon(other, event)
        }
        (what, others) => match (issue(what), issue(others)) {
            (Some((this, true)), Some((that, _))) => this == that && follows_soon(other, event),
            (Some((this, false)), Some((that, true))) => this == that && follows_soon(event, other),
            _ => false,
        },
    }
}

/// The issue of an event, and whether it started then.
fn issue(what: &EventKind) -> Option<((FindingCode, Option<&MemberId>), bool)> {
    match what {
        EventKind::FindingRaised { code, member, .. } => Some(((*code, member.as_ref()), true)),
        EventKind::FindingCleared { code, member, .. } => Some(((*code, member.as_ref()), false)),
        _ => None,
    }
}

fn follows_soon(later: &Event, earlier: &Event) -> bool {
    const MOMENT_MS: u64 = 10_000;
    later.cluster == earlier.cluster
        && later.id > earlier.id
        && later.at.since(earlier.at) < MOMENT_MS
}

/// On the fleet page, where no cluster is open, the second line begins with the cluster's name.
fn text(event: &Event, state: &PageState) -> words::EventText {
    let cluster = state.cluster.as_ref();
    let name = |id: &MemberId| match cluster {
        Some(view) => view.name_of(id).to_owned(),
        None => {
            let mut fleet = state.fleet.iter();
            let cluster = fleet.find(|it| it.name == event.cluster);
            cluster.map_or(id.as_str(), |it| it.name_of(id)).to_owned()
        }
    };
    let mut text = words::event_text(&event.what, name);
    if cluster.is_none() {
        text.below = match text.below.as_str() {
            "" => event.cluster.to_string(),
            below => format!("{} · {below}", event.cluster),
        };
    }
    text
}

const fn tone(what: &EventKind) -> Tone {
    match what {
        EventKind::FindingRaised { severity, .. } => Tone::of_severity(*severity),
        EventKind::FindingCleared { .. } => Tone::Ok,
        EventKind::LeaderLost { .. } => Tone::Warn,
        EventKind::LeaderAgreed { .. }
        | EventKind::MembershipChanged { .. }
        | EventKind::Policy { .. } => Tone::Plain,
        EventKind::Change { state, .. } => Tone::of_change(*state),
    }
}

fn line(event: &Event, text: words::EventText, today: &str) -> AnyView {
    let day = event.at.day();
    // Older than today: the day above the time.
    let day = (day != today).then(|| view! { <span class="history-day">{day}</span> });
    let what = match &event.what {
        EventKind::Change { id, .. } => {
            view! { <a href=change_path(&id.0)>{unbroken(&text.what)}</a> }.into_any()
        }
        _ => unbroken(&text.what),
    };
    view! {
        <li class="history-line">
            <span class=format!("dot {}", tone(&event.what).class()) aria-hidden="true"></span>
            <div>
                <p><strong>{text.subject}</strong> " " {what}</p>
                <p class="history-below">{unbroken(&text.below)}</p>
            </div>
            <time class="history-time" datetime=event.at.to_string()>{day} {words::minute(event.at)}</time>
        </li>
    }
    .into_any()
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use quorate_domain::{
        cluster::ClusterName,
        health::Severity,
        job::{ChangeId, ChangeState},
    };

    use super::*;
    use crate::sample;

    fn listed(events: Vec<(u64, EventKind)>) -> Vec<u64> {
        let events: Vec<Event> = (1..)
            .zip(events)
            .map(|(id, (seconds, what))| Event {
                id,
                at: sample::now().plus_ms(seconds * 1_000),
                cluster: ClusterName("demo".to_owned()),
                what,
            })
            .collect();
        without_superseded(&events).iter().map(|it| it.id).collect()
    }

    fn change(state: ChangeState) -> EventKind {
        EventKind::Change {
            id: ChangeId("c-1".to_owned()),
            state,
            text: "Remove n4 from demo: n4 is no longer a member".to_owned(),
            actor: "operator-1".to_owned(),
            ticket: None,
        }
    }

    #[test]
    fn change_is_listed_once() {
        let effect = || EventKind::MembershipChanged {
            text: "n4 is no longer a member.".to_owned(),
        };
        let events = vec![
            (0, change(ChangeState::Running)),
            (1, effect()),
            (1, change(ChangeState::Succeeded)),
            (2, effect()),
        ];
        assert_eq!(listed(events), [3, 4]);
    }

    #[test]
    fn issue_of_a_moment_is_not_listed() {
        let raised = || EventKind::FindingRaised {
            code: FindingCode::NoLeader,
            member: None,
            severity: Severity::Critical,
            text: "No leader.".to_owned(),
        };
        let cleared = || EventKind::FindingCleared {
            code: FindingCode::NoLeader,
            member: None,
            text: "No leader.".to_owned(),
        };
        let events = vec![
            (0, raised()),
            (2, cleared()),
            (60, raised()),
            (90, cleared()),
        ];
        assert_eq!(listed(events), [3, 4]);
    }
}
