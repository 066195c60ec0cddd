//! Text for the command palette and the list of shortcuts. Its entries are in `search`.

/// Instead of results, this text shows the shortcuts.
pub const HELP: &str = "?";

pub const TITLE: &str = "Search or run a command";
pub const FILTER_FLEET: &str = "Filter the fleet";
pub const KEY: &str = "Ctrl K";
pub const RESULTS: &str = "Results";
pub const SEARCHING: &str = "Searching…";
pub const HINT: &str = "An action shows its preview first. Type ? for shortcuts.";
pub const MORE: &str = "There are more. Keep typing to narrow the list.";
pub const NOTHING: &str =
    "Nothing matches. Try a cluster, a member, an address, or an action such as “snapshot”.";

#[must_use]
pub fn found(count: usize, has_more: bool) -> String {
    let results = if count == 1 { "result" } else { "results" };
    let hint = if has_more { MORE } else { HINT };
    format!("{count} {results}. {hint}")
}

pub const SHORTCUTS: &str = "Keyboard shortcuts";
pub const SHORTCUTS_HINT: &str = "You can switch them off in the menu under your name.";
/// Alternative keys, and what they do.
pub const KEYS: [(&[&str], &str); 7] = [
    (&[KEY, "Cmd K"], TITLE),
    (&["/"], "Filter this page"),
    (&["g f"], "Go to the fleet"),
    (&["g h"], "Go to the hosts"),
    (&["j", "k"], "Next or previous row"),
    (&["Enter"], "Open the row"),
    (&["?"], "Show this list"),
];
