//! The event stream of a browser: the live data of its open pages, for as long as the session is
//! valid.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    time::{Duration, Instant},
};

use axum::{
    extract::{Extension, RawQuery, State},
    response::Response,
};
use quorate_app::{
    live::{Topic, page_state},
    session::Visitor,
};
use quorate_control::{Attention, ControlError, Operator, Viewer};
use quorate_model::Source;
use serde::{Deserialize as _, de::value::MapDeserializer};
use serde_json::Value;

use crate::{
    http::{
        auth::authentication::{self, StreamIdentity},
        guards::problems::HttpError,
        live::{
            live_documents::{self, Reader, Render},
            merge::PatchFormat,
            stream::{self, CheckAccess, End, Ids, StreamContent},
        },
        state::Console,
    },
    identity::IdentityHeaders,
};

/// The shortest pause between two renderings of a cluster.
pub const PAUSE: Duration = Duration::from_millis(20);
/// The same for lists, which may change with every poll of any cluster.
const LIST_PAUSE: Duration = Duration::from_millis(250);

/// `/events?page=fleet&page=cluster&name=vault-eu`. If only some of the pages do not exist, the
/// stream reports these as events.
pub async fn pages(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    identity: Option<Extension<StreamIdentity>>,
    RawQuery(query): RawQuery,
) -> Result<Response, HttpError> {
    let (Some(operator), Some(Extension(identity))) = (visitor, identity) else {
        return Err(HttpError::not_signed_in());
    };
    let pages = OpenPage::parse_all(&query.unwrap_or_default()).ok_or_else(unknown_page)?;
    let mut content = StreamContent {
        documents: Vec::new(),
        ids: Ids::Versions,
        check_access: check_access(&console, &operator, identity),
        viewers: Vec::new(),
        slots: vec![stream::take_slot(&console, &operator)?],
    };
    let mut problems = String::new();
    let mut failed = None;
    for (position, page) in pages.iter().enumerate() {
        let added = page.add_to(&mut content, position, &console, &operator);
        if let Err(error) = added.await {
            let problem = serde_json::to_string(&error.0).unwrap_or_default();
            let event = format!("id: 0\npage: {position}\nevent: problem\ndata: {problem}\n\n");
            problems.push_str(&event);
            failed.get_or_insert(error);
        }
    }
    match failed {
        Some(error) if content.documents.is_empty() => Err(error),
        _ => Ok(stream::open(&console, content, problems)),
    }
}

/// What a tab shows.
#[derive(Debug, PartialEq, Eq)]
struct OpenPage {
    topic: Topic,
    /// The version of the document that the browser has.
    known: Option<u64>,
    /// The clusters whose rows are on the screen; `None`: all.
    rows: Option<Vec<String>>,
    /// The tab is in the background.
    hidden: bool,
}

impl OpenPage {
    /// Each `page` in the query begins another one. `None` without a page, or for an unknown one.
    fn parse_all(query: &str) -> Option<Vec<Self>> {
        let pages = query.strip_prefix("page=")?.split("&page=");
        pages
            .map(|page| Self::parse(&format!("page={page}")))
            .collect()
    }

    fn parse(query: &str) -> Option<Self> {
        let pairs = url::form_urlencoded::parse(query.as_bytes());
        let fields: BTreeMap<Cow<'_, str>, Cow<'_, str>> = pairs.collect();
        let names = fields.iter().map(|(name, value)| (&**name, &**value));
        let topic = Topic::deserialize(MapDeserializer::<_, serde::de::value::Error>::new(names));
        let rows = fields.get("rows");
        Some(Self {
            topic: topic.ok()?,
            known: fields.get("known").and_then(|known| known.parse().ok()),
            rows: rows.map(|rows| rows.split(',').map(str::to_owned).collect()),
            hidden: fields.contains_key("hidden"),
        })
    }

    /// Adds what the page shows to a stream, as the page at `position` in the query.
    async fn add_to(
        &self,
        content: &mut StreamContent,
        position: usize,
        console: &Console,
        operator: &Operator,
    ) -> Result<(), HttpError> {
        let slot = console.stream_pages.take(Some(&operator.key()));
        let slot = slot.map_err(stream::too_many)?;
        let document = self.document(console, operator).await?;
        content.documents.push((position, document));
        content.slots.push(slot);
        let viewers = self.viewers(console, operator);
        content.viewers.extend(viewers.await);
        Ok(())
    }

