//! `cargo xtask truth`: injects random faults into real clusters and compares the console's reports
//! with the real state. The rounds themselves are in the console's test program `truth`.

use std::{collections::BTreeSet, fs, io::Write as _, process::ExitCode};

use anyhow::bail;
use serde_json::Value;

use crate::{etcd, golang, openbao, step, toolchain, workspace::Workspace};

/// Each backend with the settings that its rounds know.
const BACKENDS: [(&str, &[&str]); 6] = [
    (
        "openbao",
        &[
            "defaults",
            "disable-standby-reads",
            "audit",
            "tls",
            "load-balancer",
            "namespaces",
            "shared-address",
        ],
    ),
    (
        "etcd",
        &[
            "defaults",
            "authentication",
            "tls",
            "load-balancer",
            "without-names",
            "all-interfaces",
            "mixed-versions",
            "shared-address",
        ],
    ),
    ("hashicorp-raft", &["defaults", "load-balancer"]),
    ("openraft", &["defaults", "load-balancer"]),
    ("raftadmin", &["defaults", "load-balancer"]),
    ("dragonboat", &["defaults", "load-balancer"]),
];

struct Options<'a> {
    minutes: &'a str,
    /// The backends and settings to test.
    rounds: Vec<(&'a str, &'a str)>,
    seed: Option<&'a str>,
    fault: Option<&'a str>,
}

fn options<'a>(words: &[&'a str]) -> anyhow::Result<Options<'a>> {
    let mut options = Options {
        minutes: "10",
        rounds: Vec::new(),
        seed: None,
        fault: None,
    };
    let (mut backends, mut settings) = (Vec::new(), Vec::new());
    let is_backend = |name: &str| BACKENDS.iter().any(|(backend, _)| *backend == name);
    let is_setting = |name: &str| BACKENDS.iter().any(|(_, known)| known.contains(&name));
    for pair in words.chunks(2) {
        match *pair {
            ["--minutes", minutes] if minutes.parse::<u64>().is_ok() => options.minutes = minutes,
            ["--seed", seed] if seed.parse::<u64>().is_ok() => options.seed = Some(seed),
            ["--fault", name] => options.fault = Some(name),
            ["--backend", name] if is_backend(name) => backends.push(name),
            ["--setting", name] if is_setting(name) => settings.push(name),
            _ => bail!("{}", usage()),
        }
    }
    for (backend, known) in BACKENDS {
        let known = known
            .iter()
            .filter(|name| settings.is_empty() || settings.contains(name));
        if backends.is_empty() || backends.contains(&backend) {
            options.rounds.extend(known.map(|name| (backend, *name)));
        }
    }
    if options.rounds.is_empty() {
        bail!("these backends do not have these settings\n{}", usage());
    }
    Ok(options)
}

fn usage() -> String {
    let settings = BACKENDS.map(|(backend, known)| format!("  {backend}: {}", known.join(", ")));
    format!(
        "usage: cargo xtask truth [--minutes 10] [--backend NAME] [--setting NAME] [--fault NAME] \
         [--seed N]\nWithout --setting, all settings of a backend are tested in turn:\n{}",
        settings.join("\n")
    )
}

/// # Errors
/// If the arguments are wrong or a program is missing. A failed round is counted, and the others
/// still run.
pub fn run(workspace: &Workspace, words: &[&str]) -> anyhow::Result<ExitCode> {
    let options = options(words)?;
    openbao::ensure_pip()?;
    etcd::ensure()?;
    let go = golang::ensure(workspace)?;
    let folder = workspace.target().join("truth");
    fs::create_dir_all(&folder)?;
    let mut failed = 0;
    let mut reports = Vec::new();
    for (backend, setting) in options.rounds {
        let file = folder.join(format!("{backend}-{setting}.json"));
        let _ = fs::remove_file(&file);
        let mut command = toolchain::cargo();
        command
            .current_dir(workspace.root())
            .args(["test", "--package", "quorate", "--test", "truth", "--"])
            .args([
                "--nocapture",
                &format!("truth_of_{}", backend.replace('-', "_")),
            ])
            .env("QUORATE_TRUTH_MINUTES", options.minutes)
            .env("QUORATE_TRUTH_SETTING", setting)
            .env("QUORATE_TRUTH_REPORTS", &folder);
        if let Some(seed) = options.seed {
            command.env("QUORATE_TRUTH_SEED", seed);
        }
        if let Some(fault) = options.fault {
            command.env("QUORATE_TRUTH_FAULT", fault);
        }
        golang::add_to_path(&mut command, go.as_deref());
        let text = format!(
            "{} minutes of faults on {backend}, {setting}",
            options.minutes
        );
        failed += u8::from(step::run(&text, &mut command).is_err());
        let report = fs::read(&file).ok();
        match report.and_then(|report| serde_json::from_slice(&report).ok()) {
            Some(report) => reports.push(report),
            None => step::log(&format!("{backend}, {setting}: ended without a report")),
        }
    }
    std::io::stdout().write_all(table(&reports).as_bytes())?;
    Ok(ExitCode::from(failed))
}

