//! Reads the cluster events of one controller over a WebSocket. Only the list of members is kept,
//! because no other call returns it reliably.
//!
//! Frames on a controller's WebSocket, and the events that Quorate reads from them. Each binary
//! message is one frame: magic number, content type, sequence number, lengths, numbered headers,
//! and a body. All integers have 32 bits, little-endian.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use futures::{SinkExt, StreamExt};
use http::header::{
    CONNECTION, HeaderName, HeaderValue, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use quorate_limits::{EVENT_BYTES, MEMBERS};
use rand::Rng;
use serde::Deserialize;
use serde_json::json;
use tokio::time::timeout;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message,
        protocol::{Role, WebSocketConfig},
    },
};
use url::Url;

use super::probe::{ControllerClient, fabric};
use crate::{
    common::{
        events::{EventSource, Signal, StreamEnd},
        wire_text::{identifier, one_line},
    },
    http::RequestError,
};

/// A quiet cluster sends nothing for hours. Reconnecting after this time replaces connections that
/// have died unnoticed.
const QUIET: Duration = Duration::from_secs(300);
/// Timeout for the handshake, and for sending the subscription.
const ANSWER: Duration = Duration::from_secs(5);

/// The ID and address of each member.
type MemberList = BTreeSet<(String, String)>;

#[derive(Clone)]
pub(super) struct ControllerEvents {
    controllers: ControllerClient,
    /// The newest member list from an event, and its index.
    members: Arc<Mutex<Option<(u64, MemberList)>>>,
}

impl ControllerEvents {
    pub fn new(controllers: ControllerClient) -> Self {
        Self {
            controllers,
            members: Arc::default(),
        }
    }

    /// The newest member list since the last call, if there is one.
    pub fn take_members(&self) -> Option<MemberList> {
        let mut members = self.members.lock().unwrap_or_else(PoisonError::into_inner);
        let (_, list) = members.as_mut()?;
        let list = std::mem::take(list);
        (!list.is_empty()).then_some(list)
    }

    fn learn(&self, event: &ControllerEvent) {
        if let (Some(index), Some(list)) = (event.index, event.members()) {
            let mut members = self.members.lock().unwrap_or_else(PoisonError::into_inner);
            if members.as_ref().is_none_or(|(known, _)| *known < index) {
                *members = Some((index, list));
            }
        }
    }
}

impl EventSource for ControllerEvents {
    const LONGEST_PAUSE: Duration = Duration::from_secs(10);

    async fn listen(&self, url: &Url, signal: &Signal) -> StreamEnd {
        let Ok(session) = self.controllers.sessions.session(url).await else {
            return StreamEnd::ConnectFailed;
        };
        let mut call = self
            .controllers
            .client
            .get(&fabric(url, "ws-api"))
            .within(ANSWER);
        for (name, value) in handshake_headers() {
            call = call.header(name, value);
        }
        let raw = match session.sign(call).upgrade().await {
            Ok(raw) => raw,
            Err(RequestError::Denied { .. }) => return StreamEnd::Denied,
            Err(_) => return StreamEnd::ConnectFailed,
        };
        let limits = WebSocketConfig::default()
            .max_message_size(Some(EVENT_BYTES.most_usize()))
            .max_frame_size(Some(EVENT_BYTES.most_usize()));
        let mut socket = WebSocketStream::from_raw_socket(raw, Role::Client, Some(limits)).await;
        let subscription = Message::binary(subscription());
        if !matches!(timeout(ANSWER, socket.send(subscription)).await, Ok(Ok(()))) {
            return StreamEnd::ConnectFailed;
        }
        while let Ok(Some(Ok(message))) = timeout(QUIET, socket.next()).await {
            match message {
                Message::Binary(bytes) => match read_frame(&bytes) {
                    Some(ServerMessage::Refused(why)) => {
                        tracing::debug!(%url, %why, "cannot subscribe to cluster events");
                        return StreamEnd::Denied;
                    }
                    // Events from before the subscription are not sent again.
                    Some(ServerMessage::Subscribed) => signal.send(),
                    Some(ServerMessage::ControllerEvent(event)) => {
                        self.learn(&event);
                        signal.send();
                    }
                    Some(ServerMessage::Other) | None => {}
                },
                Message::Close(_) => break,
                _ => {}
            }
        }
        StreamEnd::Disconnected
    }
}

