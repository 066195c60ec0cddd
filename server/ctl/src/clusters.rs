//! The state of clusters: `quorate ctl clusters`, `hosts`, `groups`, `show`, `wait` and `unblock`.

use std::{
    collections::BTreeMap,
    io::IsTerminal as _,
    time::{Duration, Instant},
};

use clap::Args;
use quorate_api::{
    ClusterResponse, ListClustersQuery, ListGroupsQuery, PageSize, ReasonRequest,
    client::{ApiClient, ClientError, Received},
    endpoints::{
        GetCluster, GetGroup, GetReadiness, ListClusters, ListGroups, ListHosts, UnblockCluster,
    },
};
use quorate_clock::TimeSpan;
use quorate_domain::text;
use quorate_model::{Class, HostSummary, HostView, IssueCode, MemberState, MemberView};
use serde_json::json;

use crate::{
    change,
    error::CtlError,
    exit::Exit,
    output::{self, TerminalLine, cell, style},
    preview::confirmed,
    show::{ReadArgs, comma_separated, print_next_steps, row},
    wait::Waiter,
};

pub async fn list(client: &ApiClient, read: &ReadArgs) -> Result<Exit, CtlError> {
    let query = ListClustersQuery {
        after: None,
        limit: PageSize::MAX,
    };
    let page = client.get_with(&ListClusters {}, &query).await?;
    Ok(read.print(&page, |page| {
        let rows = page.items.iter().map(|cluster| {
            row![
                cluster.name,
                cluster.verdict,
                cluster.leader_name,
                cluster.sentence
            ]
        });
        output::table_of(["cluster", "status", "leader", "summary"], rows);
    }))
}

pub async fn list_hosts(client: &ApiClient, read: &ReadArgs) -> Result<Exit, CtlError> {
    let page = client.get(&ListHosts {}).await?;
    Ok(read.print(&page, |page| {
        let heading = ["host", "aliases", "zone", "members", "may stop", "reason"];
        output::table_of(heading, page.items.iter().map(host_row));
        let issues = page.items.iter().filter_map(|host| host.issue.as_ref());
        for issue in issues.filter(|issue| !issue.muted) {
            output::print("");
            output::print(issue.text.clone());
            print_next_steps(&issue.next_steps);
        }
    }))
}

fn host_row(host: &HostSummary) -> Vec<String> {
    let members: Vec<String> = host
        .members
        .iter()
        .map(|member| format!("{}/{}", member.cluster, member.name))
        .collect();
    row![
        host.name,
        comma_separated(&host.aliases),
        host.zone,
        members.join(", "),
        host.may_stop,
        host.reason
    ]
}

/// The groups of a program, by name.
pub async fn list_groups(
    client: &ApiClient,
    name: String,
    query: &ListGroupsQuery,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let page = client.get_with(&ListGroups { name }, query).await?;
    Ok(read.print(&page, |page| {
        let heading = [
            "group",
            "class",
            "leader",
            "term",
            "voters",
            "responding",
            "lag",
        ];
        let rows = page.items.iter().map(|group| {
            row![
                group.group,
                group.class,
                group.leader,
                group.term,
                group.voters,
                group.answering,
                group.lag
            ]
        });
        output::table_of(heading, rows);
        if page.next.is_some() {
            output::print("There are more groups. Use --class or --find to filter them.");
        }
    }))
}

pub async fn show(
    client: &ApiClient,
    name: &str,
    group: Option<&str>,
    with_scripts: bool,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let cluster = get(client, name, group).await?;
    Ok(read.print(&cluster, |cluster| print_cluster(cluster, with_scripts)))
}

async fn get(
    client: &ApiClient,
    name: &str,
    group: Option<&str>,
) -> Result<Received<ClusterResponse>, ClientError> {
    let name = name.to_owned();
    match group.map(str::to_owned) {
        Some(group) => client.get(&GetGroup { name, group }).await,
        None => client.get(&GetCluster { name }).await,
    }
}

fn print_cluster(cluster: &ClusterResponse, with_scripts: bool) {
    output::print(
        TerminalLine::styled(style::BOLD, cluster.name.as_str())
            .then(": ")
            .then(TerminalLine::styled(
                style::of_status(&cell(&cluster.verdict)),
                &cluster.sentence,
            )),
    );
    if let Some(classes) = &cluster.classes {
        print_group_hosts(cluster.hosts.as_deref().unwrap_or_default());
        print_classes(classes);
    } else {
        output::print(cell(&cluster.leader_sentence));
        print_members(cluster);
    }
    print_zones(cluster);
    print_open_work(cluster);
    for issue in &cluster.issues {
        output::print(
            output::status(issue.severity.as_str())
                .then("  ")
                .then(&issue.text),
        );
        if with_scripts {
            print_next_steps(&issue.next_steps);
        } else {
            print_next_steps(&issue.without_scripts(cluster.name.as_str()).next_steps);
        }
    }
}

