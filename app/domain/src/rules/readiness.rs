//! What would work if a member, a zone or everything were lost now.
//!
//! It decides nothing about safety: it asks the planners, and turns their first refusal into one step.

use quorate_model::{
    Check, ClusterReadiness, ClusterView, IssueCode, Level, NextStep, ReadinessCode, ReadinessItem,
    ReadinessState, ReasonCode, Registration, Statement, Timestamp, Verb, Verdict, capability,
};

use crate::{
    rules::{observe::leader::CLAIM_HOLDS_MS, planning::plan::recovery::RecoverySituation},
    text::{self, CommandEndpoint, readiness as words},
};

mod losses;
mod members;
mod snapshots;

/// What readiness is based on.
#[derive(Clone, Copy)]
pub struct ReadinessFacts<'a> {
    /// Of its snapshots, only the newest counts.
    pub situation: RecoverySituation<'a>,
    pub joining: &'a JoinFacts,
    /// Whether `join_allowed` has this address.
    pub may_join: &'a dyn Fn(&str) -> bool,
    pub snapshots: &'a SnapshotFacts,
    /// Those that are notified of this cluster.
    pub receivers: &'a [ReceiverFacts],
    /// For whichever cluster.
    pub has_any_receiver: bool,
    /// For all clusters, and not only for this one.
    pub is_server_read_only: bool,
}

/// What `join_allowed` permits.
#[derive(Clone, Debug, Default)]
pub struct JoinFacts {
    pub rules: Vec<String>,
    /// For each rule that fits the members, an address that it allows.
    pub examples: Vec<String>,
    /// Rules for addresses like those of the members.
    pub suggested_rules: Vec<String>,
}

/// Where the snapshots of a cluster come from, and where the newest one is.
#[derive(Clone, Debug, Default)]
pub struct SnapshotFacts {
    /// False in a command that has no server to ask.
    pub are_listed: bool,
    pub has_schedule: bool,
    /// One that a new schedule may use.
    pub storage: Option<String>,
    /// Quorate takes no snapshot without one.
    pub needs_storage: bool,
    pub stored_in: Vec<String>,
    /// Quorate has its file, or has read a copy in a storage that it can still list.
    pub is_verified: bool,
    /// The snapshots from this time on are encrypted to its keys. `None` if these are unknown.
    pub same_keys_since: Option<Timestamp>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiverFacts {
    pub name: String,
    /// Of the last message to its present address.
    pub delivery: Option<DeliveryResult>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeliveryResult {
    Failed,
    Accepted(Timestamp),
}

/// Why a line is not ready.
#[derive(Clone, Debug)]
enum Gap {
    Missing(String, Box<NextStep>),
    Unknown(Statement),
    NotApplicable(String),
}

/// For a line that is ready, its evidence in words.
type Judged<T = String> = Result<T, Gap>;

fn missing(text: String, step: NextStep) -> Gap {
    Gap::Missing(text, Box::new(step))
}

fn unknown(text: String, step: Option<NextStep>) -> Gap {
    Gap::Unknown(Statement::new(text, Vec::from_iter(step)))
}

/// All lines.
#[must_use]
pub fn assess(facts: &ReadinessFacts<'_>) -> ClusterReadiness {
    let items = ReadinessCode::ALL.map(|code| {
        let judged = match code {
            ReadinessCode::MemberLoss => facts.member_loss(),
            ReadinessCode::ZoneLoss => facts.zone_loss(),
            ReadinessCode::Restart => facts.restart(),
            ReadinessCode::Replace => facts.replace(),
            ReadinessCode::Snapshot => facts.snapshot(),
            ReadinessCode::Restore => facts.restore(),
            ReadinessCode::Notify => facts.notify(),
        };
        let (state, text, next_steps) = match judged.map_err(|gap| facts.with_precondition(gap)) {
            Ok(text) => (ReadinessState::Ready, text, Vec::new()),
            Err(Gap::Missing(text, step)) => (ReadinessState::Missing, text, vec![*step]),
            Err(Gap::Unknown(why)) => (ReadinessState::Unknown, why.text, why.next_steps),
            Err(Gap::NotApplicable(text)) => (ReadinessState::NotApplicable, text, Vec::new()),
        };
        ReadinessItem {
            code,
            state,
            text,
            next_steps,
        }
    });
    ClusterReadiness {
        sentence: words::sentence(facts.view().verdict, &items),
        checked_at: facts.situation.now,
        items: items.into(),
    }
}

impl<'a> ReadinessFacts<'a> {
    const fn view(&self) -> &'a ClusterView {
        self.situation.view
    }

    const fn registration(&self) -> &'a Registration {
        &self.situation.state.registration
    }

    fn require_recent_poll(&self) -> Judged<()> {
        match self.view().age_ms {
            None => Err(unknown(text::no_poll_yet(), None)),
            Some(age) if age > CLAIM_HOLDS_MS => Err(unknown(text::poll_is_old(age), None)),
            Some(_) => Ok(()),
        }
    }

    fn require_known_state(&self) -> Judged<()> {
        self.require_recent_poll()?;
        if self.view().verdict == Verdict::Unknown {
            return Err(unknown(words::state_unknown(), None));
        }
        Ok(())
    }