/// A Markdown table like that in docs/detection.md, with one column for each round.
fn table(reports: &[Value]) -> String {
    let row = |name: &str, cell: &dyn Fn(&Value) -> String| {
        let cells: Vec<String> = reports.iter().map(cell).collect();
        format!("| {name} | {} |\n", cells.join(" | "))
    };
    let text = |report: &Value, key: &str| report[key].as_str().unwrap_or_default().to_owned();
    let number = |report: &Value, key: &str| report[key].as_u64().unwrap_or_default();
    let mut table = row("", &|report| {
        format!("{}, {}", text(report, "backend"), text(report, "setting"))
    });
    table += &row("---", &|_| "---".to_owned());
    table += &row("comparisons", &|report| {
        number(report, "samples").to_string()
    });
    table += &row("of these, after a recovery", &|report| {
        number(report, "stable_samples").to_string()
    });
    table += &row("false safe", &|report| {
        number(report, "false_safe").to_string()
    });
    table += &row("false alarms", &|report| {
        percent(number(report, "false_alarm"), number(report, "samples"))
    });
    table += &row("fatal changes allowed", &|report| {
        let (allowed, tries) = (
            number(report, "fatal_allowed"),
            number(report, "fatal_tries"),
        );
        format!("{allowed} of {tries}")
    });
    let faults = reports
        .iter()
        .filter_map(|report| report["detection"].as_object());
    let faults: BTreeSet<&String> = faults.flat_map(|times| times.keys()).collect();
    for fault in faults {
        table += &row(fault, &|report| detection(&report["detection"][fault]));
    }
    table + &row("seed", &|report| number(report, "seed").to_string())
}

/// For example `0.05 %`.
fn percent(part: u64, whole: u64) -> String {
    let hundredths = (part * 10_000).div_ceil(whole.max(1));
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}

/// Seconds p50 / p95 (number of faults).
fn detection(times: &Value) -> String {
    let seconds = |key: &str| {
        let milliseconds = times[key].as_u64()?;
        Some(format!(
            "{}.{}",
            milliseconds / 1_000,
            milliseconds % 1_000 / 100
        ))
    };
    match seconds("p50_ms").zip(seconds("p95_ms")) {
        Some((p50, p95)) => format!("{p50} / {p95} ({})", times["count"]),
        None => "–".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use serde_json::json;

    use super::*;

    #[test]
    fn tests_all_settings_unless_some_are_named() {
        let rounds = |words: &[&str]| options(words).map(|options| options.rounds.len()).ok();
        assert_eq!(rounds(&[]), Some(23));
        assert_eq!(rounds(&["--backend", "etcd"]), Some(8));
        assert_eq!(rounds(&["--setting", "defaults"]), Some(6));
        assert_eq!(rounds(&["--backend", "etcd", "--setting", "audit"]), None);
        assert_eq!(rounds(&["--setting", "none"]), None);
    }

    #[test]
    fn table_has_a_column_for_each_round() {
        let times = json!({ "killed": { "count": 3, "p50_ms": 410, "p95_ms": 1_250 } });
        let reports = [
            json!({ "backend": "etcd", "setting": "tls", "samples": 2_000, "false_alarm": 1,
                "detection": times }),
            json!({ "backend": "openraft", "setting": "defaults", "detection": {} }),
        ];
        let table = table(&reports);
        assert!(table.starts_with("|  | etcd, tls | openraft, defaults |\n| --- | --- | --- |\n"));
        assert!(table.contains("| false alarms | 0.05 % | 0.00 % |\n"));
        assert!(table.contains("| killed | 0.4 / 1.2 (3) | – |\n"));
    }
}
