//! The snapshots of all clusters: the newest of each, the schedules, then the older files.

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;
use quorate_domain::{
    action::{Action, Verb},
    cluster::ClusterName,
    health::FindingCode,
    permission::Permission,
    timestamp::Timestamp,
    view::ClusterSummary,
};

use crate::{
    api::{
        self,
        snapshots::{SnapshotCheck, SnapshotOverview, SnapshotRow},
    },
    base::{path, segment, with_query},
    components::{
        Subject,
        change_button::change_button,
        links::cluster_link,
        page_head::PageHead,
        panel::Panel,
        spark::spark,
        states::{ErrorState, LoadingState},
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
    },
    live::{PageState, use_live},
    pages::fleet::no_cluster,
    reactive::memo,
    session::use_session,
    words::{self as common, cluster as cluster_words, figures, snapshots as words},
};

mod schedules;
#[cfg(all(test, feature = "ssr"))]
mod tests;

const TAKE: Permission = Permission::Act(Verb::Snapshot);

#[component]
pub fn SnapshotsPage() -> impl IntoView {
    let state = use_live().state;
    let clusters = memo(move || state.with(|state| clusters(&state.fleet)));
    let loading = memo(move || state.with(PageState::is_fleet_loading));
    // A snapshot ends with its change, and the list is read again.
    let running = memo(move || state.with(|state| state.navigation.running_changes));
    let query = use_query_map();
    let parameter = move |name: &str| query.with(|map| map.get(name));
    let overview = Resource::new(
        move || (running.get(), parameter("cluster"), parameter("after")),
        |(_, cluster, after)| api::snapshots::list(cluster, after),
    );
    let session = use_session();
    let nothing = no_cluster::sentence(session.as_ref());
    let sentence = memo(move || match overview.get() {
        _ if loading.get() => Default::default(),
        Some(Ok(_)) if clusters.with(Vec::is_empty) => (nothing.to_owned(), String::new()),
        Some(Ok(overview)) => clusters.with(|clusters| sentence(clusters, &overview.snapshots)),
        _ => Default::default(),
    });
    view! {
        <Transition fallback=|| view! { <LoadingState/> }>
            <PageHead
                title=common::SNAPSHOTS
                sentence=Signal::derive(move || sentence.get().0)
                rest=Signal::derive(move || sentence.get().1)
            />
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
struct Cluster {
    name: ClusterName,
    tags: Vec<String>,
    /// The most urgent finding about its snapshots.
    problem: Option<FindingCode>,
}

fn clusters(fleet: &[ClusterSummary]) -> Vec<Cluster> {
    let clusters = fleet.iter().map(|cluster| {
        let mut codes = cluster.findings.iter().map(|finding| finding.code);
        Cluster {
            name: cluster.name.clone(),
            tags: cluster.tags.clone(),
            problem: codes.find(|code| problem_tag(*code).is_some()),
        }
    });
    clusters.collect()
}

pub(crate) const fn problem_tag(code: FindingCode) -> Option<(Tone, &'static str)> {
    match code {
        FindingCode::SnapshotLate => Some((Tone::Warn, words::LATE)),
        FindingCode::SnapshotFails => Some((Tone::Bad, words::FAILED)),
        FindingCode::SnapshotSmall => Some((Tone::Bad, words::SMALL)),
        FindingCode::SnapshotLost => Some((Tone::Bad, words::LOST)),
        _ => None,
    }
}

/// The newest snapshot of a cluster; `snapshots` are ordered by time, newest first.
fn newest<'a>(snapshots: &'a [SnapshotRow], cluster: &ClusterName) -> Option<&'a SnapshotRow> {
    snapshots.iter().find(|it| it.cluster == *cluster)
}

