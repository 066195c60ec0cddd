//! A backend's response to a step, stored until the outcome is recorded.

use quorate_driver_api::{Applied, Exchange, SnapshotReceipt};
use quorate_model::MemberId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StepResponse {
    pub(crate) result: StepResult,
    pub(crate) exchange: Exchange,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub(crate) enum StepResult {
    Accepted {
        snapshot: Option<Box<SnapshotReceipt>>,
        member: Option<MemberId>,
        deferred: bool,
        /// A message that the backend sent with its acceptance.
        note: Option<String>,
    },
    Refused {
        code: String,
        text: String,
    },
    /// Sent, but the outcome is unknown.
    Lost {
        text: String,
    },
}

impl From<Applied> for StepResponse {
    fn from(applied: Applied) -> Self {
        match applied {
            Applied::Accepted(receipt) => Self {
                result: StepResult::Accepted {
                    snapshot: receipt.snapshot,
                    member: receipt.member,
                    deferred: receipt.deferred,
                    note: receipt.note,
                },
                exchange: receipt.exchange,
            },
            Applied::Refused {
                exchange,
                code,
                text,
            } => Self {
                result: StepResult::Refused { code, text },
                exchange,
            },
            Applied::Unknown { exchange, text } => Self {
                result: StepResult::Lost { text },
                exchange,
            },
        }
    }
}
