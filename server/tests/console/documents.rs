//! Commands, configurations and links in README.md and docs/ are valid.

mod book;
mod claims;
mod reference;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use clap::{Parser as _, error::ErrorKind};
use quorate::{cli::Cli, configuration::Configuration};

/// A configuration in which the documented examples are valid.
const CLUSTER: &str =
    "[[clusters]]\nname = \"vault-eu\"\nkind = \"simulated\"\ntags = [\"prod\"]\n";

struct Document {
    name: String,
    dir: PathBuf,
    text: String,
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// All files below `dir` with these endings, without build output and dependencies. Other tests may create
/// and delete files at the same time, so missing files are skipped.
fn files(dir: &Path, endings: &[&str], found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        if path.is_dir() {
            if !name.starts_with('.') && name != "target" && name != "node_modules" {
                files(&path, endings, found);
            }
        } else if endings.iter().any(|ending| name.ends_with(ending)) {
            found.push(path);
        }
    }
}

fn documents() -> Vec<Document> {
    let mut found = Vec::new();
    for dir in ["docs", "agents"] {
        files(&repository().join(dir), &[".md"], &mut found);
    }
    for name in [
        "README.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "SECURITY.md",
    ] {
        found.push(repository().join(name));
    }
    let document = |path: &PathBuf| Document {
        name: path
            .strip_prefix(repository())
            .unwrap()
            .display()
            .to_string(),
        dir: path.parent().unwrap().to_owned(),
        text: fs::read_to_string(path).unwrap(),
    };
    found.iter().map(document).collect()
}

impl Document {
    /// The fenced code blocks: language and content.
    fn blocks(&self) -> Vec<(&str, String)> {
        let mut blocks = Vec::new();
        let mut open: Option<(&str, String)> = None;
        for line in self.text.lines() {
            match (&mut open, line.strip_prefix("```")) {
                (Some(_), Some(_)) => blocks.extend(open.take()),
                (Some((_, text)), None) => {
                    text.push_str(line);
                    text.push('\n');
                }
                (None, Some(language)) => open = Some((language, String::new())),
                (None, None) => {}
            }
        }
        assert!(open.is_none(), "{}: a block is not closed", self.name);
        blocks
    }

    /// Inline code outside of blocks.
    fn words(&self) -> Vec<String> {
        let mut prose = String::new();
        let mut inside = false;
        for line in self.text.lines() {
            if line.starts_with("```") {
                inside = !inside;
            } else if !inside {
                prose.push_str(line.trim());
                prose.push(' ');
            }
        }
        let words = prose.split('`').skip(1).step_by(2);
        words.map(str::to_owned).collect()
    }
}

/// Splits a command like a shell, up to a comment, redirection or pipe, as far as the docs need it.
fn arguments(line: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    for letter in line.chars() {
        match letter {
            _ if quote == Some(letter) => quote = None,
            '"' | '\'' if quote.is_none() => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            '#' | '>' | '|' if quote.is_none() && word.is_none() => break,
            letter if letter.is_whitespace() && quote.is_none() => found.extend(word.take()),
            letter => word.get_or_insert_default().push(letter),
        }
    }
    found.extend(word);
    found
}

#[test]
fn every_documented_configuration_is_valid() {
    let mut shown: Vec<(String, String)> = Vec::new();
    for document in documents() {
        let blocks = document.blocks().into_iter();
        // Programs that embed an agent have their own TOML.
        let is_quorate_path = !document.name.starts_with("agents");
        let blocks = blocks.filter(|(language, text)| {
            *language == "toml" && (is_quorate_path || text.contains("[[clusters]]"))
        });
        shown.extend(blocks.map(|(_, text)| (document.name.clone(), text)));
    }
    let mut recipes = Vec::new();
    files(&repository().join("docs/proxies"), &[".toml"], &mut recipes);
    for path in recipes {
        shown.push((
            path.display().to_string(),
            fs::read_to_string(path).unwrap(),
        ));
    }
    assert!(shown.len() > 15, "{} configurations", shown.len());
    for (name, text) in shown {
        // A reader who copies a real key could not decrypt anything.
        assert!(!text.contains("\"age1"), "{name} shows a key of age");
        let own_key = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
        let text = text.replace("YOUR_PUBLIC_KEY", own_key);
        let whole = if text.contains("[[clusters]]") {
            text.clone()
        } else {
            format!("{text}\n{CLUSTER}")
        };
        if let Err(error) = Configuration::parse(&whole, []) {
            panic!("{name}: {error}\n{text}");
        }
    }
}

