//! Open challenges and valid proofs: in memory and bounded. Each is valid once, for one user in one
//! session, and for a short time. Does not depend on methods or the audit log.
//!
//! After a restart users have to start again.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::{ProtectedAction, StepUpEvidence};
use crate::auth::logins::is_login;

/// Lifetime of a challenge: enough time to sign in at a provider.
const CHALLENGE_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// Lifetime of a proof.
pub(super) const PROOF_LIFETIME: Duration = Duration::from_secs(60);
/// Failed attempts per challenge; then a new one is needed.
const MAX_ATTEMPTS: u8 = 5;
/// Maximum number of stored items, in total and per user.
const MAX_ITEMS: usize = 4_096;
const MAX_PER_USER: usize = 16;

/// The user and session that a challenge or proof belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Holder {
    /// In the form that sessions use.
    pub(super) person: String,
    /// Hash of the session ID.
    pub(super) session: String,
}

/// An open challenge.
#[derive(Clone, Debug)]
pub(super) struct OpenChallenge {
    pub(super) protected_action: ProtectedAction,
    pub(super) digest: [u8; 32],
    pub(super) holder: Holder,
    began: Instant,
    /// It stays until its proof exists, so that a waiting login sees no gap between the two.
    is_answered: bool,
    /// Nonce of the newest passkey challenge.
    nonce: Option<[u8; 32]>,
    tries: u8,
}

/// A valid proof.
#[derive(Clone, Debug)]
struct ValidProof {
    holder: Holder,
    digest: [u8; 32],
    evidence: StepUpEvidence,
    at: Instant,
}

/// Why a proof is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProofError {
    #[error("the confirmation is unknown or already used")]
    Unknown,
    #[error("the confirmation is older than a minute")]
    Late,
    #[error("the confirmation belongs to another user")]
    OtherPerson,
    #[error("the confirmation belongs to another session")]
    OtherSession,
    #[error("the confirmation belongs to another action")]
    OtherAction,
    #[error("the password or passkey has been changed or removed since")]
    Gone,
}

#[derive(Default)]
pub(crate) struct ChallengeStore {
    contents: Mutex<Contents>,
}

#[derive(Default)]
struct Contents {
    asks: HashMap<String, OpenChallenge>,
    proofs: HashMap<String, ValidProof>,
}

impl ChallengeStore {
    /// Adds a challenge. `id` is a fresh secret.
    pub(super) fn ask(
        &self,
        id: String,
        holder: Holder,
        protected_action: ProtectedAction,
        now: Instant,
    ) {
        let mut contents = self.contents.lock();
        contents
            .asks
            .retain(|_, ask| now.saturating_duration_since(ask.began) < CHALLENGE_LIFETIME);
        let each = contents
            .asks
            .values()
            .filter(|ask| ask.holder.person == holder.person)
            .count();
        if each >= MAX_PER_USER {
            forget_oldest(&mut contents.asks, Some(&holder.person));
        } else if contents.asks.len() >= MAX_ITEMS {
            forget_oldest(&mut contents.asks, None);
        }
        let ask = OpenChallenge {
            digest: protected_action.digest(),
            protected_action,
            holder,
            began: now,
            nonce: None,
            tries: 0,
            is_answered: false,
        };
        contents.asks.insert(id, ask);
    }

    /// The challenge `id`, if it is still open and this holder may answer it. A login cannot answer: its
    /// person does that in any browser.
    pub(super) fn find(&self, id: &str, holder: &Holder, now: Instant) -> Option<OpenChallenge> {
        let contents = self.contents.lock();
        let ask = contents.asks.get(id)?;
        let may_answer = if is_login(&ask.holder.session) {
            ask.holder.person == holder.person && !is_login(&holder.session)
        } else {
            ask.holder == *holder
        };
        let is_open =
            now.saturating_duration_since(ask.began) < CHALLENGE_LIFETIME && !ask.is_answered;
        (is_open && may_answer).then(|| ask.clone())
    }

    /// Whether the challenge `id` of this holder can still lead to a proof.
    pub(super) fn is_pending(&self, id: &str, holder: &Holder, now: Instant) -> bool {
        self.contents.lock().asks.get(id).is_some_and(|ask| {
            ask.holder == *holder && now.saturating_duration_since(ask.began) < CHALLENGE_LIFETIME
        })
    }

