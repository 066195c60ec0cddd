//! The dialog that answers "may I stop this now?" for a member, a zone or a host, and starts the
//! maintenance. The answer refreshes; the server decides again when it is started. In read-only mode,
//! the dialog offers a dry run instead.

use leptos::{ev, html, prelude::*, task::spawn_local};
use quorate_domain::maintenance::host_of;
use quorate_model::{
    ClusterView, Expect, Level, MaintenanceRequest, MaintenanceTarget, MemberId, Permission,
    StopPreview, StopVerdict,
};

use super::{
    draft::PreviewStatus,
    request::{MemberChoice, RequestForm, expect_field, footer, members, select, zones},
    stop_answer::{StopAnswer, StopResult},
};
use crate::{
    api,
    components::{
        banner::Banner,
        notice::problem_notice,
        ring::{RingSize, picture_ring},
        tags::{Tag, Tone},
        unbroken::unbroken,
    },
    reactive::{memo, reactive_view},
    session::use_session,
    words::{actions, cluster::first_sentence, figures, maintenance as words},
};

/// How long "Start when safe" waits for its turn.
const WAIT_MS: u64 = 3_600_000;

/// The field "What to stop", and its value.
type TargetField = (AnyView, Memo<Option<MaintenanceTarget>>);

/// All signals of one opened dialog.
#[derive(Clone, Copy)]
struct MaintenanceDialog {
    request: RequestForm,
    target: Memo<Option<MaintenanceTarget>>,
    expect: Memo<Expect>,
    answer: StopAnswer,
    /// In milliseconds.
    duration: RwSignal<String>,
    force: RwSignal<bool>,
    can_start: bool,
}

impl MaintenanceDialog {
    fn read<T>(self, select: impl FnOnce(&StopPreview) -> T) -> Option<T> {
        self.answer.shown.with(|answer| match answer {
            Some(Ok(preview)) => Some(select(preview)),
            _ => None,
        })
    }

    fn is_blocked(self) -> bool {
        self.read(|preview| !preview.ready).unwrap_or_default()
    }

    fn is_read_only(self) -> bool {
        self.answer.is_read_only.get()
    }

    fn is_forced(self) -> bool {
        self.force.get() && self.is_blocked()
    }

    fn disabled_reason(self) -> Option<&'static str> {
        if self.is_read_only() {
            return self.answer.is_testing().then_some(words::WHY_DRY_RUN);
        }
        let is_final = self.read(|preview| preview.clusters.iter().any(|cluster| cluster.is_final));
        let status = match is_final {
            _ if !self.can_start => return Some(words::WHY_ROLE),
            Some(true) if !self.is_forced() => return Some(words::WHY_FINAL),
            Some(_) => PreviewStatus::Ready(Level::Allow),
            None if self.answer.shown.with(Option::is_some) => PreviewStatus::Failed,
            None => PreviewStatus::Loading,
        };
        self.request.disabled_reason(status)
    }

    fn label(self) -> &'static str {
        match (self.is_forced(), self.is_blocked()) {
            _ if self.is_read_only() => words::DRY_RUN,
            (true, _) => words::START_BY_FORCE,
            (false, true) => words::START_WHEN_SAFE,
            (false, false) => words::START,
        }
    }

    fn start(self, close: Callback<()>) {
        let (Some(target), None) = (self.target.get(), self.disabled_reason()) else {
            return;
        };
        if self.is_read_only() {
            return self.answer.start_dry_run();
        }
        let force = self.is_forced();
        let wait_ms = (self.is_blocked() && !force).then_some(WAIT_MS);
        let (reason, ticket) = self.request.reason_and_ticket();
        let request = MaintenanceRequest {
            target,
            duration_ms: self.duration.get().parse().unwrap_or_default(),
            reason,
            ticket,
            holder: None,
            wait_ms,
            force,
            expect: self.expect.get(),
            boot_id: None,
        };
        let submission = self.request.submission;
        // It needs no key: the same request of the same caller repeats the open maintenance.
        submission.start(move || {
            let request = request.clone();
            spawn_local(async move {
                let response = api::maintenance::start(request).await;
                // The cluster's page shows it from now on.
                if submission.finish(response).is_some() {
                    close.run(());
                }
            });
        });
    }
}

