//! Who responds at an address, without a token.
//!
//! With authentication, etcd 3.6 reports neither its status nor its members to such a caller. It also refuses a watch,
//! but that refusal has the header with the IDs of cluster and member.

use std::time::Duration;

use prost::Message;
use url::Url;

use super::{
    Etcd,
    answers::{AnyResponse, Header, member_id},
    api::{ApiError, WATCH, call},
    pages::{Variables, page},
};
use crate::http::{NodeIdentity, RequestError, grpc::decode};

#[derive(Clone, PartialEq, Message)]
struct WatchRequest {
    #[prost(message, required, tag = "1")]
    create: WatchCreateRequest,
}

#[derive(Clone, PartialEq, Message)]
struct WatchCreateRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
}

/// A removed member stops by itself, so each one that responds is active.
pub(super) fn identity_of(header: &Header) -> NodeIdentity {
    NodeIdentity {
        cluster_id: header.cluster(),
        member: (header.member_id != 0).then(|| member_id(header.member_id)),
        is_active: true,
    }
}

impl Etcd {
    /// Learners refuse all watches, and a locked store delays them. Their pages still have the ID of the member.
    pub(super) async fn read_own_identity(
        &self,
        url: &Url,
        wait: Duration,
    ) -> Result<NodeIdentity, RequestError> {
        let when_late = async {
            tokio::time::sleep(wait * 3 / 10).await;
            self.read_page_header(url, wait * 6 / 10).await
        };
        let header = tokio::select! {
            biased;
            header = self.read_watch_header(url, wait) => header,
            Some(header) = when_late => Ok(header),
        };
        let header = match header {
            Ok(header) => header,
            Err(ApiError::Failed(error)) if error.contains("learner") => self
                .read_page_header(url, wait / 2)
                .await
                .unwrap_or_default(),
            Err(ApiError::Http(why)) => return Err(why),
            Err(other) => return Err(RequestError::Shape(other.to_string())),
        };
        Ok(identity_of(&header))
    }

    async fn read_watch_header(&self, url: &Url, wait: Duration) -> Result<Header, ApiError> {
        // Nobody uses this key, and the watch ends with its connection.
        let create = WatchCreateRequest { key: vec![0] };
        let watch = call(
            url,
            WATCH,
            WatchRequest { create }.encode_to_vec(),
            None,
            wait,
        );
        let mut stream = watch.stream(&self.api.for_identities()).await?;
        let first = stream.message(wait).await?.ok_or(RequestError::Broken)?;
        let header = decode::<AnyResponse>(&first)?.header;
        if header.member_id == 0 {
            return Err(RequestError::Shape("it names no member".to_owned()).into());
        }
        Ok(header)
    }

    async fn read_page_header(&self, url: &Url, wait: Duration) -> Option<Header> {
        let request = self.pages.client.get_identity(&page(url, "debug/vars"));
        let variables: Variables = request.within(wait).json().await.ok()?;
        Some(variables.raft.to_status()?.header)
    }
}
