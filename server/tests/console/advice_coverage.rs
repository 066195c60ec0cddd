//! Every advice that Quorate gives is followed by a test, in the state that produces the advice.
//!
//! A new issue, note or step does not compile or does not pass until `advice.txt` names such a test.

use std::{collections::BTreeMap, fs, path::Path};

use quorate_domain::text;
use quorate_model::{Action, Class, IssueCode, Kind, Note, Verb};
use quorate_test_console::console::{CLUSTER, Running};

const TABLE: &str = include_str!("advice.txt");

/// Why an advice has no test of its own.
const REASONS: [&str; 2] = ["no-advice:", "outside:"];
const REFERS_TO: &str = "refers-to:";

/// Sentences of next steps, one function each.
const STEPS: &str = include_str!("../../../app/domain/src/text/issues/advice.rs");

/// Other sentences, among which are functions that return a whole next step.
const WHOLE_STEPS: &str = concat!(
    include_str!("../../../app/domain/src/text/recovery.rs"),
    include_str!("../../../app/domain/src/text/issues/restore_tests.rs"),
);

/// Commands of next steps, one method each.
const COMMANDS: &str = include_str!("../../../app/domain/src/text/backends.rs");

/// All variants of an enum. One that is missing here does not compile.
macro_rules! all {
    ($type:ident: $($variant:ident),* $(,)?) => {{
        const fn _is_complete(value: &$type) {
            match value {
                $($type::$variant { .. } => {})*
            }
        }
        [$((stringify!($variant), $type::$variant)),*]
    }};
    (names of $type:ident: $($variant:ident),* $(,)?) => {{
        const fn _is_complete(value: &$type) {
            match value {
                $($type::$variant { .. } => {})*
            }
        }
        [$(stringify!($variant)),*]
    }};
}

fn issues() -> Vec<String> {
    let all = all!(IssueCode:
        NoQuorum, NobodyAnswers, NoLeader, LeaderDisputed, LeaderUnknown, MemberUnreachable,
        MemberCannotJoin, DiskSlow, MemberFlapping, ReservedByOther, DowngradeEnabled, MajorityUnreachable, HostDown,
        MemberSealed, MemberNotStarted, MemberMisread, MemberDenied, MemberFault, MemberLagging,
        MemberNotReplicating, MemberUnconfirmed, ToleranceNone, EvenVoters, JointConfiguration, RoleChangePending,
        RemovedStillRunning, LeftOutside, ViewsDiffer, BackendUnhealthy, BackendAlarm, PlainHttp,
        NoAuthentication, MissingPermission, CredentialExpires, CertificateExpires,
        StoreNearlyFull, ClockSkew, ClockUnconfirmed, DataDiffers, VersionsDiffer, LeadershipUnstable,
        RemovalScheduled, RemovedAutomatically, LocalRaftAddress, CredentialEnded, LoginFailed,
        MemberNotServing, RateLimited, ClusterReplaced, TwoClusters, RegisteredTwice, SourceFailed, SeedsOutdated,
        MembershipRemembered, InMaintenance, MaintenanceOverdue, PlanPaused, ApprovalNeeded, WorkUnreadable,
        PolicyActs, PolicyWaits, PolicyConflict,
        CannotRestart, ProductsDiffer, RaftAddressUnreachable, LinkDown, V2Store,
        SnapshotLate, SnapshotFails, SnapshotSmall, SnapshotLost, SnapshotUnencrypted, AuditRefuses,
        AuditCopyBehind, AuditCopyFails, AuditReportFails, BackupFails, DiskFull, NotificationFails,
        CredentialUnreadable, ConfigurationRejected, RestartNeeded,
        DataDamaged, DataFileReplaced, DatabaseDown, RestoreTestFailed, RestoreTestOverdue,
        ClusterSplit, FormerVoterRunning, DataWentBack, MemberStarting, BackendError, EvidenceMissing,
        Unrecognized,
    );
    // No rule raises it.
    let codes = all
        .iter()
        .filter(|(_, code)| *code != IssueCode::Unrecognized)
        .map(|(_, code)| code.as_str());
    codes.map(|code| format!("issue {code}")).collect()
}

fn driver_notes() -> Vec<String> {
    let all = all!(names of Note:
        NotJoined, QuorumConfirmed, DowngradeEnabled,
        PlainHttp, NoAuthentication, RemovedStillRunning, ViewsDiffer, BackendUnhealthy,
        UnhealthyMembers, SealUnusable, ForcesNewCluster,
        MissingPermission, CredentialExpires, CredentialEnded, LoginFailed, ClientCertificateExpires,
        RemovalScheduled, TwoClusters, ClusterReplaced, Alarm, SourceFailed, SeedsOutdated, InvalidResponse, MaybeNoMember,
        LeftOutside, SeveralLeaders, FormerVoter, BackendError, EvidenceMissing, RemovesSilentMembers,
        Discovered, ManualUnseal, SealUntested, CredentialUnreadable,
    );
    all.iter().map(|note| format!("note {note}")).collect()
}

fn groups() -> Vec<String> {
    let classes = Class::ALL.into_iter();
    let advised = classes.filter(|class| !text::groups_hint(*class).is_empty());
    let mut groups: Vec<String> = advised
        .map(|code| format!("groups {}", code.as_str()))
        .collect();
    groups.push("groups silent_host".to_owned());
    groups
}

