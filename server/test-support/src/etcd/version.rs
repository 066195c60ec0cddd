//! The tested versions of etcd and their programs.

use std::path::PathBuf;

use crate::tools;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    V3_4,
    V3_5,
    V3_6,
    V3_7,
}

impl Version {
    /// The path of the server.
    #[must_use]
    pub fn program(self) -> PathBuf {
        tools::path(match self {
            Self::V3_4 => "etcd-3.4",
            Self::V3_5 => "etcd-3.5",
            Self::V3_6 => "etcd-3.6",
            Self::V3_7 => "etcd-3.7",
        })
    }

    /// The path of an `etcdctl` that works with this version.
    #[must_use]
    pub fn etcdctl(self) -> PathBuf {
        tools::path(match self {
            Self::V3_4 => "etcdctl-3.4",
            Self::V3_5 | Self::V3_6 | Self::V3_7 => "etcdctl",
        })
    }
}
