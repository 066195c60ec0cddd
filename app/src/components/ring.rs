//! The logo and chart: a quorum as a ring with one arc per voter, drawn by one function in all
//! sizes.
//!
//! Healthy voters come first, clockwise from the top. A tick crosses the ring where the majority is
//! reached: solid past the tick means quorum. Hatching is a dashed stroke, so no element needs an
//! ID that two rings on one page could share.

use std::f64::consts::TAU;

use leptos::prelude::*;
use quorate_model::{ClusterView, MemberId, MemberState, Picture, PictureMember, Quorum, Role};

use super::{decimal::decimal, tags::Tone};
use crate::words::{figures::count, ring as words};

/// The size of the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RingSize {
    /// 26 px: logo and rows; with a dot in place of the figures.
    Small,
    /// 84 px: headers, before → after.
    Large,
}

/// How one voter's arc is drawn, in the order on the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Arc {
    InSync,
    Changed,
    Lagging,
    /// Without a leader its lag is unknown.
    Answering,
    Silent,
    InMaintenance,
    Unknown,
}

impl Arc {
    const ALL: [Self; 7] = [
        Self::InSync,
        Self::Changed,
        Self::Lagging,
        Self::Answering,
        Self::Silent,
        Self::InMaintenance,
        Self::Unknown,
    ];

    const fn of(member: &PictureMember) -> Self {
        match member.state {
            _ if member.in_maintenance => Self::InMaintenance,
            MemberState::Unreachable | MemberState::Sealed | MemberState::NotReplicating => {
                Self::Silent
            }
            MemberState::NotStarted | MemberState::Removed | MemberState::Unknown => Self::Unknown,
            _ if member.changed => Self::Changed,
            MemberState::CatchingUp | MemberState::Unconfirmed | MemberState::Starting => {
                Self::Lagging
            }
            MemberState::NoLeader => Self::Answering,
            MemberState::InStep => Self::InSync,
        }
    }

    const fn class(self) -> &'static str {
        match self {
            Self::InSync => "arc arc-ok",
            Self::Changed => "arc arc-changed",
            Self::Lagging => "arc arc-behind",
            Self::Answering => "arc arc-answering",
            Self::Silent => "arc arc-silent",
            Self::InMaintenance | Self::Unknown => "arc arc-unknown",
        }
    }

    const fn is_hatched(self) -> bool {
        matches!(self, Self::Silent | Self::InMaintenance | Self::Unknown)
    }
}

/// Lengths in units of the viewBox, which are pixels at the natural size.
struct Geometry {
    side: f64,
    view_box: &'static str,
    /// Radius of the stroke's middle and its width, for a single ring or the outer one of two.
    radius: f64,
    stroke: f64,
    /// The inner ring of a joint configuration.
    inner_radius: f64,
    joint_stroke: f64,
    /// Degrees between two arcs.
    gap: f64,
    /// How far the tick extends beyond the stroke on both sides.
    overhang: f64,
    dot_radius: f64,
    hatch: &'static str,
}

const LARGE: Geometry = Geometry {
    side: 84.0,
    view_box: "0 0 84 84",
    radius: 27.5,
    stroke: 10.0,
    inner_radius: 19.0,
    joint_stroke: 6.5,
    gap: 5.0,
    overhang: 3.5,
    dot_radius: 2.6,
    hatch: "2.2 2",
};

const SMALL: Geometry = Geometry {
    side: 26.0,
    view_box: "0 0 26 26",
    radius: 8.4,
    stroke: 3.8,
    inner_radius: 4.6,
    joint_stroke: 2.4,
    gap: 12.0,
    overhang: 1.4,
    dot_radius: 1.1,
    hatch: "1.3 1.2",
};

impl RingSize {
    const fn geometry(self) -> (&'static Geometry, &'static str) {
        match self {
            Self::Small => (&SMALL, "ring ring-small"),
            Self::Large => (&LARGE, "ring ring-large"),
        }
    }
}

/// Draws a membership as its ring. `tone` colours the middle: arcs only show their own voters.
#[must_use]
pub fn ring(members: &[PictureMember], quorum: &Quorum, tone: Tone, size: RingSize) -> AnyView {
    let (geometry, class) = size.geometry();
    let class = format!("{class} {}", tone.class());
    let learners = members.iter().filter(|member| !member.role.votes()).count();
    let middle = match size {
        RingSize::Large => middle(quorum),
        RingSize::Small => view! { <circle class="ring-core" cx="13" cy="13" r="3"/> }.into_any(),
    };
    let side = decimal(geometry.side);
    view! {
        <svg class=class viewBox=geometry.view_box width=side.clone() height=side role="img" aria-label=label(members, quorum)>
            {circles(members, quorum, geometry)}
            {dots(learners, geometry)}
            {middle}
        </svg>
    }
    .into_any()
}

