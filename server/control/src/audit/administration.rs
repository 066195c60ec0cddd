//! What only administrators may do with the audit log: acknowledge tampering, erase a person, hold
//! entries, and rotate the signing keys.

use std::sync::Arc;

use quorate_audit_log::{Draft, erasure, holds, signing_keys};
use quorate_domain::{text, text::CONFIRM_CLOCK};
use quorate_model::{
    AuthMethod, Timestamp,
    audit::{AuditAction, Entry},
};

use crate::{
    Access, ControlError, Core, Erasure, ErasurePreview, Operator, Result, RetentionHold, StepUp,
    auth::step_up::{ProofId, ProtectedAction, add_evidence},
    backups::own_copies,
    base::database,
    secrets,
};

const MIN_REASON_LENGTH: usize = 3;

/// What an acknowledgement is for. One never implies the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// Suspected tampering, or a restore.
    Log,
    /// An implausible clock.
    Clock,
}

/// Administration of the audit log.
#[derive(Clone)]
pub struct AuditAdministration {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    pub(crate) step_up: StepUp,
}

impl AuditAdministration {
    /// What an administrator has to acknowledge, as a sentence; `None` if there is no such doubt.
    ///
    /// # Errors
    /// `NotAllowed` without the administrator role.
    pub async fn suspicion(&self, operator: &Operator, doubt: Doubt) -> Result<Option<String>> {
        self.access
            .require_admin(operator, AuditAction::AuditAcknowledged)
            .await?;
        Ok(match doubt {
            Doubt::Log => self.core.log.suspicion(),
            Doubt::Clock => self.clock_suspicion(),
        })
    }

    /// Confirms the clock, or acknowledges suspected tampering so that the log is signed again.
    /// After a restore, this ends all sessions and one-time links.
    ///
    /// # Errors
    /// `Suspended` after a restore, except on the command line;
    /// `NotAllowed` without the administrator role, `Invalid` without a reason or if there is
    /// nothing to acknowledge, `StepUpNeeded`, `AuditUnavailable`.
    pub async fn acknowledge(
        &self,
        operator: &Operator,
        doubt: Doubt,
        reason: &str,
    ) -> Result<Entry> {
        let protected_action = ProtectedAction::Acknowledge {
            reason: reason.trim().to_owned(),
        };
        self.acknowledge_with(operator, doubt, &protected_action, None)
            .await
    }

    /// Like [`AuditAdministration::acknowledge`] for the log, with a step-up proof, which it consumes.
    ///
    /// # Errors
    /// Those of [`AuditAdministration::acknowledge`]; `Internal` for another kind of action.
    pub async fn acknowledge_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Entry> {
        self.acknowledge_with(operator, Doubt::Log, protected_action, Some(&proof))
            .await
    }

    async fn acknowledge_with(
        &self,
        operator: &Operator,
        doubt: Doubt,
        protected_action: &ProtectedAction,
        proof: Option<&ProofId>,
    ) -> Result<Entry> {
        let ProtectedAction::Acknowledge { reason } = protected_action else {
            return Err(ControlError::Internal {
                doing: "acknowledging by another action",
            });
        };
        let suspicion = self.suspicion(operator, doubt).await?;
        let suspicion = suspicion.ok_or_else(|| self.nothing_to_acknowledge(doubt))?;
        if doubt == Doubt::Clock
            && let Some(tampering) = self.core.log.suspicion()
        {
            return Err(ControlError::invalid(
                "the audit log must be acknowledged before the clock",
                tampering,
            ));
        }
        if reason.chars().count() < MIN_REASON_LENGTH {
            return Err(ControlError::invalid(
                "the reason is missing or too short",
                format!(
                    "Describe what happened in at least {MIN_REASON_LENGTH} characters, for example which backup was restored."
                ),
            ));
        }
        let proved = self
            .step_up
            .require(operator, protected_action, proof)
            .await?;
        let text = format!("Acknowledged a problem of the audit log: {suspicion}");
        let mut draft = Draft::access(operator, AuditAction::AuditAcknowledged, text);
        draft.reason = Some(reason.clone());
        add_evidence(&mut draft, proved.as_ref());
        if self.core.log.has_unconfirmed_restore().await {
            self.core.anchor.end_sessions_and_links().await?;
        }
        // A command gets the lock only if no server runs.
        let is_command = operator.actor.means == AuthMethod::CommandLine;
        let lock = is_command.then(|| database::lock(&self.core.data_dir));
        let has_lock = !matches!(lock, Some(Err(_)));
        let entry = match doubt {
            Doubt::Log => self.core.log.acknowledge(draft, has_lock).await?,
            Doubt::Clock => self.core.log.confirm_clock(draft).await?,
        };
        let entry = entry.ok_or_else(|| self.nothing_to_acknowledge(doubt))?;
        self.core.save_checkpoint().await;
        self.core.tick();
        Ok(entry)
    }

