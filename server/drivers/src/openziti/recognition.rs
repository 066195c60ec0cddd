//! Recognizes a controller by the version of its management API, which needs no sign-in.

use quorate_model::Kind;
use url::Url;

use super::sign_in::{SignInError, version};
use crate::{
    http::Client,
    recognition::{Miss, RecognizedBackend, WAIT},
};

pub(crate) async fn recognize(
    client: &Client,
    url: &Url,
    has_certificate: bool,
) -> Result<RecognizedBackend, Miss> {
    match version(client, url, WAIT).await {
        Ok(found) => Ok(RecognizedBackend::new(
            Kind::Openziti,
            Some(found.version),
            !has_certificate,
        )),
        Err(SignInError::Http(why)) => Err(Miss::Http(why)),
        Err(_) => Err(Miss::OtherProgram),
    }
}
