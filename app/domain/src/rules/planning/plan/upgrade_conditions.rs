//! Checks what a backend's upgrade guide requires before the next minor version. What Quorate cannot
//! see is a warning.

use quorate_model::{
    Check, ClusterView, IssueCode, Level, MemberSetup, MemberView, ReasonCode, Release,
    UpgradeCondition, V2Store,
};

use crate::text;

pub(super) struct MinorUpgrade<'a> {
    pub view: &'a ClusterView,
    /// The oldest version that a member runs.
    pub oldest: &'a Release,
    pub to: (u64, u64),
    /// A member runs the new minor version already.
    pub has_begun: bool,
}

fn check(level: Level, text: String) -> Check {
    Check::new(level, ReasonCode::UnsupportedUpgrade, text)
}

impl MinorUpgrade<'_> {
    pub(super) fn checks(&self, conditions: &[((u64, u64), UpgradeCondition)]) -> Vec<Check> {
        let own: Vec<UpgradeCondition> = conditions
            .iter()
            .filter(|(series, _)| *series == self.to)
            .map(|(_, condition)| *condition)
            .collect();
        if own.is_empty() {
            let (major, minor) = self.oldest.series();
            let text = text::newest_patch_first(&format!("{major}.{minor}"));
            return vec![check(Level::Warn, text)];
        }
        own.into_iter()
            .filter_map(|condition| match condition {
                UpgradeCondition::Patch(least) => self.patch(least),
                UpgradeCondition::NoAuthentication => self.authentication(),
                UpgradeCondition::NoV2Store => Some(self.v2_store()),
                UpgradeCondition::NoExperimentalFlags => self.experimental_flags(),
            })
            .collect()
    }

    /// For what makes mixed versions unsafe. Once they are mixed, a refusal would keep them so.
    const fn level_of_mixing(&self) -> Level {
        if self.has_begun {
            Level::Warn
        } else {
            Level::Refuse
        }
    }

    /// The members that are not known to run the new version.
    fn remaining(&self) -> Vec<(&MemberView, Option<&MemberSetup>)> {
        self.view
            .members
            .iter()
            .filter(|member| {
                let release = member.version.as_deref().and_then(Release::parse);
                release.is_none_or(|release| release.series() < self.to)
            })
            .map(|member| (member, self.view.setups.get(&member.id)))
            .collect()
    }

    fn patch(&self, least: u64) -> Option<Check> {
        let (major, minor) = self.oldest.series();
        let patch = self.oldest.patch();
        (patch < least).then(|| {
            let text = text::patch_is_too_old(
                &format!("{major}.{minor}.{patch}"),
                &format!("{major}.{minor}.{least}"),
            );
            check(self.level_of_mixing(), text)
        })
    }

    fn authentication(&self) -> Option<Check> {
        let setups = self.view.setups.values();
        match setups.filter_map(|setup| setup.has_authentication).max() {
            Some(true) => Some(check(
                self.level_of_mixing(),
                text::upgrade_with_authentication(),
            )),
            Some(false) => None,
            None => Some(check(Level::Warn, text::authentication_unknown())),
        }
    }

    /// An empty store is not enough: the log may still have requests of the v2 API, which crash the new
    /// version when it replays them.
    fn v2_store(&self) -> Check {
        if let Some(issue) = self.view.issue(IssueCode::V2Store) {
            let step = issue.hint.as_deref().unwrap_or_default();
            return check(Level::Refuse, format!("{} {step}", issue.text));
        }
        let serving: Vec<&str> = self
            .remaining()
            .into_iter()
            .filter(|(_, setup)| setup.and_then(|setup| setup.v2_store) == Some(V2Store::Empty))
            .map(|(member, _)| member.label())
            .collect();
        if serving.is_empty() {
            check(Level::Warn, text::v2_store_unknown())
        } else {
            check(Level::Refuse, text::v2_api_is_on(&serving))
        }
    }

    fn experimental_flags(&self) -> Option<Check> {
        let (mut names, mut unknown) = (Vec::new(), Vec::new());
        let mut flags: Vec<&str> = Vec::new();
        for (member, setup) in self.remaining() {
            match setup.and_then(|setup| setup.experimental_flags.as_ref()) {
                Some(own) if own.is_empty() => {}
                Some(own) => {
                    names.push(member.label());
                    flags.extend(own.iter().map(String::as_str));
                }
                None => unknown.push(member.label()),
            }
        }
        flags.sort_unstable();
        flags.dedup();
        if names.is_empty() {
            (!unknown.is_empty()).then(|| check(Level::Warn, text::flags_unknown(&unknown)))
        } else {
            let text = text::has_experimental_flags(&names, &flags);
            Some(check(Level::Refuse, text))
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::{Goal, Kind};

    use super::*;
    use crate::{
        rules::planning::plan::{Subject, plan, upgrade_refusals},
        test_cluster::TestCluster,
    };

    /// The levels of the checks about an upgrade of three members with these versions.
    fn levels(versions: [&str; 3], to: &str, setup: &MemberSetup) -> Vec<Level> {
        let mut cluster = TestCluster::voters(3);
        cluster.kind = Kind::Etcd;
        for (id, version) in ["n1", "n2", "n3"].into_iter().zip(versions) {
            cluster = cluster.says(id, |says| {
                says.version = Some(version.to_owned());
                says.setup = setup.clone();
            });
        }
        let registration = cluster.registration();
        let view = cluster.view();
        let subject = Subject {
            view: &view,
            registration: &registration,
            group_table: None,
            groups: &[],
        };
        let checks = match plan(&Goal::restart(Some(to.to_owned())), &subject) {
            Ok(plan) => plan.checks,
            Err(checks) => checks,
        };
        checks
            .iter()
            .filter(|check| check.code == ReasonCode::UnsupportedUpgrade)
            .map(|check| check.level)
            .collect()
    }

    fn plain() -> MemberSetup {
        MemberSetup {
            v2_store: None,
            has_authentication: Some(false),
            experimental_flags: Some(Vec::new()),
        }
    }

    #[test]
    fn one_old_patch_release_refuses_the_next_minor_version() {
        for (old, enough, to) in [("3.5.31", "3.5.32", "3.6"), ("3.6.10", "3.6.11", "3.7.4")] {
            let refused = levels([enough, enough, old], to, &plain());
            assert_eq!(refused, [Level::Refuse], "{old}");
            let accepted = levels([enough; 3], to, &plain());
            assert!(!accepted.contains(&Level::Refuse), "{enough}");
            assert!(levels([old; 3], enough, &plain()).is_empty(), "{old}");
        }
    }

    #[test]
    fn begun_upgrade_is_finished_unless_a_member_would_not_start() {
        let mixed = ["3.6.10", "3.6.10", "3.7.4"];
        assert_eq!(levels(mixed, "3.7", &plain()), [Level::Warn]);
        let with_flag = MemberSetup {
            experimental_flags: Some(vec!["--experimental-x".to_owned()]),
            ..plain()
        };
        assert_eq!(levels(mixed, "3.7", &with_flag), [Level::Refuse]);
    }

    #[test]
    fn lost_quorum_does_not_hide_a_forbidden_upgrade() {
        for (version, expected) in [("3.6.10", 1), ("3.6.11", 0)] {
            let mut cluster = TestCluster::voters(3)
                .says("n1", |says| says.version = Some(version.to_owned()))
                .silent("n2")
                .silent("n3");
            cluster.kind = Kind::Etcd;
            let registration = cluster.registration();
            let goal = Goal::restart(Some("3.7".to_owned()));
            let refusals = upgrade_refusals(&goal, &cluster.view(), &registration);
            assert_eq!(refusals.len(), expected, "{version}: {refusals:?}");
        }
    }

    #[test]
    fn only_unknown_settings_are_a_warning() {
        for (version, to) in [("3.4.23", "3.5"), ("3.6.11", "3.7")] {
            assert!(levels([version; 3], to, &plain()).is_empty(), "{to}");
            let unknown = levels([version; 3], to, &MemberSetup::default());
            assert_eq!(unknown, [Level::Warn], "{to}");
        }
    }
}
