//! Everything that the palette can list. The actions are those of a cluster's page.

use std::collections::BTreeMap;

use quorate_domain::{permission, text};
use quorate_model::{
    ActionVerdict, ClusterName, ClusterView, Goal, Grant, Level, MemberId, MemberView, PeerAddress,
    Permission, Verb,
};

use crate::{
    base::{cluster_path, host_path, path, readiness_path, recovery_path, with_query},
    components::DialogSubject,
    pages::cluster::{action_button::action, menu::goals},
    palette_entry::{PaletteDestination, PaletteEntry},
    theme::Theme,
    words as common,
    words::{search as words, search::ActionScope},
};

/// In the order that breaks a tie: places first, then actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Category {
    Page,
    /// A part of a page.
    Section,
    Cluster,
    Member,
    Host,
    ClusterAction,
    MemberAction,
    Setting,
}

pub struct SearchCandidate {
    pub entry: PaletteEntry,
    pub category: Category,
    /// What it is found by in addition to its label, separated by blanks.
    pub keywords: String,
    pub cluster: Option<ClusterName>,
}

impl SearchCandidate {
    fn new(
        category: Category,
        label: &str,
        keywords: &str,
        destination: PaletteDestination,
    ) -> Self {
        let kind = match category {
            Category::Page | Category::Section => words::PAGE,
            Category::Cluster => words::CLUSTER,
            Category::Host => words::HOST,
            Category::Member => words::MEMBER,
            Category::ClusterAction | Category::MemberAction | Category::Setting => words::ACTION,
        };
        Self {
            entry: PaletteEntry {
                label: label.to_owned(),
                detail: String::new(),
                kind: kind.to_owned(),
                destination,
            },
            category,
            keywords: keywords.to_owned(),
            cluster: None,
        }
    }

    fn with_detail(mut self, detail: String) -> Self {
        self.entry.detail = detail;
        self
    }
}

pub fn all(grants: &[Grant], views: &[ClusterView]) -> Vec<SearchCandidate> {
    let mut all = pages(grants);
    for view in views {
        let cluster = SearchedCluster { grants, view };
        let mut own = cluster.itself();
        for member in &view.members {
            own.extend(cluster.member(member));
        }
        own.extend(cluster.hosts());
        all.extend(own.into_iter().map(|candidate| SearchCandidate {
            cluster: Some(view.name.clone()),
            ..candidate
        }));
    }
    all.extend(machines(views));
    all.extend(Theme::ALL.map(|theme| {
        let (label, keywords) = words::theme(theme);
        let destination = PaletteDestination::Theme(theme);
        SearchCandidate::new(Category::Setting, label, keywords, destination)
    }));
    let (label, keywords) = words::SHORTCUTS;
    let destination = PaletteDestination::Shortcuts;
    all.push(SearchCandidate::new(
        Category::Setting,
        label,
        keywords,
        destination,
    ));
    all
}

/// The hosts of the members, each once.
fn machines(views: &[ClusterView]) -> Vec<SearchCandidate> {
    let mut hosts = BTreeMap::new();
    for member in views.iter().flat_map(|view| &view.members) {
        let address = PeerAddress::host_of(&member.address);
        let name = member.host_names.first().map_or(address, String::as_str);
        hosts.insert(name, format!("host reboot {}", member.host_names.join(" ")));
    }
    hosts
        .into_iter()
        .map(|(name, keywords)| {
            SearchCandidate::new(
                Category::Host,
                name,
                &keywords,
                PaletteDestination::Page(host_path(name)),
            )
        })
        .collect()
}

