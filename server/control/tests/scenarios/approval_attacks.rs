//! Attempts to get around an approval. Each one runs against a change and against a plan, which both promote
//! `n4`.

use quorate_audit_verify::manifest::hex;
use quorate_control::{
    ChangeParameters, ControlError, Decision, Operator, everywhere, step_up::StepUpRules,
};
use quorate_domain::approval::Rule;
use quorate_model::{
    AccessRole, ClusterSelector, Goal, Grant, IssueCode, PlanRequest, Verb,
    audit::{EntryKind, Outcome},
};
use quorate_test_base::{stored::Part, wait};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    approvals::{HOUR_MS, approver, because, fixture, rule, start, token},
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, demote, granted, person, promote, source},
    maintenance,
    notifications::Receiver,
    plan_interruptions::change_outside,
    plans::sent,
};

macro_rules! on_changes_and_plans {
    ($($attack:ident),* $(,)?) => {$(
        mod $attack {
            #[tokio::test]
            async fn change() {
                Box::pin(super::$attack(super::Kind::Change)).await;
            }

            #[tokio::test]
            async fn plan() {
                Box::pin(super::$attack(super::Kind::Plan)).await;
            }
        }
    )*};
}

on_changes_and_plans!(
    requester_never_counts_and_each_approver_counts_once,
    only_cluster_approvers_decide_and_refusals_are_audited,
    account_created_by_requester_does_not_count,
    denial_is_final_and_needs_reason,
    denial_survives_a_crash_before_its_row,
    concurrent_last_approvals_start_it_once,
    approval_is_valid_only_for_shown_digest,
    token_cannot_approve_where_step_up_applies,
    request_without_enough_approvals_expires,
    request_from_the_future_expires,
    other_members_void_all_approvals,
    approvals_survive_a_restart,
    stricter_rules_void_the_request,
    approval_of_disabled_account_no_longer_counts,
    request_of_disabled_account_never_starts,
    repeated_key_returns_the_first_request,
    one_person_has_a_limited_number_of_requests,
    request_holds_nothing_back,
    only_receivers_of_the_cluster_are_notified,
);

#[derive(Clone, Copy)]
enum Kind {
    Change,
    Plan,
}

/// A change or a plan, as REST shows it.
type Answer = Result<Value, ControlError>;

impl Kind {
    async fn submit(
        self,
        fixture: &Fixture,
        by: &Operator,
        reason: &str,
        key: Option<&str>,
    ) -> Answer {
        let revision = fixture.settled().await.revision.map(|revision| revision.0);
        let control = &fixture.control;
        let reason = reason.to_owned();
        Ok(match self {
            Self::Change => {
                let request = ChangeParameters {
                    revision,
                    reason,
                    idempotency_key: key.map(str::to_owned),
                    ..ChangeParameters::default()
                };
                let change = control
                    .changes
                    .submit(by, CLUSTER, &promote("n4"), &request)
                    .await?;
                json!(change)
            }
            Self::Plan => {
                let goal = Goal::Replace {
                    member: "n3".to_owned(),
                    with: vec!["n4".to_owned()],
                };
                let request = PlanRequest {
                    goal,
                    group: None,
                    revision,
                    digest: None,
                    reason,
                    ticket: None,
                };
                let plan = control
                    .plans
                    .submit_with_key(by, CLUSTER, &request, key)
                    .await?;
                json!(plan)
            }
        })
    }

    const fn table(self) -> &'static str {
        match self {
            Self::Change => "changes",
            Self::Plan => "plans",
        }
    }
}

/// A request that awaits approval.
struct Request {
    kind: Kind,
    fixture: Fixture,
    id: String,
}

impl Request {
    async fn new(kind: Kind, rule: Rule) -> Self {
        Self::by(kind, fixture(rule).await, &person("ada", AccessRole::Admin)).await
    }

