//! What the palette finds, and in which order.

use quorate_model::{AccessRole, Action, Goal, MemberId};

use super::*;
use crate::{components::DialogSubject, palette_entry::PaletteEntry, sample, theme::Theme};

fn cluster(name: &str) -> ClusterView {
    ClusterView {
        name: ClusterName::from(name),
        ..sample::view()
    }
}

fn found_by(role: AccessRole, text: &str) -> Vec<PaletteEntry> {
    let grants = [Grant::everywhere(role)];
    matches(&SearchQuery::new(text, None), &grants, &[sample::view()]).entries
}

fn first(text: &str) -> PaletteEntry {
    found_by(AccessRole::Admin, text).remove(0)
}

fn labels(entries: &[PaletteEntry]) -> Vec<&str> {
    entries.iter().map(|entry| entry.label.as_str()).collect()
}

#[test]
fn best_match_comes_first() {
    let cases = [
        ("VAULT-EU", "vault-eu"),
        ("prod", "vault-eu"),
        ("bao-us1-a", "bao-us1-a"),
        ("us1-b", "bao-us1-b"),
        ("bao-eu2-a.example:8200", "bao-eu2-a"),
        ("snap", "Snapshots"),
        ("activity", "Activity"),
        ("ready", "Check the readiness of vault-eu"),
        ("promote bao-us1-a", "Promote bao-us1-a"),
        ("eu1-b maint", "Start maintenance of bao-eu1-b"),
        ("take a snapshot of vault", "Take a snapshot of vault-eu"),
        ("backup vault", "Take a snapshot of vault-eu"),
        ("restart all members", "Restart all members of vault-eu"),
    ];
    for (text, label) in cases {
        assert_eq!(first(text).label, label, "{text}");
    }
}

#[test]
fn whole_word_beats_beginning_beats_part_beats_middle() {
    let texts = ["the eu one", "europe", "vault-eu", "museum", "asia"];
    assert_eq!(texts.map(|text| quality("eu", text)), [4, 3, 2, 1, 0]);
}

#[test]
fn every_word_must_match() {
    assert_eq!(found_by(AccessRole::Admin, "promote nobody"), []);
}

#[test]
fn entries_lead_to_pages_and_dialogs() {
    let dialog = |subject| PaletteDestination::Dialog("vault-eu".to_owned(), subject);
    let member = MemberId::from("bao-us1-a");
    let page = PaletteDestination::Page("/clusters/vault-eu?member=bao-us1-a".to_owned());
    let maintenance = dialog(DialogSubject::Maintenance(Some(member.clone())));
    let cases = [
        ("bao-us1-a", page),
        ("maintenance bao-us1-a", maintenance),
        (
            "promote bao-us1-a",
            dialog(DialogSubject::Change(Action::Promote { member })),
        ),
        ("upgrade", dialog(DialogSubject::Plan(Goal::restart(None)))),
        ("dark", PaletteDestination::Theme(Theme::Dark)),
    ];
    for (text, destination) in cases {
        assert_eq!(first(text).destination, destination, "{text}");
    }
}

#[test]
fn refused_action_is_listed_last_with_its_reason() {
    let mut view = sample::view();
    view.members.reverse();
    let grants = [Grant::everywhere(AccessRole::Admin)];
    let found = matches(&SearchQuery::new("promote", None), &grants, &[view]).entries;
    assert_eq!(labels(&found), ["Promote bao-us1-a", "Promote bao-us1-b"]);
    assert_eq!(found[1].destination, PaletteDestination::Refused);
    assert!(found[1].detail.contains("The limit is 100."), "{found:?}");
}

#[test]
fn missing_role_is_named() {
    let cases = [
        (AccessRole::Viewer, "take snapshot", "operator or admin"),
        (
            AccessRole::Viewer,
            "maintenance",
            "maintainer, operator or admin",
        ),
        (AccessRole::Viewer, "rolling", "operator or admin"),
        (AccessRole::Operator, "replace bao-eu2-b", "role admin"),
    ];
    for (role, text, needed) in cases {
        let entry = found_by(role, text).remove(0);
        assert_eq!(entry.destination, PaletteDestination::Refused, "{text}");
        assert!(entry.detail.contains(needed), "{entry:?}");
    }
}

#[test]
fn pages_without_permission_are_absent() {
    for page in ["Audit", "People", "Tokens"] {
        assert_eq!(first(page).label, page);
        assert_eq!(found_by(AccessRole::Operator, page), [], "{page}");
    }
}

#[test]
fn empty_text_suggests_by_place() {
    let grants = [Grant::everywhere(AccessRole::Admin)];
    let views = [cluster("one"), cluster("two")];
    let elsewhere = matches(&SearchQuery::new(" ", None), &grants, &views).entries;
    assert!(labels(&elsewhere).starts_with(&["Fleet"]));
    assert!(labels(&elsewhere).ends_with(&["one", "two"]));
    let here = matches(&SearchQuery::new("", Some("two/g-7")), &grants, &views).entries;
    assert!(labels(&here).contains(&"Take a snapshot of two"));
    assert!(!labels(&here).iter().any(|label| label.ends_with(" one")));
}

#[test]
fn named_cluster_beats_current_one_which_wins_ties() {
    let rank = |text: &str, name: &str, keywords: &str| {
        SearchQuery::new(text, Some("here")).rank_cluster(&ClusterName::from(name), keywords)
    };
    assert!(rank("snapshot", "here", "") > rank("snapshot", "other", ""));
    assert!(rank("snapshot other", "other", "") > rank("snapshot other", "here", ""));
    assert!(rank("stop n4", "other", "n3 n4") > rank("stop n4", "here", "n40"));
}

#[test]
fn results_are_bounded_and_say_so() {
    let grants = [Grant::everywhere(AccessRole::Viewer)];
    let views: Vec<_> = (0..MOST_CLUSTERS)
        .map(|at| cluster(&format!("vault-{at}")))
        .collect();
    let all = matches(&SearchQuery::new("prod", None), &grants, &views);
    assert_eq!((all.entries.len(), all.has_more), (MOST_ENTRIES, true));
    let fewer = matches(&SearchQuery::new("prod", None), &grants, &views[1..]);
    assert_eq!((fewer.entries.len(), fewer.has_more), (MOST_ENTRIES, false));
}

#[test]
fn recovery_leads_to_its_page() {
    let page = PaletteDestination::ServerPage("/clusters/vault-eu/recovery".to_owned());
    for text in ["recover", "recovery vault", "restore"] {
        let found = found_by(AccessRole::Viewer, text);
        assert_eq!(labels(&found), ["Recover vault-eu"], "{text}");
        assert_eq!(found[0].destination, page);
    }
}