    /// The ID of this holder's newest proof for the action with this digest.
    pub(super) fn proof_for(&self, holder: &Holder, digest: &[u8; 32]) -> Option<String> {
        let contents = self.contents.lock();
        contents
            .proofs
            .iter()
            .filter(|(_, proof)| proof.holder == *holder && proof.digest == *digest)
            .max_by_key(|(_, proof)| proof.at)
            .map(|(id, _)| id.clone())
    }

    /// Sets the nonce of a new passkey challenge and voids earlier ones.
    pub(super) fn set_nonce(&self, id: &str, nonce: [u8; 32]) {
        if let Some(ask) = self.contents.lock().asks.get_mut(id) {
            ask.nonce = Some(nonce);
        }
    }

    /// Takes the nonce of the newest passkey challenge; it can be used once.
    pub(super) fn take_nonce(&self, id: &str) -> Option<[u8; 32]> {
        self.contents.lock().asks.get_mut(id)?.nonce.take()
    }

    /// Uses up one attempt; false if there are none left.
    pub(super) fn take_try(&self, id: &str) -> bool {
        let mut contents = self.contents.lock();
        let Some(ask) = contents.asks.get_mut(id) else {
            return false;
        };
        ask.tries = ask.tries.saturating_add(1);
        if ask.tries > MAX_ATTEMPTS {
            contents.asks.remove(id);
            return false;
        }
        true
    }

    /// Closes the challenge; true only for the first caller.
    pub(super) fn close(&self, id: &str) -> bool {
        let mut contents = self.contents.lock();
        contents
            .asks
            .get_mut(id)
            .is_some_and(|ask| !std::mem::replace(&mut ask.is_answered, true))
    }

    /// Adds a proof. `id` is a fresh secret.
    pub(super) fn add_proof(
        &self,
        id: String,
        holder: Holder,
        digest: [u8; 32],
        evidence: StepUpEvidence,
        now: Instant,
    ) {
        let mut contents = self.contents.lock();
        contents
            .proofs
            .retain(|_, proof| now.saturating_duration_since(proof.at) < PROOF_LIFETIME);
        contents.asks.retain(|_, ask| {
            !(ask.is_answered && ask.digest == digest && ask.holder.person == holder.person)
        });
        let proof = ValidProof {
            holder,
            digest,
            evidence,
            at: now,
        };
        contents.proofs.insert(id, proof);
    }

    /// Checks a proof and consumes it, whatever the result.
    pub(super) fn consume(
        &self,
        id: &str,
        holder: &Holder,
        digest: &[u8; 32],
        now: Instant,
    ) -> Result<StepUpEvidence, ProofError> {
        let proof = self
            .contents
            .lock()
            .proofs
            .remove(id)
            .ok_or(ProofError::Unknown)?;
        if now.saturating_duration_since(proof.at) >= PROOF_LIFETIME {
            Err(ProofError::Late)
        } else if proof.holder.person != holder.person {
            Err(ProofError::OtherPerson)
        } else if proof.holder.session != holder.session {
            Err(ProofError::OtherSession)
        } else if proof.digest != *digest {
            Err(ProofError::OtherAction)
        } else {
            Ok(proof.evidence)
        }
    }
}