fn print_members(cluster: &ClusterResponse) {
    let members = cluster.members();
    let has_zones = members.iter().any(|member| member.zone.is_some());
    let has_versions = members.iter().any(|member| member.version.is_some());
    let has_traffic = members
        .iter()
        .any(|member| member.requests_per_second.is_some());
    let has_other_ids = members
        .iter()
        .any(|member| member.id.as_str() != member.label());

    let mut heading = row!["member", "role", "state"];
    heading.extend(has_zones.then(|| "zone".to_owned()));
    heading.extend(has_versions.then(|| "version".to_owned()));
    heading.extend(row!["lag", "term", "applied"]);
    heading.extend(has_traffic.then(|| "req/s".to_owned()));
    heading.push("address".to_owned());
    heading.extend(has_other_ids.then(|| "id".to_owned()));

    let mut rows = Vec::new();
    for member in members {
        let mut name = member.label().to_owned();
        if cluster.leader_id() == Some(&member.id) {
            name.push_str(" (leader)");
        }
        // In an idle cluster, the leader's record of a dead member stays at a lag of 0.
        let lag = member.lag.filter(|_| member.answering);
        let mut row = row![name, member.role, text::member_state_label(member.state)];
        row.extend(has_zones.then(|| cell(&member.zone)));
        row.extend(has_versions.then(|| cell(&member.version)));
        row.extend(row![lag, member.term, member.applied_index]);
        row.extend(has_traffic.then(|| cell(&member.requests_per_second)));
        row.push(member.address.clone());
        row.extend(has_other_ids.then(|| cell(&member.id)));
        rows.push(row);
    }
    rows.sort();
    rows.insert(0, heading);
    output::table(&rows);
}

fn print_group_hosts(hosts: &[HostView]) {
    let heading = [
        "host", "state", "groups", "leader", "voter", "learner", "address",
    ];
    let rows = hosts.iter().map(|host| {
        row![
            host.id,
            host.state,
            host.groups,
            host.leads,
            host.votes,
            host.learns,
            host.address
        ]
    });
    output::table_of(heading, rows);
}

fn print_classes(classes: &BTreeMap<Class, u32>) {
    let mut classes: Vec<_> = classes.iter().filter(|(_, count)| **count != 0).collect();
    classes.sort_by_key(|(class, _)| class.as_str());
    let counts: Vec<String> = classes
        .iter()
        .map(|(class, count)| format!("{count} {}", class.as_str()))
        .collect();
    output::print(format!("groups: {}", counts.join(", ")));
}

fn print_zones(cluster: &ClusterResponse) {
    if !cluster.zones.is_empty() {
        let heading = [
            "zone",
            "voters",
            "learners",
            "cluster survives its loss",
            "after promotions",
        ];
        let rows = cluster.zones.iter().map(|zone| {
            row![
                zone.name,
                zone.voters,
                zone.learners,
                zone.survives_loss,
                zone.survives_loss_after_promotions
            ]
        });
        output::table_of(heading, rows);
    }
    if let Some(round_trips) = &cluster.round_trip_text {
        output::print(round_trips);
    }
}

/// Prints the policy, the maintenance and the open plan of a cluster.
fn print_open_work(cluster: &ClusterResponse) {
    if let Some(policy) = &cluster.policy {
        output::print(&policy.sentence);
    }
    for reservation in &cluster.maintenance {
        output::print(format!(
            "maintenance {}: {} until {}, by {}: {}",
            reservation.id,
            cluster.label_of(&reservation.member),
            cell(&reservation.until),
            reservation.by,
            reservation.reason
        ));
    }
    if let Some(plan) = &cluster.plan {
        let state = cell(&plan.state).replace('_', " ");
        output::print(format!(
            "plan {}: {}; {state}, step {} of {}",
            plan.id, plan.title, plan.step, plan.steps
        ));
    }
}

#[derive(Debug, Args)]
pub struct WaitArgs {
    /// Name of the cluster
    cluster: String,
    /// Give up after this time
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    timeout: TimeSpan,
    /// Raft group, in a program with many groups
    #[arg(long)]
    group: Option<String>,
    #[command(flatten)]
    read: ReadArgs,
}

