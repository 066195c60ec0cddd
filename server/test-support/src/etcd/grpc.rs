//! etcd's gRPC API in front of a stand-in that answers like etcd's JSON gateway, so that recordings and
//! invented responses stay readable. Independent of the driver's messages.

use std::convert::Infallible;

use axum::{
    Router,
    body::{Body, Bytes, to_bytes},
    extract::{Request, State},
    http::{
        HeaderMap, StatusCode,
        header::{AUTHORIZATION, CONTENT_TYPE},
    },
    response::Response,
};
use base64::{Engine, engine::general_purpose::STANDARD};
use futures::{StreamExt, stream};
use http_body_util::BodyExt;
use prost::encoding::{WireType, encode_key, encode_varint};
use serde_json::Value;
use tonic::codegen::Service;

#[derive(Clone, Copy)]
enum FieldType {
    /// Also a boolean.
    Number,
    Text,
    Base64,
    Message(Fields),
}
use FieldType::{Base64, Message, Number, Text};

/// The name of each field in JSON, its number and its type.
type Fields = &'static [(&'static str, u32, FieldType)];

const HEADER: (&str, u32, FieldType) = (
    "header",
    1,
    Message(&[
        ("cluster_id", 1, Number),
        ("member_id", 2, Number),
        ("revision", 3, Number),
        ("raft_term", 4, Number),
    ]),
);
const MEMBER: FieldType = Message(&[
    ("ID", 1, Number),
    ("name", 2, Text),
    ("peerURLs", 3, Text),
    ("clientURLs", 4, Text),
    ("isLearner", 5, Number),
]);
const MEMBERS: Fields = &[HEADER, ("members", 2, MEMBER)];
const STATUS: Fields = &[
    HEADER,
    ("version", 2, Text),
    ("dbSize", 3, Number),
    ("leader", 4, Number),
    ("raftIndex", 5, Number),
    ("raftTerm", 6, Number),
    ("raftAppliedIndex", 7, Number),
    ("errors", 8, Text),
    ("dbSizeInUse", 9, Number),
    ("isLearner", 10, Number),
    ("storageVersion", 11, Text),
    ("dbSizeQuota", 12, Number),
];
const ADDED: Fields = &[HEADER, ("member", 2, MEMBER), ("members", 3, MEMBER)];
const CHUNK: Fields = &[("remaining_bytes", 2, Number), ("blob", 3, Base64)];
const SNAPSHOT: &str = "maintenance/snapshot";

/// Each method, its path at the gateway, and the fields of its response.
const METHODS: [(&str, &str, Fields); 13] = [
    ("Maintenance/Status", "maintenance/status", STATUS),
    ("Maintenance/Snapshot", SNAPSHOT, CHUNK),
    ("Cluster/MemberList", "cluster/member/list", MEMBERS),
    ("Cluster/MemberAdd", "cluster/member/add", ADDED),
    ("Cluster/MemberPromote", "cluster/member/promote", MEMBERS),
    ("Cluster/MemberRemove", "cluster/member/remove", MEMBERS),
    (
        "Maintenance/HashKV",
        "maintenance/hashkv",
        &[HEADER, ("hash", 2, Number)],
    ),
    (
        "Lease/LeaseGrant",
        "lease/grant",
        &[HEADER, ("ID", 2, Number)],
    ),
    ("Lease/LeaseRevoke", "lease/revoke", &[HEADER]),
    ("KV/Range", "kv/range", &[HEADER]),
    ("Watch/Watch", "watch", &[HEADER]),
    (
        "Auth/Authenticate",
        "auth/authenticate",
        &[HEADER, ("token", 2, Text)],
    ),
    (
        "Auth/UserGet",
        "auth/user/get",
        &[HEADER, ("roles", 2, Text)],
    ),
];

/// More of a response is not read, and it counts as endless.
const MOST_BYTES: usize = 4 * 1024 * 1024;
static PADDING: [u8; MOST_BYTES] = [b' '; MOST_BYTES];
/// The number of a field that no response has.
const UNKNOWN_FIELD: u32 = 999;

/// Answers gRPC calls from the paths below `/v3/` of `gateway`, and passes other requests on to it.
pub fn with_grpc(gateway: Router) -> Router {
    Router::new().fallback(answer).with_state(gateway)
}

async fn answer(State(mut gateway): State<Router>, request: Request) -> Response {
    let method = request.uri().path().strip_prefix("/etcdserverpb.");
    let found = METHODS.into_iter().find(|(name, ..)| Some(*name) == method);
    let Some((_, path, fields)) = found else {
        return gateway.call(request).await.unwrap();
    };
    let (mut head, body) = request.into_parts();
    // A request that is not read to its end is reset.
    let _ = to_bytes(body, MOST_BYTES).await;
    head.uri = format!("/v3/{path}").parse().unwrap();
    if let Some(token) = head.headers.remove("token") {
        head.headers.insert(AUTHORIZATION, token);
    }
    let request = Request::from_parts(head, Body::empty());
    let (mut head, body) = gateway.call(request).await.unwrap().into_parts();
    let body = if head.status == StatusCode::OK {
        let frames = match path {
            SNAPSHOT => snapshot_frames(body),
            _ => unary_frame(body, fields).await,
        };
        let trailers = std::future::ready(Some(Ok(status_headers(0, ""))));
        Body::new(frames.with_trailers(trailers))
    } else {
        let text = to_bytes(body, MOST_BYTES).await.unwrap();
        let Some(status) = error_headers(head.status, &text) else {
            return Response::from_parts(head, Body::from(text));
        };
        head.headers.extend(status);
        Body::empty()
    };
    head.status = StatusCode::OK;
    head.headers.remove("content-length");
    let grpc = "application/grpc".parse().unwrap();
    head.headers.insert(CONTENT_TYPE, grpc);
    Response::from_parts(head, body)
}

