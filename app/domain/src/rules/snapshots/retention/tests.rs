use super::*;

const HOUR_MS: u64 = 3_600_000;

/// A snapshot every six hours for 100 days; the IDs count from the oldest.
fn history() -> Vec<(String, Timestamp)> {
    let start = Timestamp::parse("2026-08-01T00:00:00Z").unwrap_or_default();
    let all = (0..400_u64).map(|number| {
        let at = start.plus_ms(number * 6 * HOUR_MS);
        (format!("{number:03}"), at)
    });
    all.collect()
}

/// `edit` gets each snapshot with its number.
fn kept_after(
    rules: &[(&str, KeepRule)],
    edit: impl Fn(usize, &mut PastSnapshot<'_>),
) -> Vec<String> {
    let history = history();
    let all = history.iter().enumerate().map(|(number, (id, at))| {
        let mut snapshot = PastSnapshot {
            id,
            at: *at,
            bytes: Some(100),
            is_stored: true,
            ..PastSnapshot::default()
        };
        edit(number, &mut snapshot);
        snapshot
    });
    let all: Vec<_> = all.collect();
    let gone = expired(&all, rules, u64::MAX, Timestamp::from_unix_ms(i64::MAX));
    let staying = all.iter().filter(|snapshot| !gone.contains(&snapshot.id));
    staying.map(|snapshot| snapshot.id.to_owned()).collect()
}

fn kept(rules: &[KeepRule], small: &[&str]) -> Vec<String> {
    let rules: Vec<_> = rules.iter().map(|rule| ("any", *rule)).collect();
    kept_after(&rules, |_, snapshot| {
        if small.contains(&snapshot.id) {
            snapshot.bytes = Some(1);
        }
    })
}

#[test]
fn keeps_newest_of_each_period() {
    let rule = KeepRule {
        last: 4,
        daily: 7,
        weekly: 4,
        monthly: 12,
    };
    let kept = kept(&[rule], &[]);
    let months = ["123", "243", "367"];
    let weeks = ["315", "343", "371"];
    let days = ["375", "379", "383", "387", "391", "395"];
    let last = ["396", "397", "398", "399"];
    let mut expected = [&months[..], &weeks, &days, &last].concat();
    expected.sort_unstable();
    assert_eq!(kept, expected);
}

#[test]
fn never_deletes_newest_good_snapshot() {
    let rule = KeepRule {
        last: 1,
        ..KeepRule::default()
    };
    assert_eq!(kept(&[rule], &["399", "398"]), ["397", "399"]);
    assert_eq!(kept(&[KeepRule::default()], &[]), ["399"]);
    assert_eq!(kept(&[], &[]).len(), 400, "without a rule");
}

#[test]
fn rules_of_several_schedules_add_up() {
    let last = KeepRule {
        last: 3,
        ..KeepRule::default()
    };
    let monthly = KeepRule {
        monthly: 2,
        ..KeepRule::default()
    };
    let kept = kept(&[last, monthly], &[]);
    assert_eq!(kept, ["367", "397", "398", "399"]);
}

#[test]
fn periods_are_kept_when_cluster_grows_or_shrinks() {
    let rule = KeepRule {
        monthly: 12,
        ..KeepRule::default()
    };
    let shrunk = kept_after(&[("any", rule)], |number, snapshot| {
        snapshot.bytes = Some(if number < 300 { 100 } else { 10 });
    });
    assert_eq!(shrunk, ["123", "243", "299", "367", "399"]);
    let grown = kept_after(&[("any", rule)], |number, snapshot| {
        snapshot.bytes = Some(if number < 150 { 100 } else { 1_000 });
    });
    assert_eq!(grown, ["123", "243", "367", "399"]);
}

#[test]
fn days_before_a_loss_of_data_are_kept() {
    let rule = KeepRule {
        daily: 2,
        ..KeepRule::default()
    };
    let kept = kept_after(&[("any", rule)], |number, snapshot| {
        snapshot.bytes = Some(if number < 300 { 100 } else { 1 });
    });
    assert_eq!(kept, ["295", "299", "395", "399"]);
}

#[test]
fn last_counts_the_snapshots_of_its_own_schedule() {
    let rule = KeepRule {
        last: 2,
        ..KeepRule::default()
    };
    let kept = kept_after(&[("rare", rule), ("often", rule)], |number, snapshot| {
        snapshot.schedule = Some(if number % 100 == 0 { "rare" } else { "often" });
    });
    assert_eq!(kept, ["200", "300", "398", "399"]);
}

#[test]
fn last_keeps_the_newest_that_fit() {
    let kept = |last, max_bytes, sizes: &[u64]| {
        let ids = ["e", "d", "c", "b", "a"].into_iter().zip(sizes);
        let all = ids.map(|(id, bytes)| PastSnapshot {
            id,
            bytes: Some(*bytes),
            is_stored: true,
            ..PastSnapshot::default()
        });
        let rules = [(
            "",
            KeepRule {
                last,
                ..KeepRule::default()
            },
        )];
        let all: Vec<_> = all.collect();
        sizes.len() - expired(&all, &rules, max_bytes, Timestamp::default()).len()
    };
    assert_eq!(kept(3, 100, &[1, 1, 1, 1, 1]), 3);
    assert_eq!(kept(9, 100, &[60, 40, 1]), 2);
    assert_eq!(kept(9, 100, &[60, 41, 1]), 1, "no older one instead");
    assert_eq!(kept(9, 100, &[500, 1]), 1);
    assert_eq!(kept(1, u64::MAX, &[u64::MAX, u64::MAX]), 1);
    assert_eq!(kept(5, 5, &[]), 0);
}

#[test]
fn earlier_history_stays_until_it_is_released() {
    let rule = KeepRule {
        last: 2,
        ..KeepRule::default()
    };
    let kept = |is_released| {
        kept_after(&[("any", rule)], |number, snapshot| {
            if number < 100 {
                (snapshot.history, snapshot.index) = ("lost", Some(9_000));
                snapshot.is_released = is_released;
            }
        })
    };
    assert_eq!(kept(false), ["098", "099", "398", "399"]);
    assert_eq!(kept(true), ["398", "399"]);
}

#[test]
fn request_in_new_history_deletes_no_scheduled_snapshot() {
    let kept = |has_request: bool| {
        let mut kept = kept_after(&[("any", KeepRule::default())], |number, snapshot| {
            snapshot.schedule = Some("any");
            match number {
                0..380 => (snapshot.history, snapshot.is_released) = ("released", true),
                381.. => snapshot.bytes = Some(1),
                380 => {}
            }
            if number == 399 && has_request {
                (snapshot.history, snapshot.schedule) = ("rebuilt", None);
            }
        });
        kept.retain(|id| id.as_str() < "398");
        kept
    };
    assert_eq!(kept(false), ["380"]);
    assert_eq!(kept(true), ["380"]);
}
