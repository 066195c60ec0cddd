//! Reads the event stream of one agent.

use std::time::Duration;

use quorate_model::Secret;
use url::Url;

use super::probe::api_url;
use crate::{
    common::events::{EventSource, Signal, StreamEnd},
    http::Client,
};

/// A stream without any data for this long is dead: agents send a keep-alive every 5 s.
const MAX_SILENCE: Duration = Duration::from_secs(15);

#[derive(Clone)]
pub(super) struct AgentEvents {
    pub client: Client,
    pub token: Option<Secret>,
    /// How long a stream may take to begin.
    pub wait: Duration,
}

impl EventSource for AgentEvents {
    const LONGEST_PAUSE: Duration = Duration::from_secs(5);

    async fn listen(&self, url: &Url, signal: &Signal) -> StreamEnd {
        let call = self.client.get(&api_url(url, "events")).within(self.wait);
        let Ok(mut stream) = call.bearer(self.token.as_ref()).stream().await else {
            return StreamEnd::ConnectFailed;
        };
        while let Ok(Some(chunk)) = stream.chunk(MAX_SILENCE).await {
            if has_data(&chunk) {
                signal.send();
            }
        }
        StreamEnd::Disconnected
    }
}

/// Whether a chunk is more than a keep-alive. Comment lines begin with a colon. A chunk may begin
/// in the middle of a comment, which then causes one unnecessary poll.
fn has_data(chunk: &[u8]) -> bool {
    chunk
        .split(|byte| *byte == b'\n')
        .any(|line| !matches!(line.first(), None | Some(b':' | b'\r')))
}