impl WaitArgs {
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let mut waiter = Waiter::new(client, self.timeout.duration());
        let mut healthy_since = None;
        loop {
            let cluster = waiter
                .retry(async || get(client, &self.cluster, self.group.as_deref()).await)
                .await?;
            if let Some(obstacle) = obstacle(&cluster) {
                healthy_since = None;
                waiter.report(&obstacle);
            } else {
                let since = *healthy_since.get_or_insert_with(Instant::now);
                // Nobody observed the cluster during an outage.
                let since = waiter
                    .last_outage()
                    .map_or(since, |outage| outage.max(since));
                let stable = Duration::from_millis(cluster.kind.profile().stable_ms);
                if since.elapsed() >= stable {
                    return Ok(self
                        .read
                        .print(&cluster, |cluster| output::print(&cluster.sentence)));
                }
                let seconds = stable.as_secs();
                waiter.report(&format!(
                    "all voters replicate; waiting until that has lasted {seconds} s"
                ));
            }
            if !waiter.pause().await {
                let text = format!("{} is not stable after {}", self.cluster, self.timeout);
                return Err(CtlError::Ended(Exit::Failed, text));
            }
        }
    }
}

/// Why not every voter replicates.
fn obstacle(cluster: &ClusterResponse) -> Option<String> {
    if let Some(classes) = &cluster.classes {
        let is_ok = cluster
            .groups
            .is_some_and(|groups| groups != 0 && classes.get(&Class::Ok) == Some(&groups));
        return (!is_ok).then(|| cluster.sentence.clone());
    }
    if cluster.leader_id().is_none() {
        return Some(cluster.sentence.clone());
    }
    let replicates = |member: &MemberView| {
        member.participation.counts && member.state != MemberState::CatchingUp
    };
    let late: Vec<&str> = cluster
        .members()
        .iter()
        .filter(|member| member.role.votes() && !replicates(member))
        .map(MemberView::label)
        .collect();
    (!late.is_empty()).then(|| format!("waiting for {}", late.join(", ")))
}

const NOT_BLOCKED: &str = "Nothing blocks the cluster.";
const UNBLOCK_RISK: &str = "Unblocking removes the grant of the other Quorate. If that Quorate still runs, two members may be allowed to stop at the same time, which can cost the quorum.";

#[derive(Debug, Args)]
pub struct UnblockArgs {
    /// Name of the cluster
    cluster: String,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Show what blocks the cluster, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before removing the grant of another Quorate
    #[arg(long)]
    yes: bool,
    /// Has no effect: this command takes effect at once
    #[arg(long = "wait")]
    _wait: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl UnblockArgs {
    /// The next step of the issues `work-unreadable` and `reserved-by-other`.
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let name = self.cluster;
        // This makes the server read the lock, so the issues include a grant that is new to it.
        client.get(&GetReadiness { name: name.clone() }).await?;
        let cluster = client.get(&GetCluster { name: name.clone() }).await?;
        let mut issues = cluster.value.issues;
        issues.retain(|issue| {
            matches!(
                issue.code,
                IssueCode::WorkUnreadable | IssueCode::ReservedByOther
            )
        });
        let grant = issues
            .iter()
            .find(|issue| issue.code == IssueCode::ReservedByOther);
        if self.dry_run {
            if self.read.json {
                output::json(&json!({ "items": issues }));
            } else if issues.is_empty() {
                output::print(NOT_BLOCKED);
            } else {
                for issue in &issues {
                    output::print(&issue.text);
                }
                if grant.is_some() {
                    output::print(UNBLOCK_RISK);
                }
            }
            return Ok(change::unchanged());
        }
        if let Some(grant) = grant {
            output::print_error(&grant.text);
            output::print_error(UNBLOCK_RISK);
            if !self.yes && std::io::stdin().is_terminal() && !confirmed()? {
                output::print_error("quorate: nothing was changed");
                return Ok(Exit::Failed);
            }
        }
        let body = ReasonRequest {
            reason: self.reason,
        };
        let unblocked = client
            .post(&UnblockCluster { name }, &body)
            .await
            .map_err(CtlError::of_change)?;
        Ok(self.read.print(&unblocked, |unblocked| {
            output::print(if unblocked.items.is_empty() {
                NOT_BLOCKED
            } else {
                "Unblocked the cluster."
            });
        }))
    }
}
