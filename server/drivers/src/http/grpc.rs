//! gRPC calls, limited in time and size. tonic only frames the messages, so that
//! certificates, allowed addresses and error messages are the same as for HTTP. Does not depend on any
//! backend: messages are bytes here.

use std::{
    error::Error,
    future::Future,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::{Buf, BufMut, Bytes};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use prost::Message;
use quorate_model::Secret;
use tokio::time::timeout;
use tonic::{
    Code, Request, Status, Streaming,
    client::Grpc,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    codegen::{
        Service,
        http::{self, Uri, header::CONTENT_TYPE, uri::PathAndQuery},
    },
    metadata::AsciiMetadataValue,
};
use url::Url;

use super::{
    Connections, RequestError,
    connection::{self, Failure, Response, Stage, body_of},
    error::{ALERT, chain, is_refusal_of_client},
};
use crate::common::wire_text::one_line;

/// How much is read of a response that is not gRPC.
const EXCERPT: usize = 4096;

/// Why a call returned no message.
#[derive(Clone, Debug)]
pub(crate) enum GrpcFailure {
    Http(RequestError),
    /// An error that the service reported, shortened.
    Service {
        code: Code,
        text: String,
    },
}

/// A call that has not been sent yet.
pub(crate) struct GrpcCall<'a> {
    pub origin: &'a Url,
    /// Like `/package.Service/Method`.
    pub path: &'static str,
    pub message: Vec<u8>,
    /// The name and the value of a header that never appears in logs or errors.
    pub credential: Option<(&'static str, &'a Secret)>,
    /// The deadline that the server receives.
    pub deadline: Option<Duration>,
    /// The timeout for the whole response; for a stream, for its headers.
    pub wait: Duration,
    /// The maximum size of a message of the response.
    pub most_bytes: usize,
}

/// A response whose messages are still arriving.
pub(crate) struct GrpcStream {
    messages: Streaming<Bytes>,
    most_bytes: usize,
}

impl GrpcCall<'_> {
    /// The only message of the response.
    pub(crate) async fn send(self, connections: &Connections) -> Result<Bytes, GrpcFailure> {
        let wait = self.wait;
        let most_bytes = self.most_bytes;
        let path = PathAndQuery::from_static(self.path);
        let (mut grpc, request) = self.prepare(connections).map_err(GrpcFailure::Http)?;
        let slot = connections.acquire_slot(wait).await;
        let slot = slot.map_err(GrpcFailure::Http)?;
        let response = timeout(slot.left, grpc.unary(request, path, BytesCodec)).await;
        Ok(interpret(response.ok(), wait, most_bytes)?.into_inner())
    }

    /// Waits for the headers of a response with many messages.
    pub(crate) async fn stream(self, connections: &Connections) -> Result<GrpcStream, GrpcFailure> {
        let wait = self.wait;
        let most_bytes = self.most_bytes;
        let path = PathAndQuery::from_static(self.path);
        let (mut grpc, request) = self.prepare(connections).map_err(GrpcFailure::Http)?;
        let response = timeout(wait, grpc.server_streaming(request, path, BytesCodec)).await;
        Ok(GrpcStream {
            messages: interpret(response.ok(), wait, most_bytes)?.into_inner(),
            most_bytes,
        })
    }

    fn prepare(
        self,
        connections: &Connections,
    ) -> Result<(Grpc<Transport>, Request<Vec<u8>>), RequestError> {
        let uri = Uri::try_from(self.origin.as_str())
            .map_err(|_| RequestError::Request("no address for gRPC".to_owned()))?;
        let mut request = Request::new(self.message);
        if let Some(deadline) = self.deadline {
            request.set_timeout(deadline);
        }
        if let Some((name, secret)) = self.credential {
            let mut value: AsciiMetadataValue = secret.reveal().parse().map_err(|_| {
                let why = "the token contains characters that are not allowed in a header";
                RequestError::Request(why.to_owned())
            })?;
            value.set_sensitive(true);
            request.metadata_mut().insert(name, value);
        }
        let transport = Transport {
            client: connections.clone(),
            wait: self.wait,
        };
        let grpc = Grpc::with_origin(transport, uri).max_decoding_message_size(self.most_bytes);
        Ok((grpc, request))
    }
}

impl GrpcStream {
    /// The next message, if it arrives within `wait`; `None` at the proper end of the response.
    pub(crate) async fn message(&mut self, wait: Duration) -> Result<Option<Bytes>, GrpcFailure> {
        let message = timeout(wait, self.messages.message()).await;
        interpret(message.ok(), wait, self.most_bytes)
    }
}

/// Decodes a message of a response.
pub(crate) fn decode<M: Message + Default>(message: &[u8]) -> Result<M, RequestError> {
    M::decode(message).map_err(|error| RequestError::Shape(excerpt(&error.to_string())))
}

