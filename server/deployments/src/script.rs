//! Makes one script of the `.sh` files: the values, the functions, and the calls.
//!
//! A file consists of paragraphs, each with one function and its comment. A script gets only the functions and
//! values that its calls lead to, so that a person can read it. Values are data: they appear only in quoted
//! assignments at the top. A function replaces one of the same name in an earlier file.

use std::collections::{BTreeMap, HashSet};

use crate::{PLACEHOLDER, Reported, quoted};

const COMMON: &str = include_str!("common.sh");
const SHARED: [&str; 3] = [COMMON, include_str!("data.sh"), include_str!("snapshot.sh")];
const END: &str = "END_OF_QUORATE_SCRIPT";
const PASSED: &str = "say 'The check has passed.'";

/// A POSIX shell script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    body: String,
    paste: String,
    hint: &'static str,
}

impl Script {
    pub(crate) fn line(line: String) -> Self {
        Self {
            paste: line.clone(),
            body: line,
            hint: "",
        }
    }

    pub(crate) fn with_sudo(self) -> Self {
        Self {
            paste: format!("sudo {}", self.paste),
            ..self
        }
    }

    /// For the terminal of a user with sudo. An error does not end the user's own shell.
    #[must_use]
    pub fn paste(&self) -> String {
        self.paste.clone()
    }

    /// For `sh -c` as root.
    #[must_use]
    pub fn body(&self) -> &str {
        &self.body
    }

    /// Like [`Self::body`], for a check before the user has confirmed. It does not even create a temporary pod.
    #[must_use]
    pub fn preview(&self) -> String {
        format!("is_preview=true\n{}", self.body)
    }

    /// A template is missing, or a value is not plain. The script fails until a person fills it in.
    #[must_use]
    pub fn has_placeholder(&self) -> bool {
        self.body.contains(PLACEHOLDER)
    }

    /// What a person has to know about it, in full sentences; may be empty.
    #[must_use]
    pub fn hint(&self) -> &str {
        if self.has_placeholder() {
            "First replace each REPLACE_WITH_… in it. To have Quorate fill them in, describe the hosts under [clusters.hosts]. Names with unusual characters are never filled in."
        } else {
            self.hint
        }
    }
}

pub(crate) struct Builder {
    files: Vec<&'static str>,
    values: Vec<(&'static str, String)>,
    checks: Vec<&'static str>,
    actions: Vec<&'static str>,
    /// A function that prints the part for a pod; may be empty.
    pod_script: String,
    pub is_check: bool,
    /// The condition under which it needs no sudo; empty if it never does.
    pub is_privileged: String,
    pub hint: &'static str,
}

impl Builder {
    pub fn new(job: &str, task: &str) -> Self {
        let mut script = Self {
            files: SHARED.to_vec(),
            values: Vec::new(),
            checks: Vec::new(),
            actions: Vec::new(),
            pod_script: String::new(),
            is_check: false,
            is_privileged: r#"[ "$(id -u)" = 0 ]"#.to_owned(),
            hint: "",
        };
        script.set("TASK", task);
        script.set("JOB", job_name(job));
        script
    }

    /// For the user's own machine, which has no member's data.
    pub fn for_client(job: &str, file: &'static str) -> Self {
        Self {
            files: vec![COMMON, file],
            is_privileged: String::new(),
            ..Self::new(job, "")
        }
    }

