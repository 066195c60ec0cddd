//! Which host sends which group for a snapshot of the whole program.

use std::collections::BTreeMap;

use super::{Group, GroupTable, Host, Part};

impl GroupTable {
    /// The groups to read from each host; the host with the most groups is first.
    ///
    /// # Errors
    /// A group that no host can send. A snapshot without it would seem complete.
    pub fn snapshot_sources(&self) -> Result<Vec<(&Host, Vec<String>)>, &str> {
        let mut by_host: BTreeMap<&str, (&Host, Vec<String>)> = BTreeMap::new();
        for (name, group) in &self.groups {
            let host = self.newest_replica(group).ok_or(&**name)?;
            let source = by_host.entry(&*host.id).or_insert((host, Vec::new()));
            source.1.push(name.to_string());
        }
        let mut sources: Vec<_> = by_host.into_values().collect();
        sources.sort_by_key(|(_, groups)| std::cmp::Reverse(groups.len()));
        Ok(sources)
    }

    /// The leader, or without one the replica that has the most entries.
    fn newest_replica(&self, group: &Group) -> Option<&Host> {
        let usable = group.lines.iter().filter_map(|(at, line)| {
            let host = self.hosts.get(*at).filter(|host| host.answers())?;
            let has_data = !matches!(line.part, Part::Witness | Part::Absent);
            let rank = (line.claims.then_some(line.term), line.last_index);
            (has_data && !line.faulty).then_some((rank, host))
        });
        usable.max_by_key(|(rank, _)| *rank).map(|(_, host)| host)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::{
        super::{Answer, Line, News, Timestamp},
        *,
    };

    fn hear(fleet: &mut GroupTable, host: &str, parts: &[(&str, Part)]) {
        let line = |part| Line {
            part,
            term: 2,
            leader: None,
            claims: part == Part::Leader,
            faulty: false,
            voters: 2,
            learners: 0,
            last_index: Some(7),
        };
        let lines = parts
            .iter()
            .map(|(name, it)| ((*name).to_owned(), line(*it)));
        let news = News {
            complete: true,
            lines: lines.collect(),
            gone: Vec::new(),
        };
        fleet.hear(host, host, Timestamp::default(), news);
    }

    #[test]
    fn snapshot_has_every_group_or_fails() {
        let mut fleet = GroupTable::new(100);
        hear(
            &mut fleet,
            "a",
            &[("1", Part::Leader), ("2", Part::Witness)],
        );
        let of_b = [
            ("1", Part::Follower),
            ("2", Part::Leader),
            ("3", Part::Learner),
        ];
        hear(&mut fleet, "b", &of_b);
        let sources = fleet.snapshot_sources().unwrap();
        let sources = sources
            .iter()
            .map(|(host, it)| format!("{} {}", host.id, it.concat()));
        assert_eq!(sources.collect::<Vec<_>>(), ["b 23", "a 1"]);
        fleet.miss(
            "b",
            "b",
            Timestamp::default(),
            Answer::Silent(String::new()),
        );
        assert_eq!(fleet.snapshot_sources().unwrap_err(), "2");
    }
}