    async fn by(kind: Kind, fixture: Fixture, requester: &Operator) -> Self {
        let request = kind
            .submit(&fixture, requester, "capacity", None)
            .await
            .unwrap();
        assert_eq!(request["state"], "awaiting_approval");
        Self {
            kind,
            fixture,
            id: request["id"].as_str().unwrap().to_owned(),
        }
    }

    /// `statements` change the store while Quorate is stopped.
    async fn after_restart(self, rule: Rule, statements: Option<&str>) -> Self {
        let (directory, cluster) = self.fixture.stop().await;
        if let Some(statements) = statements {
            Part::Store.execute(directory.path(), statements).await;
        }
        Self {
            fixture: start(directory, cluster, rule).await,
            ..self
        }
    }

    async fn read(&self) -> Value {
        let control = &self.fixture.control;
        let ada = &self.fixture.ada;
        match self.kind {
            Kind::Change => json!(control.changes.get(ada, &self.id).await.unwrap()),
            Kind::Plan => json!(control.plans.get(ada, &self.id).await.unwrap()),
        }
    }

    async fn approve(&self, by: &Operator) -> Answer {
        self.approve_with(by, &because("looked at it")).await
    }

    async fn approve_with(&self, by: &Operator, decision: &Decision) -> Answer {
        let control = &self.fixture.control;
        Ok(match self.kind {
            Kind::Change => json!(control.changes.approve(by, &self.id, decision).await?),
            Kind::Plan => json!(control.plans.approve(by, &self.id, decision).await?),
        })
    }

    async fn deny(&self, by: &Operator, reason: &str) -> Answer {
        let control = &self.fixture.control;
        let decision = because(reason);
        Ok(match self.kind {
            Kind::Change => json!(control.changes.deny(by, &self.id, &decision).await?),
            Kind::Plan => json!(control.plans.deny(by, &self.id, &decision).await?),
        })
    }

    async fn assert_runs_once(&self, approvals: usize) {
        let fixture = &self.fixture;
        let is_voter = async || fixture.cluster.members().contains(&("n4".to_owned(), true));
        wait::until("n4 is a voter", WAIT_LIMIT, is_voter).await;
        let mut intents = fixture.story().await;
        intents.retain(|entry| entry.kind == EntryKind::Intent && entry.action == "promote");
        assert_eq!(intents.len(), 1);
        assert_eq!(intents[0].approvals.len(), approvals);
    }

    /// It ends with these words in its outcome, and no later vote changes that.
    async fn assert_never_runs(&self, words: &str) {
        let has_ended = |request: &Value| !request["ended_at"].is_null();
        let ended =
            wait::for_value("the request ends", WAIT_LIMIT, || self.read(), has_ended).await;
        assert!(ended["outcome"].to_string().contains(words), "{ended:#}");
        let zoe = approver("zoe");
        for late in [self.approve(&zoe).await, self.deny(&zoe, "no").await] {
            assert_not_waiting(&late);
        }
        assert!(!sent(&self.fixture).contains(&Verb::Promote));
    }

    async fn has_entry(&self, action: &str) -> bool {
        self.fixture
            .entries()
            .await
            .iter()
            .any(|entry| entry.action == action)
    }
}

#[track_caller]
fn assert_refused(answer: Answer, code: &str) {
    assert_eq!(answer.unwrap_err().problem().code, code);
}

#[track_caller]
fn assert_not_waiting(answer: &Answer) {
    let is_refused = matches!(
        answer,
        Err(ControlError::NotWaiting { .. } | ControlError::WrongState { .. })
    );
    assert!(is_refused, "{answer:?}");
}

/// A local account whose owner has signed in with a link from `creator`, or else from the server.
async fn account(
    fixture: &Fixture,
    name: &str,
    role: AccessRole,
    creator: Option<&Operator>,
) -> Operator {
    let control = &fixture.control;
    let machine = control.access.command_line_operator();
    let created = control
        .accounts
        .create(creator.unwrap_or(&machine), name, everywhere(&[role]));
    let (account, link) = created.await.unwrap();
    control
        .sign_in
        .by_link(link, &source("10.0.0.1"))
        .await
        .unwrap();
    let mut operator = person(name, role);
    operator.actor.subject = account.id;
    operator
}

