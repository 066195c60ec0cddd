//! `quorate ctl reboot` on a simulated cluster, with a stand-in for `ssh` that runs nothing. n1 leads.

use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

use quorate_domain::text::hosts::filled_command;
use quorate_model::{AccessRole, Deployment, StatefulSet};
use quorate_simulated::{DriverHooks, SimulatedCluster};
use quorate_test_base::wait;
use quorate_test_console::console::Running;
use tokio::{io::AsyncWriteExt as _, process::Child};

use crate::ctl::{Ctl, exits_with, printed_command};

/// The files next to it are the state of the hosts.
const SSH: &str = r#"
[ "$1" != -G ] || exit 0
cd "$(dirname "$0")" || exit
while [ "$1" != -- ]; do shift; done
host=$2
echo "$host" >>reached
[ ! -e "$host.off" ] || exit 255
printf 'quorate-connected\nquorate-started\n'
case $3 in
*reboot_once*) echo "reboot $host" >>log; touch "$host.off" ;;
*run_command_once*)
  echo "before $host" >>log
  while [ -e hold ]; do sleep 0.1; done
  case $3 in *broken-patch*) echo 'no such package'; exit 1 ;; esac ;;
*boot_id*) [ -e "$host.id" ] || cat /proc/sys/kernel/random/uuid >"$host.id"; cat "$host.id" ;;
*is-enabled*) cat "$host.server" || true ;;
esac
"#;

struct Hosts {
    console: Running,
    ctl: Ctl,
    folder: tempfile::TempDir,
}