    /// Why the clock is implausible, as a sentence.
    fn clock_suspicion(&self) -> Option<String> {
        let doubt = self.core.log.clock_doubt()?;
        Some(text::clock_differs(doubt.expected, doubt.now))
    }

    fn nothing_to_acknowledge(&self, doubt: Doubt) -> ControlError {
        let nothing_found = "Quorate has found no problem of the audit log. It notices a restore only after it has started.";
        let hint = match (doubt, self.clock_suspicion()) {
            (Doubt::Clock, _) => "Quorate does not doubt the clock.".to_owned(),
            (Doubt::Log, None) => nothing_found.to_owned(),
            (Doubt::Log, Some(clock)) => format!("{nothing_found} {clock} {CONFIRM_CLOCK}"),
        };
        ControlError::invalid("there is nothing to acknowledge", hint)
    }

    /// Erases a person, either by stable ID (with all names) or by name. This is irreversible. The
    /// same transaction records the reason and the IDs of the keys, but not the name. A hold on an
    /// entry that names the person blocks the erasure.
    ///
    /// # Errors
    /// `NotFound` if neither the log nor a copy has a key for this person, `Invalid` unless exactly one
    /// of ID and name and a reason are set, or if a hold blocks it; `NotAllowed` without the
    /// administrator role, `StepUpNeeded`, `AuditUnavailable`.
    pub async fn erase(
        &self,
        operator: &Operator,
        subject: Option<&str>,
        name: Option<&str>,
        reason: &str,
    ) -> Result<Erasure> {
        let protected_action = ProtectedAction::Erase {
            subject: subject.map(str::to_owned),
            name: name.map(str::to_owned),
            reason: reason.trim().to_owned(),
            salt: secrets::fresh("")?.reveal().to_owned(),
        };
        self.erase_with(operator, &protected_action, None).await
    }

    /// Like [`AuditAdministration::erase`], with a step-up proof.
    ///
    /// # Errors
    /// Those of [`AuditAdministration::erase`]; `Internal` for another kind of action.
    pub async fn erase_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Erasure> {
        self.erase_with(operator, protected_action, Some(&proof))
            .await
    }

    /// Previews an erasure; changes nothing.
    ///
    /// # Errors
    /// `NotFound`, `Invalid`, `NotAllowed` as in [`AuditAdministration::erase`]; `Store`.
    pub async fn preview_erasure(
        &self,
        operator: &Operator,
        subject: Option<&str>,
        name: Option<&str>,
    ) -> Result<ErasurePreview> {
        self.access
            .require_admin(operator, AuditAction::AuditPersonErased)
            .await?;
        let pending = Box::pin(own_copies::search(&self.core, subject, name)).await?;
        Ok(erasure::preview(&self.core.log, pending).await?)
    }