async fn disable(fixture: &Fixture, name: &str) {
    let machine = fixture.control.access.command_line_operator();
    fixture
        .control
        .accounts
        .disable(&machine, name)
        .await
        .unwrap();
}

/// Regression test for flaws of other products: in Vault's control groups one person can satisfy
/// two factors; GitHub lets requesters approve by default.
async fn requester_never_counts_and_each_approver_counts_once(kind: Kind) {
    let both = |name: &str| granted(name, everywhere(&[AccessRole::Admin, AccessRole::Approver]));
    let ada = both("ada");
    let dana = both("dana");
    let request = Request::by(kind, fixture(rule(2)).await, &ada).await;
    let fixture = &request.fixture;
    let elsewhere = Operator {
        source: source("10.0.0.9"),
        ..ada.clone()
    };
    for operator in [&ada, &elsewhere, &token(fixture, &ada, "adas").await] {
        assert_refused(request.approve(operator).await, "own-change");
        assert_refused(request.deny(operator, "no").await, "own-change");
    }
    let danas_token = token(fixture, &dana, "danas").await;
    request.approve(&danas_token).await.unwrap();
    for operator in [&dana, &danas_token] {
        assert_refused(request.approve(operator).await, "already-approved");
    }
    let refusals = fixture.story().await;
    assert_eq!(refusals.len(), 8);
    for entry in refusals {
        assert_eq!(entry.kind, EntryKind::Refusal);
        assert!(json!(entry).to_string().contains(&request.id), "{entry:?}");
    }
    assert!(sent(fixture).is_empty());
}

async fn only_cluster_approvers_decide_and_refusals_are_audited(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    let elsewhere = Grant {
        role: AccessRole::Approver,
        selector: ClusterSelector::new(&["green"], &[]),
    };
    let here = Grant::everywhere(AccessRole::Viewer);
    let mut others = vec![granted("gus", vec![elsewhere.clone(), here])];
    let roles = AccessRole::ALL
        .into_iter()
        .filter(|role| *role != AccessRole::Approver);
    others.extend(roles.map(|role| person(role.as_str(), role)));
    for operator in &others {
        assert_refused(request.approve(operator).await, "not-allowed");
        assert_refused(request.deny(operator, "no").await, "not-allowed");
    }
    let story = request.fixture.story().await;
    assert_eq!(story.len(), 2 * others.len());
    assert!(
        story
            .iter()
            .all(|entry| entry.outcome == Some(Outcome::Refused))
    );
    // Users who cannot see the cluster must not learn that the request exists.
    assert_refused(
        request.approve(&granted("ida", vec![elsewhere])).await,
        "not-found",
    );
}

async fn account_created_by_requester_does_not_count(kind: Kind) {
    let fixture = fixture(rule(1)).await;
    let eve = account(&fixture, "eve", AccessRole::Admin, None).await;
    let puppet = account(&fixture, "dana", AccessRole::Approver, Some(&eve)).await;
    let request = Request::by(kind, fixture, &eve).await;
    assert_refused(request.approve(&puppet).await, "another-person-needed");
}

async fn denial_is_final_and_needs_reason(kind: Kind) {
    let request = Request::new(kind, rule(2)).await;
    let dana = approver("dana");
    request.approve(&dana).await.unwrap();
    assert_refused(request.deny(&dana, "  ").await, "invalid");
    // An approver can change their mind.
    let denied = request.deny(&dana, "not tonight").await.unwrap();
    assert_eq!(denied["state"], "denied");
    assert_eq!(denied["approvals"]["denied"]["by"]["name"], "dana");
    request.assert_never_runs("dana: not tonight").await;
    let request = request.after_restart(rule(2), None).await;
    request.assert_never_runs("dana: not tonight").await;
}

