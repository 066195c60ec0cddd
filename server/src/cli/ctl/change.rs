//! Changes from the command line: a preview, a confirmation, the request, and the optional wait for
//! its end.

use std::io::{BufRead as _, IsTerminal as _, Write as _};

use clap::Args;
use quorate_app::words::actions as words;
use quorate_domain::text;
use quorate_model::{Level, Quorum};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{
    client::{Client, Failure},
    show::{self, list},
    wait::{Repetition, WaitLimit, Waiter},
};
use crate::cli::{
    exit::Exit,
    output::{
        self,
        style::{BOLD, Palette},
    },
};

/// The state of a change that needs approval by other people.
const WAITING: &str = "awaiting_approval";

// For changes that ask nothing and end with their request, so that scripts can pass the same options
// to every command.
#[derive(Clone, Debug, Args)]
pub struct ImmediateArgs {
    /// Has no effect: this command never asks for confirmation
    #[arg(long = "yes")]
    _yes: bool,
    /// Has no effect: this command takes effect at once
    #[arg(long = "wait")]
    _wait: bool,
}

/// The end of a dry run that has shown what it would change.
pub fn unchanged() -> Exit {
    output::print_error("quorate: nothing was changed");
    Exit::Done
}

// Arguments of all commands that change a cluster.
#[derive(Clone, Debug, Args)]
pub struct ChangeArgs {
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT", required_unless_present = "dry_run")]
    pub reason: Option<String>,
    /// Related ticket, for the audit log
    #[arg(long, value_name = "TEXT")]
    pub ticket: Option<String>,
    /// Show the steps and checks without making the change
    #[arg(long)]
    pub dry_run: bool,
    /// Wait until it has ended
    #[arg(long)]
    pub wait: bool,
    #[command(flatten)]
    pub limit: WaitLimit,
    /// Do not ask for confirmation
    #[arg(long)]
    pub yes: bool,
    /// Print the response as JSON
    #[arg(long)]
    pub json: bool,
    /// Raft group, in a program with many groups
    #[arg(long)]
    pub group: Option<String>,
    /// Storages for a snapshot, which only that command can name.
    #[arg(skip)]
    pub storage: Vec<String>,
}

impl ChangeArgs {
    /// Sends a preview or a request. With `--wait`, it survives a failover.
    pub async fn post(
        &self,
        client: &Client,
        (path, body): (&[&str], &Value),
        repetition: Repetition<'_>,
    ) -> Result<Value, Failure> {
        if self.wait {
            self.limit.post(client, (path, body), repetition).await
        } else {
            client.post(path, body, repetition.key()).await
        }
    }
}

pub async fn request(
    client: &Client,
    cluster: &str,
    action: &str,
    fields: Vec<(&str, String)>,
    args: &ChangeArgs,
) -> Result<Exit, Failure> {
    let mut body = json!({ "action": action });
    for (name, value) in fields {
        body[name] = Value::String(value);
    }
    if let Some(group) = &args.group {
        body["group"] = json!(group);
    }
    let path = ["clusters", cluster, "preview"];
    let preview = args
        .post(client, (path.as_slice(), &body), Repetition::Harmless)
        .await?;
    if let Some(exit) = review(&preview, step_text, args)? {
        return Ok(exit);
    }
    if action == "transfer" {
        // Without a name, the preview has chosen the successor, and that is what the user confirmed.
        body["member"] = preview["action"]["member"].clone();
    }
    body["fingerprint"] = preview.pointer("/fingerprint").cloned().unwrap_or_default();
    body["reason"] = json!(args.reason);
    body["ticket"] = json!(args.ticket);
    if !args.storage.is_empty() {
        body["storage"] = json!(args.storage);
    }
    submit(client, cluster, &body, args).await
}

/// Prints the preview of a change or a plan, and asks for confirmation. Returns the exit code if
/// nothing is to be submitted.
pub fn review(
    preview: &Value,
    step_text: fn(&Value) -> String,
    args: &ChangeArgs,
) -> Result<Option<Exit>, Failure> {
    print_preview(preview, args, |it| show_preview(it, step_text));
    if is_refused(preview) {
        output::print_failure("refused by a check; nothing was changed");
        return Ok(Some(Exit::Refused));
    }
    if args.dry_run {
        return Ok(Some(Exit::Done));
    }
    if !args.yes && !confirmed()? {
        output::print_error("quorate: nothing was changed");
        return Ok(Some(Exit::Failed));
    }
    Ok(None)
}