/// A closed ring for a program with many groups, which has no voters of its own. The text next to it
/// says the same.
#[must_use]
pub fn groups_ring(tone: Tone, size: RingSize) -> AnyView {
    let (geometry, class) = size.geometry();
    let side = decimal(geometry.side);
    let centre = decimal(geometry.side / 2.0);
    view! {
        <svg class=class viewBox=geometry.view_box width=side.clone() height=side aria-hidden="true">
            <circle class=format!("ring-groups {}", tone.class()) cx=centre.clone() cy=centre r=decimal(geometry.radius) stroke-width=decimal(geometry.stroke)/>
        </svg>
    }
    .into_any()
}

/// The ring of a picture: before, after, observed.
#[must_use]
pub fn picture_ring(picture: &Picture, size: RingSize) -> AnyView {
    let tone = Tone::of_quorum(&picture.quorum);
    ring(&picture.members, &picture.quorum, tone, size)
}

/// The members for the ring of a cluster.
#[must_use]
pub fn ring_members(view: &ClusterView) -> Vec<PictureMember> {
    view.members.iter().map(PictureMember::of).collect()
}

/// The logo: three voters in sync, the tick at two.
#[must_use]
pub fn mark() -> AnyView {
    let voter = |id: &str| PictureMember {
        id: MemberId::from(id),
        name: String::new(),
        role: Role::Voter,
        state: MemberState::InStep,
        zone: None,
        changed: false,
        in_maintenance: false,
    };
    let members = [voter("1"), voter("2"), voter("3")];
    view! {
        <svg class="ring ring-small" viewBox=SMALL.view_box width="26" height="26" aria-hidden="true">
            {circle(&members.iter().collect::<Vec<_>>(), 3, SMALL.radius, SMALL.stroke, &SMALL)}
        </svg>
    }
    .into_any()
}

fn circles(members: &[PictureMember], quorum: &Quorum, geometry: &Geometry) -> AnyView {
    let all: Vec<&PictureMember> = members.iter().filter(|m| m.role.votes()).collect();
    let of = |ids: &Vec<MemberId>| -> Vec<&PictureMember> {
        members
            .iter()
            .filter(|member| ids.contains(&member.id))
            .collect()
    };
    match quorum.configs.as_slice() {
        [outer, inner, ..] => {
            let stroke = geometry.joint_stroke;
            let outer = circle(&of(outer), 0, geometry.radius + 1.0, stroke, geometry);
            let inner = circle(&of(inner), 0, geometry.inner_radius, stroke, geometry);
            view! { {outer} {inner} }.into_any()
        }
        _ => circle(
            &all,
            quorum.participating,
            geometry.radius,
            geometry.stroke,
            geometry,
        ),
    }
}

/// The number of voters per arc type, in the order of the ring. Of those in an unknown state, the
/// remaining `answering` voters count as answering.
fn counts(voters: &[&PictureMember], answering: u32) -> [(Arc, usize); 7] {
    let of = |arc: Arc| voters.iter().filter(|m| Arc::of(m) == arc).count();
    let with_known_state = of(Arc::InSync)
        + of(Arc::Changed)
        + of(Arc::Lagging)
        + of(Arc::Answering)
        + of(Arc::InMaintenance);
    let unknown = of(Arc::Unknown);
    let answering = usize::try_from(answering).unwrap_or_default();
    let answering = answering.saturating_sub(with_known_state).min(unknown);
    Arc::ALL.map(|arc| match arc {
        Arc::Answering => (arc, of(arc) + answering),
        Arc::Unknown => (arc, unknown - answering),
        arc => (arc, of(arc)),
    })
}

/// One configuration: its arcs and the tick at its majority.
fn circle(
    voters: &[&PictureMember],
    answering: u32,
    radius: f64,
    stroke: f64,
    geometry: &Geometry,
) -> AnyView {
    let mut arcs = Vec::with_capacity(voters.len());
    for (arc, many) in counts(voters, answering) {
        arcs.resize(arcs.len() + many, arc);
    }
    let Ok(count) = u32::try_from(arcs.len()) else {
        return ().into_any();
    };
    let centre = geometry.side / 2.0;
    let width = decimal(stroke);
    if count == 0 {
        return view! {
            <circle class="arc arc-unknown" cx=decimal(centre) cy=decimal(centre) r=decimal(radius) fill="none" stroke-width=width stroke-dasharray=geometry.hatch/>
        }
        .into_any();
    }
    let turn = 1.0 / f64::from(count);
    let gap = if count == 1 {
        0.0
    } else {
        (geometry.gap / 360.0).min(turn * 0.3)
    };
    let mut start = 0.0;
    let mut drawn = Vec::with_capacity(arcs.len());
    for arc in arcs {
        let from = start + gap / 2.0;
        let to = start + turn - gap / 2.0;
        // Solid would claim a quorum, and hatched a failure.
        let hollow = (arc == Arc::Answering).then(|| {
            let edge = stroke / 5.0;
            let inset = edge / (radius * TAU);
            let inside = path(centre, radius, from + inset, to - inset);
            view! { <path class="ring-hollow" d=inside stroke-width=decimal(stroke - 2.0 * edge)/> }
                .into_any()
        });
        let path = path(centre, radius, from, to);
        let hatch = arc.is_hatched().then_some(geometry.hatch);
        drawn.push(view! {
            <path class=arc.class() d=path fill="none" stroke-width=width.clone() stroke-dasharray=hatch/>
            {hollow}
        });
        start += turn;
    }
    let at = f64::from(quorate_domain::quorum::majority(count)) * turn;
    view! { {drawn} {tick(centre, radius, stroke / 2.0 + geometry.overhang, at)} }.into_any()
}