async fn denial_survives_a_crash_before_its_row(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    let table = kind.table();
    let keep = format!("CREATE TABLE earlier AS SELECT * FROM {table}");
    let request = request.after_restart(rule(1), Some(&keep)).await;
    request
        .deny(&approver("dana"), "not tonight")
        .await
        .unwrap();
    let undo = format!("DELETE FROM {table}; INSERT INTO {table} SELECT * FROM earlier");
    let request = request.after_restart(rule(1), Some(&undo)).await;
    assert_eq!(request.read().await["state"], "denied");
    request.assert_never_runs("not tonight").await;
}

async fn concurrent_last_approvals_start_it_once(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    let dana = approver("dana");
    let erin = approver("erin");
    let (one, other) = tokio::join!(request.approve(&dana), request.approve(&erin));
    assert_not_waiting(if one.is_ok() { &other } else { &one });
    request.assert_runs_once(1).await;
}

async fn approval_is_valid_only_for_shown_digest(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    let dana = approver("dana");
    let seen = |digest: &str| Decision {
        reason: String::new(),
        digest: Some(digest.to_owned()),
    };
    assert_refused(request.approve_with(&dana, &seen("00")).await, "invalid");
    let shown = seen(
        request.read().await["approvals"]["digest"]
            .as_str()
            .unwrap(),
    );
    request.approve_with(&dana, &shown).await.unwrap();
    request.assert_runs_once(1).await;
}

async fn token_cannot_approve_where_step_up_applies(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    let control = &request.fixture.control;
    control.step_up.set_rules(StepUpRules {
        approvals: true,
        ..StepUpRules::default()
    });
    let robot = token(
        &request.fixture,
        &control.access.command_line_operator(),
        "robot",
    )
    .await;
    assert_refused(request.approve(&robot).await, "step-up-needed");
    assert_eq!(request.read().await["approvals"]["given"], json!([]));
}

async fn request_without_enough_approvals_expires(kind: Kind) {
    let request = Request::new(
        kind,
        Rule {
            expires_after_ms: 500,
            ..rule(1)
        },
    )
    .await;
    request.assert_never_runs("Expired: only 0 of 1").await;
    assert!(request.has_entry("approval_expired").await);
}

async fn request_from_the_future_expires(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    let table = kind.table();
    let mut document = request.read().await;
    let later = json!(request.fixture.control.now().plus_ms(1_000 * HOUR_MS));
    for field in ["requested_at", "until"] {
        document["approvals"][field] = later.clone();
    }
    let mut stored = json!({ "version": 1, "data": document });
    if matches!(kind, Kind::Plan) {
        // As if Quorate had saved it while its clock was wrong.
        stored["checksum"] = json!(hex(&Sha256::digest(document.to_string())));
    }
    let document = stored.to_string().replace('\'', "''");
    let edit = format!("UPDATE {table} SET document = '{document}';");
    let request = request.after_restart(rule(1), Some(&edit)).await;
    request.assert_never_runs("Expired").await;
}

async fn other_members_void_all_approvals(kind: Kind) {
    let request = Request::new(kind, rule(2)).await;
    request.approve(&approver("dana")).await.unwrap();
    change_outside(&request.fixture, demote("n2")).await;
    request
        .fixture
        .wait_for_view(|view| view.quorum.voters == 2)
        .await;
    assert_refused(request.approve(&approver("erin")).await, "cluster-moved");
    request.assert_never_runs("Void").await;
    assert!(request.has_entry("approval_void").await);
}

async fn approvals_survive_a_restart(kind: Kind) {
    let request = Request::new(kind, rule(2)).await;
    request.approve(&approver("dana")).await.unwrap();
    let request = request.after_restart(rule(2), None).await;
    assert_refused(request.approve(&approver("dana")).await, "already-approved");
    request.approve(&approver("erin")).await.unwrap();
    request.assert_runs_once(2).await;
}