/// One opening of the dialog.
pub(super) fn opened(
    view: &ClusterView,
    (choice, target): TargetField,
    dialog: NodeRef<html::Dialog>,
    close: Callback<()>,
) -> AnyView {
    let session = use_session();
    let may = |permission: Permission| {
        let session = session.as_ref();
        session.is_some_and(|session| session.allows_on(permission, &view.name, &view.tags))
    };
    let chosen = RwSignal::new(Expect::Nothing.as_str().to_owned());
    let work = expect_field(&Expect::ALL, chosen);
    let expect = memo(move || Expect::parse(&chosen.get()).unwrap_or(Expect::Nothing));
    let state = MaintenanceDialog {
        request: RequestForm::new(),
        target,
        expect,
        answer: StopAnswer::follow(memo(move || Some((target.get()?, expect.get())))),
        duration: RwSignal::new(words::DURATIONS[0].to_string()),
        force: RwSignal::new(false),
        can_start: may(Permission::Maintain),
    };
    let durations = words::DURATIONS.map(|ms| (ms.to_string(), figures::duration(ms)));
    let duration = select(
        "dialog-duration",
        words::DURATION,
        Vec::from(durations),
        state.duration,
    );
    let send = Callback::new(move |()| untrack(move || state.start(close)));
    let form = state.request.form(Some(duration), send);
    let force = may(Permission::ForceMaintenance).then(|| force_field(state));
    let command = memo(move || state.read(|preview| preview.command.clone()));
    let command = state.request.command(command);
    let based_on = memo(move || state.read(basis).unwrap_or_default());
    let label = memo(move || state.label());
    let why = memo(move || state.disabled_reason());
    // A refused request may have moved leadership.
    let rejection = state.request.submission.notice(words::NOT_STARTED, false);
    let shown = state.answer.shown;
    let answer = reactive_view(move || shown.with(|answer| answer_view(answer.as_ref())));
    let title = move || {
        if state.is_read_only() {
            words::TITLE_READ_ONLY
        } else {
            words::TITLE
        }
    };
    view! {
        <header class="dialog-head">
            <h2 id="dialog-title">{title}</h2>
            <p class="dialog-basis">{move || based_on.get()}</p>
        </header>
        <div class="dialog-body">
            <div class="aim">{choice} {work}</div>
            {rejection}
            <div class="dialog-upper">{answer}</div>
            <div hidden=move || state.is_read_only()>{form}</div>
            {force}
            <p class="hint" hidden=move || state.is_read_only()>{words::MEANS}</p>
            {command}
        </div>
        {footer(dialog, close, label, why)}
    }
    .into_any()
}

/// The members first, then their zones and hosts, each with its label.
fn targets(view: &ClusterView) -> Vec<(MaintenanceTarget, String)> {
    let mut targets = Vec::new();
    for MemberChoice { id, name, .. } in members(view) {
        let cluster = view.name.clone();
        let members = vec![id.to_string()];
        targets.push((
            MaintenanceTarget::Members { cluster, members },
            words::member(name),
        ));
    }
    for zone in zones(view) {
        let cluster = view.name.clone();
        let label = words::zone(&zone);
        targets.push((MaintenanceTarget::Zone { cluster, zone }, label));
    }
    for member in members(view) {
        let host = host_of(member.address);
        let label = words::host(&host);
        let target = (MaintenanceTarget::Host { host }, label);
        if !targets.contains(&target) {
            targets.push(target);
        }
    }
    targets
}

