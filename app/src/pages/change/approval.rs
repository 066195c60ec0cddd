//! The approvals of a change, and plain forms to approve or deny that work without scripts. The
//! server checks the permission again.

use leptos::prelude::*;
use quorate_domain::permission;
use quorate_model::{Approval, Approvals, Change, ChangeState, ClusterName, Permission, Verb};

use crate::{
    base::{path, segment},
    components::{panel::Panel, timestamp::moment_utc},
    session::{UserSession, use_session},
    words::approval as words,
};

/// `None` for a change without approvals. `problem` is the error code of a rejected approval or
/// denial.
pub fn panel(change: &Change, problem: Option<&str>) -> AnyView {
    let Some(approvals) = &change.approvals else {
        return ().into_any();
    };
    let facts = facts(approvals, change.state == ChangeState::AwaitingApproval);
    let problem = problem.map(rejection);
    let forms = use_session().map(|session| forms(change, approvals, &session));
    view! {
        <Panel id="approval" title=words::TITLE>
            {facts}
            <div class="panel-body">{problem} {forms}</div>
        </Panel>
    }
    .into_any()
}

/// Lets the requester or an administrator end the wait for a new member, which may take an hour.
pub fn stop_waiting(change: &Change, problem: Option<&str>) -> Option<AnyView> {
    let session = use_session()?;
    let tags = super::cluster_tags();
    let may_cancel = change.requested_by.subject == session.subject
        || session.allows_on(Permission::Administer, &change.cluster, &tags);
    let waits = change.state == ChangeState::Running && change.action.verb() == Verb::AddLearner;
    let problem = problem
        .filter(|_| change.approvals.is_none())
        .map(rejection);
    (waits && may_cancel).then(|| {
        let fields = view! {
            {problem}
            <p class="field-hint">{words::STOP_WAITING_MEANS}</p>
            <p><button class="button" type="submit" name="decision" value="cancel">{words::STOP_WAITING}</button></p>
        };
        decision_form(change, fields.into_any())
    })
}

fn rejection(code: &str) -> AnyView {
    view! { <p class="field-error" role="alert">{words::problem(code)}</p> }.into_any()
}

/// Who has approved or denied a change or a plan.
pub fn facts(approvals: &Approvals, is_waiting: bool) -> AnyView {
    let given: Vec<_> = approvals.given.iter().map(approval_line).collect();
    let given = if given.is_empty() {
        words::NOBODY_YET.into_any()
    } else {
        given.into_any()
    };
    let denied = approvals.denied.as_ref().map(|denied| {
        view! { <div><dt>{words::DENIED_BY}</dt><dd>{approval_line(denied)}</dd></div> }
    });
    // After the decision the deadline no longer matters.
    let until = is_waiting.then(|| {
        view! { <div><dt>{words::UNTIL}</dt><dd>{moment_utc(approvals.until)}</dd></div> }
    });
    view! {
        <dl class="facts">
            <div>
                <dt>{words::BY}</dt>
                <dd class="stacked">
                    <p>{words::so_far(approvals.given.len(), approvals.needed)}</p>
                    {given}
                </dd>
            </div>
            {denied}
            {until}
            <div><dt>{words::BOUND_TO}</dt><dd><code>{approvals.digest.clone()}</code></dd></div>
        </dl>
    }
    .into_any()
}

fn approval_line(given: &Approval) -> AnyView {
    view! {
        <p>
            <strong>{given.by.name.clone()}</strong>
            " "
            <span class="under">{words::word(given.at, &given.reason)}</span>
        </p>
    }
    .into_any()
}

fn forms(change: &Change, approvals: &Approvals, session: &UserSession) -> AnyView {
    let waits = change.state == ChangeState::AwaitingApproval;
    if !waits && change.state != ChangeState::Queued {
        return ().into_any();
    }
    let tags = super::cluster_tags();
    let own = change.requested_by.subject == session.subject;
    let form = |fields| decision_form(change, fields);
    let decide = waits
        .then(|| decision(approvals, &change.cluster, own, session).map_or_else(|why| why, form));
    let may_cancel = own || session.allows_on(Permission::Administer, &change.cluster, &tags);
    view! { {decide} {may_cancel.then(|| cancel(change))} }.into_any()
}

/// The fields to approve or deny.
///
/// # Errors
/// The disabled buttons, with the reason.
pub fn decision(
    approvals: &Approvals,
    cluster: &ClusterName,
    is_own: bool,
    session: &UserSession,
) -> Result<AnyView, AnyView> {
    if is_own {
        return Err(disabled(words::OWN));
    }
    let tags = super::cluster_tags();
    let scope = Some((cluster, tags.as_slice()));
    match permission::missing(&session.grants, Permission::Approve, scope) {
        Some(why) => Err(disabled(&why)),
        None => Ok(decide(approvals, session)),
    }
}

