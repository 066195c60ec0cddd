//! Pictures of a membership side by side: current, predicted and, at the end, observed.

use leptos::prelude::*;
use quorate_model::{Picture, Role};

use crate::{
    components::ring::{RingSize, picture_ring},
    words::{actions as words, audit::NOTHING},
};

/// Compares each picture with the previous one and shows differences in bold.
#[must_use]
pub fn before_after(pictures: &[(&str, &Picture)]) -> AnyView {
    let class = if pictures.len() > 2 {
        "before-after before-after-seen"
    } else {
        "before-after"
    };
    let all: Vec<Facts> = pictures.iter().map(|(_, picture)| facts(picture)).collect();
    let mut earlier: Option<&Facts> = None;
    let mut panels = Vec::with_capacity(pictures.len());
    for ((title, picture), own) in pictures.iter().zip(&all) {
        let arrow = earlier
            .map(|_| view! { <span class="before-after-arrow" aria-hidden="true">"→"</span> });
        let rows = NAMES.iter().zip(own).enumerate();
        let rows = rows.filter(|(at, (_, value))| {
            *at < ALWAYS || all.iter().any(|other| other.get(*at) != Some(*value))
        });
        let rows = rows.map(|(at, (name, value))| {
            let is_changed = earlier.is_some_and(|earlier| earlier.get(at) != Some(value));
            (*name, value.clone(), is_changed)
        });
        panels.push(view! { {arrow} {panel(title, picture, rows.collect())} }.into_any());
        earlier = Some(own);
    }
    view! { <div class=class>{panels}</div> }.into_any()
}

/// One picture with its facts: name, value, and whether it differs from the previous picture.
fn panel(title: &str, picture: &Picture, rows: Vec<(&'static str, String, bool)>) -> AnyView {
    let rows: Vec<_> = rows
        .into_iter()
        .map(|(name, value, is_changed)| {
            let value = if is_changed {
                view! { <strong>{value}</strong> }.into_any()
            } else {
                value.into_any()
            };
            view! { <div><dt>{name}</dt><dd>{value}</dd></div> }
        })
        .collect();
    view! {
        <div class="picture" role="group" aria-label=title.to_owned()>
            {picture_ring(picture, RingSize::Large)}
            <div>
                <h3 class="picture-title">{title.to_owned()}</h3>
                <dl class="picture-facts">{rows}</dl>
            </div>
        </div>
    }
    .into_any()
}

type Facts = [String; 5];

const NAMES: [&str; 5] = [
    words::VOTERS,
    words::MAJORITY,
    words::TOLERATES,
    words::LEARNERS,
    words::LEADER,
];

/// The first facts are always shown, the others only if they change.
const ALWAYS: usize = 3;

fn facts(picture: &Picture) -> Facts {
    let quorum = &picture.quorum;
    let learners = picture
        .members
        .iter()
        .filter(|member| member.role == Role::Learner);
    let leader = picture.leader.as_ref().map(|id| {
        let member = picture.members.iter().find(|member| member.id == *id);
        member.map_or_else(|| id.to_string(), |member| member.name.clone())
    });
    [
        quorum.voters.to_string(),
        quorum.majority.to_string(),
        words::tolerates(quorum.tolerates),
        learners.count().to_string(),
        leader.unwrap_or_else(|| NOTHING.to_owned()),
    ]
}