fn steps() -> Vec<String> {
    let whole = WHOLE_STEPS
        .lines()
        .filter(|line| line.ends_with("-> NextStep {"));
    let functions = STEPS.lines().chain(whole).filter_map(|line| {
        let (name, _) = line.strip_prefix("pub fn ")?.split_once('(')?;
        Some(format!("step {name}"))
    });
    let commands = COMMANDS.lines().filter_map(|line| {
        let (name, _) = line.strip_prefix("    fn ")?.split_once("_command(")?;
        Some(format!("step {name}_command"))
    });
    functions.chain(commands).collect()
}

/// `None` if only a plan can request it, so that it has no preview and no command.
fn example(verb: Verb) -> Option<Action> {
    let member = "n4".into();
    Some(match verb {
        Verb::AddLearner => Action::AddLearner {
            address: "https://10.0.0.5:7000".to_owned(),
            member: None,
        },
        Verb::Promote => Action::Promote { member },
        Verb::Demote => Action::Demote { member },
        Verb::Remove => Action::Remove { member },
        Verb::Transfer => Action::Transfer { member: None },
        Verb::Snapshot => Action::Snapshot,
        Verb::Defragment => Action::Defragment { member },
        Verb::CheckIntegrity => Action::CheckIntegrity,
        Verb::Compact => Action::Compact,
        Verb::Disarm => Action::Disarm,
        Verb::AcceptCluster => Action::AcceptCluster,
        Verb::Recover => return None,
    })
}

/// Preview notes, for every backend that supports the change.
async fn previews() -> Vec<String> {
    let console = Running::start().await;
    let actor = console.control.access.command_line_operator();
    let mut view = console.control.monitor.view(&actor, CLUSTER).await.unwrap();
    let kinds = all!(Kind: Agent, Openbao, Vault, Etcd, Openziti, Raftadmin, Simulated);
    let mut noted = Vec::new();
    for (_, kind) in kinds {
        view.kind = kind;
        for action in Verb::ALL.into_iter().filter_map(example) {
            let verb = action.verb();
            let is_possible = match (verb, kind) {
                (_, Kind::Simulated) => false,
                (Verb::Defragment | Verb::Compact | Verb::Disarm, kind) => kind == Kind::Etcd,
                (Verb::CheckIntegrity, kind) => kind == Kind::Openziti,
                (Verb::Demote, Kind::Etcd) => false,
                (verb, Kind::Vault) => {
                    matches!(verb, Verb::Remove | Verb::Transfer | Verb::Snapshot)
                }
                _ => true,
            };
            let may_choose = !matches!(kind, Kind::Openbao | Kind::Vault);
            if is_possible && !text::notes(&view, &action, may_choose).is_empty() {
                let kind = kind.title().to_lowercase();
                noted.push(format!("preview {} {kind}", verb.as_str()));
            }
        }
    }
    console.stop().await;
    noted
}

fn commands() -> Vec<String> {
    let verbs = Verb::ALL
        .into_iter()
        .filter(|verb| example(*verb).is_some());
    verbs
        .map(|verb| format!("command {}", verb.as_str()))
        .collect()
}

/// Each advice with the tests that follow it, or the reason why there is none.
fn table() -> BTreeMap<String, Vec<String>> {
    let lines = TABLE
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let rows = lines.map(|line| {
        let (advice, tests) = line.split_once("  ").unwrap_or_else(|| panic!("{line}"));
        let tests = tests.split_whitespace().map(str::to_owned);
        (advice.to_owned(), tests.collect())
    });
    let found: Vec<_> = rows.collect();
    let table: BTreeMap<_, _> = found.iter().cloned().collect();
    assert_eq!(table.len(), found.len(), "an advice is in the table twice");
    table
}

/// The names of all tests below `folder`.
fn tests(folder: &Path, names: &mut Vec<String>) {
    for entry in fs::read_dir(folder).unwrap().flatten() {
        let path = entry.path();
        if path.is_dir() {
            tests(&path, names);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let mut is_test = false;
            for line in text.lines() {
                let line = line.trim_start();
                if line.starts_with("#[test]") || line.starts_with("#[tokio::test") {
                    is_test = true;
                } else if let Some(rest) = line.strip_prefix("round!(") {
                    // This macro generates a test with the name in its first argument.
                    names.extend(rest.split_once(',').map(|(name, _)| name.to_owned()));
                } else if let Some((_, rest)) = line.split_once("fn ") {
                    let end = rest.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
                    let name = &rest[..end.unwrap_or(rest.len())];
                    names.extend(is_test.then(|| name.to_owned()));
                    is_test = false;
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_advice_has_a_test() {
    let table = table();
    let mut advised = [issues(), driver_notes(), groups(), steps(), commands()].concat();
    advised.extend(previews().await);
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut advice_codes = Vec::new();
    for folder in ["tests", "control/tests", "drivers/tests"] {
        tests(&root.join(folder), &mut advice_codes);
    }
    let mut wrong = Vec::new();
    for advice in &advised {
        if !table.contains_key(advice) {
            wrong.push(format!("{advice}: not in advice.txt"));
        }
    }
    for (advice, tests) in &table {
        if !advised.contains(advice) {
            wrong.push(format!("{advice}: no longer advised"));
        }
        match tests.first().map(String::as_str) {
            Some(REFERS_TO) => {
                let target = tests[1..].join(" ");
                if !table.keys().any(|other| target.starts_with(other)) {
                    wrong.push(format!("{advice}: {target} is not in advice.txt"));
                }
            }
            Some(first) if REASONS.contains(&first) => {
                assert!(tests.len() > 3, "{advice}: say why");
            }
            _ => {
                let missing = tests.iter().filter(|test| !advice_codes.contains(test));
                wrong.extend(missing.map(|test| format!("{advice}: no test {test}")));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
