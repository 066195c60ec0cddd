//! One change: its state, its steps with times, the predicted and the observed result, requester
//! and reason, and its audit entries.

use leptos::prelude::*;
use leptos_router::hooks::{use_params_map, use_query_map};
use quorate_model::{Change, ChangeState, PartOf, Permission};

use crate::{
    base::{path, plan_path, segment},
    components::{
        change_dialog::{
            before_after::before_after,
            checks::checks,
            progress::{notes, remaining_steps, sentence, steps},
        },
        links::{cluster_link, entry_link},
        page_head::PageHead,
        panel::{Panel, text_panel},
        states::{ErrorState, LoadingState},
        tags::ChangeTag,
        timestamp::moment_utc,
    },
    live::use_live,
    reactive::memo,
    session::use_session,
    words::{self as common, actions, changes as words, figures},
};

pub mod approval;

#[component]
pub fn ChangePage() -> impl IntoView {
    let live = use_live();
    let parameters = use_params_map();
    let change = memo(move || {
        let id = parameters.with(|map| map.get("id")).unwrap_or_default();
        live.state.with(|state| state.change::<Change>(&id))
    });
    let query = use_query_map();
    let problem = move || query.with(|query| query.get("problem"));
    let title = move || {
        change.with(|change| {
            change
                .as_ref()
                .map_or_else(|| common::CHANGE.to_owned(), |change| change.title.clone())
        })
    };
    let sentence_text =
        move || change.with(|change| change.as_ref().map(sentence).unwrap_or_default());
    let state = memo(move || change.with(|change| change.as_ref().map(|change| change.state)));
    view! {
        <PageHead title=Signal::derive(title) sentence=Signal::derive(sentence_text)>
            {move || state.get().map(|state| view! { <ChangeTag state/> })}
        </PageHead>
        {move || match (change.get(), live.problem.get()) {
            (Some(change), _) => change_details(&change, problem().as_deref()),
            (None, Some(problem)) => view! { <ErrorState problem/> }.into_any(),
            (None, None) => view! { <LoadingState/> }.into_any(),
        }}
    }
}

/// Everything about one change below its head. `problem` is the error code of a rejected approval
/// or denial.
#[must_use]
pub fn change_details(change: &Change, problem: Option<&str>) -> AnyView {
    let remains = has_follow_up(change).then(|| {
        let (title, remains) = if needs_check(change) {
            (words::NEXT_STEPS, remaining_steps(change))
        } else {
            (actions::NOTES, notes("", change.advice()))
        };
        text_panel("remains", title, remains)
    });
    view! {
        {remains}
        {approval::panel(change, problem)}
        {approval::stop_waiting(change, problem)}
        <div class="columns">
            <div>
                {text_panel("steps", words::STEPS, steps(&change.steps))}
                {text_panel("before-after", words::BEFORE_AND_AFTER, pictures(change))}
                {text_panel("checks", words::CHECKS, checks(&change.checks))}
            </div>
            <div>
                {request(change)}
                {snapshot(change)}
            </div>
        </div>
    }
    .into_any()
}

fn has_follow_up(change: &Change) -> bool {
    needs_check(change) || !change.advice().is_empty()
}

/// Whether somebody has to check the cluster.
fn needs_check(change: &Change) -> bool {
    matches!(change.state, ChangeState::Failed | ChangeState::Unknown)
}

fn pictures(change: &Change) -> AnyView {
    let mut pictures = vec![
        (words::BEFORE, &change.before),
        (words::EXPECTED, &change.after),
    ];
    pictures.extend(change.seen.as_ref().map(|seen| (words::AFTER, seen)));
    before_after(&pictures)
}

fn request(change: &Change) -> AnyView {
    let actor = &change.requested_by;
    let ended = change.ended_at.map(|ended| {
        let took = figures::duration(ended.since(change.created_at));
        view! { {moment_utc(ended)} {format!(", {}", words::after(&took))} }
    });
    let request = change
        .approvals
        .as_ref()
        .and_then(|approvals| approvals.seq);
    let request = request.map(|seq| entry_link(seq, words::request_entry(seq)));
    let intent = change
        .intent_seq
        .map(|seq| entry_link(seq, actions::intent_entry(seq)));
    let outcome = change
        .outcome_seq
        .map(|seq| entry_link(seq, actions::outcome_entry(seq)));
    let plan = match &change.part_of {
        Some(PartOf::Plan(id)) => Some(plan_path(id)),
        Some(PartOf::Maintenance(_)) | None => None,
    };
    let facts = view! {
        <dl class="facts">
            <div>
                <dt>{words::WHO}</dt>
                <dd>{actor.name.clone()} " " <span class="under">{common::means(actor.means)}</span></dd>
            </div>
            <div><dt>{words::REASON}</dt><dd>{change.reason.clone()}</dd></div>
            {change.ticket.clone().map(|ticket| {
                view! { <div><dt>{words::TICKET}</dt><dd>{ticket}</dd></div> }
            })}
            <div>
                <dt>{words::CLUSTER}</dt>
                <dd>{cluster_link(&change.cluster)}</dd>
            </div>
            {plan.map(|href| view! { <div><dt>{common::PLAN}</dt><dd><a href=href>{common::plans::OPEN}</a></dd></div> })}
            <div><dt>{words::REQUESTED}</dt><dd>{moment_utc(change.created_at)}</dd></div>
            {ended.map(|ended| view! { <div><dt>{words::ENDED}</dt><dd>{ended}</dd></div> })}
            <div>
                <dt>{words::REVISION}</dt>
                <dd><code>{change.prepared.step.revision.0.clone()}</code></dd>
            </div>
            <div><dt>{words::AUDIT_ENTRIES}</dt><dd class="stacked">{request} {intent} {outcome}</dd></div>
            <div><dt>{words::CHANGE_ID}</dt><dd><code>{change.id.0.clone()}</code></dd></div>
        </dl>
    };
    view! { <Panel id="request" title=words::REQUEST>{facts}</Panel> }.into_any()
}

