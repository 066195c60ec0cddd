//! What upgrades and recoveries depend on: the v2 store, authentication, and experimental flags. Each is
//! read only from the versions for which it matters.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures::future::join_all;
use prost::Message;
use quorate_model::{MemberId, MemberSetup, Observation, Release, V2Store};
use serde::{Deserialize, de::IgnoredAny};
use url::Url;

use super::{
    Etcd,
    api::{AUTHENTICATE, Api, ApiError, AuthenticateRequest, call},
    session::{AuthStatus, Session},
    survey::CommandLine,
};
use crate::{
    common::{background::Background, wire_text::one_line},
    http::{Call, RequestError},
};

/// A major and a minor version.
type Series = (u64, u64);

const LAST_WITH_V2_API: Series = (3, 5);
const LAST_WITH_EXPERIMENTAL_FLAGS: Series = (3, 6);
/// Authentication rules out a rolling upgrade only from this version.
const LAST_WITH_OLD_AUTH_ENTRIES: Series = (3, 4);

/// Any viewer can ask for a preview, and a sign-in costs etcd time to hash the password.
const PREVIEW_MAX_AGE: Duration = Duration::from_secs(2);
/// The error of the v2 API if it requires one of its own users.
const V2_UNAUTHORIZED: u64 = 110;
/// More than etcd has.
const MOST_FLAGS: usize = 64;
const LONGEST_FLAG: usize = 80;

#[derive(Default)]
pub(super) struct Setups {
    /// Of the members that have reported a version in the last poll.
    series: Mutex<BTreeMap<MemberId, Series>>,
    v2_stores: Background<BTreeMap<MemberId, V2Store>>,
    flags: Background<BTreeMap<MemberId, Vec<String>>>,
    has_authentication: Background<Option<bool>>,
}

impl Setups {
    /// Adds the last readings to a poll, and takes the versions for the next ones from it.
    pub(super) fn report(&self, observation: &mut Observation) {
        let v2_stores = self.v2_stores.value();
        let mut flags = self.flags.value();
        let has_authentication = self.has_authentication.value();
        let mut all_series = BTreeMap::new();
        for node in &mut observation.nodes {
            let Some(says) = &mut node.says else {
                continue;
            };
            let Some(release) = says.version.as_deref().and_then(Release::parse) else {
                continue;
            };
            let series = release.series();
            all_series.insert(node.id.clone(), series);
            says.setup = MemberSetup {
                v2_store: if series > LAST_WITH_V2_API {
                    Some(V2Store::Removed)
                } else {
                    v2_stores.get(&node.id).copied()
                },
                has_authentication,
                experimental_flags: flags.remove(&node.id),
            };
        }
        *self.series() = all_series;
    }

