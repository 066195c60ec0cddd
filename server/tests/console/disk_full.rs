//! The disk with the data directory is full. Uses a small separate file system, which only root can mount.

use std::{
    io::Write as _,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_model::{AccessRole, IssueCode, PolicyMode, Source};
use quorate_test_base::wait;
use quorate_test_console::console::{Running, cookie};

use crate::{
    audit_log_replaced::change,
    plans::{until_state, with_admin},
    policies::with_policy,
};

/// A file system in memory, unmounted when dropped.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(at: &Path) -> Self {
        std::fs::create_dir(at).unwrap();
        let mut command = Command::new("mount");
        command.args(["-t", "tmpfs", "-o", "size=64m,mode=0700", "tmpfs"]);
        let output = command.arg(at).output().unwrap();
        assert!(output.status.success(), "Only root can mount: {output:?}");
        Self(at.to_owned())
    }

    /// Fills the disk as an endless file would. Each further call takes what has become free.
    fn fill(&self) -> PathBuf {
        let path = self.0.join("filling");
        let mut options = std::fs::OpenOptions::new();
        let mut file = options.create(true).append(true).open(&path).unwrap();
        for length in [1 << 20, 1 << 12, 1] {
            while file.write_all(&vec![1_u8; length]).is_ok() {}
        }
        path
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).output();
    }
}

async fn sign_in(console: &Running, name: &str) -> String {
    let actor = console.control.access.command_line_operator();
    let link = console
        .control
        .accounts
        .create_link(&actor, name, None)
        .await
        .unwrap();
    let entered = console.enter(link.reveal()).await;
    assert_eq!(entered.status(), 303);
    cookie(&entered)
}

mod needs_root {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn full_disk_allows_stopping_plans_and_policies() {
        let mount_point = tempfile::tempdir().unwrap();
        let disk = SmallDisk::mount(&mount_point.path().join("disk"));
        let data = disk.0.join("data");
        let console = Running::with(|settings| {
            settings.data_dir.clone_from(&data);
            with_policy(PolicyMode::Automatic)(settings);
        });
        let (console, ctl) = with_admin(console.await).await;
        ctl.expect(0, "replace sim n3 --with n5=10.0.0.5:7000 --reason x --yes")
            .await;
        let id = until_state(&ctl, "waiting").await;
        let reserve = std::fs::File::open(data.join("disk-reserve")).unwrap();
        disk.fill();
        drop(reserve);

        ctl.expect(0, "policy pause --all").await;
        ctl.expect(0, &format!("plan pause {id}")).await;
        for start in [
            "policy resume --all".to_owned(),
            format!("plan resume {id}"),
        ] {
            let refused = ctl.spawn(&start).wait_with_output().await.unwrap();
            assert!(
                String::from_utf8_lossy(&refused.stderr).contains("is full"),
                "{refused:?}"
            );
        }
        ctl.expect(0, &format!("plan cancel {id}")).await;
        until_state(&ctl, "cancelled").await;
        assert_eq!(ctl.json("policy show sim").await["state"], "paused");
        assert!(console.cluster.sent().is_empty());
        console.stop().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn emergency_access_survives_a_program_that_goes_on_writing() {
        let mount_point = tempfile::tempdir().unwrap();
        let disk = SmallDisk::mount(&mount_point.path().join("disk"));
        let data = disk.0.join("data");
        let console = Running::with(|settings| settings.data_dir.clone_from(&data)).await;
        console.account("admin", AccessRole::Admin).await;
        wait::until("both logs hold their space", wait::DEFAULT, async || {
            ["quorate.db-wal", "quorate-audit.db-wal"]
                .iter()
                .all(|name| {
                    let file = std::fs::metadata(data.join(name));
                    file.is_ok_and(|file| file.blocks() * 512 >= 8 * 1024 * 1024)
                })
        })
        .await;
        // The other program gets all of the released reserve.
        disk.fill();
        let _may_be_released = std::fs::remove_file(data.join("disk-reserve"));

        let actor = console.control.access.command_line_operator();
        let source = Source::default();
        for _ in 0..10 {
            disk.fill();
            let session = sign_in(&console, "admin").await;
            let page = console.get("/").header("cookie", &session).send().await;
            assert_eq!(page.unwrap().status(), 200);
        }
        disk.fill();
        let emergency = &console.control.sign_in;
        let link = emergency.break_glass_link(&actor, "disk full").await;
        let link = link.unwrap();
        let filling = disk.fill();
        let entered = emergency.by_break_glass(&link, &source).await;
        assert!(entered.is_ok(), "{entered:?}");
        std::fs::remove_file(filling).unwrap();
        console.stop().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn full_disk_allows_sign_in_and_blocks_changes() {
        let mount_point = tempfile::tempdir().unwrap();
        let disk = SmallDisk::mount(&mount_point.path().join("disk"));
        let data = disk.0.join("data");
        let console = Running::with(|settings| settings.data_dir.clone_from(&data)).await;
        let token = console.token(AccessRole::Admin).await;
        console.account("admin", AccessRole::Admin).await;
        assert_eq!(change(&console, &token).await.0, 202);
        // While the file is open, the filling cannot take the space of a reserve that is released early.
        let reserve = std::fs::File::open(data.join("disk-reserve")).unwrap();
        let filling = disk.fill();
        drop(reserve);

        let sent = console.cluster.sent().len();
        for _ in 0..50 {
            let session = sign_in(&console, "admin").await;
            let page = console.get("/").header("cookie", &session).send().await;
            assert_eq!(page.unwrap().status(), 200);
        }
        let actor = console.control.access.command_line_operator();
        let link = console
            .control
            .sign_in
            .break_glass_link(&actor, "disk full")
            .await;
        let link = link.unwrap();
        let source = Source::default();
        let entered = console.control.sign_in.by_break_glass(&link, &source).await;
        assert!(entered.is_ok(), "{entered:?}");
        let revoked = console
            .control
            .accounts
            .revoke_token(&actor, "admin-token")
            .await;
        revoked.unwrap();
        let other = console.control.accounts.create(&actor, "other", Vec::new());
        assert_eq!(other.await.unwrap_err().problem().code, "audit-unavailable");

        // An administrator frees space outside of Quorate. Until then no change starts.
        let session = sign_in(&console, "admin").await;
        let refused = crate::audit_coverage::fresh(&console, "/api/ui/submit", "full").await;
        let submit = || {
            let request = console.post("/api/ui/submit").header("cookie", &session);
            request.json(&refused).send()
        };
        let answer = submit().await.unwrap();
        assert_eq!(answer.status(), 503);
        let output = answer.text().await.unwrap();
        assert!(
            output.contains("disk with Quorate's data is full"),
            "{output}"
        );
        assert_eq!(console.cluster.sent().len(), sent);
        let issues = console.control.monitor.issues(&actor);
        let code = IssueCode::DiskFull;
        let found = issues.iter().find(|(_, issue)| issue.code == code);
        let hint = found.and_then(|(_, issue)| issue.hint.clone()).unwrap();
        assert!(hint.contains("Free 24 MB"), "{hint}");
        assert!(hint.contains("Do not restart Quorate"), "{hint}");

        std::fs::remove_file(filling).unwrap();
        wait::until("there is a reserve again", wait::DEFAULT, async || {
            let issues = console.control.monitor.issues(&actor);
            issues.iter().all(|(_, issue)| issue.code != code)
        })
        .await;
        let token = console.token(AccessRole::Admin).await;
        assert_eq!(change(&console, &token).await.0, 202);
        console.stop().await;
    }
}