/// An arc between two angles in turns, clockwise from the top. A full turn stops just before its
/// start, because SVG draws no arc that ends where it starts.
fn path(centre: f64, radius: f64, from: f64, to: f64) -> String {
    let to = to.min(from + 0.9995);
    let (x0, y0) = point(centre, radius, from);
    let (x1, y1) = point(centre, radius, to);
    let large = if to - from > 0.5 { 1 } else { 0 };
    let radius = decimal(radius);
    format!("M{x0} {y0}A{radius} {radius} 0 {large} 1 {x1} {y1}")
}

fn tick(centre: f64, radius: f64, reach: f64, at: f64) -> AnyView {
    let (x1, y1) = point(centre, radius - reach, at);
    let (x2, y2) = point(centre, radius + reach, at);
    let d = format!("M{x1} {y1}L{x2} {y2}");
    view! { <path class="ring-tick" d=d/> }.into_any()
}

/// Learners: hollow dots outside the ring, clockwise from the top; at most a dozen are drawn.
fn dots(learners: usize, geometry: &Geometry) -> Vec<AnyView> {
    let centre = geometry.side / 2.0;
    let orbit = centre - geometry.dot_radius - 0.6;
    let pitch = (geometry.dot_radius * 2.0 + 2.0) / (orbit * TAU);
    let mut dots = Vec::new();
    let mut at = 0.0;
    for _ in 0..learners.min(12) {
        let (x, y) = point(centre, orbit, at);
        let radius = decimal(geometry.dot_radius);
        dots.push(view! { <circle class="ring-dot" cx=x cy=y r=radius/> }.into_any());
        at += pitch;
    }
    dots
}

fn point(centre: f64, radius: f64, turns: f64) -> (String, String) {
    // The last bit can differ between server and browser, and must not decide how 10.375 is rounded.
    let rounded = |value: f64| (value * 1e9).round() / 1e9;
    let angle = turns * TAU;
    let sine = rounded(angle.sin());
    let cosine = rounded(angle.cos());
    (
        decimal(centre + radius * sine),
        decimal(centre - radius * cosine),
    )
}

fn middle(quorum: &Quorum) -> AnyView {
    let joint = if quorum.configs.len() > 1 {
        "ring-text ring-text-joint"
    } else {
        "ring-text"
    };
    view! {
        <text class=joint x="42" y="42" text-anchor="middle" dominant-baseline="central">
            {figures(quorum)}
        </text>
    }
    .into_any()
}

/// "4/5"; "?" if the membership is unknown.
fn figures(quorum: &Quorum) -> String {
    match quorum.voters {
        0 => "?".to_owned(),
        // Without a majority nothing replicates. The survivors count towards the next one.
        voters if quorum.participating == 0 && quorum.answering < quorum.majority => {
            format!("{}/{voters}", quorum.answering)
        }
        voters => format!("{}/{voters}", quorum.participating),
    }
}

fn label(members: &[PictureMember], quorum: &Quorum) -> String {
    if quorum.voters == 0 {
        return words::NOTHING_KNOWN.to_owned();
    }
    let mut parts = Vec::new();
    let joint = quorum.configs.len() > 1;
    let all: Vec<&PictureMember> = members.iter().filter(|m| m.role.votes()).collect();
    for (arc, voters) in counts(&all, if joint { 0 } else { quorum.participating }) {
        if voters > 0 {
            parts.push(format!("{voters} {}", word(arc)));
        }
    }
    let learners = members.iter().filter(|member| !member.role.votes()).count();
    if learners > 0 {
        parts.push(count(
            u64::try_from(learners).unwrap_or_default(),
            words::LEARNER,
            words::LEARNERS,
        ));
    }
    if joint {
        parts.push(words::JOINT.to_owned());
    }
    let head = words::replicating(quorum.participating, quorum.voters, quorum.majority);
    format!("{head} {}", parts.join(", "))
}

const fn word(arc: Arc) -> &'static str {
    match arc {
        Arc::InSync => words::IN_SYNC,
        Arc::Changed => words::CHANGED,
        Arc::Lagging => words::LAGGING,
        Arc::Answering => words::ANSWERING,
        Arc::Silent => words::SILENT,
        Arc::InMaintenance => words::IN_MAINTENANCE,
        Arc::Unknown => words::UNKNOWN,
    }
}

#[cfg(all(test, feature = "ssr"))]
mod tests;
