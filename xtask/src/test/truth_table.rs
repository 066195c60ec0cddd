//! The table of the truth rounds, from the reports that they write.

use std::{collections::BTreeSet, fs, path::PathBuf};

use serde_json::Value;

use crate::workspace::Workspace;

fn folder(workspace: &Workspace) -> PathBuf {
    workspace.target().join("truth")
}

/// Removes the reports of earlier runs.
pub fn clear(workspace: &Workspace) {
    let _ = fs::remove_dir_all(folder(workspace));
}

/// Prints nothing if no round has run.
///
/// # Errors
/// If a report cannot be read.
pub fn print(workspace: &Workspace) -> anyhow::Result<()> {
    let files = fs::read_dir(folder(workspace)).into_iter().flatten();
    let files: BTreeSet<PathBuf> = files.flatten().map(|file| file.path()).collect();
    let mut reports: Vec<Value> = Vec::new();
    for file in files {
        reports.push(serde_json::from_slice(&fs::read(file)?)?);
    }
    let (bad_days, reports): (Vec<Value>, Vec<Value>) = reports
        .into_iter()
        .partition(|report| report["setting"] == "bad-day");
    let (stops, reports): (Vec<Value>, Vec<Value>) = reports
        .into_iter()
        .partition(|report| report["grants"].is_number());
    if !stops.is_empty() {
        eprintln!("\n{}", stops_table(&stops));
    }
    if !reports.is_empty() {
        eprintln!("\n{}", table(&reports));
    }
    if !bad_days.is_empty() {
        eprintln!("\n{}", bad_day_table(&bad_days));
    }
    Ok(())
}

/// A Markdown table like that in docs/explanations/detection.md, with one column for each round.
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

/// A Markdown table with one row for each bad-day round.
fn bad_day_table(reports: &[Value]) -> String {
    let mut table = "| backend | accidents | comparisons | falsely ok | fatal changes allowed | harmful next steps |\n\
                     | --- | --- | --- | --- | --- | --- |\n"
        .to_owned();
    for report in reports {
        table += &format!(
            "| {} | {} | {} | {} | {} of {} | {} of {} |\n",
            report["backend"].as_str().unwrap_or_default(),
            report["accidents"],
            report["samples"],
            report["false_safe"],
            report["fatal_allowed"],
            report["fatal_tries"],
            report["harmful_steps"],
            report["followed_steps"],
        );
    }
    table
}

/// A Markdown table with one row for each round that carries out stops.
fn stops_table(reports: &[Value]) -> String {
    let mut table = "| round | refusals | grants | for the leader | falsely safe |\n\
                     | --- | --- | --- | --- | --- |\n"
        .to_owned();
    for report in reports {
        table += &format!(
            "| {}, {} | {} | {} | {} | {} |\n",
            report["backend"].as_str().unwrap_or_default(),
            report["setting"].as_str().unwrap_or_default(),
            report["refusals"],
            report["grants"],
            report["grants_for_leader"],
            report["false_safe"],
        );
    }
    table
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
    use serde_json::json;

    use super::*;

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

    #[test]
    fn bad_day_table_has_a_row_for_each_round() {
        let report = json!({ "backend": "etcd", "accidents": 9, "samples": 2_000, "false_safe": 3,
            "fatal_allowed": 1, "fatal_tries": 40, "harmful_steps": 2, "followed_steps": 11 });
        let table = bad_day_table(&[report]);
        assert!(table.ends_with("| --- |\n| etcd | 9 | 2000 | 3 | 1 of 40 | 2 of 11 |\n"));
    }
}
