//! Whether a cluster survives the loss of a zone. It reads only members, issues and voter sets, so
//! it also works on the projected view of a plan.

use quorate_model::{ClusterView, MemberId, MemberState, MemberView, Zone};

use super::links;

/// The zones of all members, by name.
pub(crate) fn zones(view: &ClusterView) -> Vec<Zone> {
    let zone = |name: &str| {
        let count = |votes: bool| {
            let members = view.members.iter();
            let members = members.filter(|member| is_in(member, name) && member.votes() == votes);
            u32::try_from(members.count()).unwrap_or(u32::MAX)
        };
        let survives_loss = survives(view, &view.quorum.configs, name);
        Zone {
            name: name.to_owned(),
            voters: count(true),
            learners: count(false),
            survives_loss,
            survives_loss_after_promotions: survives_loss || survives_after_promotions(view, name),
        }
    };
    names(view).into_iter().map(zone).collect()
}

/// The zones whose loss the cluster would survive with these voter sets.
pub(crate) fn survived<'a>(view: &'a ClusterView, configs: &[Vec<MemberId>]) -> Vec<&'a str> {
    let mut names = names(view);
    names.retain(|name| survives(view, configs, name));
    names
}

fn names(view: &ClusterView) -> Vec<&str> {
    let members = view.members.iter();
    let mut names: Vec<&str> = members
        .filter_map(|member| member.zone.as_deref())
        .collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// A member without a zone is outside every zone.
fn is_in(member: &MemberView, zone: &str) -> bool {
    member.zone.as_deref() == Some(zone)
}

fn survives(view: &ClusterView, configs: &[Vec<MemberId>], zone: &str) -> bool {
    let stays = |id: &MemberId| {
        let member = view.member(id);
        member.is_some_and(|member| member.participation.counts && !is_in(member, zone))
    };
    links::connected_quorum(configs, &links::between_followers(view), stays).holds()
}

fn survives_after_promotions(view: &ClusterView, zone: &str) -> bool {
    let is_ready = |member: &&MemberView| {
        member.state == MemberState::InStep && member.is_available() && !view.is_unsafe(&member.id)
    };
    let learners = view.members.iter().filter(|member| !member.votes());
    let mut configs = view.quorum.configs.clone();
    for learner in learners
        .filter(is_ready)
        .filter(|learner| !is_in(learner, zone))
    {
        for voters in &mut configs {
            voters.push(learner.id.clone());
        }
    }
    // A promotion needs a quorum.
    view.quorum.holds() && survives(view, &configs, zone)
}

#[cfg(test)]
mod tests {
    use quorate_model::{Action, Level, ReasonCode};

    use crate::{rules::preflight::check, test_cluster::TestCluster};

    fn zoned(first: &str, second: &str, third: &str) -> TestCluster {
        let cluster = TestCluster::voters(3).zone("n1", first);
        cluster.zone("n2", second).zone("n3", third)
    }

    /// For each zone: whether the cluster survives its loss now, and after promotions.
    fn survival(cluster: TestCluster) -> Vec<(bool, bool)> {
        let zones = cluster.view().zones.into_iter();
        zones
            .map(|zone| (zone.survives_loss, zone.survives_loss_after_promotions))
            .collect()
    }

    #[test]
    fn zone_is_critical_if_others_are_no_majority() {
        assert_eq!(survival(zoned("a", "b", "c")), [(true, true); 3]);
        let uneven = zoned("a", "b", "a");
        assert_eq!(survival(uneven), [(false, false), (true, true)]);
        let degraded = zoned("a", "b", "c").silent("n3");
        let expected = [(false, false), (false, false), (true, true)];
        assert_eq!(survival(degraded), expected);
    }

    #[test]
    fn only_working_learners_of_other_zones_help() {
        let with_learners = |zone: &str| {
            let cluster = zoned("a", "b", "a").learner("n4").learner("n5");
            cluster.zone("n4", "b").zone("n5", zone)
        };
        let first = |cluster: TestCluster| survival(cluster).first().copied();
        assert_eq!(first(with_learners("c")), Some((false, true)));
        assert_eq!(first(with_learners("a")), Some((false, false)));
        assert_eq!(first(with_learners("c").silent("n5")), Some((false, false)));
        let zones = with_learners("c").view().zones.into_iter();
        let counts: Vec<_> = zones.map(|zone| (zone.voters, zone.learners)).collect();
        assert_eq!(counts, [(2, 0), (1, 1), (0, 1)]);
    }

    #[test]
    fn preview_names_zones_that_it_loses_or_gains() {
        let level = |cluster: TestCluster, code: ReasonCode| {
            let action = Action::Promote {
                member: "n4".into(),
            };
            let checks = check(&cluster.view(), &action);
            checks
                .iter()
                .find(|check| check.code == code)
                .map(|check| check.level)
        };
        let with_learner = |zone: &str| zoned("a", "b", "c").learner("n4").zone("n4", zone);
        let critical = ReasonCode::ZoneBecomesCritical;
        assert_eq!(level(with_learner("a"), critical), Some(Level::Warn));
        assert_eq!(level(with_learner("d"), critical), None);
        let two = TestCluster::voters(2).zone("n1", "a").learner("n4");
        assert_eq!(level(two, ReasonCode::SurvivesZoneLoss), Some(Level::Allow));
    }

    #[test]
    fn exact_entry_wins_then_longest_pattern() {
        let mut registration = TestCluster::voters(1).registration();
        let entries = [
            ("n1", "exact"),
            ("n*", "short"),
            ("10.1.*", "network"),
            ("db*.eu*.example", "domain"),
        ];
        let entries = entries.map(|(key, zone)| (key.to_owned(), zone.to_owned()));
        registration.zones = entries.into();
        for (name, address, expected) in [
            ("n1", "10.1.0.1:8201", Some("exact")),
            ("n2", "10.1.0.2:8201", Some("network")),
            ("n2", "10.11.0.2:8201", Some("short")),
            ("x", "a:1,https://db7.eu1.example:2380", Some("domain")),
            ("x", "https://db7.us1.example:2380", None),
        ] {
            let zone = registration.zone_of(&[name], &[address]);
            assert_eq!(zone, expected, "{address}");
        }
    }
}