    async fn erase_with(
        &self,
        operator: &Operator,
        protected_action: &ProtectedAction,
        proof: Option<&ProofId>,
    ) -> Result<Erasure> {
        let ProtectedAction::Erase {
            subject,
            name,
            reason,
            ..
        } = protected_action
        else {
            return Err(ControlError::Internal {
                doing: "erasing by what is no erasure",
            });
        };
        self.access
            .require_admin(operator, AuditAction::AuditPersonErased)
            .await?;
        let log = &self.core.log;
        let subject = subject.as_deref();
        let name = name.as_deref();
        let mut pending = Box::pin(own_copies::search(&self.core, subject, name)).await?;
        erasure::check(log, &pending, reason).await?;
        let proved = self
            .step_up
            .require(operator, protected_action, proof)
            .await?;
        // Check again: the search reads the whole log.
        self.access
            .require_admin(operator, AuditAction::AuditPersonErased)
            .await?;
        let text = "Destroyed the encryption keys of a person. Entries that name this person are no longer readable.";
        let mut draft = Draft::access(operator, AuditAction::AuditPersonErased, text);
        draft.reason = Some(reason.clone());
        add_evidence(&mut draft, proved.as_ref());
        // The copies come first: if this is interrupted, the person is still in the log, and can be erased again.
        Box::pin(own_copies::erase(&self.core, &mut pending)).await?;
        if self
            .access
            .external_user_table
            .erase_names(&pending)
            .await?
        {
            // Makes open streams check their user now.
            self.core.tick();
        }
        let store = &self.access.external_user_table.0;
        Box::pin(own_copies::purge_store(&self.core, store)).await?;
        Ok(erasure::erase(log, pending, draft).await?)
    }

    /// The current holds.
    ///
    /// # Errors
    /// `NotAllowed` without the administrator role, `Store`.
    pub async fn holds(&self, operator: &Operator) -> Result<Vec<RetentionHold>> {
        self.access
            .require_admin(operator, AuditAction::AuditHoldList)
            .await?;
        Ok(holds::list(&self.core.log).await?)
    }

    /// Adds a hold on the entries of this period.
    ///
    /// # Errors
    /// `Invalid` without a reason or if the end is before the start, `NotAllowed` without the
    /// administrator role, `AuditUnavailable`.
    pub async fn add_hold(
        &self,
        operator: &Operator,
        from: Option<Timestamp>,
        to: Option<Timestamp>,
        reason: &str,
    ) -> Result<RetentionHold> {
        self.access
            .require_admin(operator, AuditAction::AuditHoldAdded)
            .await?;
        Ok(holds::add(&self.core.log, operator, from, to, reason).await?)
    }

    /// Releases a hold.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed` without the administrator role, `AuditUnavailable`.
    pub async fn release_hold(&self, operator: &Operator, id: &str, reason: &str) -> Result<()> {
        self.access
            .require_admin(operator, AuditAction::AuditHoldReleased)
            .await?;
        Ok(holds::release(&self.core.log, operator, id, reason).await?)
    }

    /// The public keys that currently sign, in their published form.
    ///
    /// # Errors
    /// `NotAllowed` without the administrator role, `AuditUnavailable`.
    pub async fn signing_keys(&self, operator: &Operator) -> Result<Vec<String>> {
        self.access
            .require_admin(operator, AuditAction::AuditKeyList)
            .await?;
        Ok(signing_keys::list(&self.core.log)?)
    }

    /// Adds a key, which signs together with the others from now on. Returns its public key.
    ///
    /// # Errors
    /// `NotAllowed` without the administrator role, `AuditUnavailable`.
    pub async fn add_key(&self, operator: &Operator) -> Result<String> {
        self.access
            .require_admin(operator, AuditAction::AuditKeyAdded)
            .await?;
        Ok(signing_keys::add(&self.core.log, operator).await?)
    }

    /// Retires a key after it has signed together with the remaining ones. Returns its public key.
    ///
    /// # Errors
    /// `Invalid` for an unknown ID and for the only key, `NotAllowed`, `AuditUnavailable`.
    pub async fn retire_key(&self, operator: &Operator, id: &str) -> Result<String> {
        self.access
            .require_admin(operator, AuditAction::AuditKeyRetired)
            .await?;
        Ok(signing_keys::retire(&self.core.log, operator, id).await?)
    }

    /// Replaces lost keys with a new one. No earlier key vouches for it: auditors must receive the
    /// new public key.
    ///
    /// # Errors
    /// `Invalid` while there is a key, `NotAllowed`, `AuditUnavailable`.
    pub async fn renew_key(&self, operator: &Operator) -> Result<String> {
        self.access
            .require_admin(operator, AuditAction::AuditKeyRenewed)
            .await?;
        Ok(signing_keys::renew(&self.core.log, operator).await?)
    }
}
