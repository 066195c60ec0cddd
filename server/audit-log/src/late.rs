//! Entries that reached the disk after their caller had timed out. The caller did not act on them,
//! and the log must not suggest that it did.

use quorate_model::audit::{AuditAction, Entry, EntryKind, Outcome};

use super::{ActionName, Draft, writer::Reply};

/// Sends the entry to the caller. If the caller has given up, returns the entry to record about
/// that.
pub(super) fn answered(reply: Reply<Entry>, written: sqlx::Result<Entry>) -> Option<Draft> {
    let entry = reply.send(written).err()?.ok()?;
    too_late(&entry)
}

/// The entry that revokes an entry whose caller had timed out. Refusals and outcomes describe the past,
/// so they stay valid. The end of a pending change is valid only once it is stored in the change's row.
fn too_late(entry: &Entry) -> Option<Draft> {
    let kind = match entry.kind {
        EntryKind::Intent => EntryKind::Outcome,
        kind if entry.outcome == Some(Outcome::Succeeded) && entry.intent_seq.is_none() => kind,
        kind if entry.outcome == Some(Outcome::Refused)
            && entry
                .known_action()
                .and_then(AuditAction::request_end)
                .is_some() =>
        {
            kind
        }
        _ => return None,
    };
    let text = "Nothing was sent, because this was recorded too late.";
    let mut draft = Draft::new(
        kind,
        ActionName::of(entry),
        entry.actor.clone(),
        entry.source.clone(),
        text,
    );
    draft.outcome = Some(Outcome::Failed);
    draft.intent_seq = Some(entry.seq);
    draft.cluster.clone_from(&entry.cluster);
    draft.group.clone_from(&entry.group);
    draft.member.clone_from(&entry.member);
    draft.change.clone_from(&entry.change);
    draft.grants.clone_from(&entry.grants);
    Some(draft)
}

#[cfg(test)]
mod tests {
    use quorate_model::Timestamp;

    use super::*;

    fn entry(kind: EntryKind, outcome: Option<Outcome>) -> Entry {
        let mut draft = Draft::console(AuditAction::Promote, "A text.");
        draft.kind = kind;
        draft.outcome = outcome;
        draft.finish(7, Timestamp::from_unix_ms(0), 0)
    }

    #[test]
    fn expired_requests_get_response_but_outcomes_are_written() {
        let done = Some(Outcome::Succeeded);
        for (kind, outcome, answer) in [
            (EntryKind::Intent, None, Some(EntryKind::Outcome)),
            (EntryKind::Access, done, Some(EntryKind::Access)),
            (EntryKind::Access, Some(Outcome::Failed), None),
            (EntryKind::Refusal, Some(Outcome::Refused), None),
            (EntryKind::Console, None, None),
        ] {
            let (reply, waiting) = tokio::sync::oneshot::channel();
            drop(waiting);
            let late = answered(reply, Ok(entry(kind, outcome)));
            assert_eq!(late.as_ref().map(|draft| draft.kind), answer, "{kind:?}");
            if let Some(draft) = late {
                assert_eq!(draft.intent_seq, Some(7));
                assert_eq!(draft.outcome, Some(Outcome::Failed));
            }
        }
        let mut denied = entry(EntryKind::Refusal, Some(Outcome::Refused));
        denied.action = AuditAction::Denied.to_string();
        let late = too_late(&denied).map(|draft| (draft.intent_seq, draft.outcome));
        assert_eq!(late, Some((Some(7), Some(Outcome::Failed))));
        let (reply, _waiting) = tokio::sync::oneshot::channel();
        assert!(answered(reply, Ok(entry(EntryKind::Intent, None))).is_none());
    }
}
