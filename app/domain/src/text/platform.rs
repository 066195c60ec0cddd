//! Advice that depends on where Quorate itself runs. A pod has no sudo, no systemd and no file to edit.

use std::sync::OnceLock;

static CURRENT: OnceLock<Platform> = OnceLock::new();

/// Where Quorate runs.
#[derive(Debug)]
pub enum Platform {
    Machine,
    /// A pod of the Helm chart.
    Pod {
        namespace: String,
        name: String,
    },
}

impl Platform {
    /// The program calls this once, at its start. No rule may decide by it.
    pub fn make_current(self) {
        CURRENT.get_or_init(|| self);
    }

    #[must_use]
    pub fn current() -> &'static Self {
        CURRENT.get().unwrap_or(&Self::Machine)
    }

    #[must_use]
    pub const fn is_pod(&self) -> bool {
        matches!(self, Self::Pod { .. })
    }

    /// Precedes `quorate` in a command that needs the files of the server.
    #[must_use]
    pub fn command_prefix(&self) -> String {
        match self {
            Self::Machine => "sudo ".to_owned(),
            Self::Pod { namespace, name } => format!("kubectl -n {namespace} exec {name} -- "),
        }
    }

    /// A clause: what applies an edit of the configuration.
    #[must_use]
    pub const fn apply_configuration(&self) -> &'static str {
        match self {
            Self::Machine => "run `sudo quorate reload`",
            Self::Pod { .. } => "run `helm upgrade` with the new value of `config`",
        }
    }

    /// A clause.
    #[must_use]
    pub const fn restart(&self) -> &'static str {
        match self {
            Self::Machine => "Restart Quorate",
            Self::Pod { .. } => "Delete Quorate's pods",
        }
    }

    /// Follows "Stop Quorate first:", for a command that needs the data directory for itself.
    #[must_use]
    pub const fn stop(&self) -> &'static str {
        match self {
            Self::Machine => "sudo systemctl stop quorate",
            Self::Pod { .. } => {
                "set the Helm value `replicas` to 0, and run this command in a Job. For a backup, the value `restore` creates one."
            }
        }
    }

    /// `on_machine`, or its equivalent for a file that a pod cannot read.
    #[must_use]
    pub const fn provide_file(&self, on_machine: &'static str) -> &'static str {
        match self {
            Self::Machine => on_machine,
            Self::Pod { .. } => {
                "Check the path and the Helm values. `secrets` mounts a Secret as /run/secrets/NAME/KEY, and `serviceAccount.tokensFor` mounts the token of a Kubernetes login as /run/quorate/tokens/CLUSTER."
            }
        }
    }
}

/// In a pod, these replace commands.
pub const POD_ADD_BLOCK: &str = "Add the block to the Helm value `config`, and run `helm upgrade`.";
pub const POD_MOUNT_FOLDER: &str =
    "Mount a writable volume there, with the Helm values `extraVolumes` and `extraVolumeMounts`.";
pub const POD_RESTORE_TEST: &str =
    "Test the newest snapshot: start the cluster's CronJob with `kubectl create job --from`.";
pub const POD_RESTORE_TESTS: &str =
    "Repeat the test with a CronJob: add the cluster to the Helm value `restoreTests`.";
