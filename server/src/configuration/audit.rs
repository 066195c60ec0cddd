//! `[audit]`: where copies of the audit log are sent, which reports are created on a schedule, and
//! how long entries are kept.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _, UdpSocket},
    path::PathBuf,
};

use quorate_clock::TimeSpan;
use quorate_control::{Format, Language, ReportPlan, Retention, Schedule, StorageSettings};
use quorate_model::{
    DAY_MS,
    audit::{EntryKind, Filter},
};
use serde::Deserialize;
use url::{Host, Url};

use super::{KeyErrors, Listen};

mod destinations;

use destinations::CopySection;
pub use destinations::{Certificates, CopyContent, CopyDestination, CopyTarget};

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditSection {
    copies: Vec<CopySection>,
    reports: Vec<ReportSection>,
    retention: Option<RetentionSection>,
}

pub struct ConfiguredAudit {
    pub copies: Vec<CopyDestination>,
    pub reports: Vec<ReportPlan>,
    pub retention: Option<Retention>,
}

impl AuditSection {
    pub fn read(self, storages: &[StorageSettings], errors: &mut KeyErrors) -> ConfiguredAudit {
        let copies = self.copies.into_iter().map(CopySection::destination);
        let destinations = unique(
            "audit.copies",
            copies,
            |destination| &destination.name,
            errors,
        );
        let reports = self
            .reports
            .into_iter()
            .map(|report| report.plan(&destinations, storages));
        let plans = unique("audit.reports", reports, |plan| &plan.name, errors);
        let retention = self.retention.and_then(|section| section.retention(errors));
        ConfiguredAudit {
            copies: destinations,
            reports: plans,
            retention,
        }
    }
}

/// The valid blocks of a list. Reports the errors of the others, and names that occur twice.
fn unique<T>(
    key: &str,
    blocks: impl Iterator<Item = Result<T, String>>,
    name: impl Fn(&T) -> &str,
    errors: &mut KeyErrors,
) -> Vec<T> {
    let blocks: Vec<_> = blocks.collect();
    let names = blocks.iter().map(|block| block.as_ref().map_or("", &name));
    errors.check_unique(key, names);
    let mut valid = Vec::new();
    for block in blocks {
        match block {
            Ok(block) => valid.push(block),
            Err(message) => errors.add(key, message),
        }
    }
    valid
}

/// Whether `name` can be part of file names and metrics.
pub fn is_plain_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    (1..=60).contains(&name.len()) && name.chars().all(is_plain)
}

/// Rejects copies that Quorate would send to itself, because nothing would store them.
pub fn check_targets(
    destinations: &[CopyDestination],
    external: Option<&Url>,
    listen: Option<&Listen>,
    errors: &mut KeyErrors,
) {
    let is_own = |url: &Url| {
        let is_listener = match listen {
            Some(Listen::Tcp(address)) => reaches_listener(url, *address),
            _ => false,
        };
        is_listener || external.is_some_and(|external| external.origin() == url.origin())
    };
    for CopyDestination { name, to, .. } in destinations {
        if to.url().is_some_and(is_own) {
            let message = "this is Quorate's own URL; use another destination";
            errors.add("audit.copies", format!("{name}: {message}"));
        }
    }
}

/// The name of a storage as a recipient of reports, which never equals the name of another one.
#[must_use]
pub fn storage_recipient(storage: &str) -> String {
    format!("storage.{storage}")
}

/// `[[audit.reports]]`: reports that are created on a schedule.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ReportSection {
    name: String,
    cron: String,
    time_zone: Option<String>,
    storage: Vec<String>,
    deliver_to: Vec<String>,
    format: Option<String>,
    language: Option<String>,
    cluster: Option<String>,
    actor: Option<String>,
    kinds: Vec<String>,
}

impl ReportSection {
    /// # Errors
    /// Describes the first error, with the name of the report and the key.
    pub fn plan(
        self,
        destinations: &[CopyDestination],
        storages: &[StorageSettings],
    ) -> Result<ReportPlan, String> {
        let timing = Schedule::new(&self.cron, self.time_zone.as_deref().unwrap_or("UTC"), 0);
        let name = self.name;
        if !is_plain_name(&name) {
            return Err("name: expected letters, digits, - and _, like \"monthly\"".to_owned());
        }
        let wrong = |key: &str, expected: &str| format!("{name}: {key}: expected {expected}");
        let takes_reports = |name: &String| {
            destinations.iter().any(|destination| {
                destination.name == *name && destination.what == CopyContent::Reports
            })
        };
        if let Some(other) = self.deliver_to.iter().find(|name| !takes_reports(name)) {
            return Err(format!(
                "{name}: deliver_to: \"{other}\" is not the name of an [[audit.copies]] block with what = \"reports\""
            ));
        }
        let is_storage = |name: &String| storages.iter().any(|storage| storage.name == *name);
        if let Some(other) = self.storage.iter().find(|name| !is_storage(name)) {
            return Err(format!(
                "{name}: storage: there is no [[storage]] block named \"{other}\""
            ));
        }
        if self.deliver_to.is_empty() && self.storage.is_empty() {
            return Err(wrong("storage", "names in storage or deliver_to"));
        }
        let storages = self.storage.iter().map(|name| storage_recipient(name));
        let recipients = self.deliver_to.into_iter().chain(storages);
        let kinds: Option<Vec<EntryKind>> = self
            .kinds
            .iter()
            .map(|kind| EntryKind::parse(kind))
            .collect();
        let format = Format::parse(self.format.as_deref().unwrap_or("pdf"));
        let language = Language::parse(self.language.as_deref().unwrap_or("en"));
        Ok(ReportPlan {
            timing: timing.map_err(|(key, message)| format!("{name}: {key}: {message}"))?,
            format: format
                .ok_or_else(|| wrong("format", "pdf, zip, bundle, csv, jsonl or ocsf"))?,
            language: language.ok_or_else(|| wrong("language", "\"en\" or \"zh\""))?,
            filter: Filter {
                cluster: self.cluster,
                actor: self.actor,
                kinds: kinds
                    .ok_or_else(|| wrong("kinds", "intent, outcome, refusal, access or console"))?,
                ..Filter::default()
            },
            deliver_to: recipients.collect(),
            name,
        })
    }
}