async fn stricter_rules_void_the_request(kind: Kind) {
    let request = Request::new(kind, rule(1))
        .await
        .after_restart(rule(2), None)
        .await;
    let last = request.approve(&approver("dana")).await.unwrap();
    assert_eq!(last["state"], "cancelled");
    request
        .assert_never_runs("The rules now require 2 approvals.")
        .await;
}

async fn approval_of_disabled_account_no_longer_counts(kind: Kind) {
    let request = Request::new(kind, rule(2)).await;
    let dana = account(&request.fixture, "dana", AccessRole::Approver, None).await;
    request.approve(&dana).await.unwrap();
    disable(&request.fixture, "dana").await;
    assert_refused(request.approve(&dana).await, "not-allowed");
    let one = request.approve(&approver("erin")).await.unwrap();
    assert_eq!(one["state"], "awaiting_approval");
    assert_eq!(one["approvals"]["given"][0]["by"]["name"], "erin");
    assert!(request.has_entry("approval_lapsed").await);
    request.approve(&approver("finn")).await.unwrap();
    request.assert_runs_once(2).await;
}

async fn request_of_disabled_account_never_starts(kind: Kind) {
    let fixture = fixture(rule(1)).await;
    account(&fixture, "other-admin", AccessRole::Admin, None).await;
    let eve = account(&fixture, "eve", AccessRole::Admin, None).await;
    let request = Request::by(kind, fixture, &eve).await;
    disable(&request.fixture, "eve").await;
    request.approve(&approver("dana")).await.unwrap();
    request.assert_never_runs("no longer has permission").await;
}

async fn repeated_key_returns_the_first_request(kind: Kind) {
    let fixture = fixture(rule(1)).await;
    let submit = |reason| kind.submit(&fixture, &fixture.ada, reason, Some("k-1"));
    let (first, second) = tokio::join!(submit("capacity"), submit("capacity"));
    let id = first.unwrap()["id"].clone();
    assert_eq!(second.unwrap()["id"], id);
    assert_refused(submit("another reason").await, "idempotency-key-reused");
    let bob = person("bob", AccessRole::Admin);
    let of_bob = kind.submit(&fixture, &bob, "capacity", Some("k-1")).await;
    assert_ne!(of_bob.unwrap()["id"], id);
}

async fn one_person_has_a_limited_number_of_requests(kind: Kind) {
    let fixture = fixture(rule(1)).await;
    for _ in 0..quorate_limits::WAITING_APPROVALS.share.unwrap().most {
        kind.submit(&fixture, &fixture.ada, "more", None)
            .await
            .unwrap();
    }
    assert_refused(
        kind.submit(&fixture, &fixture.ada, "more", None).await,
        "invalid",
    );
    Request::by(kind, fixture, &person("bob", AccessRole::Admin)).await;
}

async fn request_holds_nothing_back(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    maintenance::grant(&request.fixture, &maintenance::request("n2")).await;
    let first = Request::new(kind, rule(1)).await;
    let second = Request::by(Kind::Plan, first.fixture, &person("bob", AccessRole::Admin)).await;
    second.approve(&approver("dana")).await.unwrap();
    second.assert_runs_once(1).await;
}

async fn only_receivers_of_the_cluster_are_notified(kind: Kind) {
    let request = Request::new(kind, rule(1)).await;
    let [own, other] = [CLUSTER, "green"].map(Receiver::of_warnings_in);
    let fixture = &request.fixture;
    let needed = (IssueCode::ApprovalNeeded, None);
    fixture
        .control
        .notifications
        .set_receivers(vec![own.clone(), other.clone()])
        .await;
    own.wait_for_reports(needed, 1, 0).await;
    request.deny(&approver("dana"), "no").await.unwrap();
    // The next request is news, although it has the same text.
    kind.submit(fixture, &fixture.ada, "again", None)
        .await
        .unwrap();
    own.wait_for_reports(needed, 2, 1).await;
    assert_eq!(other.reports_about(needed), (0, 0));
}
