//! The snapshots of all clusters: the newest of each, the schedules and the latest restore test, then the
//! older files.

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;
use quorate_model::{ClusterName, ClusterSummary, IssueCode, Timestamp};

use crate::{
    api::{
        self,
        snapshots::{RestoreState, SnapshotCheck, SnapshotOverview, SnapshotRow},
    },
    base::{path, with_query},
    components::{
        links::cluster_link,
        page_head::PageHead,
        panel::Panel,
        spark::spark,
        states::{ErrorState, LoadingState},
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
        unbroken::unbroken,
    },
    live::{PageState, use_live},
    pages::fleet::no_cluster,
    reactive::{memo, reactive_view},
    session::use_session,
    words::{self as common, figures, snapshots as words},
};

mod buttons;
mod restore_tests;
mod schedules;
#[cfg(all(test, feature = "ssr"))]
mod tests;

#[component]
pub fn SnapshotsPage() -> impl IntoView {
    let state = use_live().state;
    let clusters = memo(move || state.with(|state| clusters(&state.fleet)));
    let loading = memo(move || state.with(PageState::is_fleet_loading));
    // A snapshot ends with its change, and the list is read again.
    let running = memo(move || state.with(|state| state.navigation.running_changes));
    // Nothing else shows that a restore test was reported.
    let tests = memo(move || state.with(|state| restore_tests::issues(&state.fleet)));
    let query = use_query_map();
    let parameter = move |name: &str| query.with(|map| map.get(name));
    let overview = Resource::new(
        move || {
            (
                running.get(),
                (tests.get(), clusters.with(|clusters| issue_codes(clusters))),
                parameter("cluster"),
                parameter("after"),
            )
        },
        |(_, _, cluster, after)| api::snapshots::list(cluster, after),
    );
    let session = use_session();
    let nothing = no_cluster::sentence(session.as_ref());
    let sentence = Signal::derive(move || match overview.get() {
        _ if loading.get() => Default::default(),
        Some(Ok(_)) if clusters.with(Vec::is_empty) => (nothing.to_owned(), String::new()),
        Some(Ok(overview)) => clusters.with(|clusters| sentence(clusters, &overview)),
        _ => Default::default(),
    });
    view! {
        <Transition fallback=|| view! { <LoadingState/> }>
            <PageHead
                title=common::SNAPSHOTS
                sentence=Signal::derive(move || sentence.get().0)
                rest=Signal::derive(move || sentence.get().1)
            >
                {reactive_view(move || clusters.with(|clusters| buttons::recover(clusters)))}
            </PageHead>
            {move || overview.get().map(|result| match result {
                Ok(_) if loading.get() => view! { <LoadingState/> }.into_any(),
                Ok(_) if clusters.with(Vec::is_empty) => no_cluster::next_step(session.as_ref()),
                Ok(overview) => clusters.with(|clusters| lists(clusters, &overview, parameter("cluster"))),
                Err(failure) => view! { <ErrorState problem=failure.0/> }.into_any(),
            })}
        </Transition>
    }
}

/// What the page needs to know about a cluster. Permissions depend on its tags.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ListedCluster {
    name: ClusterName,
    tags: Vec<String>,
    /// The most urgent issue about its snapshots.
    issue: Option<IssueCode>,
}

fn clusters(fleet: &[ClusterSummary]) -> Vec<ListedCluster> {
    let clusters = fleet.iter().map(|cluster| {
        let mut codes = cluster.issues.iter().map(|issue| issue.code);
        ListedCluster {
            name: cluster.name.clone(),
            tags: cluster.tags.clone(),
            issue: codes.find(|code| issue_tag(*code).is_some()),
        }
    });
    clusters.collect()
}

/// They change when a snapshot is lost, which the list must then show.
fn issue_codes(clusters: &[ListedCluster]) -> Vec<Option<IssueCode>> {
    clusters.iter().map(|cluster| cluster.issue).collect()
}

/// The page receives only the codes that `IssueCode::is_about_snapshots` lists.
const fn issue_tag(code: IssueCode) -> Option<TagLabel> {
    match code {
        IssueCode::SnapshotLate => Some(TagLabel::new(Tone::Warn, words::LATE)),
        IssueCode::SnapshotFails => Some(TagLabel::new(Tone::Bad, words::FAILED)),
        IssueCode::SnapshotSmall => Some(TagLabel::new(Tone::Bad, words::SMALL)),
        IssueCode::SnapshotLost => Some(TagLabel::new(Tone::Warn, words::UNAVAILABLE)),
        IssueCode::SnapshotUnencrypted => Some(TagLabel::new(Tone::Bad, words::NEEDS_KEY)),
        _ => None,
    }
}