/// The headers of a WebSocket handshake.
fn handshake_headers() -> [(HeaderName, HeaderValue); 4] {
    let mut key = [0_u8; 16];
    rand::rng().fill(&mut key);
    // Base64 is always a valid header value, so this never fails.
    let key = HeaderValue::from_str(&STANDARD.encode(key))
        .unwrap_or_else(|_| HeaderValue::from_static("AAAAAAAAAAAAAAAAAAAAAA=="));
    [
        (CONNECTION, HeaderValue::from_static("Upgrade")),
        (UPGRADE, HeaderValue::from_static("websocket")),
        (SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13")),
        (SEC_WEBSOCKET_KEY, key),
    ]
}

/// The first bytes of each frame.
const MARK: [u8; 4] = [0x03, 0x06, 0x09, 0x0c];
/// The length of the fixed part in bytes: mark, content type, sequence number, and two lengths.
const HEAD: usize = 20;

// Content types.
const RESULT: i32 = 2;
const SUBSCRIBE: i32 = 10_040;
const EVENT: i32 = 10_041;

// Keys of headers in a result: the sequence number of the request, and whether it succeeded.
const REPLY_TO: i32 = 1;
const SUCCESS: i32 = 2;

/// The sequence number of the only request.
const SEQUENCE: i32 = 1;

/// The content of a frame, as far as Quorate needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ServerMessage {
    Subscribed,
    Refused(String),
    ControllerEvent(ControllerEvent),
    /// Another message, or an event of another type.
    Other,
}

/// An event in the namespace `cluster`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ControllerEvent {
    #[serde(default)]
    namespace: String,
    #[serde(default)]
    pub event_type: String,
    /// Only in `members.changed`.
    #[serde(default)]
    pub index: Option<u64>,
    #[serde(default)]
    peers: Option<Vec<EventPeer>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
struct EventPeer {
    #[serde(deserialize_with = "identifier")]
    id: String,
    #[serde(deserialize_with = "identifier")]
    addr: String,
}

impl ControllerEvent {
    /// The whole membership, if this event contains it.
    pub fn members(&self) -> Option<BTreeSet<(String, String)>> {
        if self.event_type != "members.changed" {
            return None;
        }
        let peers = self.peers.iter().flatten();
        let members: BTreeSet<(String, String)> = peers
            .map(|peer| (peer.id.clone(), peer.addr.clone()))
            .collect();
        let is_believable = !members.is_empty() && members.len() <= MEMBERS.most_usize();
        is_believable.then_some(members)
    }
}

/// The request to subscribe to cluster events.
pub(super) fn subscription() -> Vec<u8> {
    let body = json!({
        "format": "json", "subscriptions": [{ "type": "cluster", "options": null }]
    });
    frame(SUBSCRIBE, SEQUENCE, &[], body.to_string().as_bytes())
}

fn frame(kind: i32, sequence: i32, headers: &[(i32, &[u8])], body: &[u8]) -> Vec<u8> {
    let mut block = Vec::new();
    for (key, value) in headers {
        block.extend_from_slice(&key.to_le_bytes());
        block.extend_from_slice(&length(value));
        block.extend_from_slice(value);
    }
    let mut bytes = MARK.to_vec();
    bytes.extend_from_slice(&kind.to_le_bytes());
    bytes.extend_from_slice(&sequence.to_le_bytes());
    bytes.extend_from_slice(&length(&block));
    bytes.extend_from_slice(&length(body));
    bytes.extend_from_slice(&block);
    bytes.extend_from_slice(body);
    bytes
}

fn length(bytes: &[u8]) -> [u8; 4] {
    i32::try_from(bytes.len()).unwrap_or(i32::MAX).to_le_bytes()
}

