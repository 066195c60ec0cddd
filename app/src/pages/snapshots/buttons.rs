//! What users can do with snapshots: take, download and restore them, and recover a cluster.

use leptos::prelude::*;
use quorate_model::{Action, ClusterName, Permission, Verb};

use super::ListedCluster;
use crate::{
    api::snapshots::{SnapshotCheck, SnapshotRow},
    base::{path, recovery_path, segment},
    components::{DialogSubject, change_button::change_button},
    session::use_session,
    words::{cluster as cluster_words, snapshots as words},
};

const TAKE: Permission = Permission::Act(Verb::Snapshot);
const RESTORE: Permission = Permission::Act(Verb::Recover);
const BUTTON: &str = "button button-small";
const MENU_ITEM: &str = "menu-item";

/// Leads to the recovery page, which every user may read. With several clusters, it lists them first.
pub(super) fn recover(clusters: &[ListedCluster]) -> Option<AnyView> {
    let page = |cluster: &ListedCluster| recovery_path(cluster.name.as_str(), &[]);
    match clusters {
        [] => None,
        [only] => Some(link(page(only), "button", words::RECOVER, None)),
        all => {
            let items = all
                .iter()
                .map(|cluster| link(page(cluster), MENU_ITEM, cluster.name.as_str(), None));
            Some(menu(
                "menu choose-cluster",
                words::RECOVER,
                None,
                items.collect(),
            ))
        }
    }
}

/// The button and the menu in the row of a cluster.
pub(super) fn of_cluster(cluster: &ListedCluster, newest: Option<&SnapshotRow>) -> AnyView {
    let name = &cluster.name;
    let tags = &cluster.tags;
    let take = is_allowed(TAKE, name, tags).then(|| {
        let label = format!("{}, {name}", words::TAKE_NOW);
        let subject = DialogSubject::Change(Action::Snapshot);
        change_button(name, tags, subject, words::TAKE_NOW, label)
    });
    let restore = newest.and_then(|snapshot| restore(snapshot, tags));
    let mut items = Vec::from_iter(newest.and_then(|snapshot| download(snapshot, tags, MENU_ITEM)));
    let page = recovery_path(name.as_str(), &[]);
    items.push(link(page, MENU_ITEM, words::RECOVER_THIS, None));
    let label = cluster_words::more_for(name.as_str());
    let menu = menu("menu", "⋯", Some(label), items);
    view! { <div class="row-buttons">{restore} {take} {menu}</div> }.into_any()
}

/// The links to download and to restore a snapshot, for users who may do that.
pub(super) fn of_snapshot(snapshot: &SnapshotRow, tags: &[String]) -> Vec<AnyView> {
    let links = [restore(snapshot, tags), download(snapshot, tags, BUTTON)];
    links.into_iter().flatten().collect()
}

fn download(snapshot: &SnapshotRow, tags: &[String], class: &'static str) -> Option<AnyView> {
    let cluster = &snapshot.cluster;
    (snapshot.is_file && is_allowed(Permission::DownloadSnapshot, cluster, tags)).then(|| {
        // Without the attribute `download`, with which the browser would save a step-up page as the file.
        let file = path(&format!("/snapshots/{}/content", segment(&snapshot.id)));
        let label = words::download_of(cluster.as_str(), &snapshot.at.in_words());
        link(file, class, words::DOWNLOAD, Some(label))
    })
}

fn restore(snapshot: &SnapshotRow, tags: &[String]) -> Option<AnyView> {
    let cluster = &snapshot.cluster;
    let exists = snapshot.is_file || !snapshot.stored_in.is_empty();
    let is_usable = exists && snapshot.check != SnapshotCheck::Foreign;
    (is_usable && is_allowed(RESTORE, cluster, tags)).then(|| {
        let page = recovery_path(cluster.as_str(), &[("from_snapshot", snapshot.id.clone())]);
        let label = words::restore_of(cluster.as_str(), &snapshot.at.in_words());
        link(page, BUTTON, words::RESTORE, Some(label))
    })
}

/// Only the server has these targets.
fn link(href: String, class: &'static str, text: &str, label: Option<String>) -> AnyView {
    let text = text.to_owned();
    view! { <a class=class href=href rel="external" aria-label=label>{text}</a> }.into_any()
}

fn menu(
    class: &'static str,
    text: &'static str,
    label: Option<String>,
    items: Vec<AnyView>,
) -> AnyView {
    view! {
        <details class=class name="menu">
            <summary aria-label=label>{text}</summary>
            <div class="menu-list">{items}</div>
        </details>
    }
    .into_any()
}

fn is_allowed(permission: Permission, cluster: &ClusterName, tags: &[String]) -> bool {
    use_session().is_some_and(|session| session.allows_on(permission, cluster, tags))
}

/// The roles that users need for the buttons that their rows do not have.
pub(super) fn missing_roles(clusters: &[ListedCluster]) -> Option<AnyView> {
    let buttons = [
        (words::RESTORE, RESTORE),
        (words::DOWNLOAD, Permission::DownloadSnapshot),
        (words::TAKE_NOW, TAKE),
    ];
    let missing = buttons.into_iter().filter(|(_, permission)| {
        !clusters
            .iter()
            .all(|cluster| is_allowed(*permission, &cluster.name, &cluster.tags))
    });
    let missing = missing
        .map(|(text, permission)| cluster_words::disabled(text, &cluster_words::needs(permission)))
        .collect::<Vec<_>>();
    let text = missing.join(" · ");
    (!text.is_empty()).then(|| view! { <p class="panel-body hint">{text}</p> }.into_any())
}
