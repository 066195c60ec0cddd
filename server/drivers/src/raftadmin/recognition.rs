//! Recognizes raftadmin by the status of a node.

use quorate_model::Kind;
use url::Url;

use super::{grpc::GrpcError, probe::read_status};
use crate::{
    http::Connections,
    recognition::{Miss, RecognizedBackend, WAIT},
};

pub(crate) async fn recognize(client: &Connections, url: &Url) -> Result<RecognizedBackend, Miss> {
    match read_status(client, url, WAIT).await {
        Ok(_) => Ok(RecognizedBackend::new(Kind::Raftadmin, None, false)),
        Err(GrpcError::Http(why)) => Err(Miss::Http(why)),
        Err(GrpcError::Service { .. }) => Err(Miss::OtherProgram),
    }
}
