//! Starts one etcd member from a snapshot. It reads only the metrics, which need no password.

use std::path::Path;

use quorate_domain::text::grouped;
use quorate_model::{RestoreFailure, RestoreLevel, RestoreTest};

use super::{RestoreError, RestoreSetup, Sandbox, sandbox::SNAPSHOT};

/// etcd takes the host and port of a `unix://` URL as the name of the socket.
const SOCKET: &str = "api:0";
const MEMBER: [&str; 4] = [
    "--name=copy",
    "--data-dir=data",
    "--initial-cluster=copy=unix://peer:0",
    "--initial-advertise-peer-urls=unix://peer:0",
];
const SERVER: [&str; 4] = [
    "--listen-peer-urls=unix://peer:0",
    "--listen-client-urls=unix://api:0",
    "--advertise-client-urls=unix://api:0",
    "--logger=zap",
];

pub(super) async fn run(
    sandbox: &mut Sandbox,
    setup: &RestoreSetup<'_>,
    result: &mut RestoreTest,
) -> Result<String, RestoreError> {
    if setup.keys.is_some() {
        let text =
            "This is a snapshot of etcd, which has no seal. Leave out the file with the keys.";
        return Err(RestoreError::new(RestoreFailure::WrongKey, text));
    }
    let output = sandbox.try_out(setup.program, "--version").await?;
    let mut lines = output.lines();
    let version = lines.find_map(|line| line.strip_prefix("etcd Version: "));
    let version = version.ok_or_else(|| {
        RestoreError::not_loaded("This is a snapshot of etcd, but --program is not etcd.")
    })?;
    result.program = Some(format!("etcd {version}"));
    result.is_isolated = sandbox.why_not_isolated().is_none();

    let tool = if version.starts_with("3.4.") {
        "etcdctl"
    } else {
        "etcdutl"
    };
    (setup.progress)(&format!("Restoring the snapshot with {tool}"));
    let restore = [&["snapshot", "restore", SNAPSHOT][..], &MEMBER].concat();
    sandbox.run(Path::new(tool), &restore).await?;

    (setup.progress)(&format!("Starting etcd {version}"));
    let options = [MEMBER, SERVER].concat();
    sandbox.start(setup.program, &options, None).await?;
    let client = sandbox.client(SOCKET)?;
    // `/health` would fail if the snapshot contains an alarm, although all data is there.
    let counts = async |_: &Sandbox| {
        let response = client.get("http://localhost/metrics").send().await.ok()?;
        let metrics = String::from_utf8(crate::read_body(response).await?).ok()?;
        metric(&metrics, "etcd_server_has_leader").filter(|value| *value == 1)?;
        let keys = metric(&metrics, "etcd_debugging_mvcc_keys_total");
        keys.zip(metric(&metrics, "etcd_debugging_mvcc_current_revision"))
    };
    let (keys, revision) = sandbox.wait_for("serve the data", counts).await?;
    (result.keys, result.revision) = (Some(keys), Some(revision));
    result.level = Some(RestoreLevel::Loads);
    Ok(format!(
        "etcd {version} loads the snapshot. Keys: {}, revision: {}. Values that a client has encrypted, such as \
         Kubernetes secrets, were not decrypted.",
        grouped(keys),
        grouped(revision)
    ))
}

fn metric(metrics: &str, name: &str) -> Option<u64> {
    let mut lines = metrics.lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    // Large numbers have an exponent. A whole number is printed without one.
    value.parse::<f64>().ok()?.to_string().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::metric;

    #[test]
    fn reads_numbers_with_an_exponent() {
        let metrics = "# HELP keys Keys.\nkeys_total 3\nkeys 1.000000053e+09\n";
        assert_eq!(metric(metrics, "keys"), Some(1_000_000_053));
        assert_eq!(metric(metrics, "revision"), None);
    }
}
