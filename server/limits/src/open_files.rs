//! How the files that this process may open are divided between its connections.

use std::sync::LazyLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::{CONNECTIONS, IDLE_CONNECTIONS};

/// For the databases, snapshots, and connections that last only for one poll.
const RESERVE: u64 = 512;

/// The limit of open files of this process.
#[derive(Clone, Copy, Debug)]
pub struct OpenFiles(pub u64);

impl OpenFiles {
    /// The first call raises the limit as far as the system allows.
    #[must_use]
    pub fn allowed() -> Self {
        static ALLOWED: LazyLock<u64> = LazyLock::new(|| {
            let maximum = getrlimit(Resource::Nofile).maximum;
            let raised = Rlimit {
                current: maximum,
                maximum,
            };
            let _earlier_limit_stays = setrlimit(Resource::Nofile, raised);
            getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
        });
        Self(*ALLOWED)
    }

    /// How many of [`CONNECTIONS`] fit.
    #[must_use]
    pub fn for_clients(self) -> u64 {
        CONNECTIONS.most.min(self.0 / 2)
    }

    /// How many of [`IDLE_CONNECTIONS`] fit next to them.
    #[must_use]
    pub fn for_members(self) -> u64 {
        let left = self.0 - self.for_clients();
        IDLE_CONNECTIONS.most.min(left - RESERVE.min(left / 2))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_files_for_other_work() {
        for files in (0..40_000).chain([u64::MAX]) {
            let allowed = OpenFiles(files);
            let left = files - allowed.for_clients() - allowed.for_members();
            assert!(left >= RESERVE.min(files / 4), "{files}");
        }
        // One for each member of 5,000 clusters.
        assert!(OpenFiles(20_000).for_members() > 15_000);
    }
}
