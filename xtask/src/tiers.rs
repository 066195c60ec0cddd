//! Which tests can run: the tiers, and what some tests need and an ordinary user may lack.
//! Such tests are in a module named after the need.

use std::{env, fs};

use crate::step;

/// Which tests run. Each tier needs the tools of those before it. `.config/nextest.toml` assigns the
/// Rust tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    Quick,
    Default,
    Full,
    Soak,
}

/// The name of the module, and the need in words.
pub type Need = (&'static str, &'static str);

/// The variable with the path of the description of OpenZiti's fabric API.
const OPENZITI_DESCRIPTION: &str = "QUORATE_OPENZITI_DESCRIPTION";

/// In a container, root may lack these rights. So they are tried, in namespaces of their own.
pub fn has_rights_of_root() -> bool {
    can_unshare(&[])
}

/// As `lab/kubernetes/nodes.sh` needs it.
fn has_cgroup_v1() -> bool {
    let own = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    "cpu cpuacct cpuset memory devices freezer blkio pids"
        .split(' ')
        .all(|name| own.contains(&format!(":{name}:")))
}

fn can_unshare(options: &[&str]) -> bool {
    let script = ["sh", "-c", "ip link set lo up && mount -t tmpfs none /tmp"];
    step::succeeds(
        "unshare",
        &[options, &["--net", "--mount"], &script].concat(),
    )
}

/// The needs that this machine and user do not meet.
pub fn unmet() -> Vec<Need> {
    let needs = [
        (("needs_root", "root"), has_rights_of_root()),
        (
            (
                "needs_pods",
                "root and the separate controllers of cgroup v1, to run pods",
            ),
            has_rights_of_root() && has_cgroup_v1(),
        ),
        (
            ("needs_namespaces", "user namespaces"),
            can_unshare(&["--user", "--map-root-user"]),
        ),
        (
            (
                "needs_openziti_description",
                "OpenZiti's API description (see CONTRIBUTING.md)",
            ),
            env::var_os(OPENZITI_DESCRIPTION).is_some(),
        ),
    ];
    let unmet = needs.into_iter().filter(|(_, is_met)| !is_met);
    unmet.map(|(need, _)| need).collect()
}