    async fn document(
        &self,
        console: &Console,
        operator: &Operator,
    ) -> Result<Reader, ControlError> {
        let shared = console.clone();
        let reader = operator.clone();
        let topic = self.topic.clone();
        let subscribe = move || {
            let cluster = match &topic {
                Topic::Cluster { name } => Some(name.as_str()),
                _ => None,
            };
            shared.control.monitor.ticks(&reader, cluster)
        };
        let source = live_documents::DocumentSource {
            key: self.shared_by(operator),
            format: PatchFormat::Page,
            render: render(console, operator, &self.topic),
            subscribe: Box::new(subscribe),
            pause: match self.topic {
                Topic::Cluster { .. } | Topic::Change { .. } => PAUSE,
                _ => LIST_PAUSE,
            },
        };
        console.documents.read(source, self.known).await
    }

    /// The key of the document: users with the same roles on the same clusters share it.
    fn shared_by(&self, operator: &Operator) -> String {
        // The navigation counts the changes that this person can approve.
        let person = match self.topic {
            Topic::Rail => operator.key(),
            _ => String::new(),
        };
        format!("{}\n{person}\n{:?}", self.topic.query(), operator.grants)
    }

    /// Counts the user as a viewer of the clusters that are on the screen.
    async fn viewers(&self, console: &Console, operator: &Operator) -> Vec<Viewer> {
        if self.hidden {
            return Vec::new();
        }
        let monitor = &console.control.monitor;
        // A cluster that does not exist has no viewers.
        let view = |name: &str, attention| monitor.add_viewer(operator, name, attention).ok();
        match (&self.topic, &self.rows) {
            (Topic::Cluster { name }, _) => view(name, Attention::Page).into_iter().collect(),
            (Topic::Change { id }, _) => {
                let change = console.control.changes.get(operator, id).await;
                let cluster = change.ok().map(|change| change.cluster);
                let viewer = cluster.and_then(|name| view(name.as_str(), Attention::Page));
                viewer.into_iter().collect()
            }
            (Topic::Plan { id }, _) => {
                let plan = console.control.plans.get(operator, id).await;
                let cluster = plan.ok().map(|plan| plan.cluster);
                let viewer = cluster.and_then(|name| view(name.as_str(), Attention::Page));
                viewer.into_iter().collect()
            }
            (Topic::Fleet, Some(rows)) => rows
                .iter()
                .filter_map(|name| view(name, Attention::Row))
                .collect(),
            (Topic::Host { name }, _) => {
                let host = console.control.maintenance.host(operator, name);
                let members = host.into_iter().flat_map(|host| host.summary.members);
                members
                    .filter_map(|member| view(member.cluster.as_str(), Attention::Row))
                    .collect()
            }
            (Topic::Hosts { filter }, _) => {
                let hosts = console.control.maintenance.host_list(operator, filter).rows;
                let members = hosts.into_iter().flat_map(|host| host.summary.members);
                members
                    .filter_map(|member| view(member.cluster.as_str(), Attention::Row))
                    .collect()
            }
            (Topic::Fleet | Topic::Issues, _) => {
                let rows = monitor.rows(operator);
                if rows.len() > quorate_limits::POLLED_LIST.most_usize() {
                    return Vec::new();
                }
                rows.iter()
                    .filter_map(|row| view(row.name.as_str(), Attention::Row))
                    .collect()
            }
            (Topic::Changes | Topic::Rail, _) => Vec::new(),
        }
    }
}

fn render(console: &Console, operator: &Operator, topic: &Topic) -> Render {
    let shared = console.clone();
    let operator = operator.clone();
    let topic = topic.clone();
    Box::new(move || {
        let console = shared.clone();
        let operator = operator.clone();
        let topic = topic.clone();
        Box::pin(async move {
            let mut state = page_state(&console.control, &operator, &topic).await?;
            let build = &mut state.navigation.build;
            console.assets.build().clone_into(build);
            let document = serde_json::to_value(&state);
            let mut document = document.map_err(|_| ControlError::Internal {
                doing: "writing a page as JSON",
            })?;
            if let Value::Object(fields) = &mut document {
                // The navigation is a document of its own, for all pages.
                fields.retain(|name, _| (name == "navigation") == (topic == Topic::Rail));
            }
            Ok(document)
        })
    })
}