/// Red only if nothing can be restored. `snapshot` is `None` for a cluster that has none left.
fn loss_tag(snapshot: Option<&SnapshotRow>) -> TagLabel {
    let left = snapshot.filter(|snapshot| {
        snapshot.is_file
            || !snapshot.stored_in.is_empty()
            || snapshot.check == SnapshotCheck::InCluster
    });
    match left.map(|snapshot| snapshot.check) {
        None => TagLabel::new(Tone::Bad, words::ALL_COPIES_LOST),
        Some(SnapshotCheck::FileLost) => TagLabel::new(Tone::Warn, words::FILE_LOST),
        Some(_) => TagLabel::new(Tone::Warn, words::OTHER_COPY_UNAVAILABLE),
    }
}

/// The newest snapshot of a cluster; `snapshots` are ordered by time, newest first.
fn newest<'a>(snapshots: &'a [SnapshotRow], cluster: &ClusterName) -> Option<&'a SnapshotRow> {
    snapshots
        .iter()
        .find(|snapshot| snapshot.cluster == *cluster)
}

fn sentence(clusters: &[ListedCluster], overview: &SnapshotOverview) -> (String, String) {
    let snapshots = &overview.snapshots;
    let tests = &overview.restore_tests;
    let names = clusters.iter().map(|cluster| &cluster.name);
    let missing: Vec<&str> = names
        .filter(|name| newest(snapshots, name).is_none())
        .map(ClusterName::as_str)
        .collect();
    let with = |code: IssueCode| {
        let clusters = clusters
            .iter()
            .filter(|cluster| cluster.issue == Some(code));
        let label = issue_tag(code).map_or("", |label| label.text);
        (
            label,
            clusters.map(|cluster| cluster.name.as_str()).collect(),
        )
    };
    let codes = [
        IssueCode::SnapshotLate,
        IssueCode::SnapshotFails,
        IssueCode::SnapshotSmall,
        IssueCode::SnapshotLost,
        IssueCode::SnapshotUnencrypted,
    ];
    let mut issues: Vec<(&str, Vec<&str>)> = codes.map(with).into();
    let (mut statement, rest) = words::sentence(clusters.len(), &missing);
    if !snapshots.is_empty() {
        issues.extend(restore_tests::clusters_by_issue(tests));
    }
    // Without any test, nothing is known about restores.
    if tests.iter().any(|test| test.at.is_some()) {
        let is_restorable = |cluster: &&ListedCluster| {
            let state = restore_tests::of(tests, &cluster.name).map(|test| test.state);
            state == Some(RestoreState::Passed)
                && cluster.issue.is_none()
                && newest(snapshots, &cluster.name)
                    .is_some_and(|snapshot| snapshot.restore_state != RestoreState::Failed)
        };
        let restorable = clusters.iter().filter(is_restorable).count();
        statement = words::restorable(restorable, clusters.len());
    }
    let has_loss = |cluster: &ListedCluster| cluster.issue == Some(IssueCode::SnapshotLost);
    if snapshots.is_empty() && clusters.iter().any(has_loss) {
        words::NO_SNAPSHOT_LEFT.clone_into(&mut statement);
    }
    let issues = words::issues(&issues);
    (statement, format!("{rest} {issues}").trim().to_owned())
}

