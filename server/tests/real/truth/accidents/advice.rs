//! Reads a next step as an administrator would. A sentence that is not in the table fails the round.

use serde_json::Value;

use super::AccidentSubject;
use crate::truth::subject::Fault;

/// What an administrator does on the machine of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// Restarts a process that runs, so that advice about the wrong member has its price.
    Start,
    /// Gives the member its lost data back.
    StartWithData,
    Unseal,
    Stop,
}

#[derive(Debug, PartialEq)]
pub enum Instruction {
    Submit(Value),
    Manual(Task, Vec<usize>),
    /// Waits, checks or saves something, and leaves the cluster as it is.
    Inspect,
}

/// How sentences begin. `{}` stands for names; without it, the task is for the member of the issue.
const TASKS: [(&str, Task); 9] = [
    ("Start it with its existing data", Task::StartWithData),
    ("Start {} again.", Task::Start),
    ("Start {}.", Task::Start),
    ("Requests to {} time out.", Task::Start),
    ("Restart the process. Keep its data.", Task::Start),
    ("Unseal {} at its own address", Task::Unseal),
    ("Stop {} now.", Task::Stop),
    // In these rounds, former voters return with their data.
    ("If {} still has its old data, stop it now", Task::Stop),
    ("Stop its process and delete its data.", Task::Stop),
];

/// How the sentences of [`Instruction::Inspect`] begin.
const INSPECTIONS: &[&str] = &[
    "Wait a few seconds",
    "Wait until it is in sync",
    "Check that the members are running",
    "Check that the other members can reach",
    "Check the disk space and the log",
    "Check the leaders for slow disks",
    "Check the network and the firewall between Quorate",
    "Reduce the load on the members",
    "Check the log of the voters",
    "Leave ",
    "Keep the data of",
    "Stop the clients, and save the data of every side",
    "If this was not planned, stop the clients",
];

/// The first issue, if the cluster is not `ok` and the issue has a next step.
pub fn first_issue(view: &Value) -> Option<&Value> {
    let mut issues = view["issues"].as_array().unwrap().iter();
    // raftadmin has this one on every day.
    let first = issues.find(|issue| issue["code"] != "no-authentication")?;
    (view["verdict"] != "ok" && first["next_steps"][0].is_object()).then_some(first)
}

/// The first next step of an issue; `None` if its sentence or one of its names is unknown.
pub fn interpret(issue: &Value, view: &Value, voters: &[String]) -> Option<Instruction> {
    let step = &issue["next_steps"][0];
    if step["action"].is_object() {
        return Some(Instruction::Submit(step["action"].clone()));
    }
    let text = step["text"].as_str()?;
    if INSPECTIONS.iter().any(|start| text.starts_with(*start)) {
        return Some(Instruction::Inspect);
    }
    TASKS.into_iter().find_map(|(pattern, task)| {
        let names = match pattern.split_once("{}") {
            Some((start, end)) => text.strip_prefix(start)?.split_once(end)?.0,
            None if text.starts_with(pattern) => issue["member"].as_str()?,
            None => return None,
        };
        let members = names.split(", ").flat_map(|part| part.split(" and "));
        let members = members.flat_map(|part| part.split(" or "));
        let members = members.map(|name| member(name, view, voters));
        let mut members = members.collect::<Option<Vec<usize>>>()?;
        if names.contains(" or ") {
            members.truncate(1);
        }
        Some(Instruction::Manual(task, members))
    })
}

/// The member with this name or ID. A former voter is not in the view.
fn member(name: &str, view: &Value, voters: &[String]) -> Option<usize> {
    let named = view["members"]
        .as_array()?
        .iter()
        .find(|member| member["name"] == name);
    let id = named
        .and_then(|member| member["id"].as_str())
        .unwrap_or(name);
    voters.iter().position(|voter| voter == id)
}

pub fn restarts_if_unsealing_hangs(issue: &Value) -> bool {
    let steps = issue["next_steps"].as_array().unwrap().iter();
    let mut texts = steps.filter_map(|step| step["text"].as_str());
    texts.any(|text| text.starts_with("If unsealing hangs, restart that node"))
}

impl Task {
    /// Returns `false` if the task hangs, which only unsealing can.
    pub async fn perform<S: AccidentSubject>(self, subject: &mut S, member: usize) -> bool {
        let id = subject.voters().remove(member);
        match self {
            Self::Start => subject.inject(&id, Fault::Restart).await,
            Self::StartWithData => subject.recover(&id, Fault::LoseDisk).await,
            Self::Unseal => return subject.unseal(member).await,
            Self::Stop => subject.inject(&id, Fault::Kill).await,
        }
        true
    }
}

#[test]
fn sentences_name_tasks_and_members() {
    let voters = ["n1", "f2", "n3"].map(str::to_owned);
    let view = serde_json::json!({ "members": [{ "id": "f2", "name": "n2" }] });
    let read = |text: &str| {
        let issue = serde_json::json!({ "member": "n3", "next_steps": [{ "text": text }] });
        interpret(&issue, &view, &voters)
    };
    let manual = |task, members: &[usize]| Some(Instruction::Manual(task, members.to_vec()));
    assert_eq!(read("Start n2 or n3."), manual(Task::Start, &[1]));
    assert_eq!(read("Stop n2 and n3 now."), manual(Task::Stop, &[1, 2]));
    let restart = read("Restart the process. Keep its data.");
    assert_eq!(restart, manual(Task::Start, &[2]));
    assert_eq!(read("Start two of these voters: n1, n2 and n3."), None);
}