/// With `--json`, stdout is for one document. If that is not the preview, stderr shows what is refused or
/// what the user is about to confirm.
pub fn print_preview(preview: &Value, args: &ChangeArgs, lines: impl FnOnce(&Value)) {
    if !args.json {
        lines(preview);
    } else if args.dry_run {
        output::json(preview);
    } else if !args.yes || is_refused(preview) {
        output::print_error(show::text(preview, "/title"));
        for check in list(preview, "/checks") {
            let level = Level::deserialize(&check["level"]).map_or("", words::level);
            output::print_error(format!("  {level}: {}", show::text(check, "/text")));
        }
    }
}

async fn submit(
    client: &Client,
    cluster: &str,
    body: &Value,
    args: &ChangeArgs,
) -> Result<Exit, Failure> {
    let path = ["clusters", cluster, "changes"];
    let idempotency_key = format!("{:032x}", rand::random::<u128>());
    let submitted = args
        .post(
            client,
            (path.as_slice(), body),
            Repetition::Recognized(&idempotency_key),
        )
        .await;
    let accepted = submitted.map_err(|failure| failure.or_unknown("changes"))?;
    let id = show::text(&accepted, "/id");
    if !args.wait {
        let needs_approval = show::text(&accepted, "/state") == WAITING;
        if args.json {
            output::json(&accepted);
        } else {
            output::print(show::change_line(&accepted));
        }
        if needs_approval {
            return Ok(Exit::WaitsForApproval);
        }
        output::print_error(
            "quorate: `quorate ctl changes` shows the result; with --wait, this command waits for it",
        );
        return Ok(Exit::Done);
    }
    wait_for_change(args.limit.waiter(client), &id, args.json).await
}

/// Waits until a change has ended or needs approval, and converts its state to an exit code.
pub(super) async fn wait_for_change(
    mut waiter: Waiter<'_>,
    id: &str,
    is_json: bool,
) -> Result<Exit, Failure> {
    if !is_json {
        output::print(format!("change {}", output::plain(id)));
    }
    let change = wait_until_settled(&mut waiter, id, is_json).await?;
    if is_json {
        output::json(&change);
    }
    Ok(exit_of(&change).unwrap_or(Exit::OutcomeUnknown))
}

/// `None` while the change goes on by itself.
pub(super) fn exit_of(change: &Value) -> Option<Exit> {
    match change["state"].as_str()? {
        "succeeded" => Some(Exit::Done),
        "unknown" => Some(Exit::OutcomeUnknown),
        WAITING => Some(Exit::WaitsForApproval),
        "failed" | "cancelled" | "denied" | "expired" => Some(Exit::Failed),
        _ => None,
    }
}

/// Polls a change until it has ended or needs approval; prints a line whenever its state changes.
pub(super) async fn wait_until_settled(
    waiter: &mut Waiter<'_>,
    id: &str,
    is_quiet: bool,
) -> Result<Value, Failure> {
    let unknown = |cause: &str| {
        let text = format!(
            "change {id} was accepted, but its result is unknown: {cause}; `quorate ctl changes` shows it"
        );
        Failure::Ended(Exit::OutcomeUnknown, output::plain(&text))
    };
    let mut shown = String::new();
    loop {
        let change = waiter.get(&["changes", id]).await;
        // Any other exit code would mean to a script that the change was not made.
        let change = change.map_err(|failure| match failure.outage() {
            Some(cause) => unknown(cause),
            None => {
                failure.print();
                unknown("its state cannot be read")
            }
        })?;
        let line = show::change_state(&change);
        if line != shown && !is_quiet {
            output::print(format!("  {line}"));
            shown = line;
        }
        if exit_of(&change).is_some() {
            return Ok(change);
        }
        if !waiter.pause().await {
            return Err(unknown("it still runs after the time of --timeout"));
        }
    }
}

fn step_text(step: &Value) -> String {
    let parts = ["/lead", "/rest"].map(|part| show::text(step, part));
    parts.join(" ")
}