fn sentence(clusters: &[Cluster], snapshots: &[SnapshotRow]) -> (String, String) {
    let names = clusters.iter().map(|cluster| &cluster.name);
    let missing: Vec<&str> = names
        .filter(|name| newest(snapshots, name).is_none())
        .map(ClusterName::as_str)
        .collect();
    let with = |code: FindingCode| {
        let clusters = clusters.iter().filter(|it| it.problem == Some(code));
        let label = problem_tag(code).map_or("", |(_, label)| label);
        (label, clusters.map(|it| it.name.as_str()).collect())
    };
    let codes = [
        FindingCode::SnapshotLate,
        FindingCode::SnapshotFails,
        FindingCode::SnapshotSmall,
        FindingCode::SnapshotLost,
    ];
    let problems = words::problems(&codes.map(with));
    let (statement, rest) = words::sentence(clusters.len(), &missing);
    (statement, format!("{rest} {problems}").trim().to_owned())
}

/// `only` is the cluster to which the older snapshots are limited.
fn lists(clusters: &[Cluster], overview: &SnapshotOverview, only: Option<String>) -> AnyView {
    let snapshots = &overview.snapshots;
    let first = snapshots
        .is_empty()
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
    let more = overview.next.clone().map(|next| {
        let link = older_path(only, Some(next));
        view! { <p><a class="button" rel="next" href=link>{words::NEXT_PAGE}</a></p> }.into_any()
    });
    let newest = newest_table(clusters, overview);
    let missing = missing_roles(clusters);
    let schedules = schedules::panels(clusters, &overview.schedules);
    let schedules =
        (!schedules.is_empty()).then(|| view! { <div class="panels">{schedules}</div> }.into_any());
    view! {
        <Panel id="newest" title=words::NEWEST>{newest} {first} {held} {missing}</Panel>
        {schedules}
        {older}
        {more}
    }
    .into_any()
}