/// The tags of the change's cluster, which permissions depend on.
fn cluster_tags() -> Vec<String> {
    let state = use_live().state;
    state.with_untracked(|state| {
        let cluster = state.cluster.as_ref();
        cluster.map(|view| view.tags.clone()).unwrap_or_default()
    })
}

/// The file of a snapshot, for users who may download it.
fn snapshot(change: &Change) -> AnyView {
    let Some(id) = &change.snapshot else {
        return ().into_any();
    };
    let link = path(&format!("/snapshots/{}/content", segment(id)));
    let tags = cluster_tags();
    let allowed = use_session().is_some_and(|session| {
        session.allows_on(Permission::DownloadSnapshot, &change.cluster, &tags)
    });
    let get = if allowed {
        view! {
            <a class="button" href=link rel="external">{words::DOWNLOAD_SNAPSHOT}</a>
        }
        .into_any()
    } else {
        view! {
            <button type="button" class="button" aria-disabled="true" aria-describedby="snapshot-why">
                {words::DOWNLOAD_SNAPSHOT}
            </button>
        }
        .into_any()
    };
    let content = view! {
        {get}
        <p class="hint" id="snapshot-why">{words::DOWNLOAD_SNAPSHOT_HINT}</p>
    };
    text_panel("snapshot", words::SNAPSHOT, content.into_any())
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use quorate_model::Approvals;

    use super::*;
    use crate::rendered::{change, html};

    fn page(change: &Change) -> String {
        html(|| change_details(change, None))
    }

    #[test]
    fn finished_change_shows_its_whole_record() {
        let html = page(&change(ChangeState::Succeeded));
        insta::assert_snapshot!(html);
        for sentence_text in [
            "CHG-2294",
            "Third region goes live",
            "/q/audit/41",
            "/q/audit/42",
        ] {
            assert!(html.contains(sentence_text), "{sentence_text} is missing");
        }
        assert!(!html.contains(words::NEXT_STEPS));
    }

    #[test]
    fn advice_is_shown_only_after_success() {
        use ChangeState::{Cancelled, Denied, Expired, Failed, Succeeded, Unknown};
        for state in [Succeeded, Failed, Unknown, Cancelled, Denied, Expired] {
            let mut change = change(state);
            change.notes = vec!["Delete its data.".to_owned()];
            let is_shown = page(&change).contains("Delete its data.");
            assert_eq!(is_shown, state == Succeeded, "{state:?}");
        }
    }

    #[test]
    fn unknown_outcome_shows_next_step() {
        let html = page(&change(ChangeState::Unknown));
        assert!(html.contains(actions::WHAT_NOW));
    }

    #[test]
    fn waiting_change_links_its_request_only() {
        let mut waits = change(ChangeState::AwaitingApproval);
        (waits.intent_seq, waits.ticket) = (None, None);
        waits.approvals = Some(Approvals {
            requested_at: waits.created_at,
            needed: 1,
            until: crate::rendered::at(3_600),
            digest: "ab12".to_owned(),
            seq: Some(40),
            given: Vec::new(),
            denied: None,
        });
        let html = page(&waits);
        assert!(html.contains("/q/audit/40"), "{html}");
        for absent in [words::ENDED, words::TICKET] {
            assert!(!html.contains(&format!("<dt>{absent}</dt>")), "{absent}");
        }
        waits.waiting_for = Some("approval: 0 of 1".to_owned());
        assert_eq!(sentence(&waits), "Waiting for approval: 0 of 1");
    }

    #[test]
    fn snapshot_download_needs_permission() {
        let mut taken = change(ChangeState::Succeeded);
        taken.snapshot = Some("s/1".to_owned());
        let html = page(&taken);
        assert!(html.contains("aria-disabled=\"true\""));
        assert!(!html.contains("/q/snapshots/"));
    }

    #[test]
    fn change_page_escapes_the_reason() {
        let mut hostile = change(ChangeState::Failed);
        hostile.reason = "</dd><script>alert(1)</script>".to_owned();
        assert!(!page(&hostile).contains("<script"));
    }
}
