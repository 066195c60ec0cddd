//! The browser's side of the live state. A worker keeps one event stream for all tabs
//! (`public/stream.js`). Each tab reports what it shows, and receives what has changed.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Duration,
};

use leptos::prelude::*;
use leptos_router::hooks::use_location;
use quorate_model::{Problem, Timestamp};
use serde::Deserialize as _;
use serde_json::Value;
use wasm_bindgen::{JsCast, JsValue, closure::Closure};
use web_sys::{MessageEvent, MessagePort, SharedWorker, Worker};

use crate::{
    base::BasePath,
    live::{Live, Outage, StreamState, Topic, use_live},
    pages::fleet::table::rows_on_screen,
    reactive::memo,
    session::use_session,
};

/// How often the tab checks the connection and whether it is hidden.
const TICK: Duration = Duration::from_millis(200);
/// The server sends the time every second. Without it for this long, the stream may be open but is
/// not live: the server or the connection hangs.
const SILENCE_LIMIT_MS: u64 = 6_000;
/// How long connecting may take before the server counts as unreachable.
const CONNECT_TIMEOUT_MS: u64 = 8_000;
/// How a tab reports that it is hidden.
const HIDDEN: &str = "hidden";
/// The worker forgets tabs that have not reported for five minutes, because they have crashed.
const REPORT_EVERY_MS: u64 = 30_000;
/// The same while the page is not live: the worker may have forgotten this tab.
const ASK_EVERY_MS: u64 = 1_000;

thread_local! {
    /// The page's only follower.
    static FOLLOWING: RefCell<Option<Rc<Follower>>> = const { RefCell::new(None) };
}

/// Reconnects, after a response that does not seem to come from Quorate: a sign-on proxy may ask for
/// a sign-in.
pub fn check_proxy_session() {
    let following = FOLLOWING.with_borrow(Clone::clone);
    if let Some(follower) = following {
        follower.post("reconnect");
    }
}

/// Follows the current page. Call it once, in the layout.
pub fn follow() {
    let Some(session) = use_session() else {
        return;
    };
    let live = use_live();
    let base = use_context::<BasePath>().unwrap_or_default();
    let build = live
        .state
        .with_untracked(|state| state.navigation.build.clone());
    // Tabs of another version or user have a worker of their own.
    let script = format!("{}?{build}", base.path("/assets/stream.js"));
    let Some(worker) = connect(&script, &session.subject) else {
        return;
    };
    let path = use_location().pathname;
    let query = use_location().search;
    let topic = memo(move || Topic::of_path(base.strip(&path.get())).filtered_by(&query.get()));
    let follower = Rc::new(Follower {
        live,
        topic,
        worker,
        reported: RefCell::default(),
        clock: Cell::new(Clock::starting(live.now.get_untracked())),
        opened: Cell::new(browser_ms()),
    });
    FOLLOWING.set(Some(Rc::clone(&follower)));
    let listener = Rc::clone(&follower);
    let message = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
        let message = event.data().as_string();
        if let Some(message) = message.and_then(|text| serde_json::from_str::<Value>(&text).ok()) {
            listener.receive(&message);
        }
    });
    // The layout exists as long as the page, and so do the listeners and the interval.
    follower
        .worker
        .set_onmessage(Some(message.into_js_value().unchecked_ref()));
    let leaving = Rc::clone(&follower);
    window_event_listener_untyped("pagehide", move |_| leaving.leave());
    let returning = Rc::clone(&follower);
    window_event_listener_untyped("visibilitychange", move |_| returning.tick());
    let ticking = Rc::clone(&follower);
    let _ = set_interval_with_handle(move || ticking.tick(), TICK);
    Effect::new(move |previous: Option<()>| {
        let topic = topic.get();
        match previous {
            None => live.connection.set(StreamState::Opening),
            Some(()) => follower.clear_previous_page(&topic),
        }
        follower.report();
    });
}

/// The worker that all tabs share; in browsers without shared workers, one for this tab alone.
fn connect(script: &str, user: &str) -> Option<MessagePort> {
    match SharedWorker::new_with_str(script, user) {
        Ok(shared) => Some(shared.port()),
        // Both have the same methods.
        Err(_) => Worker::new(script).ok().map(JsCast::unchecked_into),
    }
}

/// Shows what the worker sends to this tab, and reports to it what the tab shows.
struct Follower {
    live: Live,
    topic: Memo<Topic>,
    worker: MessagePort,
    /// What the tab reported last, and when.
    reported: RefCell<(String, u64)>,
    clock: Cell<Clock>,
    /// The browser's milliseconds when the page was opened or became visible.
    opened: Cell<u64>,
}

impl Follower {
    /// Clears the content of the previous page that the next one does not show.
    fn clear_previous_page(&self, topic: &Topic) {
        self.clear_problem();
        self.live.state.update(|state| {
            // The rows stay while the user types a filter.
            if matches!(topic, Topic::Hosts { .. }) && state.host_content.is_some() {
                return;
            }
            state.hosts.clear();
            state.host_content = None;
            state.host_outages.clear();
            state.most_urgent.clear();
            let stays = match (topic, &state.cluster) {
                (Topic::Cluster { name }, Some(view)) => view.is_of(name),
                _ => false,
            };
            if !stays {
                state.cluster = None;
                state.events.clear();
                state.changes.clear();
                state.plans.clear();
                state.maintenance.clear();
            }
            // A cluster's page shows its row until the rest arrives.
            if !matches!(topic, Topic::Cluster { .. }) {
                state.fleet.clear();
            }
        });
    }

