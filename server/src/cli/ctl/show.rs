//! Read commands: a few lines for people, or the JSON of the REST API.

use quorate_app::words;
use quorate_model::{ChangeState, MemberId, MemberState};
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    ReadArgs,
    client::{Client, Failure},
};
pub use crate::cli::output::table_of as table;
use crate::cli::{
    exit::Exit,
    output::{
        self,
        style::{self, Palette},
    },
};

/// The maximum number of items that a list shows.
const PAGE: &str = "1000";

pub async fn clusters(client: &Client, read: &ReadArgs) -> Result<Exit, Failure> {
    let query = [("limit", PAGE.to_owned())];
    let all = client.get(&["clusters"], &query).await?;
    let fields = ["/name", "/verdict", "/leader_name", "/sentence"];
    Ok(print(read, &all, |all| {
        let heading = ["cluster", "status", "leader", "summary"];
        table(heading, rows(items(all), fields));
    }))
}

pub async fn cluster(
    client: &Client,
    name: &str,
    group: Option<&str>,
    read: &ReadArgs,
) -> Result<Exit, Failure> {
    let view = client.get(&view_path(name, group), &[]).await?;
    Ok(print(read, &view, lines))
}

pub fn view_path<'a>(cluster: &'a str, group: Option<&'a str>) -> Vec<&'a str> {
    match group {
        Some(group) => vec!["clusters", cluster, "groups", group],
        None => vec!["clusters", cluster],
    }
}

/// Prints a response, as JSON if requested, otherwise with `lines`.
pub fn print(read: &ReadArgs, answer: &Value, lines: impl FnOnce(&Value)) -> Exit {
    if read.json {
        output::json(answer)
    } else {
        lines(answer)
    }
    Exit::Done
}

/// Prints a cluster's view.
fn lines(view: &Value) {
    let (name, sentence) = (text(view, "/name"), text(view, "/sentence"));
    let palette = Palette::stdout();
    let name = palette.paint(style::BOLD, &name);
    let sentence = palette.paint(style::of_status(&text(view, "/verdict")), &sentence);
    output::print(format!("{name}: {sentence}"));
    if view.pointer("/classes").is_some() {
        hosts(view);
    } else {
        output::print(text(view, "/leader_sentence"));
        members(view);
    }
    zones(view);
    open_work(view);
    for issue in list(view, "/issues") {
        let (severity, sentence) = (text(issue, "/severity"), text(issue, "/text"));
        output::print(format!("{}  {sentence}", palette.status(&severity)));
        next_steps(issue);
    }
}

fn zones(view: &Value) {
    let zones = list(view, "/zones");
    if !zones.is_empty() {
        let heading = [
            "zone",
            "voters",
            "learners",
            "cluster survives its loss",
            "after promotions",
        ];
        let fields = [
            "/name",
            "/voters",
            "/learners",
            "/survives_loss",
            "/survives_loss_after_promotions",
        ];
        let row = |zone| fields.map(|field| yes_or_no(zone, field)).to_vec();
        table(heading, zones.iter().map(row).collect());
    }
    if view["round_trip_text"].is_string() {
        output::print(text(view, "/round_trip_text"));
    }
}

pub fn yes_or_no(value: &Value, pointer: &str) -> String {
    match value.pointer(pointer).and_then(Value::as_bool) {
        Some(true) => "yes".to_owned(),
        Some(false) => "no".to_owned(),
        None => text(value, pointer),
    }
}

/// Prints the policy, the maintenance and the open plan of a cluster.
fn open_work(view: &Value) {
    if view["policy"].is_object() {
        output::print(text(view, "/policy/sentence"));
    }
    for reservation in list(view, "/maintenance") {
        let name = member_name(view, &reservation["member"]);
        let [id, until, by, reason] =
            ["/id", "/until", "/by", "/reason"].map(|field| text(reservation, field));
        output::print(format!(
            "maintenance {id}: {name} until {until}, by {by}: {reason}"
        ));
    }
    if view["plan"].is_object() {
        let [id, title, state, step, steps] =
            ["/id", "/title", "/state", "/step", "/steps"].map(|field| text(&view["plan"], field));
        let state = state.replace('_', " ");
        output::print(format!(
            "plan {id}: {title}; {state}, step {step} of {steps}"
        ));
    }
}

