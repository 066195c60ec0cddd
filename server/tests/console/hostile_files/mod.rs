//! Files and archives that announce or contain far more than a genuine one.

use std::process::Command;

use quorate_audit_verify::note::SigningKey;
use quorate_test_console::object_storage::new_identity;

const MOST_SECONDS: f64 = 2.0;
const MOST_KILOBYTES: f64 = 200_000.0;

/// Each command, with a part of the reason that it prints.
const REFUSALS: [(&str, &str); 19] = [
    ("snapshot verify long-name.gz", "limit"),
    ("snapshot verify zeros.gz", "limit"),
    ("snapshot verify shared-pages.snap", "is not valid"),
    ("snapshot verify shared-values.snap", "is not valid"),
    ("snapshot verify /dev/zero", "not a snapshot"),
    (
        "restore long-name.gz --key keys --data data",
        "not a usable backup",
    ),
    (
        "restore long-header.age --identity identity --key keys --data data",
        "limit",
    ),
    (
        "restore long-header.age --identity /dev/zero --key keys --data data",
        "limit",
    ),
    ("audit verify log.tar --no-key --checkpoint huge", "limit"),
    (
        "audit verify log.tar --no-key --checkpoint repeated.checkpoints",
        "further external copies were not checked",
    ),
    (
        "audit verify log.tar --no-key --checkpoint forged.checkpoints",
        "further external copies were not checked",
    ),
    (
        "audit verify log.tar --no-key --checkpoint forged.entries",
        "only be compared with a data directory",
    ),
    ("audit verify huge --key /dev/zero", "limit"),
    ("audit verify huge.manifest --key keys", "limit"),
    ("audit verify huge.tlog-proof --key keys", "limit"),
    (
        "audit verify small.tlog-proof --key keys --entry /dev/zero",
        "limit",
    ),
    ("audit verify report.zip --no-key", "limit"),
    ("serve --config /dev/zero", "limit"),
    ("check --config secret.toml", "limit"),
];

#[test]
fn hostile_files_are_refused_within_two_seconds_and_200_mb() {
    let folder = tempfile::tempdir().unwrap();
    let python = |script: &str| {
        let mut command = Command::new("python3");
        command.args(["-c", script]).current_dir(folder.path());
        command
    };
    let created = python(include_str!("create.py")).status();
    assert!(created.unwrap().success());
    let key = SigningKey::of_seed("log", [1; 32]).unwrap();
    std::fs::write(folder.path().join("keys"), key.public().to_string()).unwrap();
    let bundle = include_bytes!("../../../../fuzz/corpus/bundle/whole");
    std::fs::write(folder.path().join("log.tar"), bundle).unwrap();
    new_identity(&folder.path().join("identity"));

    let mut failures = Vec::new();
    for (line, reason) in REFUSALS {
        let mut command = python(include_str!("measure.py"));
        command.arg(env!("CARGO_BIN_EXE_quorate"));
        let output = command.args(line.split(' ')).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr);
        let figures = String::from_utf8_lossy(&output.stdout);
        let figures = figures.split_whitespace().map(str::parse::<f64>);
        let figures: Vec<f64> = figures.map(Result::unwrap).collect();
        let [code, seconds, kilobytes] = figures[..] else {
            panic!("{line}: {printed}");
        };
        let is_refused = code > 0.0 && printed.contains(reason);
        if !is_refused || seconds > MOST_SECONDS || kilobytes > MOST_KILOBYTES {
            failures.push(format!(
                "{line}: code {code}, {seconds} s, {kilobytes} kB: {printed:.300}"
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
