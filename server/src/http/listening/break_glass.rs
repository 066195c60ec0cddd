//! The break-glass socket: only for a few users of this machine. The file belongs to its owner
//! alone, and the user of the client process is checked as well.

use std::{
    io,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use axum::serve::Listener;
use quorate_control::Control;
use quorate_limits::CONNECTIONS;
use quorate_model::{Source, audit::AuditAction};
use serde::Deserialize;
use tokio::net::{UnixListener, UnixStream};
use tokio_util::sync::CancellationToken;

use super::{
    connections::{HttpService, serve},
    open_connections::OpenConnections,
    plain,
    socket_file::SocketFile,
};
use crate::{
    http::guards::{peer::Peer, refusals},
    identity::{self, PeerCredentials},
};

/// `[identity.break_glass]` of the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BreakGlassSocket {
    pub socket: PathBuf,
    /// Users of this machine by name or numeric id; empty: root and Quorate's own user.
    pub users: Vec<String>,
}

/// The bound socket. Its file is removed at the end.
pub struct BoundSocket {
    listener: UnixListener,
    users: Vec<u32>,
    file: SocketFile,
}

impl BreakGlassSocket {
    /// # Errors
    /// If others may write to the folder, the path is in use, or a user is unknown.
    pub async fn bind(&self) -> anyhow::Result<BoundSocket> {
        let path = &self.socket;
        let users = match &self.users[..] {
            [] => identity::own_user_ids(),
            named => identity::user_ids(named).map_err(anyhow::Error::msg)?,
        };
        check_folder(path)?;
        remove_stale(path).await?;
        let listener = UnixListener::bind(path)
            .with_context(|| format!("cannot listen on {}", path.display()))?;
        // A client that connected before this line is still checked.
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))
            .with_context(|| format!("cannot restrict access to {}", path.display()))?;
        Ok(BoundSocket {
            listener,
            users,
            file: SocketFile::bound(path)?,
        })
    }
}

/// Refuses a folder that other users can write to: they could put their own socket there.
fn check_folder(path: &Path) -> anyhow::Result<()> {
    let Some(folder) = path.parent() else {
        bail!("{} has no parent directory", path.display());
    };
    let shown = folder.display();
    let found = std::fs::metadata(folder).with_context(|| format!("cannot use {shown}"))?;
    if found.mode() & 0o022 != 0 {
        bail!("other users can write to {shown}; the break-glass socket needs its own directory");
    }
    if !identity::own_user_ids().contains(&found.uid()) {
        bail!("{shown} belongs to another user");
    }
    Ok(())
}

/// Removes a socket that a killed process left behind; keeps sockets with a listener and all other
/// files.
async fn remove_stale(path: &Path) -> anyhow::Result<()> {
    let shown = path.display();
    let found = match std::fs::symlink_metadata(path) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("cannot use {shown}")),
    };
    if !found.file_type().is_socket() {
        bail!("{shown} already exists and is not a socket");
    }
    match UnixStream::connect(path).await {
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
            std::fs::remove_file(path)
                .with_context(|| format!("cannot remove the stale socket {shown}"))
        }
        Ok(_) => bail!("another process already listens on {shown}"),
        Err(error) => Err(error).with_context(|| format!("cannot use {shown}")),
    }
}

impl BoundSocket {
    /// Serves until `closing` is cancelled, and open responses a little longer.
    pub async fn serve(
        self,
        service: impl HttpService,
        control: &Control,
        closing: &CancellationToken,
    ) {
        let Self {
            listener,
            users,
            file,
        } = self;
        let socket = file.path().display();
        tracing::info!(%socket, "break-glass: listening");
        let listener = AllowedUsers {
            listener,
            users,
            control: control.clone(),
        };
        // A separate limit, so that a flood on the other listeners does not block this one.
        let open = OpenConnections::new(CONNECTIONS.most_usize(), Vec::new());
        serve(listener, plain, service, &open, closing).await;
        file.remove();
    }
}

/// Accepts the configured users, and records all others.
struct AllowedUsers {
    listener: UnixListener,
    users: Vec<u32>,
    control: Control,
}

impl Listener for AllowedUsers {
    type Io = UnixStream;
    type Addr = Peer;

    async fn accept(&mut self) -> (UnixStream, Peer) {
        loop {
            let (stream, _) = Listener::accept(&mut self.listener).await;
            let user = stream.peer_cred().ok().map(|process| process.uid());
            match user {
                Some(user) if self.users.contains(&user) => {
                    return (stream, peer(user));
                }
                other => refuse(&self.control, other),
            }
        }
    }

    fn local_addr(&self) -> io::Result<Peer> {
        Ok(peer(rustix::process::geteuid().as_raw()))
    }
}

/// The user is part of every audit entry of this socket.
fn peer(user: u32) -> Peer {
    Peer {
        address: format!("unix:{user}"),
        credentials: PeerCredentials::Process { user },
    }
}

fn refuse(control: &Control, user: Option<u32>) {
    let user = user.map_or_else(|| "unknown".to_owned(), |user| user.to_string());
    tracing::warn!(user, "break-glass: rejected a user who is not on the list");
    let control = control.clone();
    tokio::spawn(async move {
        let text = format!("Emergency access: user {user} of this machine was rejected.");
        let source = Source {
            peer: Some(format!("unix:{user}")),
            ..Source::default()
        };
        refusals::record(&control, AuditAction::BreakGlassRefused, &text, &source).await;
    });
}
