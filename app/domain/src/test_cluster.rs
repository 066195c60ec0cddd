//! Test fixture: builds a cluster in a few words.
#![allow(clippy::expect_used)]

use std::collections::BTreeMap;

use quorate_model::{
    Answer, Capability, ChangeId, ClusterView, Kind, Member, MemberId, Membership, NodeReport,
    Note, Observation, OpenWork, Progress, Registration, Reservation, ResponseDetails, Role,
    SelfReport, Term, Thresholds, Timestamp, Verb,
};

use crate::{
    rules::{health::remember, view::render},
    state::{ClusterState, Memory},
};

/// The time of the first poll.
pub const FIRST_POLL: Timestamp = Timestamp::from_unix_ms(1_795_270_972_000);

/// A cluster fixture: `n1` leads in term 4, and every node answers, has no lag and names it.
#[derive(Clone)]
pub struct TestCluster {
    pub members: Vec<Member>,
    pub nodes: BTreeMap<MemberId, NodeReport>,
    pub configs: Option<Vec<Vec<MemberId>>>,
    pub progress: BTreeMap<MemberId, Progress>,
    pub notes: Vec<Note>,
    pub kind: Kind,
    pub program: Option<String>,
    pub choosable: bool,
    pub running: Option<ChangeId>,
    pub read_only: bool,
    pub memory: Memory,
    pub work: OpenWork,
    pub zones: BTreeMap<String, String>,
    pub at: Timestamp,
}

impl TestCluster {
    pub fn voters(count: u32) -> Self {
        let mut cluster = Self {
            members: Vec::new(),
            nodes: BTreeMap::new(),
            configs: None,
            progress: BTreeMap::new(),
            notes: Vec::new(),
            kind: Kind::Agent,
            program: Some("openraft".to_owned()),
            choosable: true,
            running: None,
            read_only: false,
            memory: Memory::default(),
            work: OpenWork::default(),
            zones: BTreeMap::new(),
            at: FIRST_POLL,
        };
        for number in 1..=count {
            cluster = cluster.with(&format!("n{number}"), Role::Voter);
        }
        cluster.says("n1", |says| says.claims_leadership = true)
    }

    pub fn learner(self, id: &str) -> Self {
        self.with(id, Role::Learner)
    }

    pub fn with(mut self, id: &str, role: Role) -> Self {
        self.members.push(Member {
            id: id.into(),
            name: id.to_owned(),
            address: format!("10.0.0.1:{id}"),
            api_address: Some(format!("https://{id}.example:8200")),
            zone: None,
            role,
            wanted_role: None,
        });
        let says = SelfReport {
            names_leader: Some("n1".into()),
            term: Some(Term(4)),
            last_index: Some(100),
            commit_index: Some(100),
            applied_index: Some(100),
            ..SelfReport::default()
        };
        let report = NodeReport {
            id: id.into(),
            asked: None,
            answer: Answer::Answered,
            response: ResponseDetails::default(),
            at: self.at,
            says: Some(says),
        };
        self.nodes.insert(id.into(), report);
        self
    }

    pub fn openbao(mut self) -> Self {
        self.kind = Kind::Openbao;
        self.program = None;
        self.choosable = false;
        self
    }

    pub fn says(mut self, id: &str, change: impl FnOnce(&mut SelfReport)) -> Self {
        let node = self.nodes.get_mut(&MemberId::from(id)).expect("staged");
        change(node.says.as_mut().expect("answers"));
        self
    }

    pub fn response(mut self, id: &str, change: impl FnOnce(&mut ResponseDetails)) -> Self {
        let node = self.nodes.get_mut(&MemberId::from(id)).expect("staged");
        change(&mut node.response);
        self
    }

    pub fn names(self, id: &str, leader: Option<&str>) -> Self {
        self.says(id, |says| says.names_leader = leader.map(MemberId::from))
    }

    pub fn claims(self, id: &str, term: u64) -> Self {
        self.says(id, |says| {
            says.claims_leadership = true;
            says.names_leader = Some(id.into());
            says.term = Some(Term(term));
        })
    }

    pub fn indexes(self, id: &str, last: u64, applied: u64) -> Self {
        self.says(id, |says| {
            says.last_index = Some(last);
            says.commit_index = Some(last);
            says.applied_index = Some(applied);
        })
    }

    pub fn applied_only(self, id: &str, applied: u64) -> Self {
        self.says(id, |says| {
            says.last_index = None;
            says.commit_index = None;
            says.applied_index = Some(applied);
        })
    }

    pub fn answer(mut self, id: &str, answer: Answer) -> Self {
        let node = self.nodes.get_mut(&MemberId::from(id)).expect("staged");
        if answer != Answer::Answered {
            node.says = None;
        }
        node.answer = answer;
        self
    }

    /// It runs without data.
    pub fn emptied(mut self, id: &str) -> Self {
        let node = self.nodes.get_mut(&MemberId::from(id)).expect("staged");
        node.asked = Some(format!("https://{id}:8200"));
        self.answer(id, Answer::NotStarted)
    }

