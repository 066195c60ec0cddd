//! Limits for everything that a client, a member or the network can make grow.
//!
//! [`ALL`] is the only table: `docs/reference/limits.md` prints it and `/metrics` reports it. Administrators cannot see
//! a limit that is not in it.

use std::sync::atomic::{AtomicU64, Ordering};

mod archive;
mod open_files;
mod reading;
mod slots;
#[cfg(test)]
mod source_check;
mod table;

pub use archive::{ArchiveFile, BoundedArchive, check_expansion};
pub use open_files::OpenFiles;
pub use reading::{check_encryption_header, read_file, read_text};
pub use slots::{Full, Slot, Slots};
pub use table::*;

/// Whose use counts together towards a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    Person,
    Address,
    Cluster,
}

impl Holder {
    const fn name(self) -> &'static str {
        match self {
            Self::Person => "person",
            Self::Address => "address",
            Self::Cluster => "cluster",
        }
    }
}

/// The part of a limit that one holder may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    pub holder: Holder,
    pub most: u64,
}

/// One row of the table.
#[derive(Debug)]
pub struct Limit {
    /// Label `name` of the metrics; never changed once released.
    pub name: &'static str,
    pub most: u64,
    /// What `most` counts, in the plural: `connections`, `bytes`, `entries per minute`.
    pub unit: &'static str,
    pub share: Option<Share>,
    /// What happens to the client at the limit, as a sentence.
    pub at_limit: &'static str,
    reached: AtomicU64,
}

impl Limit {
    #[must_use]
    pub const fn new(
        name: &'static str,
        most: u64,
        unit: &'static str,
        share: Option<Share>,
        at_limit: &'static str,
    ) -> Self {
        Self {
            name,
            most,
            unit,
            share,
            at_limit,
            reached: AtomicU64::new(0),
        }
    }

    /// `most` with its unit as text: `100 members`, `2 MiB per response`.
    fn amount(&self) -> String {
        let scales = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
        let scale = scales
            .into_iter()
            .find(|(_, size)| self.most.is_multiple_of(*size));
        match (self.unit.strip_prefix("bytes"), scale) {
            (Some(rest), Some((name, size))) => format!("{} {name}{rest}", self.most / size),
            _ => format!("{} {}", self.most, self.unit),
        }
    }

    /// `most` as a length or count.
    #[must_use]
    pub fn most_usize(&self) -> usize {
        usize::try_from(self.most).unwrap_or(usize::MAX)
    }

    /// Counts one rejection by this limit.
    pub fn count_reached(&self) {
        self.reached.fetch_add(1, Ordering::Relaxed);
    }

    /// The number of rejections since the program started.
    #[must_use]
    pub fn times_reached(&self) -> u64 {
        self.reached.load(Ordering::Relaxed)
    }
}

/// The Markdown table for the docs.
#[must_use]
pub fn markdown() -> String {
    let mut text =
        String::from("| limit | at most | share | at the limit |\n| --- | --- | --- | --- |\n");
    for limit in ALL {
        let share = limit.share.map_or_else(
            || "–".to_owned(),
            |share| format!("{} per {}", share.most, share.holder.name()),
        );
        text += &format!(
            "| `{}` | {} | {share} | {} |\n",
            limit.name,
            limit.amount(),
            limit.at_limit
        );
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_are_unique() {
        let mut names: Vec<_> = super::ALL.iter().map(|limit| limit.name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), super::ALL.len());
    }
}