    /// Reports to the worker what this tab shows, if that has changed.
    fn report(&self) {
        let connection = self.live.connection.get_untracked();
        if connection == StreamState::SignedOut {
            return;
        }
        let topic = self.topic.get_untracked();
        let rows = match topic {
            Topic::Fleet => rows_on_screen(),
            _ => String::new(),
        };
        let is_hidden = document().hidden();
        let hidden = if is_hidden { HIDDEN } else { "" };
        let shows = format!("{}\n{rows}\n{hidden}", topic.query());
        let interval = match connection {
            StreamState::Live => REPORT_EVERY_MS,
            _ if is_hidden => REPORT_EVERY_MS,
            _ => ASK_EVERY_MS,
        };
        let now = browser_ms();
        let is_known = {
            let reported = self.reported.borrow();
            reported.0 == shows && now.saturating_sub(reported.1) < interval
        };
        if !is_known {
            self.post(&shows);
            self.reported.replace((shows, now));
        }
    }

    fn post(&self, message: &str) {
        // Strings can always be posted.
        let _ = self.worker.post_message(&JsValue::from_str(message));
    }

    /// The browser may keep the page and show it again later.
    fn leave(&self) {
        self.post("");
        self.reported.take();
    }

    /// Whether the tab was hidden or left until now.
    fn was_away(&self) -> bool {
        let reported = self.reported.borrow();
        reported.0.is_empty() || reported.0.ends_with(HIDDEN)
    }

    fn receive(&self, message: &Value) {
        if let Some(now) = message.get("now").and_then(Value::as_i64) {
            self.set_time(Timestamp::from_unix_ms(now));
        }
        if let Some(changes) = message.get("state") {
            self.show(changes);
        }
        if let Some(problem) = message.get("problem") {
            self.live.problem.set(Problem::deserialize(problem).ok());
        }
        if let Some(connection) = message.get("connection").and_then(Value::as_str) {
            self.set_reported_connection(connection);
        }
    }

    fn show(&self, changes: &Value) {
        if changes.get("navigation").is_none() {
            self.clear_problem();
        }
        // A part that is not understood comes from another version, which the page reports.
        self.live.state.update(|state| {
            let _ = state.apply(changes);
        });
    }

    /// Updates the signal only if it changes: components that show the problem would rebuild their
    /// page otherwise.
    fn clear_problem(&self) {
        if self.live.problem.with_untracked(Option::is_some) {
            self.live.problem.set(None);
        }
    }

    fn set_time(&self, now: Timestamp) {
        self.clock.set(Clock::starting(now));
        let connection = self.live.connection.get_untracked();
        if matches!(connection, StreamState::Reconnecting | StreamState::Away(_)) {
            self.set_connection(StreamState::Live);
        }
    }

    fn set_reported_connection(&self, connection: &str) {
        let current = self.live.connection.get_untracked();
        let is_away = matches!(current, StreamState::Away(_));
        if connection == "live" {
            // The server was heard just now; its time follows within a second.
            self.clock.set(Clock::starting(self.clock.get().now()));
        }
        self.set_connection(match connection {
            _ if current == StreamState::SignedOut => current,
            "live" => StreamState::Live,
            "signed-out" => StreamState::SignedOut,
            // The user has reached the limit of streams.
            "full" => StreamState::Still,
            "database-down" => StreamState::Away(Outage::DatabaseDown),
            "standby" => StreamState::Away(Outage::Standby),
            "not-ready" => StreamState::Away(Outage::NotReady),
            "opening" if is_away => current,
            "opening" => StreamState::Opening,
            _ if is_away => StreamState::Away(Outage::Unreachable),
            _ => StreamState::Reconnecting,
        });
    }

    fn set_connection(&self, connection: StreamState) {
        let live = self.live;
        if connection != live.connection.get_untracked() {
            live.connection.set(connection);
        }
        let silence = match connection {
            StreamState::Live | StreamState::Still => 0,
            _ => self.clock.get().elapsed_ms(),
        };
        if silence != live.silence_ms.get_untracked() {
            live.silence_ms.set(silence);
        }
    }

    fn tick(&self) {
        if document().hidden() {
            return self.report();
        }
        if self.was_away() {
            self.opened.set(browser_ms());
            self.report();
        }
        let clock = self.clock.get();
        let waited = clock
            .elapsed_ms()
            .min(browser_ms().saturating_sub(self.opened.get()));
        self.set_connection(match self.live.connection.get_untracked() {
            StreamState::Live if clock.elapsed_ms() > SILENCE_LIMIT_MS => StreamState::Reconnecting,
            StreamState::Opening | StreamState::Reconnecting if waited > CONNECT_TIMEOUT_MS => {
                StreamState::Away(Outage::Unreachable)
            }
            current => current,
        });
        let now = clock.now();
        if now.unix_ms() / 1_000 != self.live.now.get_untracked().unix_ms() / 1_000 {
            self.live.now.set(now);
            self.report();
        }
    }
}

/// The server's time, advanced in the browser by a monotonic clock.
#[derive(Clone, Copy)]
struct Clock {
    server_time: Timestamp,
    /// The browser's milliseconds when `server_time` was received.
    at: u64,
}

impl Clock {
    fn starting(server_time: Timestamp) -> Self {
        let at = browser_ms();
        Self { server_time, at }
    }

    fn elapsed_ms(self) -> u64 {
        browser_ms().saturating_sub(self.at)
    }

    fn now(self) -> Timestamp {
        self.server_time.plus_ms(self.elapsed_ms())
    }
}

/// Milliseconds since the page was opened.
fn browser_ms() -> u64 {
    let milliseconds = window()
        .performance()
        .map_or(0.0, |performance| performance.now());
    let elapsed = Duration::try_from_secs_f64(milliseconds / 1_000.0).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}