/// `only` is the cluster to which the older snapshots and the restore test are limited.
fn lists(clusters: &[ListedCluster], overview: &SnapshotOverview, only: Option<String>) -> AnyView {
    let snapshots = &overview.snapshots;
    let first = (snapshots.is_empty() && overview.unscheduled.is_none())
        .then(|| with_command(words::FIRST, words::COMMAND));
    let held = overview
        .held
        .iter()
        .map(|(text, command)| with_command(text, command));
    let held: Vec<AnyView> = held.collect();
    // The cluster replaces its own snapshots, so only files are listed as older ones.
    let older = overview.page.iter().filter(|snapshot| {
        let newest = newest(snapshots, &snapshot.cluster);
        snapshot.check != SnapshotCheck::InCluster
            && newest.is_none_or(|newest| newest.id != snapshot.id)
    });
    let older: Vec<&SnapshotRow> = older.collect();
    let older = (!older.is_empty()).then(|| older_panel(clusters, &older));
    let test = restore_tests::panel(&overview.restore_tests, only.as_deref());
    let more = overview.next.clone().map(|next| {
        let link = older_path(only, Some(next));
        view! { <p><a class="button" rel="next" href=link>{words::NEXT_PAGE}</a></p> }.into_any()
    });
    let newest = newest_table(clusters, overview);
    let missing = buttons::missing_roles(clusters);
    let mut panels = schedules::panels(clusters, &overview.schedules);
    panels.extend(test);
    let panels =
        (!panels.is_empty()).then(|| view! { <div class="panels">{panels}</div> }.into_any());
    let add = overview
        .unscheduled
        .as_ref()
        .map(|(cluster, step)| schedules::add(cluster, step));
    // The first schedule is the likely job, unless there is a snapshot to restore.
    let (add_first, add_later) = if snapshots.is_empty() {
        (add, None)
    } else {
        (None, add)
    };
    view! {
        {add_first}
        <Panel id="newest" title=words::NEWEST>{newest} {first} {held} {missing}</Panel>
        {panels}
        {add_later}
        {older}
        {more}
    }
    .into_any()
}

fn with_command(text: &str, command: &str) -> AnyView {
    let text = text.to_owned();
    let command = command.to_owned();
    view! { <p class="panel-body">{text} <code class="step-command">{command}</code></p> }
        .into_any()
}

/// The list of older snapshots: of one cluster or all, after a snapshot or from the start.
fn older_path(cluster: Option<String>, after: Option<String>) -> String {
    let mut pairs = Vec::new();
    pairs.extend(cluster.map(|name| ("cluster", name)));
    pairs.extend(after.map(|id| ("after", id)));
    with_query(&path("/snapshots"), &pairs) + "#older"
}

fn newest_table(clusters: &[ListedCluster], overview: &SnapshotOverview) -> AnyView {
    let columns = [
        Column::Text(words::CLUSTER),
        Column::Text(words::TAKEN),
        Column::Number(words::SIZE),
        Column::Text(words::TREND),
        Column::Text(words::STORED_IN),
        Column::Text(words::CHECK),
        Column::Text(words::RESTORE_TEST),
        Column::Text(words::NEXT),
        // Its links work without scripts.
        Column::Text(words::ACTIONS),
    ];
    let rows = clusters.iter().map(|cluster| {
        let name = &cluster.name;
        let snapshot = newest(&overview.snapshots, name);
        let link = cluster_link(name);
        let actions = buttons::of_cluster(cluster, snapshot);
        let test = restore_tests::of(&overview.restore_tests, name);
        let test = test
            .map(|test| restore_tests::cell(test, snapshot))
            .into_any();
        let issue = match cluster.issue {
            Some(IssueCode::SnapshotLost) => Some(loss_tag(snapshot)),
            other => other.and_then(issue_tag),
        };
        let next = next_run(overview, name).map(moment).into_any();
        match snapshot {
            Some(snapshot) => {
                let [taken, size, stored, check] = details(snapshot);
                let check = issue.map_or(check, tag);
                let tone = issue.map_or(Tone::Plain, |label| label.tone);
                let trend = trend(overview, name, tone);
                [link, taken, size, trend, stored, check, test, next, actions]
            }
            None => {
                let never = tag(match cluster.issue {
                    Some(IssueCode::SnapshotLost) => TagLabel::new(Tone::Bad, words::NONE_LEFT),
                    _ => TagLabel::new(Tone::Warn, words::NEVER),
                });
                let check = issue.map(tag).into_any();
                let [size, trend, stored] = std::array::from_fn(|_| ().into_any());
                [link, never, size, trend, stored, check, test, next, actions]
            }
        }
    });
    table("ledger snapshots", words::NEWEST, columns, rows)
}

/// The colour and the text of a tag.
#[derive(Clone, Copy)]
struct TagLabel {
    tone: Tone,
    text: &'static str,
}

impl TagLabel {
    const fn new(tone: Tone, text: &'static str) -> Self {
        Self { tone, text }
    }
}

fn tag(label: TagLabel) -> AnyView {
    view! { <Tag tone=label.tone text=label.text/> }.into_any()
}

