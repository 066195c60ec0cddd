//! The banner and the severity of a cluster in any condition, with any work in progress.

use proptest::prelude::*;
use quorate_model::{
    Action, ClusterView, Goal, MemberState, OpenPlan, PictureMember, PlanState, Severity, Verdict,
};

use super::{World, configuration, name, world};
use crate::rules::{
    job::LikelyJob,
    urgency::{Banner, cluster_severity, notices},
    view::render,
};
use crate::text::headline;

/// All work is about the last node.
#[derive(Clone, Debug)]
struct StagedWork {
    /// Its state, and whether it is a recovery.
    plan: Option<(PlanState, bool)>,
    has_change: bool,
    has_maintenance: bool,
}

fn work() -> impl Strategy<Value = StagedWork> {
    let state = prop_oneof![Just(PlanState::Running), Just(PlanState::Paused)];
    let plan = prop::option::weighted(0.4, (state, prop::bool::weighted(0.3)));
    let flag = || prop::bool::weighted(0.3);
    (plan, flag(), flag()).prop_map(|(plan, has_change, has_maintenance)| StagedWork {
        plan,
        has_change,
        has_maintenance,
    })
}

/// The view, and the action of its running change.
fn staged(world: &World, work: &StagedWork) -> (ClusterView, Option<Action>) {
    let last = name(world.nodes.len() - 1);
    let mut cluster = world.test_cluster();
    cluster.work.plan = work.plan.map(|(state, is_recovery)| OpenPlan {
        id: "019c".to_owned(),
        title: format!("Replace {last}"),
        state,
        waiting_for: None,
        step: 1,
        steps: 4,
        leaving: vec![last.as_str().into()],
        affected: Vec::new(),
        adds_to: None,
        changes_voters: true,
        is_recovery,
        moves_leadership: false,
        has_started: true,
    });
    if work.has_change {
        cluster = cluster.running();
    }
    if work.has_maintenance {
        cluster = cluster.in_maintenance(&last);
    }
    let cluster = cluster.poll();
    let view = render(&cluster.state(), cluster.at.plus_ms(world.viewed_after_ms));
    let member = last.as_str().into();
    (view, work.has_change.then_some(Action::Remove { member }))
}

proptest! {
    #![proptest_config(configuration())]

    #[test]
    fn banner_has_the_most_urgent_subject(world in world(), work in work()) {
        let (view, running) = staged(&world, &work);
        let shown = notices(&view, running.as_ref(), work.has_maintenance);
        let has_work = work.plan.is_some() || work.has_change;
        let worst = shown.issues.iter().map(|issue| issue.severity).max();
        match shown.banner {
            Some(Banner::Issue) => {
                prop_assert_eq!(Some(shown.issues[0].severity), worst);
                prop_assert!(!shown.issues[0].muted);
                let is_alone = !has_work && !work.has_maintenance;
                prop_assert!(is_alone || worst == Some(Severity::Critical));
            }
            Some(Banner::Work) => prop_assert!(has_work),
            Some(Banner::Maintenance) => prop_assert!(work.has_maintenance && !has_work),
            Some(Banner::Proposal) => prop_assert!(view.policy.is_some()),
            None => {
                prop_assert_eq!(&shown.job, &None);
                prop_assert!(!has_work && !work.has_maintenance);
                prop_assert!(worst <= Some(Severity::Info));
            }
        }
        // Only a running plan that repairs it takes the banner from a critical issue, or hides one.
        if work.plan != Some((PlanState::Running, true)) {
            for critical in view.issues.iter().filter(|issue| issue.severity == Severity::Critical) {
                let is_repaired = view.plan.iter().any(|plan| plan.state.is_active() && plan.leaving.first() == critical.member.as_ref());
                if is_repaired && view.quorum.holds() {
                    continue;
                }
                prop_assert!(shown.issues.iter().any(|issue| issue.text == critical.text));
                prop_assert_eq!(shown.banner, Some(Banner::Issue));
            }
        }
    }

    #[test]
    fn headline_has_two_short_sentences(world in world(), work in work()) {
        let (view, _) = staged(&world, &work);
        let members: Vec<_> = view.members.iter().map(PictureMember::of).collect();
        for issue in &view.issues {
            let shown = headline(issue, &view.quorum, &members);
            prop_assert!(!shown.fact.is_empty());
            for sentence in [&shown.fact, &shown.consequence].into_iter().filter(|text| !text.is_empty()) {
                prop_assert!(!sentence.contains(". ") && sentence.split(' ').count() <= 25, "{sentence}");
                prop_assert!(!view.sentence.contains(sentence) && !shown.causes.contains(sentence), "{sentence}");
            }
        }
    }

    /// A backend's own error can be any text.
    #[test]
    fn headline_loses_no_word_of_any_text(world in world(), work in work(), text in "([a-zé]{1,30}[.:!?]? ){1,12}") {
        let (view, _) = staged(&world, &work);
        for mut issue in view.issues {
            issue.text.clone_from(&text);
            let shown = headline(&issue, &view.quorum, &[]);
            let banner = format!("{} {}", shown.fact, shown.consequence);
            prop_assert!(banner.matches(['.', '!', '?']).count() <= 2, "{banner}");
            for word in text.split(|letter: char| !letter.is_alphabetic()) {
                prop_assert!(banner.contains(word) || shown.causes.contains(word));
            }
        }
    }

    #[test]
    fn recovery_is_not_offered_before_a_start(world in world(), work in work()) {
        let (view, running) = staged(&world, &work);
        let job = notices(&view, running.as_ref(), work.has_maintenance).job;
        let with_data = view.members.iter().filter(|member| member.votes() && member.state != MemberState::NotStarted);
        let is_recovery = matches!(job, Some(LikelyJob::Plan(Goal::Recover { .. })));
        prop_assert!(!is_recovery || with_data.map(|_| 1).sum::<u32>() < view.quorum.majority);
    }

    #[test]
    fn no_warning_advises_the_running_change(world in world(), work in work()) {
        let (view, running) = staged(&world, &work);
        let shown = notices(&view, running.as_ref(), work.has_maintenance);
        let warnings = shown.issues.iter().filter(|issue| issue.severity < Severity::Critical);
        for step in warnings.flat_map(|issue| &issue.next_steps) {
            prop_assert!(running.is_none() || step.action != running);
        }
    }

    #[test]
    fn cluster_is_never_calmer_than_its_quorum(world in world(), work in work()) {
        let (view, _) = staged(&world, &work);
        let severity = cluster_severity(view.verdict, &view.quorum, &view.issues);
        if view.verdict == Verdict::NoQuorum {
            prop_assert_eq!(severity, Some(Severity::Critical));
        }
        if view.verdict != Verdict::Unknown && view.quorum.tolerates < Some(1) {
            prop_assert!(severity >= Some(Severity::Warning));
        }
    }
}
