//! `cargo xtask bench restart`: a rolling restart by Quorate, next to a script that waits only for the
//! backend's own health check.

use std::time::Instant;

use quorate_test_base::tools;
use quorate_test_support::{etcd::Version, openbao::Shape};

use super::{
    machines::{Etcd, Machines, Openbao},
    site::{Restart, Site},
};

/// Returns a row of the table. `health` is the path that responds with 200 when a member is ready.
async fn measure(machines: impl Machines, health: &str) -> String {
    let voters = machines.setup().machines.into_iter().take(3);
    let mut site = Site::start(machines).await;
    // Quorate comes first, because the script causes notifications.
    let start = Instant::now();
    site.restart(Restart::Exec, None).await;
    let quorate = start.elapsed().as_secs_f64();

    let restart = site.hooks.restart_command();
    let lines = voters.map(|voter| {
        let name = voter.name;
        let origin = voter.origin;
        format!(
            "MEMBER_NAME={name}\n{restart} || exit\n\
             until curl -s --fail --noproxy '*' '{origin}{health}'; do sleep 0.1; done\n"
        )
    });
    let lines: Vec<String> = lines.collect();
    let start = Instant::now();
    site.hooks.run(&lines.concat()).await;
    let script = start.elapsed().as_secs_f64();
    let backend = site.backend;
    let added = (quorate - script) / 3.0;
    format!("| {backend} | {quorate:.1} s | {script:.1} s | {added:.1} s |")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_rolling_restart_next_to_a_script() {
    let etcd = measure(Etcd::new(Version::V3_6).await, "/health").await;
    // Without it, a person must confirm a restart between two polls: see docs/explanations/maintenance.md.
    let options = "telemetry {\n  prometheus_retention_time = \"1m\"\n}\n".to_owned();
    let shape = Shape {
        options,
        default_timing: true,
        ..Shape::default()
    };
    let machines = Openbao::with_shape("bao", tools::path("bao"), shape).await;
    let openbao = measure(machines, "/v1/sys/health?standbyok=true").await;
    eprintln!(
        "\n| rolling restart of three members | Quorate | script | added for each member |\n\
         | --- | --- | --- | --- |\n{etcd}\n{openbao}"
    );
}