/// Prints the next steps of an issue or a plan, in order.
pub fn next_steps(subject: &Value) {
    numbered(list(subject, "/next_steps"));
}

/// Prints next steps with their commands.
pub fn numbered(steps: &[Value]) {
    for (number, step) in steps.iter().enumerate() {
        output::print(format!("  {}. {}", number + 1, text(step, "/text")));
        match step["command"].as_str() {
            Some(command) if command.contains('\n') => script(command),
            Some(command) => output::print(format!("     {}", output::plain(command))),
            None => {}
        }
    }
}

/// Prints a script without indentation, which would change the meaning of a here-document.
pub fn script(script: &str) {
    for line in [""].into_iter().chain(script.lines()).chain([""]) {
        output::print(output::plain(line));
    }
}

/// The heading and the field of each column of the members.
const MEMBER_COLUMNS: [(&str, &str); 11] = [
    ("member", "name"),
    ("role", "role"),
    ("state", "state"),
    ("zone", "zone"),
    ("version", "version"),
    ("lag", "lag"),
    ("term", "term"),
    ("applied", "applied_index"),
    ("req/s", "requests_per_second"),
    ("address", "address"),
    ("id", "id"),
];

fn members(view: &Value) {
    let members = list(view, "/members");
    let mut columns = MEMBER_COLUMNS.to_vec();
    columns.retain(|&(_, field)| match field {
        "zone" | "version" | "requests_per_second" => members.iter().any(|it| !it[field].is_null()),
        "id" => members.iter().any(|it| text(it, "/id") != label(it)),
        _ => true,
    });
    let mut rows: Vec<Vec<String>> = Vec::new();
    for member in members {
        rows.push(
            columns
                .iter()
                .map(|it| member_cell(view, member, it.1))
                .collect(),
        );
    }
    rows.sort();
    rows.insert(0, columns.iter().map(|it| it.0.to_owned()).collect());
    output::table(&rows);
}

fn member_cell(view: &Value, member: &Value, field: &str) -> String {
    let value = text(&member[field], "");
    match field {
        "name" if view["leader"]["member"] == member["id"] => format!("{} (leader)", label(member)),
        "name" => label(member),
        "state" => state_text(&member["state"]),
        // In an idle cluster, the leader's record of a dead member stays at a lag of 0.
        "lag" if member["answering"] != true => "-".to_owned(),
        _ => value,
    }
}

/// The state of a member, as on the page.
fn state_text(state: &Value) -> String {
    match MemberState::deserialize(state) {
        Ok(state) => words::state(state).to_owned(),
        Err(_) => text(state, ""),
    }
}

/// The display name of the leader; `-` if there is none.
pub fn leader_name(view: &Value) -> String {
    member_name(view, &view["leader"]["member"])
}

fn member_name(view: &Value, id: &Value) -> String {
    let found = list(view, "/members").iter().find(|it| it["id"] == *id);
    found.map_or_else(|| text(id, ""), label)
}

/// The name of a member, as on the page.
pub fn label(member: &Value) -> String {
    let [id, name, address] =
        ["id", "name", "address"].map(|it| member[it].as_str().unwrap_or_default());
    let host = member["host_names"][0].as_str().unwrap_or(address);
    output::plain(MemberId::from(id).label(name, host))
}

/// Prints the hosts and group counts of a multi-group program.
fn hosts(view: &Value) {
    let heading = [
        "host", "state", "groups", "leader", "voter", "learner", "address",
    ];
    let fields = [
        "/id", "/state", "/groups", "/leads", "/votes", "/learns", "/address",
    ];
    table(heading, rows(list(view, "/hosts"), fields));
    let classes = view.pointer("/classes").and_then(Value::as_object);
    let counts = classes
        .into_iter()
        .flatten()
        .filter(|(_, count)| **count != 0);
    let counts: Vec<String> = counts
        .map(|(class, count)| format!("{count} {class}"))
        .collect();
    output::print(format!("groups: {}", counts.join(", ")));
}