/// The minimum number of days that regulations for such logs require.
const MIN_DAYS: u64 = 365;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RetentionSection {
    keep: Option<TimeSpan>,
    allow_short: bool,
    archive_dir: Option<PathBuf>,
}

impl RetentionSection {
    pub fn retention(self, errors: &mut KeyErrors) -> Option<Retention> {
        let key = "audit.retention.keep";
        let Some(keep) = self.keep else {
            errors.add(key, "missing; expected a duration like \"400d\"");
            return None;
        };
        let keep_days = keep.days();
        if keep.ms < DAY_MS {
            errors.add(key, "expected 1d or more; m means minutes, not months");
        } else if keep_days < MIN_DAYS && !self.allow_short {
            let message = format!(
                "expected {MIN_DAYS}d or more; to allow fewer days, set allow_short = true"
            );
            errors.add(key, message);
        }
        Some(Retention {
            keep_days,
            archive_dir: self.archive_dir,
        })
    }
}

/// Whether a request to `url` reaches the listener at `listen`. Resolves names only if the ports
/// are equal.
///
/// Only uses what this machine knows: a detour through a proxy or NAT is not detected.
fn reaches_listener(url: &Url, listen: SocketAddr) -> bool {
    let port = url.port_or_known_default();
    if port != Some(listen.port()) {
        return false;
    }
    let named = match url.host() {
        Some(Host::Ipv4(address)) => vec![IpAddr::V4(address)],
        Some(Host::Ipv6(address)) => vec![IpAddr::V6(address)],
        Some(Host::Domain("localhost")) => return true,
        Some(Host::Domain(name)) => resolved(name, listen.port()),
        None => Vec::new(),
    };
    named.into_iter().any(|address| reaches(address, listen))
}

/// A name that cannot be resolved does not match: the copy itself then fails with an error.
fn resolved(name: &str, port: u16) -> Vec<IpAddr> {
    let found = (name, port).to_socket_addrs();
    found.map_or_else(
        |_| Vec::new(),
        |found| found.map(|address| address.ip()).collect(),
    )
}

fn reaches(address: IpAddr, listen: SocketAddr) -> bool {
    let address = address.to_canonical();
    let at = listen.ip().to_canonical();
    address.is_loopback()
        || address.is_unspecified()
        || address == at
        || (at.is_unspecified() && is_of_this_machine(address))
}

/// The source address of a connection to one of the machine's own addresses is that same address.
/// Sends nothing: connecting a UDP socket only selects the route.
fn is_of_this_machine(address: IpAddr) -> bool {
    let any = match address {
        IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    let from = || {
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect((address, 9))?;
        socket.local_addr()
    };
    from().is_ok_and(|from| from.ip() == address)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn is_reached(url: &str, listen: &str) -> bool {
        reaches_listener(&Url::parse(url).unwrap(), listen.parse().unwrap())
    }

    #[test]
    fn recognizes_listener_by_any_name_or_address() {
        let listen = "10.1.2.3:7878";
        for url in [
            "http://10.1.2.3:7878/x",
            "http://localhost:7878/",
            "http://127.0.0.2:7878/",
            "http://[::1]:7878/",
            "http://[::ffff:10.1.2.3]:7878/",
            "http://0.0.0.0:7878/",
        ] {
            assert!(is_reached(url, listen), "{url}");
        }
        assert!(is_reached("https://10.1.2.3/", "10.1.2.3:443"));
        for url in [
            "http://10.1.2.3:7879/",
            "http://10.1.2.4:7878/",
            "http://localhost:7879/",
            "http://no-such-name.invalid:7878/",
        ] {
            assert!(!is_reached(url, listen), "{url}");
        }
    }

    #[test]
    fn wildcard_listener_has_only_addresses_of_this_machine() {
        assert!(is_of_this_machine(Ipv4Addr::LOCALHOST.into()));
        // Reserved for documentation: no machine has it.
        let unassigned = "192.0.2.1".parse().unwrap();
        assert!(!is_of_this_machine(unassigned));
        assert!(!is_reached("https://192.0.2.1/", "0.0.0.0:443"));
    }
}
