//! The initial data of a page: gathered by the server, embedded in the HTML, and read by the
//! browser before its first view, so that both render the same page.

use leptos::prelude::SharedValue;
use quorate_model::{Problem, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{live::PageState, session::UserSession, theme::Theme};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct InitialData {
    pub base: String,
    pub theme: Theme,
    pub session: Option<UserSession>,
    /// A sign-on proxy authenticates users; there is no sign-in form.
    #[serde(default)]
    pub proxied: bool,
    /// The display name of the OpenID provider, if users sign in there.
    #[serde(default)]
    pub sign_on: Option<String>,
    /// The server's time at rendering.
    pub now: Timestamp,
    pub state: PageState,
    /// Why `state` lacks the requested content.
    pub problem: Option<Problem>,
}

impl InitialData {
    /// The initial data of this page, on the server and in the browser.
    #[must_use]
    pub fn from_page() -> Self {
        let text = SharedValue::new_str(serialized).into_inner();
        // Through a `Value`, like live updates. Each kind of input adds a copy of all `Deserialize`
        // code to the browser's program.
        let value = serde_json::from_str::<Value>(&text);
        let initial = value.and_then(|value| Self::deserialize(&value));
        initial.unwrap_or_default()
    }
}

#[cfg(feature = "ssr")]
fn serialized() -> String {
    use leptos::prelude::use_context;

    let mut initial = use_context::<InitialData>().unwrap_or_default();
    let assets = use_context::<crate::assets::Assets>().unwrap_or_default();
    initial.state.navigation.build = assets.build().to_owned();
    serde_json::to_string(&initial).unwrap_or_default()
}

#[cfg(not(feature = "ssr"))]
fn serialized() -> String {
    String::new()
}

#[cfg(feature = "ssr")]
mod render {
    use axum::http::{HeaderMap, Uri, header};
    use quorate_control::{Control, Operator};

    use super::{InitialData, PageState, Problem, Theme, UserSession};
    use crate::{
        base::BasePath,
        live::{Topic, initial_state, page_state},
    };

    impl InitialData {
        /// Gathers the content of the page at `uri` for `operator`. Call it before rendering begins: a
        /// rendering that awaits may continue on another thread, where its signals are not
        /// available.
        pub async fn gather(
            control: &Control,
            operator: Option<&Operator>,
            base: &BasePath,
            uri: &Uri,
            headers: &HeaderMap,
        ) -> Self {
            let mut initial = Self {
                base: base.0.clone(),
                theme: theme(headers),
                now: control.now(),
                ..Self::default()
            };
            let Some(operator) = operator else {
                return initial;
            };
            initial.session = Some(session(control, operator).await);
            let topic =
                Topic::of_path(base.strip(uri.path())).filtered_by(uri.query().unwrap_or_default());
            match load(control, operator, &topic).await {
                Ok(state) => initial.state = state,
                Err((state, problem)) => {
                    initial.state = state;
                    initial.problem = Some(problem);
                }
            }
            initial
        }
    }

    /// If there is a problem, the navigation still gets its counters.
    async fn load(
        control: &Control,
        operator: &Operator,
        topic: &Topic,
    ) -> Result<PageState, (PageState, Problem)> {
        match initial_state(control, operator, topic).await {
            Ok(state) => Ok(state),
            Err(error) => {
                let rail = page_state(control, operator, &Topic::Rail)
                    .await
                    .unwrap_or_default();
                Err((rail, error.problem()))
            }
        }
    }

    async fn session(control: &Control, operator: &Operator) -> UserSession {
        let groups = if operator.grants.is_empty() {
            // Without the groups, the page still says that there is no role.
            control.access.reported_groups(operator).await.ok()
        } else {
            None
        };
        let block = if operator.grants.is_empty() {
            control.access.access_block(operator).await.ok().flatten()
        } else {
            None
        };
        UserSession {
            block,
            groups: groups.unwrap_or_default(),
            subject: operator.actor.subject.clone(),
            name: operator.actor.name.clone(),
            means: operator.actor.means,
            grants: operator.grants.clone(),
            read_only: control.read_only(),
        }
    }

    fn theme(headers: &HeaderMap) -> Theme {
        headers
            .get_all(header::COOKIE)
            .iter()
            .filter_map(|value| value.to_str().ok())
            .map(Theme::from_cookies)
            .find(|theme| *theme != Theme::System)
            .unwrap_or_default()
    }
}