    /// Adds the function `pod_script`. It prints a script that calls its arguments, and has each function of `pod`
    /// that this script names.
    pub fn with_pod_script(mut self, mut pod: Self) -> Self {
        pod.is_check = false;
        pod.run(&[r#"for call; do "$call"; done"#]);
        let text = pod.text_for(&self.text());
        self.pod_script = format!(
            "pod_script() {{\ncat <<'{END}_FOR_POD'\n{{\n{text}\n}} </dev/null\n{END}_FOR_POD\n}}\n"
        );
        self
    }

    pub fn include(&mut self, file: &'static str) {
        self.files.push(file);
    }

    /// A line break could end the pasted script early, so several lines are joined at run time.
    pub fn set(&mut self, name: &'static str, value: impl AsRef<str>) {
        let lines: Vec<String> = value.as_ref().split('\n').map(quoted).collect();
        let word = match lines.as_slice() {
            [line] => line.clone(),
            _ => format!(r"$(printf '%s\n' {})", lines.join(" ")),
        };
        self.values.push((name, word));
    }

    /// Calls that change nothing. They come before all others.
    pub fn check(&mut self, calls: &[&'static str]) {
        self.checks.extend(calls);
    }

    pub fn run(&mut self, calls: &[&'static str]) {
        self.actions.extend(calls);
    }

    /// The text for `sh -c`, which keeps its standard input.
    pub fn text(&self) -> String {
        self.text_for("")
    }

    /// Also has the functions that `caller` names.
    fn text_for(&self, caller: &str) -> String {
        let actions: &[&str] = if self.is_check {
            &[PASSED]
        } else {
            &self.actions
        };
        let calls = [&self.checks, actions].concat().join("\n");
        let functions = self.functions_for(vec![&calls, caller]);
        let code = format!("{}\n\n{calls}", functions.join("\n"));
        let mut values = String::new();
        let mut guards = String::new();
        let names = self.values.iter().map(|(name, _)| *name).collect();
        let mentioned = mentioned(&code, &names);
        for (name, word) in &self.values {
            if !mentioned.contains(name) {
                continue;
            }
            values += &format!("{name}={word}\n");
            if word.contains(PLACEHOLDER) {
                guards += &format!(
                    "case ${name} in *REPLACE_WITH*) echo 'Error: Fill in {name} at the top first.' >&2; exit 1 ;; esac\n"
                );
            }
        }
        format!(
            "{values}\n{guards}set -eu\numask 077\ntrap '' HUP PIPE\n{}{code}",
            self.pod_script
        )
    }

    /// The braces make the shell read all of it first, so half a script does nothing.
    pub fn build(&self) -> Script {
        let body = format!("{{\n{}\n}} </dev/null", self.text());
        let sudo = match self.is_privileged.as_str() {
            "" => String::new(),
            condition => format!("$({condition} || echo sudo) "),
        };
        Script {
            paste: format!("{sudo}sh <<'{END}'\n{body}\n{END}"),
            body,
            hint: self.hint,
        }
    }

    fn functions_for(&self, mut callers: Vec<&str>) -> Vec<&'static str> {
        let paragraphs = self.files.iter().flat_map(|file| file.split("\n\n"));
        let functions = paragraphs.map(str::trim);
        let functions = functions.filter_map(|text| Some((function_name(text)?, text)));
        let mut unused: Vec<(&str, &str)> = functions.collect();
        let latest: BTreeMap<_, _> = unused.iter().copied().collect();
        unused.retain(|(name, text)| latest.get(name) == Some(text));
        let names = latest.into_keys().collect();
        let mut used = Vec::new();
        while let Some(caller) = callers.pop() {
            let called = mentioned(caller, &names);
            for (_, function) in unused.extract_if(.., |(name, _)| called.contains(name)) {
                used.push(function);
                callers.push(function);
            }
        }
        used
    }
}

/// A job as part of a path.
pub(crate) fn job_name(job: &str) -> Reported {
    Reported::name(if job.is_empty() { "none" } else { job })
}

fn function_name(paragraph: &str) -> Option<&str> {
    let head = paragraph.lines().find(|line| !line.starts_with('#'))?;
    Some(head.split_once("()")?.0)
}

/// Those of `names` that are a word of `code`.
fn mentioned<'a>(code: &'a str, names: &HashSet<&str>) -> Vec<&'a str> {
    let words = code.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words
        .filter(|word| !word.is_empty() && names.contains(word))
        .collect()
}