    pub fn silent(self, id: &str) -> Self {
        self.answer(id, Answer::Silent("refused".to_owned()))
    }

    /// It has restarted three times within the last minute.
    pub fn flapping(mut self, id: &str) -> Self {
        let restarts = [60_000, 30_000, 0].map(|ms| self.at.minus_ms(ms));
        self.memory
            .trends
            .restarts
            .insert(id.into(), restarts.to_vec());
        self
    }

    pub fn slow_disk(self, id: &str) -> Self {
        self.says(id, |says| says.slow_disk_ms = Some(300))
    }

    pub fn progress(mut self, id: &str, last: u64) -> Self {
        self.progress.entry(id.into()).or_default().last_index = Some(last);
        self
    }

    pub fn contact(mut self, id: &str, milliseconds: u64) -> Self {
        self.progress.entry(id.into()).or_default().last_contact_ms = Some(milliseconds);
        self
    }

    pub fn member(mut self, id: &str, change: impl FnOnce(&mut Member)) -> Self {
        change(
            self.members
                .iter_mut()
                .find(|m| m.id.as_str() == id)
                .expect("staged"),
        );
        self
    }

    pub fn with_pending_role(self, id: &str, role: Role) -> Self {
        self.member(id, |member| member.wanted_role = Some(role))
    }

    pub fn zone(self, id: &str, zone: &str) -> Self {
        self.member(id, |member| member.zone = Some(zone.to_owned()))
    }

    pub fn note(mut self, note: Note) -> Self {
        self.notes.push(note);
        self
    }

    pub fn joint(mut self, configs: &[&str]) -> Self {
        let ids = |text: &&str| text.split_whitespace().map(MemberId::from).collect();
        self.configs = Some(configs.iter().map(ids).collect());
        self
    }

    /// Moves the next poll by this time; every node that answered answers again.
    pub fn later(mut self, milliseconds: u64) -> Self {
        self.at = self.at.plus_ms(milliseconds);
        for node in self.nodes.values_mut() {
            node.at = self.at;
        }
        self
    }

    pub fn observation(&self) -> Observation {
        let mut membership = Membership::simple(self.members.clone());
        if let Some(configs) = &self.configs {
            membership.configs.clone_from(configs);
        }
        let stores = [Verb::Defragment, Verb::Compact, Verb::Disarm].into_iter();
        let capabilities = Verb::USUAL
            .into_iter()
            .chain(stores.filter(|_| self.kind == Kind::Etcd))
            .map(|action| Capability {
                action,
                supported: true,
                note: None,
                target: action != Verb::Transfer || self.choosable,
                adds_download: false,
            })
            .collect();
        Observation {
            kind: self.kind,
            program: self.program.clone(),
            version: Some("2.7.2".to_owned()),
            taken_at: self.at,
            membership: Some(membership),
            membership_remembered: false,
            nodes: self.nodes.values().cloned().collect(),
            progress: self.progress.clone(),
            notes: self.notes.clone(),
            capabilities,
        }
    }

    pub fn registration(&self) -> Registration {
        Registration {
            config_file: None,
            cluster_file: None,
            policy: None,
            name: "vault-eu".into(),
            kind: self.kind,
            tags: vec!["prod".to_owned()],
            zones: self.zones.clone(),
            thresholds: Thresholds::default(),
            read_only: self.read_only,
            ca_file: None,
            tls_server_name: None,
            hosts: Default::default(),
        }
    }

    /// For ten minutes.
    pub fn in_maintenance(mut self, id: &str) -> Self {
        self.work.maintenance.push(Reservation {
            id: "019b".to_owned(),
            member: id.into(),
            reason: "new disk".to_owned(),
            by: "operator-7".to_owned(),
            until: Some(self.at.plus_ms(600_000)),
        });
        self
    }

    pub fn running(mut self) -> Self {
        self.running = Some(ChangeId("019a".to_owned()));
        self
    }

    pub fn read_only(mut self) -> Self {
        self.read_only = true;
        self
    }

    pub fn without_membership(&self) -> ClusterState {
        let mut state = self.state();
        if let Some(observation) = &mut state.observation {
            observation.membership = None;
        }
        state
    }

    /// Polls, and records the result.
    pub fn poll(mut self) -> Self {
        let memory = std::mem::take(&mut self.memory);
        self.memory = remember(
            memory,
            &self.registration(),
            &self.observation(),
            &self.work,
            self.at,
        );
        self
    }

    pub fn state(&self) -> ClusterState {
        ClusterState {
            registration: self.registration(),
            observation: Some(self.observation()),
            memory: self.memory.clone(),
            work: self.work.clone(),
            running_change: self.running.clone(),
        }
    }

    /// The view right after a poll.
    pub fn view(self) -> ClusterView {
        self.view_after(0)
    }

    /// The view this long after the poll.
    pub fn view_after(self, milliseconds: u64) -> ClusterView {
        let cluster = self.poll();
        render(&cluster.state(), cluster.at.plus_ms(milliseconds))
    }
}