pub(super) fn host_field(host: String) -> TargetField {
    let label = words::host(&host);
    choice_of(vec![(MaintenanceTarget::Host { host }, label)], 0)
}

/// With `member` selected.
pub(super) fn target_field(view: &ClusterView, member: Option<&MemberId>) -> TargetField {
    let first = members(view)
        .iter()
        .position(|choice| Some(choice.id) == member);
    choice_of(targets(view), first.unwrap_or_default())
}

fn choice_of(targets: Vec<(MaintenanceTarget, String)>, first: usize) -> TargetField {
    let chosen = RwSignal::new(first.to_string());
    let options = targets.iter().enumerate();
    let options = options
        .map(|(at, (_, label))| (at.to_string(), label.clone()))
        .collect();
    let field = select("dialog-target", words::TARGET, options, chosen);
    let target = memo(move || {
        let at: usize = chosen.get().parse().ok()?;
        targets.get(at).map(|(target, _)| target.clone())
    });
    (field, target)
}

fn force_field(state: MaintenanceDialog) -> AnyView {
    let force = state.force;
    let is_offered = memo(move || state.is_blocked() && !state.is_read_only());
    let toggle = move |event: ev::Event| force.set(event_target_checked(&event));
    view! {
        <label class="stop-force" hidden=move || !is_offered.get()>
            <input type="checkbox" on:change=toggle/>
            <span>{words::FORCE}</span>
        </label>
    }
    .into_any()
}

fn basis(preview: &StopPreview) -> String {
    let members: usize = preview
        .clusters
        .iter()
        .map(|cluster| cluster.members.len())
        .sum();
    words::basis(members, preview.clusters.len(), preview.age_ms)
}

fn answer_view(answer: Option<&StopResult>) -> AnyView {
    let preview = match answer {
        None => return view! { <p class="looking">{actions::LOADING_PREVIEW}</p> }.into_any(),
        Some(Err(failure)) => return problem_notice(&failure.0, None),
        Some(Ok(preview)) => preview,
    };
    let is_final = preview.clusters.iter().any(|cluster| cluster.is_final);
    let (tone, sentence) = match (preview.ready, is_final) {
        (true, _) => (Tone::Ok, preview.sentence.clone()),
        (false, false) => (Tone::Warn, preview.sentence.clone()),
        // Waiting cannot help.
        (false, true) => (
            Tone::Bad,
            preview
                .sentence
                .replace(" yet.", ".")
                .replace(" still ", " "),
        ),
    };
    let (first, rest) = first_sentence(&sentence);
    let rows: Vec<AnyView> = preview.clusters.iter().map(verdict_row).collect();
    view! {
        <div role="status"><Banner tone fact=first consequence=rest/></div>
        <ul class="panel" aria-label=words::CLUSTERS>{rows}</ul>
    }
    .into_any()
}

/// What a stop means for one cluster.
pub fn verdict_row(verdict: &StopVerdict) -> AnyView {
    let (tone, text) = match (verdict.ready, verdict.is_final) {
        (true, _) => (Tone::Ok, words::READY),
        (false, false) => (Tone::Bad, words::NOT_NOW),
        (false, true) => (Tone::Bad, words::NEVER),
    };
    let warnings = verdict.checks.iter().filter(|check| check.is_remark());
    let warnings: Vec<AnyView> = warnings
        .filter(|check| !verdict.text.contains(&check.text))
        .map(|check| view! { <p class="under">{check.text.clone()}</p> }.into_any())
        .collect();
    let ring = picture_ring(&verdict.during, RingSize::Small);
    let name = verdict.cluster.to_string();
    let label = unbroken(&verdict.label);
    let sentence = words::without_commands(&verdict.text);
    view! {
        <li class="stop-row">
            {ring}
            <div><strong>{name}</strong> <span class="under">{label}</span></div>
            <div class="stop-text"><p>{sentence}</p> {warnings}</div>
            <Tag tone text/>
        </li>
    }
    .into_any()
}