/// `None` if the response is no error of etcd.
fn error_headers(status: StatusCode, body: &[u8]) -> Option<HeaderMap> {
    let error: Value = serde_json::from_slice(body).unwrap_or_default();
    match (error["code"].as_u64(), error["message"].as_str()) {
        // The gateway does not know the path.
        (None, _) | (_, Some("Not Found")) if status == StatusCode::NOT_FOUND => {
            Some(status_headers(12, "unknown method"))
        }
        (code, message) => Some(status_headers(code?, message?)),
    }
}

fn status_headers(code: u64, message: &str) -> HeaderMap {
    let escaped: Vec<String> = message.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let mut headers = HeaderMap::new();
    headers.insert("grpc-status", code.into());
    headers.insert("grpc-message", escaped.concat().parse().unwrap());
    // Invalid, and no client must depend on it.
    headers.insert("grpc-status-details-bin", "?".parse().unwrap());
    headers
}

/// Text that is not JSON is sent as it is. Spaces after JSON become an unknown field of that size.
async fn unary_frame(body: Body, fields: Fields) -> Body {
    let Ok(text) = to_bytes(body, MOST_BYTES).await else {
        return Body::from(frame_head(u32::MAX.try_into().unwrap()));
    };
    let json = text.trim_ascii_end();
    let padding = text.len() - json.len();
    let mut message = match serde_json::from_slice::<Value>(json) {
        Ok(value) if value.is_object() => encode(&value, fields),
        _ => json.to_vec(),
    };
    if padding > 0 {
        encode_key(UNKNOWN_FIELD, WireType::LengthDelimited, &mut message);
        encode_varint(padding.try_into().unwrap(), &mut message);
    }
    let parts = [
        Bytes::from(frame_head(message.len() + padding)),
        Bytes::from(message),
        Bytes::from_static(&PADDING[..padding]),
    ];
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    Body::from_stream(stream::iter(parts.map(Ok::<_, Infallible>)))
}

/// One message for each line. No line may span two chunks of `body`.
fn snapshot_frames(body: Body) -> Body {
    let frames = body.into_data_stream().map(|chunk| {
        let chunk = chunk.unwrap();
        let mut frames = Vec::new();
        for line in String::from_utf8_lossy(&chunk).lines() {
            let message = match serde_json::from_str::<Value>(line) {
                Ok(value) => encode(&value["result"], CHUNK),
                Err(_) => line.as_bytes().to_vec(),
            };
            frames.extend(frame_head(message.len()));
            frames.extend(message);
        }
        Ok::<_, Infallible>(frames)
    });
    Body::from_stream(frames)
}

/// Says that a message is not compressed, and has this length.
fn frame_head(length: usize) -> Vec<u8> {
    let mut head = vec![0];
    head.extend(u32::try_from(length).unwrap().to_be_bytes());
    head
}

fn encode(object: &Value, fields: Fields) -> Vec<u8> {
    let mut message = Vec::new();
    for (name, number, kind) in fields {
        let values = match &object[*name] {
            Value::Null => continue,
            Value::Array(values) => values.as_slice(),
            value => std::slice::from_ref(value),
        };
        for value in values {
            encode_field(*number, *kind, value, &mut message);
        }
    }
    message
}

/// A value of the wrong type gets the wrong wire type.
fn encode_field(number: u32, kind: FieldType, value: &Value, message: &mut Vec<u8>) {
    let content: Result<u64, Vec<u8>> = match (kind, value) {
        (Number, Value::Bool(flag)) => Ok(u64::from(*flag)),
        (Number, Value::String(text)) => text.parse().map_err(|_| Vec::new()),
        (Number, other) => other.as_u64().ok_or_else(Vec::new),
        (Text, Value::String(text)) => Err(text.as_bytes().to_vec()),
        (Base64, Value::String(text)) => Err(STANDARD.decode(text).unwrap()),
        (Message(fields), Value::Object(_)) => Err(encode(value, fields)),
        _ => Ok(0),
    };
    match content {
        Ok(integer) => {
            encode_key(number, WireType::Varint, message);
            encode_varint(integer, message);
        }
        Err(bytes) => {
            encode_key(number, WireType::LengthDelimited, message);
            encode_varint(bytes.len().try_into().unwrap(), message);
            message.extend(bytes);
        }
    }
}