    /// Fails with the first refusal. `verbs` are the changes that the job needs.
    fn accept(&self, checks: &[Check], verbs: &[Verb]) -> Judged<()> {
        let refusal = checks.iter().find(|check| check.level == Level::Refuse);
        refusal.map_or(Ok(()), |refusal| Err(self.explain(refusal, verbs)))
    }

    /// The plan, or why the planner has refused it.
    fn planned<T>(&self, result: Result<T, Vec<Check>>, verbs: &[Verb]) -> Judged<T> {
        result.map_err(|checks| {
            let gap = self.accept(&checks, verbs).err();
            gap.unwrap_or_else(|| unknown(words::state_unknown(), None))
        })
    }

    fn explain(&self, refusal: &Check, verbs: &[Verb]) -> Gap {
        let text = refusal.text.clone();
        match refusal.code {
            // These pass by themselves, and hide the answer until then.
            ReasonCode::NotPolledYet
            | ReasonCode::PollTooOld
            | ReasonCode::ChangeRunning
            | ReasonCode::PlanRunning
            | ReasonCode::InMaintenance => unknown(text, None),
            ReasonCode::ReadOnly => missing(
                words::grants_no_stops(&text),
                words::allow_changes(self.registration(), self.is_server_read_only),
            ),
            ReasonCode::NotSupported => match self.permission_step(verbs) {
                Some(step) => missing(self.denied_job(verbs).unwrap_or(text), step),
                None => Gap::NotApplicable(text),
            },
            _ => {
                let issue = self
                    .view()
                    .issues
                    .iter()
                    .find(|issue| text.contains(&issue.text));
                let step = issue.and_then(|issue| issue.next_steps.first().cloned());
                missing(text, step.unwrap_or_else(|| self.repair_step()))
            }
        }
    }

    /// Names the first of `verbs` that lacks only a permission.
    fn denied_job(&self, verbs: &[Verb]) -> Option<String> {
        let view = self.view();
        verbs.iter().find_map(|verb| {
            let denied = capability::of(&view.capabilities, *verb).filter(|own| !own.supported)?;
            let step =
                text::of_backend(view.kind).permission_step(None, &[denied.note.as_deref()?]);
            step.and(words::token_may_not(*verb))
        })
    }

    /// `None` if no permission would help.
    fn permission_step(&self, verbs: &[Verb]) -> Option<NextStep> {
        let view = self.view();
        let leader = view.leader.member.as_ref().and_then(|id| view.member(id));
        let address = leader.and_then(|leader| leader.api_address.as_deref());
        let node = address.map(|address| CommandEndpoint::new(address, self.registration()));
        let needed = verbs
            .iter()
            .filter_map(|verb| capability::of(&view.capabilities, *verb));
        let mut notes: Vec<&str> = needed
            .filter_map(|capability| capability.note.as_deref())
            .collect();
        // One step for all that a change needs.
        if view.lock == quorate_model::LockState::Denied && !verbs.contains(&Verb::Snapshot) {
            notes.push(text::OPENBAO_LOCK_PATH);
        }
        text::of_backend(view.kind)
            .permission_step(node, &notes)
            .or_else(|| {
                view.issue(IssueCode::MissingPermission)?
                    .next_steps
                    .first()
                    .cloned()
            })
    }

    /// The planners try what a backend does not rule out. A restore that is allowed has a note only in that case.
    fn require_known_permissions(&self) -> Judged<()> {
        let view = self.view();
        if view.capabilities.is_empty() {
            return Err(unknown(text::capabilities_unknown(view.backend()), None));
        }
        let restore =
            capability::of(&view.capabilities, Verb::Recover).filter(|restore| restore.supported);
        let doubt = restore.and_then(|restore| restore.note.clone());
        doubt.map_or(Ok(()), |note| {
            Err(unknown(note, self.permission_step(&[Verb::Recover])))
        })
    }

    /// For a cluster that is too small, or has an issue.
    fn repair_step(&self) -> NextStep {
        let view = self.view();
        if (1..3).contains(&view.quorum.voters) && self.are_all_voters_available() {
            return words::grow(view, self.registration());
        }
        let issues = view.issues.iter();
        let mut causes =
            issues.filter(|issue| issue.code.affects_verdict() || issue.code.hazard().is_some());
        let step = causes.find_map(|issue| issue.next_steps.first().cloned());
        step.unwrap_or_else(|| words::show_cluster(view))
    }

    fn are_all_voters_available(&self) -> bool {
        let mut members = self.view().members.iter();
        members.all(|member| !member.votes() || member.is_available())
    }

    fn notify(&self) -> Judged {
        let registration = self.registration();
        let Some(best) = self
            .receivers
            .iter()
            .max_by_key(|receiver| receiver.delivery)
        else {
            return Err(missing(
                words::no_receiver(),
                words::add_receiver(registration, self.has_any_receiver),
            ));
        };
        let name = &best.name;
        match best.delivery {
            Some(DeliveryResult::Accepted(at)) => {
                Ok(words::receiver_accepted(name, self.situation.now.since(at)))
            }
            Some(DeliveryResult::Failed) => Err(missing(
                words::receiver_fails(name),
                words::repair_receiver(registration, name),
            )),
            None => Err(unknown(
                words::receiver_untested(name),
                Some(words::test_receiver(registration, name)),
            )),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
