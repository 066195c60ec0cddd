//! `quorate ctl readiness`: what would work in an emergency.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use futures::{StreamExt as _, stream};
use quorate_api::{
    ListClustersQuery, PageSize,
    client::ApiClient,
    endpoints::{GetReadiness, ListClusters},
};
use quorate_model::{ClusterReadiness, NextStep, ReadinessCode, ReadinessItem};
use serde_json::json;

use crate::{
    error::CtlError,
    exit::Exit,
    output::{self, TerminalLine},
    show::ReadArgs,
};

/// The server polls each cluster, and waits some seconds for one that is down.
const CHECKS_AT_ONCE: usize = 8;

#[derive(Debug, Args)]
pub struct ReadinessArgs {
    /// Name of the cluster; without it, all clusters
    cluster: Option<String>,
    #[command(flatten)]
    read: ReadArgs,
}

impl ReadinessArgs {
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let names = match &self.cluster {
            Some(name) => BTreeSet::from([name.clone()]),
            None => all_names(client).await?,
        };
        if names.is_empty() {
            output::print_error("You see no cluster. `quorate connect` adds one.");
        }
        let mut exit = Exit::Done;
        let mut items = Vec::new();
        let mut receiver_steps = ReceiverSteps::default();
        let check = |name: String| async move {
            let response = client.get(&GetReadiness { name: name.clone() }).await;
            (name, response)
        };
        let mut responses = stream::iter(names).map(check).buffered(CHECKS_AT_ONCE);
        while let Some((name, response)) = responses.next().await {
            let mut response = response?;
            if response.value.score().missing > 0 {
                exit = Exit::Failed;
            }
            if !self.read.json {
                if !items.is_empty() {
                    output::print("");
                }
                receiver_steps.shorten(&name, &mut response.value.items);
                print_readiness(&name, &response.value, output::print);
            }
            if let (None, Some(fields)) = (&self.cluster, response.json.as_object_mut()) {
                fields.insert("cluster".to_owned(), name.into());
            }
            items.push(response.json);
        }
        match self.cluster {
            _ if !self.read.json => {}
            Some(_) => output::json(&items.first()),
            None => output::json(&json!({ "items": items })),
        }
        Ok(exit)
    }
}

/// The first cluster that each command was printed for. Clusters share only receivers: any other step is
/// needed for each, even if it reads the same.
#[derive(Default)]
struct ReceiverSteps(BTreeMap<String, String>);

impl ReceiverSteps {
    fn shorten(&mut self, cluster: &str, items: &mut [ReadinessItem]) {
        let shared = items
            .iter_mut()
            .filter(|item| item.code == ReadinessCode::Notify);
        for step in shared.flat_map(|item| &mut item.next_steps) {
            let Some(command) = step.command.clone() else {
                continue;
            };
            let first = self.0.entry(command).or_insert_with(|| cluster.to_owned());
            if first.as_str() != cluster {
                *step = NextStep::manual(format!("The step for {first} covers this cluster too."));
            }
        }
    }
}

async fn all_names(client: &ApiClient) -> Result<BTreeSet<String>, CtlError> {
    let mut names = BTreeSet::new();
    let mut query = ListClustersQuery {
        after: None,
        limit: PageSize::MAX,
    };
    loop {
        let page = client.get_with(&ListClusters {}, &query).await?.value;
        let before = names.len();
        names.extend(page.items.iter().map(|cluster| cluster.name.to_string()));
        if page.next.is_none() || names.len() == before {
            return Ok(names);
        }
        query.after = page.next;
    }
}

/// Prints the lines, and then each step once.
pub fn print_readiness(cluster: &str, readiness: &ClusterReadiness, print: fn(TerminalLine)) {
    print(
        format!(
            "{cluster}: {} ready. {}",
            readiness.score(),
            readiness.sentence
        )
        .into(),
    );
    let mut steps: Vec<(&NextStep, Vec<&str>)> = Vec::new();
    for item in &readiness.items {
        let state = item.state.as_str().replace("not_applicable", "n/a");
        let title = item.code.title();
        print(TerminalLine::from("  ").then(output::marked(&format!(
            "{state:8} {title:17} {}",
            item.text
        ))));
        for step in &item.next_steps {
            match steps.iter_mut().find(|(known, _)| *known == step) {
                Some((_, titles)) => titles.push(title),
                None => steps.push((step, vec![title])),
            }
        }
    }
    for (step, titles) in steps {
        print("".into());
        print(format!("{}: {}", titles.join(", "), step.text).into());
        if let Some(command) = &step.command {
            // Indentation would change the meaning of a here-document.
            print("".into());
            command.lines().for_each(|line| print(line.into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::ReadinessState;

    use super::*;

    #[test]
    fn step_of_a_shared_receiver_is_printed_once() {
        let mut steps = ReceiverSteps::default();
        let mut has_commands = |cluster: &str, command: &str| {
            let mut items =
                [ReadinessCode::Restore, ReadinessCode::Notify].map(|code| ReadinessItem {
                    code,
                    state: ReadinessState::Missing,
                    text: String::new(),
                    next_steps: vec![NextStep::command("Run it.", command.to_owned())],
                });
            steps.shorten(cluster, &mut items);
            items.map(|item| item.next_steps[0].command.is_some())
        };
        assert_eq!(has_commands("a", "test chat"), [true, true]);
        assert_eq!(has_commands("b", "test chat"), [true, false]);
        assert_eq!(has_commands("c", "test pager"), [true, true]);
    }
}
