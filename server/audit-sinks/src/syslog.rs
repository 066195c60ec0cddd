//! A syslog receiver: RFC 5424 messages over TLS (RFC 5425) with octet counting. Without TLS only on this
//! machine.
//!
//! Syslog has no acknowledgements, so a message counts as delivered once it is written to the connection.
//! Messages written shortly before a connection broke are sent again on the next one, so that a restarted
//! receiver misses none.

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::BoxFuture;
use quorate_audit_log::copies::{AuditSink, CopyDelivery, DeliveryContent, SinkSettings};
use quorate_model::remote;
use quorate_net::TlsSettings;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    sync::Mutex,
    time::timeout,
};
use tokio_rustls::{
    TlsConnector,
    rustls::{ClientConfig, pki_types::ServerName},
};

use crate::{CONNECT, SinkError, TlsCredentials};

mod message;

use message::Sender;

/// How long to wait for a close by the peer after a message.
const LISTEN: Duration = Duration::from_millis(50);
/// Messages written within this time before the last message of a broken connection are sent again, however
/// late the break is noticed.
const UNCONFIRMED_WINDOW: Duration = Duration::from_secs(60);
/// Maximum size of these messages in bytes.
const MAX_UNCONFIRMED_BYTES: usize = 2 * 1024 * 1024;

/// The transport protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyslogTransport {
    Tls,
    /// Unencrypted; the configuration allows it only on this machine.
    Tcp,
}

pub struct SyslogSettings {
    pub sink: SinkSettings,
    pub transport: SyslogTransport,
    pub host: String,
    pub port: u16,
    pub tls: TlsCredentials,
}

pub struct Syslog {
    settings: SinkSettings,
    connector: Connector,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    sender: Sender,
    open: Option<Box<dyn SyslogStream>>,
    /// Recently written messages with their time.
    unconfirmed: VecDeque<(Instant, Vec<u8>)>,
}

impl Syslog {
    /// # Errors
    /// If the certificates are unusable.
    pub fn new(settings: SyslogSettings) -> Result<Self, SinkError> {
        Ok(Self {
            connector: Connector::new(&settings)?,
            settings: settings.sink,
            state: Mutex::new(State::default()),
        })
    }

    /// Checks that a connection can be opened, without sending a message.
    ///
    /// # Errors
    /// The reason as text.
    pub async fn diagnose(&self) -> Result<(), String> {
        let mut stream = self.connector.connect().await?;
        let _gone = stream.shutdown().await;
        Ok(())
    }

    async fn send(&self, delivery: &CopyDelivery) -> Result<(), String> {
        let mut state = self.state.lock().await;
        // Taken out, so that a call that is cancelled within a message leaves no broken connection behind.
        let open = match state.open.take() {
            Some(mut stream) => is_open(&mut stream, Duration::ZERO).await.then_some(stream),
            None => None,
        };
        let mut stream = match open {
            Some(stream) => stream,
            None => {
                let mut stream = self.connector.connect().await?;
                for (_, frame) in &state.unconfirmed {
                    write(&mut stream, frame).await?;
                }
                stream
            }
        };
        let frames: Vec<Vec<u8>> = match &delivery.content {
            DeliveryContent::Checkpoint { note, time } => {
                vec![state.sender.checkpoint(delivery, note, *time)]
            }
            DeliveryContent::Entries(entries) => {
                let messages =
                    |(seq, bytes): &(u64, Vec<u8>)| state.sender.entry(&delivery.log, *seq, bytes);
                entries.iter().flat_map(messages).collect()
            }
        };
        let (mut all, mut handed) = (Vec::new(), Vec::new());
        for message in frames {
            let mut frame = format!("{} ", message.len()).into_bytes();
            frame.extend(message);
            all.extend_from_slice(&frame);
            handed.push(frame);
        }
        let written = write(&mut stream, &all).await;
        let written = match written {
            Ok(()) if !is_open(&mut stream, LISTEN).await => {
                Err("it closed the connection".to_owned())
            }
            written => written,
        };
        // The caller retries failed messages.
        written?;
        let now = Instant::now();
        let handed = handed.into_iter().map(|frame| (now, frame));
        state.unconfirmed.extend(handed);
        state.forget();
        state.open = Some(stream);
        Ok(())
    }
}

