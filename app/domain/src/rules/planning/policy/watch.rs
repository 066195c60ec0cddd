//! How long conditions have lasted. Only time that Quorate has observed counts, so nothing is saved:
//! after a restart or a gap, every wait begins again.

use std::collections::BTreeMap;

use quorate_model::{ClusterView, MemberId, MemberState, MemberView, Revision, Timestamp};

use crate::rules::preflight;

/// A longer time without a confirmed leader may hide the return of a member, in milliseconds.
const LONGEST_GAP_MS: u64 = 60_000;
/// How long a new leader may need to report a failure again, in milliseconds.
const NEW_LEADER_MS: u64 = 30_000;
/// Fewer reads are no load, however they are distributed.
const BUSY_READS_PER_SECOND: u64 = 20;

#[derive(Clone, Debug, Default)]
pub struct Watch {
    observed_at: Option<Timestamp>,
    revisions: BTreeMap<Option<String>, Option<Revision>>,
    /// Since when members and roles are unchanged.
    pub(super) unchanged_since: Timestamp,
    /// Since when the leader reports them as lost.
    pub(super) lost_since: BTreeMap<MemberId, Timestamp>,
    pub(super) in_sync_since: BTreeMap<MemberId, Timestamp>,
    /// The member that serves most reads, and since when.
    pub(super) busy: Option<(MemberId, Timestamp)>,
}

impl Watch {
    /// Adds a poll of the cluster, or of the examined groups of a program.
    pub fn observe(&mut self, views: &[ClusterView], now: Timestamp) {
        let is_known = |view: &&ClusterView| preflight::check_state(view).is_empty();
        let known: Vec<&ClusterView> = views.iter().filter(is_known).collect();
        if known.is_empty() && !views.is_empty() {
            return;
        }
        let last = self.observed_at;
        if last.is_none_or(|last| now < last || now.since(last) > LONGEST_GAP_MS) {
            *self = Self {
                unchanged_since: now,
                ..Self::default()
            };
        }
        self.observed_at = Some(now);
        self.update_revisions(&known, now);
        let members = || {
            known
                .iter()
                .flat_map(|view| view.members.iter().map(move |member| (*view, member)))
        };
        let with_start = |id: &MemberId, earlier: &BTreeMap<MemberId, Timestamp>| {
            (id.clone(), earlier.get(id).copied().unwrap_or(now))
        };
        let lost = members().filter(|(view, member)| {
            let is_new = view
                .leader
                .since
                .is_some_and(|at| now.since(at) < NEW_LEADER_MS);
            member.is_lost
                || is_new && !member.takes_part() && self.lost_since.contains_key(&member.id)
        });
        self.lost_since = lost
            .map(|(_, member)| with_start(&member.id, &self.lost_since))
            .collect();
        let all = members().map(|(_, member)| with_start(&member.id, &self.in_sync_since));
        self.in_sync_since = all.collect();
        for (_, member) in members().filter(|(view, member)| !is_in_sync(view, member)) {
            self.in_sync_since.remove(&member.id);
        }
        let earlier = self.busy.take();
        self.busy = known.first().and_then(|view| busiest(view)).map(|id| {
            let same = earlier.filter(|(other, _)| other == id);
            same.unwrap_or_else(|| (id.clone(), now))
        });
    }

    fn update_revisions(&mut self, views: &[&ClusterView], now: Timestamp) {
        let revisions = views
            .iter()
            .map(|view| (view.group.clone(), view.revision.clone()));
        let earlier = std::mem::replace(&mut self.revisions, revisions.collect());
        if self
            .revisions
            .iter()
            .any(|(group, revision)| earlier.get(group).is_some_and(|before| before != revision))
        {
            self.unchanged_since = now;
        }
    }
}

pub(super) fn is_in_sync(view: &ClusterView, member: &MemberView) -> bool {
    member.is_available() && member.state == MemberState::InStep && !view.is_unsafe(&member.id)
}

fn busiest(view: &ClusterView) -> Option<&MemberId> {
    // The leader's share is usually the largest, so nothing is known without it.
    view.member(view.leader.member.as_ref()?)?
        .reads_per_second?;
    let reads = || {
        view.members
            .iter()
            .filter_map(|member| Some((member.reads_per_second?, &member.id)))
    };
    let total = reads().fold(0_u64, |sum, (rate, _)| sum.saturating_add(rate));
    let (most, id) = reads().max()?;
    (most >= BUSY_READS_PER_SECOND && most > total / 2).then_some(id)
}
