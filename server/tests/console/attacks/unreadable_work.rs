//! The advice for an unreadable maintenance, an unreadable pause of policies, and data of a newer version.

use quorate_model::{AccessRole, PolicyMode};
use quorate_test_base::{stored::Part, wait};
use quorate_test_console::console::Running;
use tokio::process::Command;

use crate::{
    ctl::{Ctl, printed_command},
    plans::with_admin,
    policies::with_policy,
    program::{ADMIN, Site},
};

fn ctl_at(address: &str, token: &str) -> Ctl {
    let mut ctl = Ctl::at(address);
    token.clone_into(&mut ctl.token);
    ctl
}

async fn run(site: &Site, arguments: &str, code: i32) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(arguments.split(' '))
        .current_dir(site.configuration().parent().unwrap())
        .arg("--config")
        .arg(site.configuration())
        .kill_on_drop(true);
    let output = command.output().await.unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn newer_data_is_refused_until_backup_is_restored() {
    let newer_document = r#"UPDATE tokens SET grants = '{"version":99,"data":[]}'"#;
    let newer_schema = "UPDATE applied_migrations SET number = 99 WHERE number = 1";
    for (part, statement) in [
        (Part::Store, newer_document),
        (Part::Store, newer_schema),
        (Part::AuditLog, newer_schema),
    ] {
        let site = Site::new("");
        site.account(ADMIN, AccessRole::Admin).await;
        run(&site, "backup --out backup.tar.gz", 0).await;
        part.execute(&site.data(), statement).await;
        for subcommand in ["serve", "check"] {
            let printed = run(&site, subcommand, 1).await;
            assert!(printed.contains("version 99"), "{printed}");
            assert!(printed.contains("restore the backup"), "{printed}");
            assert!(!printed.contains("Check the disk"), "{printed}");
        }
        run(&site, "restore backup.tar.gz", 0).await;
        run(&site, "audit acknowledge --reason downgrade", 0).await;
        site.start("").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_maintenance_blocks_until_printed_command() {
    let site = Site::new("");
    let token = site.account(ADMIN, AccessRole::Admin).await;
    let row = "INSERT INTO maintenance VALUES ('m', 'sim', 1, '{', '{')";
    Part::Store.execute(&site.data(), row).await;
    let before_start = run(&site, "check", 1).await;

    let program = site.start("").await;
    let ctl = ctl_at(&program.address, &token);
    let commands = ctl.advised_commands("work-unreadable").await;
    for printed in [before_start, run(&site, "check", 1).await] {
        assert_eq!(commands, [printed_command(&printed, "unblock")]);
    }
    let shown = ctl.expect(0, &format!("{} --dry-run", commands[0])).await;
    assert!(shown.contains("maintenance m"), "{shown}");
    let stop = "maintenance start sim n3 --reason x";
    ctl.expect(3, stop).await;
    ctl.expect(0, &commands[0]).await;
    ctl.expect(0, stop).await;
    run(&site, "check", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_pause_lasts_until_printed_command() {
    for target in ["sim", "--all"] {
        let automatic = || with_policy(PolicyMode::Automatic);
        let (console, ctl) = with_admin(Running::with(automatic()).await).await;
        ctl.expect(0, &format!("policy pause {target}")).await;
        let stopped = console.stopped().await;
        Part::Store
            .execute(
                &stopped.data.path().join("data"),
                "UPDATE policies SET state = '{'",
            )
            .await;
        let console = Running::on(stopped, automatic()).await;
        let console = Running::on(console.stopped().await, automatic()).await;
        let ctl = ctl_at(&console.address, &ctl.token);
        let commands = ctl.advised_commands("policy-waits").await;
        assert_eq!(ctl.json("policy show sim").await["state"], "paused");
        ctl.expect(0, &commands[0]).await;
        assert_eq!(ctl.issue("policy-waits").await, None);
        console.cluster.kill("n3");
        let repairs = async || !console.cluster.sent().is_empty();
        wait::until("the policy repairs", wait::DEFAULT, repairs).await;
    }
}