    /// Never hold the lock across an await.
    fn series(&self) -> MutexGuard<'_, BTreeMap<MemberId, Series>> {
        self.series.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Etcd {
    /// Polls keep this current, because a recovery needs it when the members are gone.
    pub(super) fn renew_v2_stores(&self, max_age: Duration) {
        self.setups.v2_stores.renew(max_age, |_| {
            let calls = self.page_calls("v2/keys/", |series| series <= LAST_WITH_V2_API);
            read_each(calls, read_v2_store)
        });
    }

    /// Reads everything again, for the preview of a restart.
    pub(super) async fn read_setups(&self) {
        let setups = &self.setups;
        self.renew_v2_stores(PREVIEW_MAX_AGE);
        setups.flags.renew(PREVIEW_MAX_AGE, |_| {
            let is_wanted = |series: Series| series == LAST_WITH_EXPERIMENTAL_FLAGS;
            read_each(self.page_calls("debug/vars", is_wanted), read_flags)
        });
        let members = self.members_running(|series| series == LAST_WITH_OLD_AUTH_ENTRIES);
        let leader = self.cluster.state().leader_url();
        let leader = leader.filter(|_| !members.is_empty());
        let (api, session) = (Arc::clone(&self.api), Arc::clone(&self.session));
        let wait = self.cluster.status_timeout * 2;
        setups
            .has_authentication
            .renew(PREVIEW_MAX_AGE, move |_| async move {
                read_authentication(&api, &session, &leader?, wait).await
            });
        setups.v2_stores.finish().await;
        setups.flags.finish().await;
        setups.has_authentication.finish().await;
    }

    fn members_running(&self, is_wanted: impl Fn(Series) -> bool) -> Vec<(MemberId, Url)> {
        let mut members = self.cluster.state().answering_members();
        let series = self.setups.series();
        members.retain(|(id, _)| series.get(id).is_some_and(|own| is_wanted(*own)));
        members
    }

    fn page_calls(&self, path: &str, is_wanted: impl Fn(Series) -> bool) -> Vec<(MemberId, Call)> {
        let wait = self.cluster.status_timeout * 2;
        self.members_running(is_wanted)
            .into_iter()
            .filter_map(|(id, url)| Some((id, self.pages.get(&url, path, wait).ok()?)))
            .collect()
    }
}

/// Leaves out the members without a result.
async fn read_each<T, F>(calls: Vec<(MemberId, Call)>, read: fn(Call) -> F) -> BTreeMap<MemberId, T>
where
    F: Future<Output = Option<T>>,
{
    let mut ids = Vec::new();
    let mut readings = Vec::new();
    for (id, request) in calls {
        ids.push(id);
        readings.push(read(request));
    }
    let results = join_all(readings).await;
    ids.into_iter()
        .zip(results)
        .filter_map(|(id, result)| Some((id, result?)))
        .collect()
}

/// `GET /v2/keys/`. Each member answers it from its own store, also without a leader. It writes nothing to
/// the log.
#[derive(Deserialize)]
struct V2Root {
    node: Option<V2Folder>,
    #[serde(rename = "errorCode")]
    error_code: Option<u64>,
}

#[derive(Deserialize)]
struct V2Folder {
    #[serde(default)]
    nodes: Vec<IgnoredAny>,
}

impl V2Root {
    fn store(&self) -> Option<V2Store> {
        match &self.node {
            Some(root) if root.nodes.is_empty() => Some(V2Store::Empty),
            Some(_) => Some(V2Store::HasData),
            // Its users and roles are in the same store.
            None => (self.error_code == Some(V2_UNAUTHORIZED)).then_some(V2Store::HasData),
        }
    }
}

/// The metrics of the store are no evidence: they also count the writes of the membership.
async fn read_v2_store(request: Call) -> Option<V2Store> {
    match request.send().await {
        Ok(reply) => reply.json::<V2Root>().ok()?.store(),
        Err(RequestError::TooLarge(_)) => Some(V2Store::HasData),
        Err(_) => None,
    }
}

/// Only the command line matters: etcd ignores unknown variables, and unknown keys of its file.
async fn read_flags(request: Call) -> Option<Vec<String>> {
    let page: CommandLine = request.json().await.ok()?;
    Some(experimental_flags(&page.cmdline))
}

/// Without their values. Go accepts one dash or two.
fn experimental_flags(cmdline: &[String]) -> Vec<String> {
    cmdline
        .iter()
        .filter_map(|word| word.split('=').next())
        .filter(|name| name.starts_with("--experimental-") || name.starts_with("-experimental-"))
        .take(MOST_FLAGS)
        .map(|name| one_line(name, LONGEST_FLAG))
        .collect()
}

/// etcd 3.4 has no call for the status of authentication.
async fn read_authentication(
    api: &Api,
    session: &Session,
    url: &Url,
    wait: Duration,
) -> Option<bool> {
    session.sign_in(api, url, wait).await.ok()?;
    match session.status() {
        AuthStatus::Unknown => return None,
        AuthStatus::SignedIn { .. } | AuthStatus::Needed | AuthStatus::Refused(_) => {
            return Some(true);
        }
        AuthStatus::Open if session.has_login() || !session.has_certificate => return Some(false),
        // A token, or the certificate of root, may read everything either way.
        AuthStatus::Open | AuthStatus::Token => {}
    }
    let nobody = AuthenticateRequest::default().encode_to_vec();
    match api.read(call(url, AUTHENTICATE, nobody, None, wait)).await {
        Err(ApiError::Failed(error)) if error.contains("authentication is not enabled") => {
            Some(false)
        }
        Err(ApiError::Failed(error)) if error.contains("authentication failed") => Some(true),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn v2_store_has_data_if_it_lists_keys_or_requires_a_user() {
        for (body, expected) in [
            (r#"{"node":{"dir":true}}"#, Some(V2Store::Empty)),
            (
                r#"{"node":{"nodes":[{"key":"/a"}]}}"#,
                Some(V2Store::HasData),
            ),
            (r#"{"errorCode":110}"#, Some(V2Store::HasData)),
            (r#"{"message":"a proxy denies access"}"#, None),
        ] {
            let root: V2Root = serde_json::from_str(body).unwrap();
            assert_eq!(root.store(), expected, "{body}");
        }
    }

    #[test]
    fn finds_experimental_flags_without_their_values() {
        let line = "etcd --name experimental-1 --experimental-a=secret -experimental-b 5";
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        assert_eq!(
            experimental_flags(&words),
            ["--experimental-a", "-experimental-b"]
        );
    }
}