fn pages(grants: &[Grant]) -> Vec<SearchCandidate> {
    use Category::{Page, Section};
    use Permission::{Administer, ReadAudit};
    let pages = [
        (Page, "/", words::FLEET, None),
        (Page, "/hosts", words::HOSTS, None),
        (Page, "/issues", words::ISSUES, None),
        (Page, "/changes", words::CHANGES, None),
        (Page, "/snapshots", words::SNAPSHOTS, None),
        (Page, "/activity", words::ACTIVITY, None),
        (Page, "/audit", words::AUDIT, Some(ReadAudit)),
        (Page, "/access", words::ACCESS, None),
        (
            Section,
            "/access?section=people",
            words::PEOPLE,
            Some(Administer),
        ),
        (
            Section,
            "/access?section=tokens",
            words::TOKENS,
            Some(Administer),
        ),
        (Section, "/access?section=sessions", words::SESSIONS, None),
    ];
    pages
        .into_iter()
        .filter(|(.., needed)| needed.is_none_or(|needed| permission::allows(grants, needed, None)))
        .map(|(category, to, (label, keywords), _)| {
            SearchCandidate::new(
                category,
                label,
                keywords,
                PaletteDestination::Page(path(to)),
            )
        })
        .collect()
}

/// A cluster, and the grants of the user who searches it.
struct SearchedCluster<'a> {
    grants: &'a [Grant],
    view: &'a ClusterView,
}