#[test]
fn every_documented_command_is_valid() {
    let mut lines = 0;
    for document in documents() {
        for (_, block) in document.blocks() {
            let commands = block
                .lines()
                .map(|line| line.strip_prefix("sudo ").unwrap_or(line))
                .filter(|line| line.starts_with("quorate "));
            for line in commands {
                lines += 1;
                if let Err(error) = Cli::try_parse_from(arguments(line)) {
                    panic!("{}: {line}\n{error}", document.name);
                }
            }
        }
        for word in document.words() {
            // The text that a passkey signs begins with these words.
            if !word.starts_with("quorate ") || word.starts_with("quorate passkey challenge") {
                continue;
            }
            lines += 1;
            // Sentences may name a command without all its arguments.
            match Cli::try_parse_from(arguments(&word)).map_err(|error| error.kind()) {
                Ok(_)
                | Err(
                    ErrorKind::MissingRequiredArgument
                    | ErrorKind::MissingSubcommand
                    | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
                ) => {}
                Err(kind) => panic!("{}: {word}: {kind}", document.name),
            }
        }
    }
    assert!(lines > 40, "{lines} commands");
}

#[test]
fn every_documented_link_has_a_target() {
    let mut links = 0;
    for document in documents() {
        for rest in document.text.split("](").skip(1) {
            let target = rest.split(')').next().unwrap();
            if target.starts_with("http") {
                continue;
            }
            links += 1;
            let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
            let linked_file = if path.is_empty() {
                repository().join(&document.name)
            } else {
                document.dir.join(path)
            };
            assert!(linked_file.exists(), "{}: {target}", document.name);
            if !anchor.is_empty() {
                let text = fs::read_to_string(&linked_file).unwrap();
                let found = text
                    .lines()
                    .filter(|line| line.starts_with('#'))
                    .any(|line| heading(line) == anchor);
                assert!(found, "{}: no heading for {target}", document.name);
            }
        }
    }
    assert!(links > 20, "{links} links");
}

/// The anchor of a heading.
fn heading(line: &str) -> String {
    let text = line.trim_start_matches('#').trim().to_lowercase();
    let anchor = text
        .chars()
        .filter(|letter| letter.is_alphanumeric() || matches!(letter, ' ' | '-' | '_'));
    anchor
        .map(|letter| if letter == ' ' { '-' } else { letter })
        .collect()
}

#[test]
fn every_documented_rest_call_is_routed() {
    let routes = quorate::http::rest::listed();
    let mut calls = 0;
    for document in documents() {
        for word in document.words() {
            let mut parts = word.split_whitespace();
            let (method, path) = match (parts.next(), parts.next()) {
                (Some(method @ ("GET" | "POST" | "PUT")), Some(path)) => (Some(method), path),
                (Some(path), None) if path.starts_with("/api/v1/") => (None, path),
                _ => continue,
            };
            let of_rest = path.strip_prefix("/api/v1").or_else(|| {
                let is_quorate_path = path.starts_with("/changes") || path.starts_with("/clusters");
                is_quorate_path.then_some(path)
            });
            // `/api/v1/` alone is the base URL; agents have their own API.
            let Some(path) = of_rest.filter(|path| path.len() > 1) else {
                continue;
            };
            if document.name.starts_with("agents") {
                continue;
            }
            calls += 1;
            let routed = routes.iter().any(|(verb, route)| {
                method.is_none_or(|method| method == *verb) && matches_route(path, route)
            });
            assert!(routed, "{}: {word}", document.name);
        }
    }
    assert!(calls > 4, "{calls} calls");
}