/// Checks session, account and roles.
fn check_access(console: &Console, operator: &Operator, identity: StreamIdentity) -> CheckAccess {
    let shared = console.clone();
    let source = operator.source.clone();
    let grants = operator.grants.clone();
    // The client then reconnects through the proxy, which may return another identity.
    let ends = Instant::now() + console.streams_renewed;
    Box::new(move || {
        let console = shared.clone();
        let identity = identity.clone();
        let source = source.clone();
        let grants = grants.clone();
        Box::pin(async move {
            let operator = current_operator(&console, &identity, source, ends).await?;
            // After a role change, the client reconnects to get a new session id.
            if operator.grants == grants {
                Ok(())
            } else {
                Err(End::Broken)
            }
        })
    })
}

/// The current operator: an ended session, a disabled account or a changed role takes effect
/// immediately.
async fn current_operator(
    console: &Console,
    identity: &StreamIdentity,
    source: Source,
    ends: Instant,
) -> Result<Operator, End> {
    let control = &console.control;
    control.access.require_not_suspended().await?;
    let operator = match identity {
        StreamIdentity::Asserted { presented, hash } => {
            return asserted_operator(console, presented, hash.as_deref(), source, ends).await;
        }
        StreamIdentity::Account {
            account,
            means,
            hash,
        } => {
            check_session(console, hash).await?;
            let operator = control.access.operator(account, *means, hash, source);
            operator.await?
        }
        // Valid until the session ends or the provider reports a sign-out.
        StreamIdentity::ProviderUser { person, hash } => {
            check_session(console, hash).await?;
            let oidc = console.identity.oidc().ok_or(End::SignedOut)?;
            authentication::provider_operator(console, oidc, person, hash, source).await?
        }
        StreamIdentity::Entered { entered, hash } => {
            check_session(console, hash).await?;
            control.sign_in.break_glass_operator(entered, hash, source)
        }
    };
    operator.ok_or(End::SignedOut)
}

/// Watching counts as use: browsers close the stream of a hidden page. If the session got a new id,
/// the client has to reconnect with it.
async fn check_session(console: &Console, hash: &str) -> Result<(), End> {
    let sessions = &console.control.sessions;
    if sessions.load(hash).await?.is_some() {
        Ok(())
    } else if sessions.was_rotated(hash) {
        Err(End::Broken)
    } else {
        Err(End::SignedOut)
    }
}

/// Evaluates the proxy's headers again. If they are no longer valid, the client has to reconnect
/// through the proxy: only the proxy knows whether it would assert the same identity again.
async fn asserted_operator(
    console: &Console,
    presented: &IdentityHeaders,
    hash: Option<&str>,
    source: Source,
    ends: Instant,
) -> Result<Operator, End> {
    if Instant::now() >= ends {
        return Err(End::Broken);
    }
    if let Some(hash) = hash
        && console.control.sessions.load(hash).await?.is_none()
    {
        return Err(End::Broken);
    }
    let proxied = console.identity.proxied().ok_or(End::SignedOut)?;
    let found = authentication::asserted_operator(console, proxied, presented, source).await;
    let mut operator = found.ok().flatten().ok_or(End::Broken)?;
    operator.session = hash.map(str::to_owned);
    Ok(operator)
}

fn unknown_page() -> HttpError {
    HttpError::malformed(
        "This stream does not exist.",
        "Use `page=fleet`, or the name of a cluster.",
    )
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn query_may_contain_several_pages() {
        let cluster = Topic::Cluster {
            name: "a&page=rail".to_owned(),
        };
        let query = format!(
            "page=fleet&known=17&rows=a%20b,c&{}&hidden=1",
            cluster.query()
        );
        let pages = OpenPage::parse_all(&query).unwrap();
        let fleet = OpenPage {
            topic: Topic::Fleet,
            known: Some(17),
            rows: Some(vec!["a b".to_owned(), "c".to_owned()]),
            hidden: false,
        };
        let cluster = OpenPage {
            topic: cluster,
            known: None,
            rows: None,
            hidden: true,
        };
        assert_eq!(pages, [fleet, cluster]);
        for unknown in ["", "page=", "page=everything", "name=a&page=cluster"] {
            assert_eq!(OpenPage::parse_all(unknown), None, "{unknown}");
        }
    }
}