impl Hosts {
    async fn start() -> Self {
        let console = Running::start().await;
        let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("ssh"), SSH).unwrap();
        Self {
            console,
            ctl,
            folder,
        }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = fs::read_to_string(self.file(name)).unwrap_or_default();
        text.replace("10.0.0.", "")
            .lines()
            .map(str::to_owned)
            .collect()
    }

    fn variables(&self) -> String {
        format!("QUORATE_SSH='sh {}'", self.file("ssh").display())
    }

    fn reboot(&self, arguments: &str) -> Child {
        self.ctl.spawn_with(
            &self.variables(),
            &format!("reboot {arguments} --reason x --yes"),
        )
    }

    async fn until_exists(&self, name: &str) {
        wait::until(name, wait::DEFAULT, async || self.file(name).exists()).await;
    }

    /// Waits until the host has shut down, and boots it.
    async fn boot(&self, number: u8) {
        self.until_exists(&format!("10.0.0.{number}.off")).await;
        self.console.cluster.restart(&format!("n{number}"));
        for ending in ["id", "off"] {
            fs::remove_file(self.file(&format!("10.0.0.{number}.{ending}"))).unwrap();
        }
    }

    async fn audit(&self) -> String {
        let admin = Ctl::new(&self.console, AccessRole::Admin).await;
        admin.expect(0, "audit").await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_command_reboots_each_host_once() {
    let hosts = Hosts::start().await;
    let arguments = "10.0.0.1 10.0.0.2 10.0.0.3 --before patch";
    let mut killed = hosts.reboot(arguments);
    hosts.boot(2).await;
    hosts.until_exists("10.0.0.3.off").await;
    killed.kill().await.unwrap();

    let repeated = hosts.reboot(arguments);
    hosts.boot(3).await;
    hosts.boot(1).await;
    exits_with(0, repeated).await;
    assert_eq!(
        hosts.lines("log"),
        [
            "before 2", "reboot 2", "before 3", "reboot 3", "before 1", "reboot 1"
        ]
    );
    assert!(!hosts.lines("reached").contains(&"4".to_owned()));
    assert!(hosts.ctl.open_maintenance().await.is_empty());
    let audit = hosts.audit().await;
    assert_eq!(audit.matches("has rebooted").count(), 3, "{audit}");

    let next = exits_with(0, hosts.reboot(&format!("{arguments} --dry-run"))).await;
    assert!(next.contains("  3. 10.0.0."), "{next}");
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_patch_stays_reserved_until_corrected() {
    let hosts = Hosts::start().await;
    let printed = exits_with(1, hosts.reboot("10.0.0.2 10.0.0.3 --before broken-patch")).await;
    assert!(printed.contains("10.0.0.2 | no such package"), "{printed}");
    hosts
        .ctl
        .expect(3, "maintenance start sim n3 --dry-run")
        .await;
    let audit = hosts.audit().await;
    assert!(
        audit.contains("maintenance_work_failed") && !audit.contains("no such package"),
        "{audit}"
    );

    let corrected = hosts.reboot("10.0.0.2 --before patch");
    hosts.boot(2).await;
    exits_with(0, corrected).await;
    assert_eq!(hosts.lines("log"), ["before 2", "before 2", "reboot 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn voter_lost_during_the_patch_prevents_the_reboot() {
    let hosts = Hosts::start().await;
    fs::write(hosts.file("hold"), "").unwrap();
    let reboot = hosts.reboot("10.0.0.2 --before patch --timeout 8s");
    hosts.until_exists("log").await;
    hosts.console.cluster.kill("n3");
    fs::remove_file(hosts.file("hold")).unwrap();
    let printed = exits_with(3, reboot).await;
    assert_eq!(hosts.lines("log"), ["before 2"]);
    let give_up = printed_command(&printed, "maintenance end");
    hosts.ctl.expect(0, &format!("{give_up} --wait")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn last_host_is_checked_before_the_first_stops() {
    let hosts = Hosts::start().await;
    let own = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    let other = "a".repeat(32);
    fs::write(hosts.file("10.0.0.2.id"), &other).unwrap();
    for (file, content, code, cause) in [
        ("10.0.0.3.off", "", 1, "cannot connect"),
        ("10.0.0.3.id", own.as_str(), 3, "is this machine"),
        ("10.0.0.3.id", other.as_str(), 3, "are one machine"),
        (
            "10.0.0.3.server",
            "disabled",
            3,
            "sudo systemctl enable quorate",
        ),
    ] {
        fs::write(hosts.file(file), content).unwrap();
        let printed = exits_with(code, hosts.reboot("10.0.0.2 10.0.0.3 --before patch")).await;
        assert!(printed.contains(cause), "{printed}");
        fs::remove_file(hosts.file(file)).unwrap();
    }
    for (code, arguments) in [
        (2, ""),
        (2, "10.0.0.2 --all"),
        (1, "10.0.0.9"),
        (1, "--cluster typo"),
    ] {
        exits_with(code, hosts.reboot(arguments)).await;
    }
    assert!(hosts.lines("log").is_empty());
    assert!(hosts.ctl.open_maintenance().await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn host_that_only_the_server_names_needs_a_person() {
    let hosts = Hosts::start().await;
    for selection in ["--all", "--cluster sim"] {
        let printed = exits_with(2, hosts.reboot(selection)).await;
        assert!(printed.contains("--yes does not cover"), "{printed}");
    }
    assert!(hosts.lines("log").is_empty());

    let mut asking = hosts
        .ctl
        .spawn_in_terminal_with(&hosts.variables(), "reboot --all --reason x");
    let mut keyboard = asking.stdin.take().unwrap();
    keyboard.write_all(b"y\n").await.unwrap();
    hosts.until_exists("10.0.0.2.off").await;
    // Ctrl-C
    keyboard.write_all(b"\x03").await.unwrap();
    assert!(exits_with(1, asking).await.contains("repeat this command"));
    assert_eq!(hosts.ctl.open_maintenance().await[0]["state"], "active");
}

/// The command that the page of this host shows.
async fn command_of_page(console: &Running, host: &str) -> String {
    let operator = console.control.access.command_line_operator();
    console.control.monitor.refresh(&operator, None).await;
    let row = console.control.maintenance.host(&operator, host).unwrap();
    filled_command(&row.reboot.unwrap(), "", "new kernel")
}

#[tokio::test(flavor = "multi_thread")]
async fn command_of_the_page_reboots_the_host() {
    let hosts = Hosts::start().await;
    let command = command_of_page(&hosts.console, "10.0.0.2").await;
    let running = hosts
        .ctl
        .spawn_with(&hosts.variables(), &format!("{command} --yes"));
    hosts.boot(2).await;
    exits_with(0, running).await;
    assert_eq!(hosts.lines("log"), ["reboot 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn command_of_the_page_restarts_a_pod() {
    let cluster = SimulatedCluster::healthy(3, 0);
    let console = Running::with(|settings| {
        let setup = &mut settings.clusters[0];
        setup.registration.hosts.deployment = Deployment::StatefulSet(StatefulSet {
            namespace: "keys".to_owned(),
            name: "bao".to_owned(),
        });
        setup.driver = cluster.driver_with(DriverHooks {
            after_poll: Box::new(|_, poll| {
                for member in poll.membership.iter_mut().flat_map(|all| &mut all.members) {
                    member.name = member.name.replace('n', "bao-");
                }
            }),
            ..DriverHooks::default()
        });
    })
    .await;
    let folder = tempfile::tempdir().unwrap();
    let kubectl = folder.path().join("kubectl");
    fs::write(&kubectl, "#!/bin/sh\nprintf %s \"$*\" >\"$0.log\"\n").unwrap();
    fs::set_permissions(&kubectl, fs::Permissions::from_mode(0o700)).unwrap();
    let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
    let path = format!("PATH=\"{}:$PATH\"", folder.path().display());
    let running = ctl.spawn_with(&path, &command_of_page(&console, "bao-2").await);
    let log = kubectl.with_extension("log");
    wait::until("kubectl runs", wait::DEFAULT, async || log.exists()).await;
    cluster.restart("n2");
    exits_with(0, running).await;
    assert_eq!(fs::read_to_string(log).unwrap(), "-n keys delete pod bao-2");
}
