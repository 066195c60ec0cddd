//! The list of hosts as HTML.

use quorate_model::{
    HostOutageCause, HostSummary, Issue, IssueCode, NextStep, Severity, Statement,
};

use super::*;
use crate::{
    live::Topic,
    rendered::{assert_contains, at, html},
};

const REPLACE: &str = "quorate ctl replace --host db-1";

fn row(name: &str, answer: HostAnswer) -> HostRow {
    let statement = Statement::new(
        "It is down. blue has no spare voter.",
        vec![NextStep::command("Replace it.", REPLACE.to_owned())],
    );
    let issue = Issue::new(
        IssueCode::HostDown,
        None,
        at(0),
        Severity::Warning,
        statement,
    );
    HostRow {
        summary: HostSummary {
            name: name.to_owned(),
            aliases: Vec::new(),
            zone: None,
            members: vec![HostedMember {
                cluster: "blue".into(),
                id: "n1".into(),
                name: "n1".to_owned(),
                role: Some(Role::Voter),
            }],
            may_stop: answer == HostAnswer::Yes,
            reason: None,
            maintenance: None,
            issue: matches!(answer, HostAnswer::Outage(_)).then_some(issue),
        },
        answer,
        note: String::new(),
        verdicts: Vec::new(),
        is_pod: false,
        maintenance_refusal: None,
        reboot: Ok(String::new()),
        replace: Ok(REPLACE.to_owned()),
        plans: Default::default(),
    }
}

fn dead(name: &str) -> HostRow {
    row(name, HostAnswer::Outage(HostOutageCause::Down))
}

fn list_of(rows: Vec<HostRow>, matching: usize) -> String {
    html(|| {
        list::table(
            memo(move || rows.clone()),
            memo(String::new),
            memo(move || matching),
        )
    })
}

#[test]
fn two_dead_hosts_have_one_banner() {
    let html = list_of(
        vec![
            dead("db-1"),
            dead("<db-2>"),
            row("db-3", HostAnswer::NotNow),
        ],
        900,
    );
    assert_eq!(html.matches("banner-text").count(), 1);
    assert_eq!(html.matches("button-primary").count(), 1);
    assert_contains(
        &html,
        &[
            "Replace host",
            "/q/hosts/db-1?job=replace",
            "&lt;db-2&gt;",
            "Reboot when safe",
            "first 3 of 900 hosts",
        ],
    );
}

#[test]
fn open_plan_is_the_main_button() {
    let mut host = dead("db-1");
    host.plans.insert("blue".into(), "019b".to_owned());
    let html = list_of(vec![host], 1);
    assert!(
        html.contains("/q/plans/019b") && !html.contains("Replace host"),
        "{html}"
    );
}

#[test]
fn impossible_job_has_its_reason_and_no_link() {
    let host = HostRow {
        is_pod: true,
        replace: Err("blue has no quorum.".to_owned()),
        ..dead("bao-1")
    };
    let html = list_of(vec![host], 1);
    assert_contains(&html, &["aria-disabled", "blue has no quorum.", "Restart"]);
    assert!(!html.contains("job=replace"), "{html}");
}

#[test]
fn filter_in_the_url_reaches_the_stream() {
    let topic = Topic::of_path("/hosts").filtered_by("a=b&q=eu+%26page%3D");
    assert_eq!(topic.query(), "page=hosts&filter=eu%20%26page%3D");
}