fn disabled(why: &str) -> AnyView {
    view! {
        <p class="hint" id="approval-why">{why.to_owned()}</p>
        <p>
            <button type="button" class="button" aria-disabled="true" aria-describedby="approval-why">
                {words::APPROVE}
            </button>
            " "
            <button type="button" class="button" aria-disabled="true" aria-describedby="approval-why">
                {words::DENY}
            </button>
        </p>
    }
    .into_any()
}

fn decide(approvals: &Approvals, session: &UserSession) -> AnyView {
    let subject = &session.subject;
    let has_approved = approvals
        .given
        .iter()
        .any(|approval| approval.by.subject == *subject);
    let approve = (!has_approved).then(|| {
        view! {
            <button class="button button-primary" type="submit" name="decision" value="approve">
                {words::APPROVE}
            </button>
        }
    });
    let hint = if has_approved {
        words::SPOKEN
    } else {
        words::MEANS
    };
    view! {
        <p class="field-hint">{hint}</p>
        <label class="field">
            <span class="field-label">{words::REASON}</span>
            <input class="input" name="reason" maxlength="500" autocomplete="off"/>
        </label>
        <p>
            {approve}
            " "
            <button class="button" type="submit" name="decision" value="deny">{words::DENY}</button>
        </p>
    }
    .into_any()
}

fn cancel(change: &Change) -> AnyView {
    let fields = view! {
        <label class="field">
            <span class="field-label">{words::CANCEL_REASON}</span>
            <input class="input" name="reason" maxlength="500" autocomplete="off"/>
        </label>
        <button class="button" type="submit" name="decision" value="cancel">{words::CANCEL}</button>
    };
    decision_form(change, fields.into_any())
}

/// The server requires the digest with every decision. It is empty for a change without approvals.
fn decision_form(change: &Change, fields: AnyView) -> AnyView {
    let action = path(&format!("/changes/{}/decision", segment(&change.id.0)));
    let digest = change
        .approvals
        .as_ref()
        .map(|approvals| approvals.digest.clone());
    view! {
        <form class="stacked-form" method="post" action=action>
            <input type="hidden" name="digest" value=digest.unwrap_or_default()/>
            {fields}
        </form>
    }
    .into_any()
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use leptos::prelude::provide_context;
    use quorate_model::{AccessRole, AuthMethod, Grant};

    use super::*;
    use crate::rendered::{at, change, html, person};

    fn waiting() -> Change {
        let mut waiting = change(ChangeState::AwaitingApproval);
        let mut dana = person("dana");
        dana.subject = "a-2".to_owned();
        waiting.approvals = Some(Approvals {
            requested_at: waiting.created_at,
            needed: 2,
            until: at(3_600),
            digest: "ab12".to_owned(),
            seq: Some(40),
            given: vec![Approval {
                by: dana,
                at: at(60),
                reason: "<b>seen</b>".to_owned(),
                seq: 41,
            }],
            denied: None,
        });
        waiting
    }

    fn page(change: &Change, subject: &str, access_role: AccessRole) -> String {
        let session = UserSession {
            subject: subject.to_owned(),
            name: "somebody".to_owned(),
            means: AuthMethod::Password,
            grants: vec![Grant::everywhere(access_role)],
            groups: Vec::new(),
            block: None,
            read_only: false,
        };
        html(|| {
            provide_context(Some(session));
            panel(change, None)
        })
    }

    #[test]
    fn approval_form_or_reason_depends_on_permission() {
        let approver = page(&waiting(), "a-3", AccessRole::Approver);
        for expected in [
            "/q/changes/0193-a/decision",
            "value=\"approve\"",
            "value=\"deny\"",
            "ab12",
            "1 of 2",
            "&lt;b&gt;seen",
        ] {
            assert!(approver.contains(expected), "{expected}: {approver}");
        }
        assert!(!approver.contains("value=\"cancel\""));
        let own = page(&waiting(), "a-1", AccessRole::Approver);
        assert!(own.contains(words::OWN) && own.contains("value=\"cancel\""));
        assert!(!own.contains("value=\"approve\""));
        let has_approved = page(&waiting(), "a-2", AccessRole::Approver);
        assert!(
            has_approved.contains(words::SPOKEN) && !has_approved.contains("value=\"approve\"")
        );
        let viewer = page(&waiting(), "a-4", AccessRole::Viewer);
        assert!(viewer.contains("approver") && viewer.contains("aria-disabled=\"true\""));
        assert!(!viewer.contains("<form"));
    }

    #[test]
    fn finished_approval_has_no_forms() {
        let mut over = waiting();
        over.state = ChangeState::Expired;
        let html = page(&over, "a-3", AccessRole::Approver);
        assert!(html.contains("1 of 2") && !html.contains("<form"));
        let until = format!("<dt>{}</dt>", words::UNTIL);
        assert!(!html.contains(&until), "{html}");
        assert!(page(&waiting(), "a-3", AccessRole::Approver).contains(&until));
    }
}