pub fn show_preview(preview: &Value, step_text: fn(&Value) -> String) {
    show_summary(preview);
    for (number, step) in list(preview, "/steps").iter().enumerate() {
        output::print(format!("  {}. {}", number + 1, step_text(step)));
    }
    show_notes(preview);
}

/// Prints the title, the members before and after, and the checks.
pub fn show_summary(preview: &Value) {
    let is_recovery = preview["goal"] == "recover";
    output::print(Palette::stdout().paint(BOLD, &show::text(preview, "/title")));
    for side in ["before", "after"] {
        output::print(format!(
            "  {side:6}  {}",
            picture(preview.pointer(&format!("/{side}")))
        ));
    }
    if let Some(lowest) = preview["lowest_tolerance"]
        .as_i64()
        .filter(|_| !is_recovery)
    {
        output::print(format!("  at its weakest: {}", tolerance(Some(lowest))));
    }
    for check in list(preview, "/checks") {
        let level = match Level::deserialize(&check["level"]) {
            // The steps are still valid, as a runbook for later.
            Ok(Level::Refuse) if is_recovery => "not now",
            level => level.map_or("", words::level),
        };
        let level = output::status(&format!("{level:7}"));
        output::print(format!("  {level}  {}", show::text(check, "/text")));
    }
}

/// Prints the notes that are not among the checks.
pub fn show_notes(preview: &Value) {
    let checks = list(preview, "/checks");
    let is_new = |note: &&Value| checks.iter().all(|check| check["text"] != **note);
    for note in list(preview, "/notes").iter().filter(is_new) {
        let note = output::plain(note.as_str().unwrap_or_default());
        output::print(format!("  note: {note}"));
    }
}

/// `voters n1 n2 n3, learners n4; majority 2, tolerates 1 failure`
fn picture(picture: Option<&Value>) -> String {
    let Some(picture) = picture else {
        return "-".to_owned();
    };
    let named = |role: &str| {
        let members = list(picture, "/members").iter();
        let members = members.filter(|member| show::text(member, "/role") == role);
        let mut names: Vec<String> = members.map(|member| show::text(member, "/name")).collect();
        names.sort();
        names.join(" ")
    };
    let learners = match named("learner") {
        none if none.is_empty() => none,
        names => format!(", learners {names}"),
    };
    let tolerates = picture.pointer("/quorum/tolerates").and_then(Value::as_i64);
    let quorum = picture
        .get("quorum")
        .and_then(|it| Quorum::deserialize(it).ok());
    if let Some(quorum) = quorum.filter(|_| tolerates.is_some_and(|it| it < 0)) {
        let lost = text::lost_quorum(&quorum);
        return format!("voters {}{learners}; {lost}", named("voter"));
    }
    format!(
        "voters {}{learners}; majority {}, {}",
        named("voter"),
        show::text(picture, "/quorum/majority"),
        tolerance(tolerates),
    )
}

fn tolerance(failures: Option<i64>) -> String {
    match failures {
        Some(..0) => "no quorum".to_owned(),
        Some(0) => "tolerates no failures".to_owned(),
        Some(1) => "tolerates 1 failure".to_owned(),
        Some(more) => format!("tolerates {more} failures"),
        None => "tolerance unknown".to_owned(),
    }
}

pub fn is_refused(preview: &Value) -> bool {
    list(preview, "/checks")
        .iter()
        .any(|check| show::text(check, "/level") == "refuse")
}

/// Asks on the terminal; fails without one.
pub fn confirmed() -> Result<bool, Failure> {
    let answer = ask("Make this change? [y/N]")?;
    Ok(matches!(answer.to_lowercase().as_str(), "y" | "yes"))
}

/// The line that the user types on the terminal; fails without one.
pub fn ask(question: &str) -> Result<String, Failure> {
    if !std::io::stdin().is_terminal() {
        let text = "cannot ask for confirmation without a terminal; add --yes".to_owned();
        return Err(Failure::Ended(Exit::Usage, text));
    }
    let mut err = std::io::stderr().lock();
    let _ = write!(err, "{question} ").and_then(|()| err.flush());
    let mut answer = String::new();
    // An answer that cannot be read stays empty, which confirms nothing.
    let _ = std::io::stdin().lock().read_line(&mut answer);
    Ok(answer.trim().to_owned())
}
