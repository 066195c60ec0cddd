//! The parts of the full tier. Each takes about 20 minutes or less on two cores, after the build.

/// These tests have limits for memory and time, which only the release build has to meet.
pub const LOAD_TESTS: &str = "binary_id(=quorate::console) & test(/^load::/)";

/// These tests need the arm64 program of the release.
pub const EMULATED_TESTS: &str = "binary_id(=quorate::full) & test(/^emulated::/)";

/// Tests that run together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suite {
    /// Also the licenses and sources of crates.
    Format,
    /// Each saved seed belongs to a test.
    Seeds,
    /// The unit tests of xtask.
    Xtask,
    /// The Rust tests in this filterset of cargo-nextest.
    Rust(&'static str),
    /// The Rust tests that are in no filterset of any part, so that none is left out.
    OtherRust,
    /// [`LOAD_TESTS`], against the release build.
    Load,
    RustOnPostgresql,
    Go,
    Journeys,
    JourneysOnPostgresql,
    /// The sizes, contents and installation of the packages.
    Packages,
    /// The contents of the release, and [`EMULATED_TESTS`].
    Release,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Part {
    pub name: &'static str,
    pub suites: &'static [Suite],
}

/// CONTRIBUTING.md describes them.
pub const PARTS: &[Part] = &[
    Part {
        name: "core",
        suites: &[Suite::Format, Suite::Seeds, Suite::Xtask, Suite::OtherRust],
    },
    Part {
        name: "drivers",
        suites: &[
            Suite::Rust("package(=quorate-drivers) & binary(/^(contract|full)$/)"),
            Suite::Go,
        ],
    },
    Part {
        name: "truth",
        suites: &[Suite::Rust("binary(=real) & test(/^truth::/)")],
    },
    Part {
        name: "incidents",
        suites: &[Suite::Rust(
            "binary_id(=quorate::full) - test(/^(api_fuzzing|chart|emulated|hosts|maintenance)::/)",
        )],
    },
    Part {
        name: "plans",
        suites: &[Suite::Rust(
            "binary(/^(real|full)$/) & test(/^(maintenance|night|plans|policies|reload)::/)",
        )],
    },
    Part {
        name: "recovery",
        suites: &[Suite::Rust("binary(=real) & test(/^recovery::/)")],
    },
    Part {
        name: "hosts",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_root::/) - test(/::(hostile|interruptions|layouts|recovery)::/)",
        )],
    },
    Part {
        name: "hosts-recovery",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_root::(hostile|layouts|recovery)::/)",
        )],
    },
    Part {
        name: "hosts-interrupted",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_root::interruptions::/)",
        )],
    },
    Part {
        name: "pods",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_pods::/) - test(/::(guides|kubeadm|limits|recovery)::/)",
        )],
    },
    Part {
        name: "pods-limits",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_pods::limits::/)",
        )],
    },
    Part {
        name: "pods-recovery",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_pods::recovery::/)",
        )],
    },
    Part {
        name: "pods-kubeadm",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_pods::kubeadm::/)",
        )],
    },
    Part {
        name: "pods-guides",
        suites: &[Suite::Rust(
            "binary(=full) & test(/^hosts::needs_pods::guides::/)",
        )],
    },
    Part {
        name: "postgresql",
        suites: &[
            Suite::Rust("binary(=real) & test(/^failover::/)"),
            Suite::RustOnPostgresql,
            Suite::JourneysOnPostgresql,
        ],
    },
    Part {
        name: "browser",
        suites: &[Suite::Journeys],
    },
    Part {
        name: "packages",
        suites: &[
            Suite::Rust("binary(=full) & test(/^chart::/)"),
            Suite::Packages,
            Suite::Load,
        ],
    },
    Part {
        name: "release",
        suites: &[Suite::Release],
    },
];

/// The filterset of [`Suite::OtherRust`].
pub fn other_rust_tests() -> String {
    let mut rest = format!("all() - ({LOAD_TESTS}) - ({EMULATED_TESTS})");
    for suite in PARTS.iter().flat_map(|part| part.suites) {
        if let Suite::Rust(tests) = suite {
            rest.push_str(&format!(" - ({tests})"));
        }
    }
    rest
}

#[cfg(test)]
mod tests {
    use super::PARTS;

    #[test]
    fn guide_describes_each_part() {
        let guide = include_str!("../../../CONTRIBUTING.md");
        for part in PARTS {
            assert!(guide.contains(&format!("| `{}` |", part.name)), "{part:?}");
        }
    }
}