impl SearchedCluster<'_> {
    /// The cluster, and the actions on all of it.
    fn itself(&self) -> Vec<SearchCandidate> {
        let view = self.view;
        let name = self.view.name.as_str();
        let keywords = format!("{} {}", view.title, view.tags.join(" "));
        let page = PaletteDestination::Page(cluster_path(name));
        let cluster = SearchCandidate::new(Category::Cluster, name, &keywords, page);
        let mut all = vec![cluster.with_detail(words::detail(&[&view.title, &view.sentence]))];
        all.extend(
            view.actions
                .iter()
                .filter_map(|verdict| self.change(verdict, None)),
        );
        all.push(self.maintenance(None));
        all.extend(goals(view).into_iter().map(|goal| self.plan(goal, None)));
        all.push(self.recovery());
        let (label, keywords) = words::readiness(name);
        let page = PaletteDestination::Page(readiness_path(name));
        all.push(SearchCandidate::new(
            Category::ClusterAction,
            &label,
            keywords,
            page,
        ));
        all
    }

    /// Everyone who sees the cluster may read this page. It shows what prevents a recovery.
    fn recovery(&self) -> SearchCandidate {
        let (label, keywords) =
            words::change(Verb::Recover, self.view.name.as_str(), ActionScope::Cluster);
        let page = PaletteDestination::ServerPage(recovery_path(&self.view.place(), &[]));
        SearchCandidate::new(Category::ClusterAction, &label, keywords, page)
    }

    /// The member, and the actions on it.
    fn member(&self, member: &MemberView) -> Vec<SearchCandidate> {
        let view = self.view;
        let name = self.view.name.as_str();
        let api_address = member.api_address.as_deref().unwrap_or_default();
        let keywords = format!("{name} {} {api_address} {}", member.address, member.name);
        let page = with_query(&cluster_path(name), &[("member", member.id.to_string())]);
        let role = if view.is_led_by(&member.id) {
            common::LEADER
        } else {
            common::role(member.role)
        };
        let place = SearchCandidate::new(
            Category::Member,
            member.label(),
            &keywords,
            PaletteDestination::Page(page),
        );
        let mut all = vec![place.with_detail(words::detail(&[name, role, &member.address]))];
        let target = Some(Target {
            id: &member.id,
            name: member.label(),
            address: &member.address,
        });
        // Moving leadership away from the leader is among the actions of the cluster.
        let verdicts = member
            .actions
            .iter()
            .filter(|verdict| verdict.action != Verb::Transfer || !view.is_led_by(&member.id));
        all.extend(verdicts.filter_map(|verdict| self.change(verdict, target)));
        all.push(self.maintenance(target));
        let replace = Goal::Replace {
            member: member.id.to_string(),
            with: Vec::new(),
        };
        all.push(self.plan(replace, target));
        all
    }

    /// The hosts of a program with many groups, and their maintenance.
    fn hosts(&self) -> Vec<SearchCandidate> {
        let name = self.view.name.as_str();
        let mut all = Vec::new();
        for host in self.view.groups.iter().flat_map(|groups| &groups.hosts) {
            let keywords = format!("{name} {}", host.address);
            let page = PaletteDestination::Page(cluster_path(name));
            let place = SearchCandidate::new(Category::Member, host.id.as_str(), &keywords, page);
            all.push(place.with_detail(words::detail(&[name, &host.address])));
            all.push(self.maintenance(Some(Target {
                id: &host.id,
                name: host.id.as_str(),
                address: &host.address,
            })));
        }
        all
    }

    fn change(
        &self,
        verdict: &ActionVerdict,
        target: Option<Target<'_>>,
    ) -> Option<SearchCandidate> {
        let verb = verdict.action;
        let subject = DialogSubject::Change(action(verb, target.map(|member| member.id), false)?);
        let by_rules = verdict
            .text
            .clone()
            .filter(|_| verdict.verdict == Level::Refuse);
        let refusal = self.missing(Permission::Act(verb)).or(by_rules);
        let (label, synonyms) = words::change(verb, self.name_of(target), scope(target));
        Some(self.dialog(&label, synonyms, subject, target, refusal))
    }

    fn maintenance(&self, target: Option<Target<'_>>) -> SearchCandidate {
        let subject = DialogSubject::Maintenance(target.map(|member| member.id.clone()));
        let refusal = self.missing(Permission::Maintain);
        let (label, synonyms) = words::maintenance(self.name_of(target));
        self.dialog(&label, synonyms, subject, target, refusal)
    }

    /// Only its preview knows the steps of a plan, so the dialog has the other refusals.
    fn plan(&self, goal: Goal, target: Option<Target<'_>>) -> SearchCandidate {
        let least = match goal {
            Goal::Replace { .. } | Goal::Evacuate { .. } => Verb::Remove,
            _ => Verb::Transfer,
        };
        let refusal = self.missing(Permission::Act(least));
        let refusal = refusal.or_else(|| self.view.read_only.then(text::read_only));
        let (label, synonyms) = words::plan(&goal, self.name_of(target), scope(target));
        self.dialog(&label, synonyms, DialogSubject::Plan(goal), target, refusal)
    }

    fn dialog(
        &self,
        label: &str,
        synonyms: &str,
        subject: DialogSubject,
        target: Option<Target<'_>>,
        refusal: Option<String>,
    ) -> SearchCandidate {
        let name = self.view.name.as_str();
        // The label of an action on a member does not name the cluster.
        let (category, place, address) = match target {
            Some(target) => (Category::MemberAction, name, target.address),
            None => (Category::ClusterAction, "", ""),
        };
        let destination = match refusal {
            Some(_) => PaletteDestination::Refused,
            None => PaletteDestination::Dialog(name.to_owned(), subject),
        };
        let keywords = format!("{synonyms} {place} {address}");
        let detail = words::detail(&[place, refusal.as_deref().unwrap_or_default()]);
        SearchCandidate::new(category, label, &keywords, destination).with_detail(detail)
    }

    fn missing(&self, needed: Permission) -> Option<String> {
        let cluster = (&self.view.name, self.view.tags.as_slice());
        permission::missing(self.grants, needed, Some(cluster))
    }

    fn name_of<'a>(&'a self, target: Option<Target<'a>>) -> &'a str {
        target.map_or(self.view.name.as_str(), |member| member.name)
    }
}

/// The member or host that an action is about.
#[derive(Clone, Copy)]
struct Target<'a> {
    id: &'a MemberId,
    name: &'a str,
    address: &'a str,
}

const fn scope(target: Option<Target<'_>>) -> ActionScope {
    match target {
        Some(_) => ActionScope::Member,
        None => ActionScope::Cluster,
    }
}