fn with_command(text: &str, command: &str) -> AnyView {
    let (text, command) = (text.to_owned(), command.to_owned());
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

fn newest_table(clusters: &[Cluster], overview: &SnapshotOverview) -> AnyView {
    let columns = [
        Column::Text(words::CLUSTER),
        Column::Text(words::TAKEN),
        Column::Number(words::SIZE),
        Column::Text(words::TREND),
        Column::Text(words::STORED_IN),
        Column::Text(words::CHECK),
        Column::Text(words::NEXT),
        Column::Text(words::FILE),
        Column::Actions(words::ACTIONS),
    ];
    let rows = clusters.iter().map(|cluster| {
        let name = &cluster.name;
        let (link, take) = (cluster_link(name), take_now(name, &cluster.tags).into_any());
        let problem = cluster.problem.and_then(problem_tag);
        let next = next_run(overview, name).map(moment).into_any();
        match newest(&overview.snapshots, name) {
            Some(snapshot) => {
                let [taken, size, stored, check, file] = details(snapshot, &cluster.tags);
                let check = problem.map_or(check, tag);
                let tone = problem.map_or(Tone::Plain, |(tone, _)| tone);
                let trend = trend(overview, name, tone);
                [link, taken, size, trend, stored, check, next, file, take]
            }
            None => {
                let never = tag((Tone::Warn, words::NEVER));
                let check = problem.map(tag).into_any();
                let [size, trend, stored, file] = std::array::from_fn(|_| ().into_any());
                [link, never, size, trend, stored, check, next, file, take]
            }
        }
    });
    table("ledger snapshots", words::NEWEST, columns, rows)
}

fn tag((tone, text): (Tone, &'static str)) -> AnyView {
    view! { <Tag tone text/> }.into_any()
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
    let schedules = overview.schedules.iter();
    let covering = schedules.filter(|it| it.clusters.iter().any(|it| it.name == *cluster));
    covering.filter_map(|schedule| schedule.next).min()
}

fn older_panel(clusters: &[Cluster], snapshots: &[&SnapshotRow]) -> AnyView {
    let columns = [
        Column::Text(words::CLUSTER),
        Column::Text(words::TAKEN),
        Column::Number(words::SIZE),
        Column::Text(words::STORED_IN),
        Column::Text(words::CHECK),
        Column::Text(words::FILE),
    ];
    let rows = snapshots.iter().map(|snapshot| {
        let mut clusters = clusters.iter();
        let cluster = clusters.find(|cluster| cluster.name == snapshot.cluster);
        let tags = cluster.map_or(&[][..], |cluster| &cluster.tags);
        let [taken, size, stored, check, file] = details(snapshot, tags);
        let link = cluster_link(&snapshot.cluster);
        [link, taken, size, stored, check, file]
    });
    let table = table("ledger files", words::OLDER, columns, rows);
    view! { <Panel id="older" title=words::OLDER>{table}</Panel> }.into_any()
}

/// Time, size, place, check and file.
fn details(snapshot: &SnapshotRow, tags: &[String]) -> [AnyView; 5] {
    let now = use_live().now;
    let at = snapshot.at;
    let taken = view! {
        {moment(at)}
        <p class="under whole">{move || figures::ago(now.get().since(at))}</p>
    };
    let check = match snapshot.check {
        SnapshotCheck::Verified => (Tone::Ok, words::VERIFIED),
        SnapshotCheck::InCluster => (Tone::Plain, words::NOT_VERIFIED),
        SnapshotCheck::Unread => (Tone::Plain, words::SIGNED),
        SnapshotCheck::Held => (Tone::Plain, words::HELD),
        SnapshotCheck::Foreign => (Tone::Warn, words::FOREIGN),
        SnapshotCheck::Lost => (Tone::Bad, words::LOST),
    };
    let place = match snapshot.check {
        SnapshotCheck::InCluster => words::IN_THE_CLUSTER.to_owned(),
        _ => words::places(snapshot.is_file, &snapshot.stored_in),
    };
    let file = snapshot.is_file.then(|| download(snapshot, tags)).flatten();
    [
        taken.into_any(),
        snapshot.bytes.map(words::size).into_any(),
        place.into_any(),
        tag(check),
        file.into_any(),
    ]
}

/// A link for users who may download the file.
fn download(snapshot: &SnapshotRow, tags: &[String]) -> Option<AnyView> {
    if !is_allowed(Permission::DownloadSnapshot, &snapshot.cluster, tags) {
        return None;
    }
    let file = path(&format!("/snapshots/{}/content", segment(&snapshot.id)));
    let label = words::download_of(snapshot.cluster.as_str(), &snapshot.at.in_words());
    // Without the attribute `download`, with which the browser would save a step-up page as the file.
    let link = view! {
        <a class="button button-small" href=file rel="external" aria-label=label>
            {words::DOWNLOAD}
        </a>
    };
    Some(link.into_any())
}

fn take_now(cluster: &ClusterName, tags: &[String]) -> Option<AnyView> {
    let label = format!("{}, {cluster}", words::TAKE_NOW);
    is_allowed(TAKE, cluster, tags).then(|| {
        change_button(
            cluster,
            tags,
            Subject::Change(Action::Snapshot),
            words::TAKE_NOW,
            label,
        )
    })
}

fn is_allowed(permission: Permission, cluster: &ClusterName, tags: &[String]) -> bool {
    use_session().is_some_and(|session| session.allows_on(permission, cluster, tags))
}

/// The roles that users need for the buttons that their rows do not have.
fn missing_roles(clusters: &[Cluster]) -> Option<AnyView> {
    let buttons = [
        (words::DOWNLOAD, Permission::DownloadSnapshot),
        (words::TAKE_NOW, TAKE),
    ];
    let missing = buttons.into_iter().filter(|(_, permission)| {
        let mut clusters = clusters.iter();
        !clusters.all(|cluster| is_allowed(*permission, &cluster.name, &cluster.tags))
    });
    let missing = missing
        .map(|(text, permission)| cluster_words::disabled(text, &cluster_words::needs(permission)))
        .collect::<Vec<_>>();
    let text = missing.join(" · ");
    (!text.is_empty()).then(|| view! { <p class="panel-body hint">{text}</p> }.into_any())
}
