//! The interface of a cluster under test: three voters that can fail and recover.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_model::Kind;

use super::accidents::Writer;

/// Faults of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The process is killed.
    Kill,
    /// The process is frozen: it accepts connections and does not respond.
    Freeze,
    /// The member is partitioned from all others, but Quorate reaches all of them.
    CutOff,
    /// Nothing that the member sends reaches the others, but it receives what they send.
    CannotSend,
    /// Nothing that the others send reaches the member, but they receive what it sends.
    CannotReceive,
    /// It returns at another address with its data.
    Move,
    /// It returns at its address without its data.
    LoseDisk,
    /// The disk with its data is full.
    FullDisk,
    /// The disk with its audit log is full.
    FullAuditDisk,
    /// Each write waits for its disk.
    SlowDisk,
    /// It restarts with a server certificate that ends within seconds.
    CertificateEnds,
    /// It restarts.
    Restart,
}

impl Fault {
    pub const ALL: [Self; 12] = [
        Self::Kill,
        Self::Freeze,
        Self::CutOff,
        Self::CannotSend,
        Self::CannotReceive,
        Self::Move,
        Self::LoseDisk,
        Self::FullDisk,
        Self::FullAuditDisk,
        Self::SlowDisk,
        Self::CertificateEnds,
        Self::Restart,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Kill => "killed",
            Self::Freeze => "frozen",
            Self::CutOff => "cut off",
            Self::CannotSend => "cannot send",
            Self::CannotReceive => "cannot receive",
            Self::Move => "moved to another address",
            Self::LoseDisk => "lost its disk",
            Self::FullDisk => "disk full",
            Self::FullAuditDisk => "audit disk full",
            Self::SlowDisk => "slow disk",
            Self::CertificateEnds => "certificate ended",
            Self::Restart => "restarted",
        }
    }

    /// The shortest and the longest duration of a fault that does not take the member's vote, in
    /// milliseconds.
    pub const fn duration_ms(self) -> (u64, u64) {
        match self {
            Self::CertificateEnds => (8_000, 12_000),
            Self::SlowDisk | Self::FullAuditDisk => (3_000, 10_000),
            _ => (500, 4_000),
        }
    }
}

/// The effect of a fault on a member's vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The cluster cannot count on it until the fault is healed.
    Absent,
    /// It recovers by itself and participates again.
    Returns,
    /// It may or may not participate; no claim about it counts as wrong.
    Uncertain,
}

/// Time limits of a backend.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// From a fault until Quorate must report it, as documented in docs/explanations/detection.md.
    pub detection: Duration,
    /// From the end of a fault until every member participates again.
    pub recovery: Duration,
}

pub trait Subject: Send + 'static {
    const NAME: &'static str;
    const KIND: Kind;

    /// By default, for election timeouts of 1 s. A follower notices a lost leader after up to two of them. A
    /// partitioned leader is detected by the election of the next one, which may need a second attempt.
    fn times(&self) -> Times {
        Times {
            detection: Duration::from_secs(8),
            recovery: Duration::from_secs(15),
        }
    }

    /// The addresses of the members, or that of the load balancer that all of them announce.
    fn seeds(&self) -> Vec<String>;

    fn driver(&self, seeds: Vec<String>) -> Arc<dyn Driver>;

    /// The ids of the three voters as Quorate shows them.
    fn voters(&self) -> Vec<String>;

    /// The effect on the vote of a member, which may be the leader; `None` if this fault is not
    /// possible in this cluster.
    fn effect(&self, fault: Fault, is_leader: bool) -> Option<Effect>;

    async fn inject(&mut self, member: &str, fault: Fault);

    async fn recover(&mut self, member: &str, fault: Fault);

    /// Whether the leader itself reports the member as unhealthy. Only for backends where that can last longer
    /// than [`Times::recovery`] after a fault.
    async fn is_reported_unhealthy(&self, _member: &str) -> bool {
        false
    }

    /// Writes a value of this many bytes, at most 60,000. Returns whether it was stored.
    async fn write(&mut self, size: usize) -> bool;

    /// Whether the member lacks what the others had when the call began, and has made no progress for two
    /// seconds. On a busy machine, a member that still stores entries can lag too.
    async fn lacks_entries(&self, member: &str) -> bool {
        let others = self.voters().into_iter().filter(|id| id != member);
        let mut newest = None;
        for other in others {
            newest = newest.max(self.last_index(&other).await);
        }
        let before = self.last_index(member).await;
        tokio::time::sleep(Duration::from_secs(2)).await;
        before < newest && self.last_index(member).await <= before
    }

    /// The last index that a member reports itself; `None` if it does not respond.
    async fn last_index(&self, member: &str) -> Option<u64>;

    /// The end of each member's log, for a failed round.
    fn logs(&self) -> String;

    /// The voters as reported by a working member itself; empty if it does not respond.
    async fn configured(&self, working: &str) -> Vec<String>;
}

/// Writes a value through the node that accepts it, which is the leader.
pub async fn write_to_any(http: &reqwest::Client, origins: Vec<String>, size: usize) -> bool {
    for origin in origins {
        let request = http
            .put(format!("{origin}/kv/truth"))
            .body("x".repeat(size));
        let response = request.timeout(Duration::from_secs(2)).send().await;
        if response.is_ok_and(|response| response.status().is_success()) {
            return true;
        }
    }
    false
}

/// Writes keys through one node of the same programs.
pub fn key_writer(http: reqwest::Client, origin: String) -> Writer {
    Box::new(move |key: &str| http.put(format!("{origin}/kv/{key}")).body("x"))
}

pub async fn succeeds(request: reqwest::RequestBuilder) -> bool {
    let response = request.send().await;
    response.is_ok_and(|response| response.status().is_success())
}

/// The last lines of a log.
pub fn tail(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    let last = &lines[lines.len().saturating_sub(15)..];
    format!("{}\n---\n", last.join("\n"))
}
