//! Where the data of a recovery can come from, and what each source would lose.

use leptos::prelude::*;
use quorate_model::RecoverySource;

use super::panel::Panel;
use crate::words::plans as words;

/// More sources than this are collapsed: a schedule keeps many snapshots.
const FEW: usize = 6;

/// The panel with all sources. `chosen` is the ID of one; `name` renders the name of each.
#[must_use]
pub fn recovery_sources(
    sources: &[RecoverySource],
    chosen: &str,
    basis: &str,
    aside: &'static str,
    name: impl Fn(&RecoverySource) -> AnyView,
) -> AnyView {
    let mut first = Vec::new();
    let mut rest = Vec::new();
    for (at, source) in sources.iter().enumerate() {
        let is_chosen = source.id == chosen;
        let item = item(source, is_chosen, name(source));
        if at < FEW || is_chosen {
            first.push(item);
        } else {
            rest.push(item);
        }
    }
    let more = (!rest.is_empty()).then(|| {
        view! { <details class="sources-more"><summary>{words::MORE_SOURCES}</summary><ul>{rest}</ul></details> }
    });
    let basis = (!basis.is_empty()).then(|| basis.to_owned());
    let basis = basis.map(|text| view! { <p class="hint plan-more">{text}</p> });
    let aside = view! { <span class="panel-aside">{aside}</span> }.into_any();
    view! { <Panel id="sources" title=words::SOURCES aside=aside><ul>{first}</ul> {more} {basis}</Panel> }
        .into_any()
}

fn item(source: &RecoverySource, is_chosen: bool, name: AnyView) -> AnyView {
    let mark = is_chosen.then(|| view! { <span class="source-mark">{words::CHOSEN}</span> });
    let state = source.state.clone();
    let loss = source.loss.clone();
    view! {
        <li class="source" aria-current=is_chosen.then_some("true")>
            <p class="source-name"><strong>{name}</strong> {mark}</p>
            <p class="hint">{state}</p>
            <p>{loss}</p>
        </li>
    }
    .into_any()
}
