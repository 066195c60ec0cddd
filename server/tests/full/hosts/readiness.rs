//! Reads the lines of readiness in a lab.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::{lab::Lab, site::Site};

/// Quorate reads the permissions of its token once a minute.
const NOTICED_WITHIN: Duration = Duration::from_secs(100);

/// Repeats `command` on `ops` until the line `code` has this state, and `cause` in its text.
#[track_caller]
pub fn await_printed_line(lab: &Lab, command: &str, code: &str, state: &str, cause: &str) -> Value {
    let start = Instant::now();
    loop {
        let printed = lab.run("ops", &format!("{command} --json"));
        let all: Value = printed
            .stdout
            .parse()
            .unwrap_or_else(|_| panic!("{printed:?}"));
        let items = all["items"].as_array().unwrap();
        let line = items.iter().find(|item| item["code"] == code).unwrap();
        if line["state"] == state && line["text"].as_str().unwrap().contains(cause) {
            return line.clone();
        }
        assert!(
            start.elapsed() < NOTICED_WITHIN,
            "{command} should be {state}: {line}"
        );
        std::thread::sleep(Duration::from_secs(1));
    }
}

#[track_caller]
pub fn await_line<const CLUSTERS: usize>(
    site: &Site<'_, CLUSTERS>,
    cluster: &str,
    code: &str,
    state: &str,
    cause: &str,
) -> Value {
    let command = format!("quorate ctl readiness {cluster}");
    await_printed_line(site.lab, &command, code, state, cause)
}

#[track_caller]
pub fn step_command(line: &Value) -> &str {
    line["next_steps"][0]["command"].as_str().unwrap()
}

/// The first literal in the text of the step that begins with `start`.
#[track_caller]
pub fn step_literal<'a>(line: &'a Value, start: &str) -> &'a str {
    let text = line["next_steps"][0]["text"].as_str().unwrap();
    let mut literals = text.split('`').skip(1).step_by(2);
    literals
        .find(|literal| literal.starts_with(start))
        .expect(text)
}

impl<const CLUSTERS: usize> Site<'_, CLUSTERS> {
    /// These lines lack only the inspection that their step makes.
    #[track_caller]
    pub fn assert_ready_after_inspection(&self, cluster: &str, codes: &[&str]) {
        let line = await_line(self, cluster, "restart", "unknown", "no inspection");
        self.paste("ops", step_command(&line));
        for code in codes {
            await_line(self, cluster, code, "ready", "");
        }
    }
}