fn forget_oldest(asks: &mut HashMap<String, OpenChallenge>, person: Option<&str>) {
    let oldest = asks
        .iter()
        .filter(|(_, ask)| person.is_none_or(|person| ask.holder.person == person))
        .min_by_key(|(_, ask)| ask.began)
        .map(|(id, _)| id.clone());
    if let Some(oldest) = oldest {
        asks.remove(&oldest);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::auth::step_up::Method;

    fn holder(person: &str, session: &str) -> Holder {
        Holder {
            person: person.to_owned(),
            session: session.to_owned(),
        }
    }

    fn protected_action(name: &str) -> ProtectedAction {
        ProtectedAction::Passkey {
            name: name.to_owned(),
        }
    }

    fn proved(at: Instant) -> (ChallengeStore, [u8; 32]) {
        let challenges = ChallengeStore::default();
        let digest = protected_action("a").digest();
        let evidence = StepUpEvidence::of(Method::Password);
        challenges.add_proof("p".to_owned(), holder("ada", "s"), digest, evidence, at);
        (challenges, digest)
    }

    #[test]
    fn proof_is_single_use() {
        let now = Instant::now();
        let (challenges, digest) = proved(now);
        let ada = holder("ada", "s");
        let spent = challenges.consume("p", &ada, &digest, now).unwrap();
        assert_eq!(spent.method, Method::Password);
        let again = challenges.consume("p", &ada, &digest, now);
        assert_eq!(again.unwrap_err(), ProofError::Unknown);
    }

    #[test]
    fn proof_expires_after_one_minute() {
        let now = Instant::now();
        let ada = holder("ada", "s");
        let (challenges, digest) = proved(now);
        let just = now + PROOF_LIFETIME.saturating_sub(Duration::from_millis(1));
        assert!(challenges.consume("p", &ada, &digest, just).is_ok());
        let (challenges, digest) = proved(now);
        let late = challenges.consume("p", &ada, &digest, now + PROOF_LIFETIME);
        assert_eq!(late.unwrap_err(), ProofError::Late);
    }

    #[test]
    fn proof_is_valid_only_for_its_user_session_and_action() {
        let now = Instant::now();
        let other = protected_action("b").digest();
        for (operator, digest, error) in [
            (holder("eve", "s"), None, ProofError::OtherPerson),
            (holder("ada", "t"), None, ProofError::OtherSession),
            (holder("ada", "s"), Some(other), ProofError::OtherAction),
        ] {
            let (challenges, right) = proved(now);
            let digest = digest.unwrap_or(right);
            assert_eq!(
                challenges
                    .consume("p", &operator, &digest, now)
                    .unwrap_err(),
                error
            );
            // A failed use has consumed the proof.
            let after = challenges.consume("p", &holder("ada", "s"), &right, now);
            assert_eq!(after.unwrap_err(), ProofError::Unknown);
        }
    }

    #[test]
    fn pending_challenge_is_bound_to_user_session_and_time() {
        let challenges = ChallengeStore::default();
        let now = Instant::now();
        let ada = holder("ada", "s");
        challenges.ask("q".to_owned(), ada.clone(), protected_action("a"), now);
        assert_eq!(
            challenges.find("q", &ada, now).unwrap().protected_action,
            protected_action("a")
        );
        assert!(challenges.find("q", &holder("eve", "s"), now).is_none());
        assert!(challenges.find("q", &holder("ada", "t"), now).is_none());
        assert!(
            challenges
                .find("q", &ada, now + CHALLENGE_LIFETIME)
                .is_none()
        );
        assert!(challenges.close("q"));
        assert!(!challenges.close("q"));
        assert!(challenges.find("q", &ada, now).is_none());
    }

    #[test]
    fn new_challenge_is_single_use_and_voids_previous() {
        let challenges = ChallengeStore::default();
        challenges.ask(
            "q".to_owned(),
            holder("ada", "s"),
            protected_action("a"),
            Instant::now(),
        );
        assert!(challenges.take_nonce("q").is_none());
        challenges.set_nonce("q", [1; 32]);
        challenges.set_nonce("q", [2; 32]);
        assert_eq!(challenges.take_nonce("q"), Some([2; 32]));
        assert!(challenges.take_nonce("q").is_none());
    }

    #[test]
    fn failed_attempts_are_limited() {
        let challenges = ChallengeStore::default();
        let ada = holder("ada", "s");
        challenges.ask(
            "q".to_owned(),
            ada.clone(),
            protected_action("a"),
            Instant::now(),
        );
        assert!((0..MAX_ATTEMPTS).all(|_| challenges.take_try("q")));
        assert!(!challenges.take_try("q"));
        assert!(challenges.find("q", &ada, Instant::now()).is_none());
    }

    #[test]
    fn one_user_cannot_fill_the_store() {
        let challenges = ChallengeStore::default();
        let now = Instant::now();
        let ada = holder("ada", "s");
        challenges.ask(
            "bobs".to_owned(),
            holder("bob", "t"),
            protected_action("a"),
            now,
        );
        for number in 0..100 {
            let at = now + Duration::from_millis(number);
            challenges.ask(format!("q{number}"), ada.clone(), protected_action("a"), at);
        }
        assert_eq!(challenges.contents.lock().asks.len(), MAX_PER_USER + 1);
        assert!(challenges.find("bobs", &holder("bob", "t"), now).is_some());
        assert!(challenges.find("q99", &ada, now).is_some());
    }
}