/// The groups of a program, by name.
pub async fn groups(
    client: &Client,
    name: &str,
    filters: [(&'static str, Option<String>); 2],
    read: &ReadArgs,
) -> Result<Exit, Failure> {
    let page = client
        .get(&["clusters", name, "groups"], &query(filters, PAGE))
        .await?;
    Ok(print(read, &page, |page| {
        let heading = [
            "group",
            "class",
            "leader",
            "term",
            "voters",
            "responding",
            "lag",
        ];
        let fields = [
            "/group",
            "/class",
            "/leader",
            "/term",
            "/voters",
            "/answering",
            "/lag",
        ];
        table(heading, rows(items(page), fields));
        if page.pointer("/next").is_some_and(Value::is_string) {
            output::print("There are more groups. Use --class or --find to filter them.");
        }
    }))
}

pub async fn changes(
    client: &Client,
    cluster: Option<String>,
    read: &ReadArgs,
) -> Result<Exit, Failure> {
    let query = query([("cluster", cluster)], "100");
    let all = client.get(&["changes"], &query).await?;
    Ok(print(read, &all, requests))
}

/// Prints a list of changes or plans.
pub fn requests(page: &Value) {
    let heading = ["created", "id", "state", "cluster", "title", "by"];
    let fields = [
        "/created_at",
        "/id",
        "/state",
        "/cluster",
        "/title",
        "/requested_by/name",
    ];
    table(heading, rows(items(page), fields));
}

pub async fn audit(
    client: &Client,
    filters: [(&'static str, Option<String>); 4],
    read: &ReadArgs,
) -> Result<Exit, Failure> {
    let all = client.get_all(&["audit"], &query(filters, PAGE)).await?;
    let fields = [
        "/seq",
        "/time",
        "/kind",
        "/actor/name",
        "/action",
        "/cluster",
        "/text",
    ];
    Ok(print(read, &all, |all| {
        let heading = ["seq", "time", "kind", "actor", "action", "cluster", "text"];
        table(heading, rows(items(all), fields));
    }))
}

/// The filters that are set, and the maximum number of items.
pub fn query<const N: usize>(
    filters: [(&'static str, Option<String>); N],
    limit: &str,
) -> Vec<(&'static str, String)> {
    let set = filters
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)));
    set.chain([("limit", limit.to_owned())]).collect()
}

/// The fields of each item as one row.
pub fn rows<const N: usize>(items: &[Value], fields: [&str; N]) -> Vec<Vec<String>> {
    let row = |item| fields.map(|field| text(item, field)).to_vec();
    items.iter().map(row).collect()
}

fn items(page: &Value) -> &[Value] {
    list(page, "/items")
}

/// The items of a list; none if there is no list.
pub fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    value
        .pointer(pointer)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// `change 0193…: Succeeded. bao-3 is now the leader.`
pub fn change_line(change: &Value) -> String {
    format!("change {}: {}", text(change, "/id"), change_state(change))
}

/// `Succeeded. bao-3 is now the leader.`
pub fn change_state(change: &Value) -> String {
    let Ok(state) = ChangeState::deserialize(&change["state"]) else {
        return text(change, "/state");
    };
    let (outcome, waiting_for) = (text(change, "/outcome"), text(change, "/waiting_for"));
    let shown = output::status(words::change_state(state));
    match (outcome.as_str(), waiting_for.as_str()) {
        ("-", "-") => shown,
        ("-", what) if state == ChangeState::AwaitingApproval => words::actions::waits(state, what),
        ("-", what) => format!("{shown}. {}", words::actions::waits(state, what)),
        (outcome, _) => format!("{shown}. {outcome}"),
    }
}

/// A field for people: `-` if it is unknown.
pub fn text(value: &Value, pointer: &str) -> String {
    match value.pointer(pointer) {
        None | Some(Value::Null) => "-".to_owned(),
        Some(Value::String(text)) => output::plain(text),
        Some(other) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn member_without_name_is_shown_by_host() {
        let id = "92eb067c17223c8f";
        let member = json!({ "id": id, "name": id, "address": "http://10.0.0.4:2380" });
        let shown = super::member_cell(&json!({}), &member, "name");
        assert_eq!(shown, "10.0.0.4");
    }
}
