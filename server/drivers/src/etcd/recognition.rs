//! Recognizes etcd by the status of a member, or by the error with which it refuses it.

use quorate_model::{Answer, Kind};
use url::Url;

use super::{
    Etcd,
    api::ApiError,
    session::{AuthStatus, sign_in_without_password},
};
use crate::{
    http::RequestError,
    recognition::{Miss, RecognizedBackend, WAIT},
};

/// `etcd` has neither a password nor a token.
pub(crate) async fn recognize(etcd: &Etcd, url: &Url) -> Result<RecognizedBackend, Miss> {
    let why = match etcd.read_member(url, WAIT).await {
        Ok((polled, _)) => {
            // Some versions report their status to anybody.
            let access = sign_in_without_password(&etcd.api, None, false, url, WAIT).await;
            let is_closed = matches!(access, Ok(AuthStatus::Needed));
            let version = Some(polled.status.version);
            return Ok(RecognizedBackend::new(Kind::Etcd, version, is_closed));
        }
        Err(why) => why,
    };
    let is_denied = matches!(why.answer(), Answer::Denied(_));
    match why {
        ApiError::Failed(error) if error.text.starts_with("etcdserver:") => {
            // etcd takes the name in a client certificate as the user, who may not exist.
            let is_closed = is_denied || error.text.contains("user name not found");
            Ok(RecognizedBackend::new(Kind::Etcd, None, is_closed))
        }
        ApiError::Failed(_) => Err(Miss::OtherProgram),
        ApiError::HttpPort | ApiError::GrpcProxy => Err(Miss::WrongAddress(why.to_string())),
        ApiError::PeerPort(_) => Err(Miss::EtcdPeerPort),
        // The driver infers this from a closed connection, which proves it only for etcd.
        ApiError::Http(RequestError::NeedsTls) => Err(Miss::Http(RequestError::Broken)),
        ApiError::Http(why) => Err(Miss::Http(why)),
    }
}
