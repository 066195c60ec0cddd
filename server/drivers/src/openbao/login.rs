//! Where the token comes from: from a file, or from a login that polls keep alive.
//!
//! A login is a write and needs a leader. Without one, Quorate keeps its token, and the issues are those
//! of the outage. No request is repeated because of a login, except the reads of a poll.

mod method;
pub(super) mod session;
mod state;

use std::{
    mem,
    time::{Duration, Instant},
};

pub use method::{TokenLogin, TokenLoginMethod};
use quorate_domain::text::{Platform, duration};
use quorate_driver_api::Diagnosis;
use quorate_model::Note;
pub(super) use session::Session;
use session::Target;
use state::Failure;
use url::Url;

use super::{
    Openbao,
    probe::{NodeResponse, Responder, ServerStatus, probe_node},
    rejection::rejects_token,
};
use crate::common::{
    backend::State,
    check::{failed, fine},
    node::NodeStatus as _,
};

/// Whether the leader has rejected the present token.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TokenStanding {
    NotRejected,
    Rejected,
}

impl Openbao {
    /// Renews the token or logs in at `leader`, if that is due. Takes at most `wait`.
    pub(super) async fn maintain_token(
        &self,
        leader: &Url,
        standing: TokenStanding,
        wait: Duration,
    ) {
        let Some(session) = self.token.session() else {
            return;
        };
        let target = Target {
            url: leader.clone(),
            cluster_id: self.cluster.state().cluster_id.clone(),
            has_rejected: standing == TokenStanding::Rejected,
        };
        session.maintain(target, wait).await;
    }

    /// Logs in at `url` if the recovered cluster has its leader there, which polls may not know yet.
    pub(super) async fn log_in_at_recovered(&self, url: &Url, wait: Duration) {
        if self.token.session().is_none() {
            return;
        }
        let node = probe_node(self.node(url, wait), None, Responder::OnlyNode).await;
        if node.claims_leadership() && self.awaits_login(&node) {
            self.maintain_token(url, TokenStanding::Rejected, wait / 4)
                .await;
        }
    }

    /// Whether the node rejects a token that Quorate replaces by itself, so that no person has to act.
    pub(super) fn awaits_login(&self, node: &NodeResponse) -> bool {
        let known = self.cluster.state().cluster_id.clone();
        let is_own = known.is_some() && node.cluster_id == known;
        is_own && rejects_token(node) && self.token.session().is_some()
    }

    /// Renews the token or logs in within a complete poll. Returns the nodes that a new token may satisfy.
    pub(super) async fn maintain_token_in_poll(
        &self,
        responses: &[NodeResponse],
        wait: Duration,
    ) -> Vec<Url> {
        let Some(session) = self.token.session() else {
            return Vec::new();
        };
        let logins = session.state().logins();
        let (target, polled_with) = {
            let mut state = self.cluster.state();
            let polled_with = mem::replace(&mut state.memory.logins, logins);
            (choose_target(responses, &state), polled_with)
        };
        if let Some(target) = target {
            // The rest of the poll needs time too.
            session.maintain(target, wait / 2).await;
        }
        if session.state().logins() == polled_with {
            return Vec::new();
        }
        // The new token may have other policies.
        self.cluster.state().memory.permissions_at = None;
        let rejecting = responses.iter().filter(|node| rejects_token(node));
        rejecting.map(|node| node.url.clone()).collect()
    }

    /// Whether the last complete poll began with an earlier token, so that its rejections are outdated.
    pub(super) fn has_new_token(&self) -> bool {
        let polled_with = self.cluster.state().memory.logins;
        let session = self.token.session();
        session.is_some_and(|session| session.state().logins() != polled_with)
    }
}