/// `result` is `None` after a timeout.
fn interpret<T>(
    result: Option<Result<T, Status>>,
    wait: Duration,
    most_bytes: usize,
) -> Result<T, GrpcFailure> {
    let result = result.ok_or(GrpcFailure::Http(RequestError::TimedOut(wait)))?;
    result.map_err(|status| from_status(&status, most_bytes))
}

fn from_status(status: &Status, most_bytes: usize) -> GrpcFailure {
    let mut next = status.source();
    while let Some(present) = next {
        if let Some(wire) = present.downcast_ref::<RequestError>() {
            return GrpcFailure::Http(wire.clone());
        }
        next = present.source();
    }
    match status.code() {
        // Errors that tonic itself creates for a response it cannot read.
        Code::Internal if status.source().is_some() || status.metadata().is_empty() => {
            GrpcFailure::Http(RequestError::Shape(excerpt(status.message())))
        }
        // Services use this code too.
        Code::OutOfRange if status.message().contains("message length too large") => {
            GrpcFailure::Http(RequestError::TooLarge(most_bytes))
        }
        code => GrpcFailure::Service {
            code,
            text: excerpt(status.message()),
        },
    }
}

fn excerpt(text: &str) -> String {
    one_line(text, 200)
}

/// The error below gRPC. If a peer does not speak HTTP/2, the framing layer notices it. Only the
/// text identifies its errors, and the TLS errors that pass through it.
fn transport_error(error: &Failure, wait: Duration) -> RequestError {
    for present in chain(error) {
        let text = present.to_string();
        if text.starts_with("connection error detected") {
            return RequestError::NotGrpc;
        }
        if let Some(alert) = text.strip_prefix(ALERT)
            && (error.stage == Stage::Connecting || is_refusal_of_client(&text))
        {
            return RequestError::Handshake(format!("the server reports {alert}"));
        }
        if text == "tls handshake eof" {
            return RequestError::Handshake(
                "the connection was closed without a response".to_owned(),
            );
        }
    }
    RequestError::of(error, wait)
}

/// Transport for tonic: sends one HTTP/2 request.
#[derive(Clone)]
struct Transport {
    client: Connections,
    wait: Duration,
}

type TransportResult = Result<http::Response<tonic::body::Body>, RequestError>;

impl Service<http::Request<tonic::body::Body>> for Transport {
    type Response = http::Response<tonic::body::Body>;
    type Error = RequestError;
    type Future = Pin<Box<dyn Future<Output = TransportResult> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), RequestError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<tonic::body::Body>) -> Self::Future {
        let Self { client, wait } = self.clone();
        Box::pin(async move {
            let malformed = || RequestError::Request("the request cannot be sent".to_owned());
            let (head, body) = request.into_parts();
            let body = body.collect().await.map_err(|_| malformed())?.to_bytes();
            let request = connection::Request {
                method: head.method,
                url: head.uri.to_string().parse().map_err(|_| malformed())?,
                headers: head.headers,
                body: body_of(body),
            };
            let response = client.send(request, wait, transport_error).await?;
            require_grpc(response, wait).await
        })
    }
}

/// The response if it is gRPC, else an error that describes it.
async fn require_grpc(response: Response, wait: Duration) -> TransportResult {
    let kind = response.headers().get(CONTENT_TYPE);
    if kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc")) {
        return Ok(without_details(response, wait));
    }
    let status = response.status();
    let location = response.headers().get(http::header::LOCATION);
    let location = location.and_then(|value| value.to_str().ok().map(str::to_owned));
    let body = Limited::new(response.into_body(), EXCERPT).collect().await;
    let body = match body {
        Ok(body) => body.to_bytes(),
        Err(error) if error.is::<LengthLimitError>() => Bytes::new(),
        Err(_) => return Err(RequestError::Broken),
    };
    Err(RequestError::of_status(status, location.as_deref(), &body)
        .unwrap_or(RequestError::NotGrpc))
}

/// Removes the details of an error. Quorate does not read them, and tonic panics if they are not Base64.
fn without_details(mut response: Response, wait: Duration) -> http::Response<tonic::body::Body> {
    const DETAILS: &str = "grpc-status-details-bin";
    response.headers_mut().remove(DETAILS);
    response.map(|body| {
        let body = body.map_err(move |error| transport_error(&error.into(), wait));
        tonic::body::Body::new(body.map_frame(|mut frame| {
            if let Some(trailers) = frame.trailers_mut() {
                trailers.remove(DETAILS);
            }
            frame
        }))
    })
}

/// Leaves messages encoded. A decoded message may need fifty times its size, so the caller decodes and
/// checks it in one step, and waiting calls hold only bytes.
#[derive(Clone, Copy)]
struct BytesCodec;

impl Codec for BytesCodec {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for BytesCodec {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, message: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        let length = buffer.remaining();
        Ok(Some(buffer.copy_to_bytes(length)))
    }
}
