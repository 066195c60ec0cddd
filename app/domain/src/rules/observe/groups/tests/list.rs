//! The list of groups: search, order, pages and the age of a row.

use super::*;
use crate::groups::PollCoverage;

#[test]
fn group_list_is_searched_filtered_and_paged() {
    let mut table = table(25);
    let other = Line {
        leader: None,
        claims: false,
        part: Part::Follower,
        ..leads()
    };
    table.hear("a", "1", at(2), changed("g00013", other));
    table.settle(PollCoverage::Partial, at(2));
    let mut names = Vec::new();
    let mut after = None;
    loop {
        let (rows, next) = table.page(None, None, after.as_deref(), 10, at(2));
        names.extend(rows.into_iter().map(|row| row.group));
        match next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    assert_eq!(names.len(), 25);
    assert!(names.is_sorted());
    let of = |class, q| table.page(class, q, None, 100, at(2)).0.len();
    assert_eq!(of(Some(Class::NoLeader), None), 1);
    assert_eq!(of(None, Some("G0001")), 10);
    assert_eq!(of(Some(Class::Ok), Some("g0001")), 9);
    assert_eq!(of(None, Some("nowhere")), 0);
}

#[test]
fn group_list_has_natural_order_across_pages() {
    let mut table = GroupTable::new(1_000);
    let names = ["group-10", "group-2", "default", "group-1", "group-20"];
    for name in names {
        table.hear("a", "1", at(1), changed(name, leads()));
    }
    table.settle(PollCoverage::Full, at(1));
    let page = |table: &GroupTable, after: Option<&str>, most| {
        let (rows, next) = table.page(None, None, after, most, at(2));
        let names: Vec<String> = rows.into_iter().map(|row| row.group).collect();
        (names.join(" "), next)
    };
    let (first, next) = page(&table, None, 3);
    assert_eq!(first, "default group-1 group-2");
    let gone = News {
        gone: vec!["group-2".to_owned()],
        ..News::default()
    };
    table.hear("a", "1", at(2), gone);
    table.settle(PollCoverage::Partial, at(2));
    assert_eq!(page(&table, next.as_deref(), 3).0, "group-10 group-20");
    assert_eq!(page(&table, None, 9).0, "default group-1 group-10 group-20");
    let named: Vec<&str> = table.some(Class::Unknown).collect();
    assert_eq!(named, ["default", "group-1", "group-10", "group-20"]);
}

#[test]
fn row_age_is_that_of_oldest_report() {
    let mut table = table(1);
    let age = |table: &GroupTable| table.page(None, None, None, 1, at(20)).0[0].age_ms;
    table.hear("a", "1", at(19), News::default());
    table.hear("b", "1", at(18), News::default());
    table.miss("c", "1", at(19), Answer::Silent("refused".to_owned()));
    table.settle(PollCoverage::Partial, at(19));
    assert_eq!(age(&table), Some(2_000), "a silent host does not count");
    for (host, second) in [("a", 19), ("b", 19)] {
        table.miss(host, "1", at(second), Answer::Silent("refused".to_owned()));
    }
    table.settle(PollCoverage::Partial, at(19));
    assert_eq!(
        age(&table),
        Some(1_000),
        "from memory: when it was last reported"
    );
}