impl State {
    /// Relative to the last message, not to the current time: a broken connection is noticed only by the next
    /// message, which may be hours later.
    fn forget(&mut self) {
        let Some(last) = self.unconfirmed.back().map(|(at, _)| *at) else {
            return;
        };
        let mut bytes: usize = self.unconfirmed.iter().map(|(_, frame)| frame.len()).sum();
        while let Some((at, frame)) = self.unconfirmed.front() {
            if last.duration_since(*at) < UNCONFIRMED_WINDOW && bytes <= MAX_UNCONFIRMED_BYTES {
                return;
            }
            bytes -= frame.len();
            self.unconfirmed.pop_front();
        }
    }
}

async fn write(stream: &mut Box<dyn SyslogStream>, bytes: &[u8]) -> Result<(), String> {
    let both = async {
        stream.write_all(bytes).await?;
        stream.flush().await
    };
    both.await
        .map_err(|error| format!("the connection was interrupted: {error}"))
}

/// Whether the peer has not closed the connection. A receiver sends no data.
async fn is_open(stream: &mut Box<dyn SyslogStream>, listen: Duration) -> bool {
    let mut some = [0; 256];
    match tokio::time::timeout(listen, stream.read(&mut some)).await {
        Ok(Ok(0) | Err(_)) => false,
        Ok(Ok(_)) | Err(_) => true,
    }
}

impl AuditSink for Syslog {
    fn settings(&self) -> &SinkSettings {
        &self.settings
    }

    fn store<'a>(&'a self, delivery: &'a CopyDelivery) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.send(delivery))
    }
}

pub trait SyslogStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> SyslogStream for T {}

pub struct Connector {
    host: String,
    port: u16,
    tls: Option<(TlsConnector, ServerName<'static>)>,
}

impl Connector {
    pub fn new(settings: &SyslogSettings) -> Result<Self, SinkError> {
        let tls = match settings.transport {
            SyslogTransport::Tls => Some((
                TlsConnector::from(Arc::new(configured(&settings.tls)?)),
                server(&settings.host)?,
            )),
            SyslogTransport::Tcp => None,
        };
        Ok(Self {
            host: settings.host.clone(),
            port: settings.port,
            tls,
        })
    }

    pub async fn connect(&self) -> Result<Box<dyn SyslogStream>, String> {
        let connected = timeout(CONNECT, self.reach()).await;
        let connected = connected.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()));
        connected.map_err(|error| match error.kind() {
            std::io::ErrorKind::TimedOut => "no response in time".to_owned(),
            _ => format!("it is unreachable: {}", remote::connection_cause(&error)),
        })
    }

    async fn reach(&self) -> std::io::Result<Box<dyn SyslogStream>> {
        let stream = TcpStream::connect((self.host.as_str(), self.port)).await?;
        stream.set_nodelay(true)?;
        Ok(match &self.tls {
            Some((connector, server)) => Box::new(connector.connect(server.clone(), stream).await?),
            None => Box::new(stream),
        })
    }
}

fn server(host: &str) -> Result<ServerName<'static>, SinkError> {
    let plain = host.trim_start_matches('[').trim_end_matches(']');
    ServerName::try_from(plain.to_owned()).map_err(wrong)
}

fn configured(tls: &TlsCredentials) -> Result<ClientConfig, SinkError> {
    let settings = TlsSettings {
        ignores_system: tls.authorities.is_some(),
        ..tls.settings()
    };
    Ok(settings.client_config(&[])?)
}

fn wrong(error: impl std::fmt::Display) -> SinkError {
    SinkError::Certificates(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_message_is_resent_after_any_idle_time() {
        let first = Instant::now();
        let mut state = State::default();
        for (after, frame) in [(0, b"a"), (30, b"b"), (70, b"c")] {
            let at = first + Duration::from_secs(after);
            state.unconfirmed.push_back((at, frame.to_vec()));
        }
        state.forget();
        let left: Vec<u8> = state
            .unconfirmed
            .iter()
            .flat_map(|(_, message)| message.clone())
            .collect();
        assert_eq!(left, b"bc");
        let at = first + Duration::from_secs(71);
        state
            .unconfirmed
            .push_back((at, vec![0; MAX_UNCONFIRMED_BYTES]));
        state.forget();
        assert_eq!(state.unconfirmed.len(), 1, "of bounded size");
    }
}