/// Whether `path` matches `route`, with any value for its parameters.
fn matches_route(path: &str, route: &str) -> bool {
    let (path, route): (Vec<_>, Vec<_>) = (path.split('/').collect(), route.split('/').collect());
    path.len() == route.len()
        && path
            .iter()
            .zip(route)
            .all(|(piece, named)| *piece == named || named.starts_with('{'))
}

/// The names of all functions, and the text of all source files.
fn functions_and_code() -> (BTreeSet<String>, String) {
    let mut sources = Vec::new();
    for dir in ["app", "server", "agents", "end2end", "xtask", "fuzz"] {
        files(
            &repository().join(dir),
            &[".rs", ".go", ".ts"],
            &mut sources,
        );
    }
    let mut functions = BTreeSet::new();
    let mut all = String::new();
    for path in sources {
        let text = fs::read_to_string(path).unwrap_or_default();
        for line in text.lines().map(str::trim_start) {
            for begins in ["fn ", "async fn ", "pub fn ", "pub async fn ", "func "] {
                if let Some(rest) = line.strip_prefix(begins) {
                    let end = rest.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
                    functions.insert(rest[..end.unwrap_or(rest.len())].to_owned());
                }
            }
        }
        all.push_str(&text);
    }
    (functions, all)
}

#[test]
fn every_documented_file_and_test_exists() {
    let (functions, all) = functions_and_code();
    let mut tests = 0;
    let mut missing = Vec::new();
    for document in documents() {
        for word in document.words() {
            if is_path(&word) && !repository().join(&word).exists() {
                missing.push(format!("{}: {word}", document.name));
            }
            // The code spells the generated names of audit actions in another case.
            if is_name_of_a_test(&word) && !document.name.ends_with("audit-actions.md") {
                tests += 1;
                // Otherwise it is a test that a macro generates, an entry kind or a metric.
                if !exists(&word, &functions) && !all.contains(word.trim_matches('…')) {
                    missing.push(format!("{}: {word}", document.name));
                }
            }
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
    assert!(tests > 10, "{tests} names of tests");
}

/// A file in the repository; downloaded files may be missing.
fn is_path(word: &str) -> bool {
    let first = word.split('/').next().unwrap_or_default();
    word.contains('/')
        && !word.contains("node_modules")
        && ["app", "server", "agents", "end2end", "xtask", "docs"].contains(&first)
        && word
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "/._-".contains(letter))
}

/// A test name; `…` abbreviates a part of it.
fn is_name_of_a_test(word: &str) -> bool {
    let letters = |letter: char| letter.is_ascii_alphanumeric() || letter == '_' || letter == '…';
    word.chars().all(letters)
        && (word.matches('_').count() > 2 || word.starts_with("TestA") || word.contains("_…"))
        && word.chars().any(|letter| letter.is_ascii_lowercase())
}

/// Whether one of `functions` matches `word`, in which `…` stands for any text.
fn exists(word: &str, functions: &BTreeSet<String>) -> bool {
    let begins = word.split('…').next().unwrap_or_default();
    let ends = word.rsplit('…').next().unwrap_or_default();
    let whole = begins == word;
    functions
        .iter()
        .any(|name| (!whole && name.starts_with(begins) && name.ends_with(ends)) || name == word)
}

#[test]
fn first_cluster_page_shows_valid_commands() {
    use quorate_app::words::first_cluster;

    for line in [first_cluster::CONNECT_COMMAND, first_cluster::TRY_COMMAND] {
        let line = line.strip_prefix("sudo ").unwrap_or(line);
        if let Err(error) = Cli::try_parse_from(arguments(line)) {
            panic!("{line}: {error}");
        }
    }
}
