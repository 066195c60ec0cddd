//! `quorate ctl watch`: follows the event stream and prints a line for each relevant change.

use quorate_api::{
    ClusterResponse, OneGroupQuery,
    client::{ApiClient, Received},
    endpoints::WatchCluster,
};
use reqwest::Response;
use serde_json::Value;

use crate::{
    error::CtlError,
    exit::Exit,
    output::{self, TerminalLine, cell},
    show::ReadArgs,
    wait::Waiter,
};

/// Larger than any event that Quorate sends.
const LIMIT: usize = 16 * 1024 * 1024;

pub async fn cluster(client: &ApiClient, name: String, read: &ReadArgs) -> Result<Exit, CtlError> {
    let endpoint = WatchCluster { name };
    let connect = async || client.open(&endpoint, &OneGroupQuery { group: None }).await;
    let mut response = connect().await?;
    let mut shown = TerminalLine::default();
    loop {
        print_events(response, read, &mut shown).await?;
        if output::is_closed() {
            return Ok(Exit::Done);
        }
        let mut waiter = Waiter::unlimited(client);
        waiter.pause().await;
        response = waiter.retry(&connect).await?;
    }
}

/// Returns when the stream has ended, or when nobody reads the output.
async fn print_events(
    mut response: Response,
    read: &ReadArgs,
    shown: &mut TerminalLine,
) -> Result<(), CtlError> {
    let mut text = Vec::new();
    let mut view = Value::Null;
    while !output::is_closed()
        && let Ok(Some(chunk)) = response.chunk().await
    {
        text.extend_from_slice(&chunk);
        if text.len() > LIMIT {
            return Err(CtlError::Ended(
                Exit::Failed,
                "an event is too long".to_owned(),
            ));
        }
        while let Some(event) = next_event(&mut text) {
            match event.name.as_str() {
                "snapshot" => view = event.data,
                "delta" => json_patch::merge(&mut view, &event.data),
                "signed-out" => {
                    let text = "the token has expired or was revoked".to_owned();
                    return Err(CtlError::Ended(Exit::NotAllowed, text));
                }
                _ => continue,
            }
            if read.json {
                output::json_line(&view);
            } else {
                print_if_changed(&Received::from_json(view.clone())?.value, shown);
            }
        }
    }
    Ok(())
}

fn print_if_changed(cluster: &ClusterResponse, shown: &mut TerminalLine) {
    let leader = cluster.leader_id().map(|id| cluster.label_of(id));
    let line = output::status(&cell(&cluster.verdict)).then(format!(
        "  {}  {}",
        cell(&leader),
        cluster.sentence
    ));
    if line != *shown {
        output::print(
            TerminalLine::from(cell(&cluster.observed_at))
                .then("  ")
                .then(line.clone()),
        );
        *shown = line;
    }
}

struct StreamEvent {
    name: String,
    data: Value,
}

/// Removes the first complete event from the buffer; skips comments (keep-alives).
fn next_event(text: &mut Vec<u8>) -> Option<StreamEvent> {
    loop {
        let end = text.windows(2).position(|pair| pair == b"\n\n")?;
        let block: Vec<u8> = text.drain(..end + 2).collect();
        let block = String::from_utf8_lossy(&block);
        let field = |name: &str| {
            let value = |line: &str| Some(line.strip_prefix(name)?.trim_start().to_owned());
            block
                .lines()
                .filter_map(value)
                .collect::<Vec<_>>()
                .join("\n")
        };
        let name = field("event:");
        if !name.is_empty() {
            let data = serde_json::from_str(&field("data:")).unwrap_or_default();
            return Some(StreamEvent { name, data });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_events_split_at_any_byte() {
        let whole = b": still here\n\nevent: snapshot\nid: 1\ndata: {\"a\":1}\n\nevent: de";
        let mut text = Vec::new();
        let mut names = Vec::new();
        for byte in whole {
            text.push(*byte);
            names.extend(next_event(&mut text).map(|event| (event.name, event.data)));
        }
        assert_eq!(
            names,
            [("snapshot".to_owned(), serde_json::json!({"a": 1}))]
        );
        assert_eq!(text, b"event: de");
    }
}