/// The sizes of the last snapshots of a cluster, as a link to its older snapshots.
fn trend(overview: &SnapshotOverview, cluster: &ClusterName, tone: Tone) -> AnyView {
    let recent = overview.snapshots.iter().rev();
    let recent = recent.filter(|snapshot| snapshot.cluster == *cluster);
    let sizes: Vec<u64> = recent.filter_map(|snapshot| snapshot.bytes).collect();
    if sizes.len() < 2 {
        return ().into_any();
    }
    let link = older_path(Some(cluster.to_string()), None);
    let label = format!("{}, {cluster}", words::OLDER);
    let chart = spark(&sizes, tone, None);
    view! { <a href=link aria-label=label>{chart}</a> }.into_any()
}

fn next_run(overview: &SnapshotOverview, cluster: &ClusterName) -> Option<Timestamp> {
    let covering = overview.schedules.iter().filter(|schedule| {
        schedule
            .clusters
            .iter()
            .any(|scheduled| scheduled.name == *cluster)
    });
    covering.filter_map(|schedule| schedule.next).min()
}

fn older_panel(clusters: &[ListedCluster], snapshots: &[&SnapshotRow]) -> AnyView {
    let columns = [
        Column::Text(words::CLUSTER),
        Column::Text(words::TAKEN),
        Column::Number(words::SIZE),
        Column::Text(words::STORED_IN),
        Column::Text(words::CHECK),
        Column::Text(words::RESTORE_TEST),
        Column::Text(words::FILE),
    ];
    let rows = snapshots.iter().map(|snapshot| {
        let cluster = clusters
            .iter()
            .find(|cluster| cluster.name == snapshot.cluster);
        let tags = cluster.map_or(&[][..], |cluster| &cluster.tags);
        let [taken, size, stored, check] = details(snapshot);
        let state = snapshot.restore_state;
        let test = (state != RestoreState::Untested).then(|| tag(restore_tests::label(state)));
        let file = buttons::of_snapshot(snapshot, tags);
        let link = cluster_link(&snapshot.cluster);
        [
            link,
            taken,
            size,
            stored,
            check,
            test.into_any(),
            file.into_any(),
        ]
    });
    let table = table("ledger files", words::OLDER, columns, rows);
    view! { <Panel id="older" title=words::OLDER>{table}</Panel> }.into_any()
}

/// Labels and their values.
fn fact_list(facts: &[(String, String)]) -> AnyView {
    let facts = facts.iter().map(|(label, value)| {
        view! { <div><dt>{label.clone()}</dt><dd>{unbroken(value)}</dd></div> }.into_any()
    });
    let facts: Vec<AnyView> = facts.collect();
    view! { <dl class="facts">{facts}</dl> }.into_any()
}

/// `content`, with the age of `at` under it.
fn with_age(content: AnyView, at: Timestamp) -> AnyView {
    let now = use_live().now;
    view! {
        {content}
        <p class="under whole">{move || figures::ago(now.get().since(at))}</p>
    }
    .into_any()
}

/// Time, size, place and check.
fn details(snapshot: &SnapshotRow) -> [AnyView; 4] {
    let check = match snapshot.check {
        SnapshotCheck::Verified => TagLabel::new(Tone::Ok, words::VERIFIED),
        SnapshotCheck::InCluster => TagLabel::new(Tone::Plain, words::NOT_VERIFIED),
        SnapshotCheck::Unread => TagLabel::new(Tone::Plain, words::SIGNED),
        SnapshotCheck::Held => TagLabel::new(Tone::Plain, words::HELD),
        SnapshotCheck::Foreign => TagLabel::new(Tone::Warn, words::FOREIGN),
        SnapshotCheck::FileLost | SnapshotCheck::Lost => loss_tag(Some(snapshot)),
    };
    let place = match snapshot.check {
        SnapshotCheck::InCluster => words::IN_THE_CLUSTER.to_owned(),
        _ => words::places(snapshot.is_file, &snapshot.stored_in),
    };
    let taken = with_age(moment(snapshot.at), snapshot.at);
    let kind = snapshot
        .is_safety_copy
        .then(|| tag(TagLabel::new(Tone::Plain, words::SAFETY_COPY)));
    [
        (taken, kind).into_any(),
        snapshot.bytes.map(words::size).into_any(),
        place.into_any(),
        tag(check),
    ]
}
