//! Interprets the library's errors for failed operations. Only errors that it returns before it
//! begins an operation prove that nothing was changed.

use tonic::Code;

use super::grpc::{GrpcError, OperationResult};
use crate::common::wire_text::one_line;

/// The effect of an operation that was not confirmed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ChangeEffect {
    NotDone { code: &'static str, text: String },
    Unknown { text: String },
}

/// The beginning of each error that proves that nothing was changed, its code, and the message to
/// show. Without a message, the library's text is shown.
const NOT_DONE: [(&str, &str, Option<&str>); 15] = [
    (
        "node is not the leader",
        "not-leader",
        Some("It is no longer the leader; nothing was changed."),
    ),
    (
        "configuration changed since",
        "membership-changed",
        Some("The membership has changed since the last poll; nothing was changed."),
    ),
    (
        "timed out enqueuing operation",
        "busy",
        Some("An earlier change is still running; this one was not started."),
    ),
    (
        "leadership transfer in progress",
        "transfer-in-progress",
        Some("A leadership transfer is running; nothing was changed."),
    ),
    (
        "cannot find replication state for",
        "member-unknown",
        // The library's text continues with a pointer.
        Some("The leader does not replicate to this member; leadership has not moved."),
    ),
    ("cannot transfer leadership to itself", "is-leader", None),
    (
        "cannot find peer",
        "no-other-voter",
        Some("No other voter can become the leader."),
    ),
    (
        "found duplicate address in configuration",
        "address-taken",
        None,
    ),
    (
        "found duplicate ID in configuration",
        "already-member",
        None,
    ),
    ("empty ID in configuration", "member-unknown", None),
    ("empty address in configuration", "address-malformed", None),
    (
        "need at least one voter in configuration",
        "last-voter",
        None,
    ),
    (
        "nothing new to snapshot",
        "nothing-new",
        Some("There is nothing new since the last snapshot."),
    ),
    (
        "cannot take snapshot now",
        "snapshot-not-now",
        Some("The last change of the membership has not been applied yet; no snapshot was taken."),
    ),
    (
        "unsupported feature",
        "not-supported",
        Some("The protocol version of the program is too old for this."),
    ),
];

pub(super) fn effect(outcome: &OperationResult) -> Option<ChangeEffect> {
    match outcome {
        OperationResult::Done { .. } => None,
        OperationResult::Failed(message) => Some(interpret_error(message)),
        OperationResult::NoResult(error) => Some(interpret_no_result(error)),
    }
}

fn interpret_error(message: &str) -> ChangeEffect {
    let found = NOT_DONE
        .iter()
        .find(|(begins, ..)| message.starts_with(begins));
    if let Some((_, code, sentence)) = found {
        let own = || format!("The leader rejects this: {}.", excerpt(message));
        let text = sentence.map_or_else(own, str::to_owned);
        return ChangeEffect::NotDone { code, text };
    }
    // The target never received the request to take over.
    if message.starts_with("failed to make TimeoutNow RPC to")
        && message.contains("connection refused")
    {
        let text = "The target is unreachable; leadership has not moved.".to_owned();
        return ChangeEffect::NotDone {
            code: "target-not-reached",
            text,
        };
    }
    let text = format!(
        "Response from the leader: \"{}\". The result is unknown.",
        excerpt(message)
    );
    ChangeEffect::Unknown { text }
}

fn interpret_no_result(error: &GrpcError) -> ChangeEffect {
    match error {
        GrpcError::Http(http_error) if !http_error.was_sent() => ChangeEffect::NotDone {
            code: http_error.code(),
            text: format!("The request could not be sent: {http_error}."),
        },
        GrpcError::Service {
            code: Code::Unimplemented | Code::Unauthenticated | Code::PermissionDenied,
            ..
        } => {
            let denied = !error.has_no_such_service();
            ChangeEffect::NotDone {
                code: if denied { "denied" } else { "not-raftadmin" },
                text: format!("Nothing was changed: {error}."),
            }
        }
        _ => ChangeEffect::Unknown {
            text: format!("The request was sent, but failed: {error}. The result is unknown."),
        },
    }
}

/// The library's text, shortened and without pointers.
pub(super) fn excerpt(message: &str) -> String {
    let cleaned = message
        .split_whitespace()
        .map(|word| if word.starts_with("0x") { "…" } else { word });
    one_line(&cleaned.collect::<Vec<_>>().join(" "), 200)
}

/// The present index of the configuration, which the library reports when a change has a wrong one.
pub(super) fn latest_index(message: &str) -> Option<u64> {
    let rest = message.strip_prefix("configuration changed since ")?;
    let reported = rest.split_once("(latest is ")?.1;
    reported.strip_suffix(')')?.parse().ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::panic)]

    use super::*;
    use crate::http::RequestError;

    #[test]
    fn only_known_early_errors_mean_not_done() {
        for (message, expected) in [
            ("node is not the leader", Some("not-leader")),
            (
                "configuration changed since 1 (latest is 3)",
                Some("membership-changed"),
            ),
            ("timed out enqueuing operation", Some("busy")),
            (
                "leadership transfer in progress",
                Some("transfer-in-progress"),
            ),
            (
                "cannot find replication state for 0x66cba17ef60",
                Some("member-unknown"),
            ),
            ("cannot find peer", Some("no-other-voter")),
            (
                "found duplicate address in configuration: A",
                Some("address-taken"),
            ),
            (
                "need at least one voter in configuration: {[]}",
                Some("last-voter"),
            ),
            ("nothing new to snapshot", Some("nothing-new")),
            (
                "failed to make TimeoutNow RPC to c: dial tcp 127.0.0.1:1: connect: connection refused",
                Some("target-not-reached"),
            ),
            ("failed to make TimeoutNow RPC to c: EOF", None),
            ("leadership transfer timeout", None),
            ("leadership lost while committing log", None),
            ("raft is already shutdown", None),
            ("disk full", None),
        ] {
            match (interpret_error(message), expected) {
                (ChangeEffect::NotDone { code, text }, Some(expected)) => {
                    assert_eq!(code, expected, "{message}");
                    assert!(!text.contains("0x"), "{text}");
                }
                (ChangeEffect::Unknown { .. }, None) => {}
                (other, _) => panic!("{message}: {other:?}"),
            }
        }
    }

    #[test]
    fn sent_operation_without_result_is_unknown() {
        let refused = interpret_no_result(&GrpcError::Http(RequestError::Refused));
        assert!(
            matches!(refused, ChangeEffect::NotDone { .. }),
            "{refused:?}"
        );
        let broken = interpret_no_result(&GrpcError::Http(RequestError::Broken));
        assert!(matches!(broken, ChangeEffect::Unknown { .. }), "{broken:?}");
        let forgotten = interpret_no_result(&GrpcError::Service {
            code: Code::Unknown,
            text: "token \"x\" unknown".to_owned(),
        });
        assert!(
            matches!(forgotten, ChangeEffect::Unknown { .. }),
            "{forgotten:?}"
        );
    }

    #[test]
    fn reads_configuration_index_from_library_error() {
        for (message, expected) in [
            (
                "configuration changed since 18446744073709551615 (latest is 4)",
                Some(4),
            ),
            ("configuration changed since 1 (latest is )", None),
            ("configuration changed since 1 (latest is -4)", None),
            ("node is not the leader (latest is 4)", None),
            ("", None),
        ] {
            assert_eq!(latest_index(message), expected, "{message}");
        }
    }
}