/// The leader of the polled cluster, else a standby that can forward to one. A standby with lag does not
/// know a new token, so those that accept it come first.
fn choose_target(responses: &[NodeResponse], state: &State<Openbao>) -> Option<Target> {
    let cluster_id = state.cluster_id_among(responses);
    // A listener may hide the leader's address, so only an attempt shows whether a standby has one.
    let own = responses
        .iter()
        .filter(|node| node.cluster_id == cluster_id && node.reported.sys_leader.is_some())
        .filter(|node| node.withheld.is_none() && state.recipients.allows_login(&node.url));
    // A removed leader may still claim to lead, but the others do not name it.
    let agreeing = |node: &NodeResponse| {
        let named = ServerStatus::names_leader(node);
        let others = own.clone().map(ServerStatus::names_leader);
        others.filter(|other| *other == named).count()
    };
    let best = own.clone().max_by_key(|node| {
        let accepts = !rejects_token(node);
        (node.claims_leadership(), agreeing(node), accepts)
    })?;
    let url = best.url.clone();
    let has_rejected = rejects_token(best);
    Some(Target {
        url,
        cluster_id: cluster_id.clone(),
        has_rejected,
    })
}

impl Session {
    pub(super) fn forget_failures(&self) {
        self.state().forget_failures();
    }

    /// Whether Quorate needs an operator to get a token.
    pub(super) fn has_failed(&self) -> bool {
        self.state().failure(Instant::now()).is_some()
    }

    /// The issue of a failed login. `None` without a leader: the outage is the issue then.
    pub(super) fn failure_note<'a>(
        &self,
        mut nodes: impl Iterator<Item = &'a NodeResponse>,
    ) -> Option<Note> {
        let state = self.state();
        let now = Instant::now();
        let failure = state.failure(now)?;
        // Behind a load balancer, the leader itself may never respond.
        let is_led = nodes.any(|node| {
            let named = ServerStatus::names_leader(node);
            node.claims_leadership() || named.is_some_and(|address| !address.is_empty())
        });
        let mount = &self.login.mount;
        let (why, hint) = match failure {
            Failure::Unreadable(why) => (
                why,
                Platform::current().provide_file("Write the credential to this file, and let Quorate's user read it.").to_owned(),
            ),
            Failure::Rejected(why) => (why, self.login.rejection_hint()),
            Failure::Error(why) => (
                why,
                format!("Read the log of the leader, and check the settings of auth/{mount}."),
            ),
            Failure::TokensEndEarly => (
                "the cluster rejects each token soon after it has issued it".to_owned(),
                "Set token_num_uses=0 in the role, and check that its token_bound_cidrs include Quorate's address.".to_owned(),
            ),
        };
        let expires = state.expires().filter(|_| state.has_valid_token(now));
        is_led.then(|| Note::LoginFailed {
            mount: mount.clone(),
            why,
            hint,
            token_expires: expires.map(|at| quorate_clock::now().plus_ms(ms_until(at, now))),
        })
    }

    /// Why the membership cannot be read while a login is pending.
    pub(super) fn pending_note(own: &[&NodeResponse]) -> Option<Note> {
        let is_withheld = own.iter().any(|node| rejects_token(node))
            && own.iter().all(|node| node.reported.servers.is_none());
        is_withheld.then(|| Note::EvidenceMissing {
            what: "the Raft configuration".to_owned(),
            why: "it needs a new token, and logs in as soon as a leader responds".to_owned(),
        })
    }

    /// The line of `quorate check` after a poll. `None` if the login has failed, which is an issue.
    pub(super) async fn diagnose(&self) -> Option<Diagnosis> {
        self.finish().await;
        let state = self.state();
        let now = Instant::now();
        let mount = &self.login.mount;
        if state.has_valid_token(now) {
            let end = match state.expires() {
                Some(at) => format!(
                    "is valid for {}, and Quorate renews or replaces it in time",
                    duration(ms_until(at, now))
                ),
                None => "does not expire".to_owned(),
            };
            let text = format!("Quorate logs in at auth/{mount}. The token {end}.");
            return Some(fine("login", text));
        }
        let text = format!("No leader has completed a login at auth/{mount}.");
        let hint =
            "Run the check again when the cluster has a leader. If it has one, read its log.";
        let has_issue = state.failure(now).is_some();
        (!has_issue).then(|| failed("login-untested", text, hint))
    }
}

fn ms_until(at: Instant, now: Instant) -> u64 {
    u64::try_from(at.saturating_duration_since(now).as_millis()).unwrap_or(u64::MAX)
}
