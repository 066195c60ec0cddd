//! Downloads a snapshot from agents. In a program with many groups, several hosts each send one
//! part of the same archive.

use std::time::Duration;

use quorate_driver_api::{Applied, Exchange, SnapshotTarget};
use quorate_model::{MemberId, Step};
use serde_json::json;
use url::Url;

use super::{Agent, probe::api_url};
use crate::{
    common::outcome::{leader_unknown, not_sent, snapshot_saved},
    http::{RequestError, address_of, origin},
    snapshot::{PartFile, SnapshotFailure, Verified, failed_snapshot},
};

/// An agent sends nothing while its library writes the snapshot of a group to the disk.
const EXPORT_WAIT: Duration = Duration::from_secs(300);

/// A host and the groups to read from it; all its groups if there are none.
pub(super) struct DownloadSource {
    pub member: MemberId,
    pub url: Url,
    pub groups: Vec<String>,
}

/// The snapshot of the whole program: from the leader, or from the leader of each group.
pub(super) async fn of_program(agent: &Agent, step: &Step, target: &SnapshotTarget) -> Applied {
    if let Some(many) = agent
        .multi_group
        .as_ref()
        .filter(|multi_group| multi_group.has_many_groups())
    {
        return match many.snapshot_sources() {
            Ok(sources) => save(agent, &sources, target).await,
            Err(text) => not_sent("group-unavailable", text),
        };
    }
    let leader = step.leader.as_ref().and_then(|member| {
        Some(DownloadSource {
            member: member.clone(),
            url: agent.memory().url_of(member)?,
            groups: Vec::new(),
        })
    });
    match leader {
        Some(leader) => save(agent, &[leader], target).await,
        None => leader_unknown(),
    }
}

/// All groups of one member, at its API address. Needs no leader.
pub(super) async fn of_member(
    agent: &Agent,
    member: &MemberId,
    address: &str,
    target: &SnapshotTarget,
) -> Applied {
    let Ok(url) = origin(address) else {
        let text = format!("The address of the agent of {member} is unknown.");
        return not_sent("no-address", text);
    };
    let source = DownloadSource {
        member: member.clone(),
        url,
        groups: Vec::new(),
    };
    save(agent, &[source], target).await
}

/// The first source counts as the member that made the snapshot.
async fn save(agent: &Agent, sources: &[DownloadSource], target: &SnapshotTarget) -> Applied {
    let Some(first) = sources.first() else {
        return not_sent("group-unavailable", "No host reports a group.");
    };
    let to: Vec<String> = sources
        .iter()
        .map(|source| address_of(&source.url))
        .collect();
    let path = api_url(&first.url, "snapshot");
    let sent = json!({ "to": to, "request": format!("POST {}", path.path()) });
    match fetch(agent, sources, target).await {
        Ok(verified) => {
            let received = json!({
                "status": 200, "bytes": verified.bytes, "sha256": verified.sha256,
                "index": verified.index, "term": verified.term,
            });
            let made_by = first.member.clone();
            snapshot_saved(
                Exchange { sent, received },
                verified,
                made_by,
                None,
                &target.file,
            )
        }
        Err((code, text)) => failed_snapshot(sent, code, &text),
    }
}

async fn fetch(
    agent: &Agent,
    sources: &[DownloadSource],
    target: &SnapshotTarget,
) -> Result<Verified, SnapshotFailure> {
    let mut file = PartFile::create(target).await?;
    for (source, part) in sources.iter().zip(1_u64..) {
        let failure = |why: RequestError| (why.code(), format!("{}: {why}", source.member));
        let body = json!({ "groups": source.groups, "part": part, "parts": sources.len() });
        let call = agent.client.post(&api_url(&source.url, "snapshot"), &body);
        let call = call.within(agent.connection.change_timeout);
        let call = call.bearer(agent.connection.token.as_ref());
        let mut stream = call.stream().await.map_err(failure)?;
        while let Some(chunk) = stream.chunk(EXPORT_WAIT).await.map_err(failure)? {
            file.write(&chunk).await?;
        }
    }
    file.keep().await
}