/// `None` if `bytes` is not a valid frame.
pub(super) fn read_frame(bytes: &[u8]) -> Option<ServerMessage> {
    if bytes.get(..4)? != MARK {
        return None;
    }
    let kind = number(bytes, 4)?;
    let headers_length = usize::try_from(number(bytes, 12)?).ok()?;
    let body_length = usize::try_from(number(bytes, 16)?).ok()?;
    let body_at = HEAD.checked_add(headers_length)?;
    let headers = bytes.get(HEAD..body_at)?;
    let body = bytes.get(body_at..body_at.checked_add(body_length)?)?;
    Some(match kind {
        RESULT if header(headers, REPLY_TO).is_some_and(is_ours) => result(headers, body),
        EVENT => match serde_json::from_slice::<ControllerEvent>(body) {
            Ok(event) if event.namespace == "cluster" => ServerMessage::ControllerEvent(event),
            _ => ServerMessage::Other,
        },
        _ => ServerMessage::Other,
    })
}

fn is_ours(value: &[u8]) -> bool {
    value == SEQUENCE.to_le_bytes()
}

fn result(headers: &[u8], body: &[u8]) -> ServerMessage {
    if header(headers, SUCCESS).is_some_and(|value| value.first() == Some(&1)) {
        return ServerMessage::Subscribed;
    }
    ServerMessage::Refused(one_line(&String::from_utf8_lossy(body), 200))
}

fn header(mut headers: &[u8], wanted: i32) -> Option<&[u8]> {
    loop {
        let key = number(headers, 0)?;
        let length = usize::try_from(number(headers, 4)?).ok()?;
        let rest = headers.get(8..)?;
        let value = rest.get(..length)?;
        if key == wanted {
            return Some(value);
        }
        headers = rest.get(length..)?;
    }
}

fn number(bytes: &[u8], at: usize) -> Option<i32> {
    let four = bytes.get(at..at.checked_add(4)?)?;
    Some(i32::from_le_bytes(four.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn parses_subscription_result() {
        let good = frame(
            RESULT,
            9,
            &[(7, b"x"), (REPLY_TO, &1_i32.to_le_bytes()), (SUCCESS, &[1])],
            b"",
        );
        assert_eq!(read_frame(&good), Some(ServerMessage::Subscribed));
        let bad = frame(
            RESULT,
            9,
            &[(REPLY_TO, &1_i32.to_le_bytes()), (SUCCESS, &[0])],
            b"no",
        );
        assert_eq!(
            read_frame(&bad),
            Some(ServerMessage::Refused("no".to_owned()))
        );
        let of_another = frame(RESULT, 9, &[(REPLY_TO, &5_i32.to_le_bytes())], b"");
        assert_eq!(read_frame(&of_another), Some(ServerMessage::Other));
    }

    #[test]
    fn parses_members_from_change_event() {
        let body = br#"{"namespace":"cluster","eventType":"members.changed","index":7,
            "peers":[{"id":"c1","addr":"tls:a:1","apiAddresses":null}]}"#;
        let Some(ServerMessage::ControllerEvent(event)) = read_frame(&frame(EVENT, 0, &[], body))
        else {
            unreachable!()
        };
        assert_eq!(event.index, Some(7));
        assert_eq!(
            event.members(),
            Some([("c1".to_owned(), "tls:a:1".to_owned())].into())
        );
    }

    #[test]
    fn rejects_frames_with_wrong_length() {
        let whole = subscription();
        for end in 0..whole.len() {
            assert_eq!(read_frame(&whole[..end]), None, "{end}");
        }
        let mut lying = whole.clone();
        lying[12..16].copy_from_slice(&i32::MAX.to_le_bytes());
        assert_eq!(read_frame(&lying), None);
        lying[12..16].copy_from_slice(&(-1_i32).to_le_bytes());
        assert_eq!(read_frame(&lying), None);
        // Headers with a wrong length are ignored.
        let mut headers = frame(RESULT, 9, &[(REPLY_TO, &1_i32.to_le_bytes())], b"");
        headers[24..28].copy_from_slice(&i32::MAX.to_le_bytes());
        assert_eq!(read_frame(&headers), Some(ServerMessage::Other));
    }
}
