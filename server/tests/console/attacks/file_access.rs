//! Another user of the machine plants links, or reads what root has created.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::Path,
    process::Command,
};

use quorate_model::AccessRole;
use quorate_object_storage::StorageSettings;
use quorate_test_base::wait;
use quorate_test_console::console::client;
use url::Url;

use crate::program::{ADMIN, Site};

const SECRET: &str = "the content of another file";

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

#[tokio::test]
async fn storage_follows_no_links() {
    const OBJECT: &str = "snapshots/blue/1.json";
    for link in ["snapshots", "snapshots/blue", OBJECT] {
        let folder = tempfile::tempdir().unwrap();
        let [inside, outside, upload] =
            ["in", "out", "upload"].map(|name| folder.path().join(name));
        fs::create_dir_all(outside.join("snapshots/blue")).unwrap();
        fs::write(outside.join(OBJECT), SECRET).unwrap();
        fs::write(&upload, "new").unwrap();
        fs::create_dir_all(inside.join(link).parent().unwrap()).unwrap();
        let plant = || {
            let _missing = fs::remove_file(inside.join(link));
            symlink(outside.join(link), inside.join(link)).unwrap();
        };
        let settings = StorageSettings {
            name: "local".to_owned(),
            url: Url::from_directory_path(&inside).unwrap(),
            selector: quorate_model::ClusterSelector::all(),
            endpoint: None,
            region: None,
            access_key_file: None,
            secret_key_file: None,
            ca_file: None,
        };
        let storage = settings.connect().unwrap();

        plant();
        let error = storage.digest(OBJECT, u64::MAX).await;
        let error = error.unwrap_err().to_string();
        assert!(error.contains("symbolic link"), "{link}: {error}");
        let listed = storage.snapshots(None).await.unwrap_or_default();
        assert!(listed.is_empty(), "{link}");
        // A link in place of the object is itself replaced or deleted.
        let uploaded = storage.upload(OBJECT, &upload).await;
        assert_eq!(uploaded.is_ok(), link == OBJECT, "{link}");
        plant();
        let deleted = storage.delete(OBJECT).await;
        assert_eq!(deleted.is_ok(), link == OBJECT, "{link}");
        assert_eq!(fs::read_to_string(outside.join(OBJECT)).unwrap(), SECRET);
        let files = fs::read_dir(outside.join("snapshots/blue")).unwrap();
        assert_eq!(files.count(), 1, "{link}");
    }
}

fn site_with_copy(copy: &Path) -> Site {
    Site::new(&format!(
        "[[audit.copies]]\nname = \"file\"\nto = \"file\"\npath = {copy:?}"
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_follows_own_links() {
    let folder = tempfile::tempdir().unwrap();
    let real = folder.path().join("real");
    fs::create_dir(&real).unwrap();
    symlink(&real, folder.path().join("linked")).unwrap();
    symlink("../target", real.join("copy")).unwrap();
    let site = site_with_copy(&folder.path().join("linked/copy"));
    let _program = site.start("").await;
    let target = folder.path().join("target");
    wait::until("the copy has a checkpoint", wait::DEFAULT, async || {
        fs::metadata(&target).is_ok_and(|found| found.len() > 0)
    })
    .await;
}

mod needs_root {
    use std::os::unix::fs::lchown;

    use super::*;

    const OWNER: u32 = 4242;

    fn give_away(path: &Path) {
        lchown(path, Some(OWNER), Some(OWNER)).expect("Only root can give files away.");
    }

    /// A site whose data directory belongs to another user.
    fn foreign_site() -> Site {
        let site = Site::new("");
        set_mode(site.data().parent().unwrap(), 0o755);
        fs::create_dir(site.data()).unwrap();
        give_away(&site.data());
        site
    }

    /// Runs each kind of command that opens the data directory. All must fail; returns their errors.
    fn errors_of_commands(site: &Site) -> Vec<String> {
        let data = site.data();
        let configuration = site.configuration();
        let data = data.to_str().unwrap();
        let configuration = configuration.to_str().unwrap();
        let commands: [&[&str]; 4] = [
            &["serve", "--config", configuration],
            &["token", "list", "--data", data],
            &["audit", "verify", data],
            &["audit", "read", configuration, "--people", data],
        ];
        let run = |arguments: &[&str]| {
            let mut command = Command::new("timeout");
            command.args(["20", env!("CARGO_BIN_EXE_quorate")]);
            let output = command.args(arguments).output().unwrap();
            assert_eq!(output.status.code(), Some(1), "{arguments:?}: {output:?}");
            String::from_utf8(output.stderr).unwrap()
        };
        commands.into_iter().map(run).collect()
    }

    #[test]
    fn root_writes_through_no_link_of_the_owner() {
        let site = foreign_site();
        let victim = site.configuration().with_file_name("victim");
        fs::write(&victim, SECRET).unwrap();
        set_mode(&victim, 0o644);
        for name in ["quorate.lock", "quorate.db", "quorate-audit.db", "address"] {
            symlink(&victim, site.data().join(name)).unwrap();
            give_away(&site.data().join(name));
        }
        errors_of_commands(&site);
        assert_eq!(fs::read_to_string(&victim).unwrap(), SECRET);
        assert_eq!(fs::metadata(&victim).unwrap().mode() & 0o777, 0o644);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn server_gives_up_root() {
        let site = foreign_site();
        let pid = site.configuration().with_file_name("pid");
        let _program = site.start(&format!("echo $$ > {pid:?}")).await;
        let pid = fs::read_to_string(pid).unwrap();
        let status = fs::read_to_string(format!("/proc/{}/status", pid.trim())).unwrap();
        let users = format!("Uid:\t{OWNER}\t{OWNER}\t{OWNER}\t{OWNER}\n");
        assert!(status.contains(&users), "{status}");
        for (path, _) in site.modes() {
            assert_eq!(fs::metadata(&path).unwrap().uid(), OWNER, "{path:?}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn server_gives_up_group_root() {
        let site = foreign_site();
        lchown(site.data(), None, Some(0)).unwrap();
        let pid = site.configuration().with_file_name("pid");
        let _program = site.start(&format!("echo $$ > {pid:?}")).await;
        let pid = fs::read_to_string(pid).unwrap();
        let status = fs::read_to_string(format!("/proc/{}/status", pid.trim())).unwrap();
        for key in ["Gid:", "Groups:"] {
            let line = status.lines().find(|line| line.starts_with(key)).unwrap();
            assert!(line.split_whitespace().all(|id| id != "0"), "{line}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn copy_follows_no_link_of_another_user() {
        for (link, is_hard) in [("logs/copy", false), ("logs", false), ("logs/copy", true)] {
            let folder = tempfile::tempdir().unwrap();
            let [foreign, of_root] = ["foreign", "root"].map(|name| folder.path().join(name));
            let victim = of_root.join("logs/copy");
            let planted = foreign.join(link);
            for file in [&victim, &planted] {
                fs::create_dir_all(file.parent().unwrap()).unwrap();
            }
            fs::write(&victim, SECRET).unwrap();
            give_away(planted.parent().unwrap());
            if is_hard {
                fs::hard_link(&victim, &planted).unwrap();
            } else {
                symlink(of_root.join(link), &planted).unwrap();
                give_away(&planted);
            }
            let site = site_with_copy(&foreign.join("logs/copy"));
            let token = site.account(ADMIN, AccessRole::Admin).await;
            let program = site.start("").await;
            let reason = if is_hard {
                "hard link"
            } else {
                "symbolic link"
            };
            wait::until("the link is reported", wait::DEFAULT, async || {
                let request = client().get(format!("{}/api/v1/issues", program.address));
                let response = request.bearer_auth(&token).send().await.unwrap();
                let issues = response.text().await.unwrap();
                issues.contains(reason) || site.log().contains(reason)
            })
            .await;
            assert_eq!(fs::read_to_string(&victim).unwrap(), SECRET);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn root_makes_open_directory_private() {
        for mode in [0o777, 0o2775] {
            let site = Site::new("");
            fs::create_dir(site.data()).unwrap();
            lchown(site.data(), None, Some(OWNER)).unwrap();
            set_mode(&site.data(), mode);
            let _program = site.start("").await;
            assert_eq!(fs::metadata(site.data()).unwrap().mode() & 0o777, 0o700);
        }
    }

    #[test]
    fn root_refuses_directory_that_another_user_can_redirect() {
        let attacks: [fn(&Path, &Path); 6] = [
            |data, _| {
                fs::create_dir(data).unwrap();
                set_mode(data, 0o1777);
            },
            |data, _| {
                fs::create_dir(data).unwrap();
                set_mode(data.parent().unwrap(), 0o777);
            },
            |data, of_root| {
                let snapshots = data.join("snapshots");
                fs::create_dir_all(&snapshots).unwrap();
                set_mode(&snapshots, 0o777);
                symlink(of_root, snapshots.join("sim")).unwrap();
                give_away(&snapshots.join("sim"));
            },
            |data, of_root| {
                symlink(of_root, data).unwrap();
                give_away(data);
            },
            |data, _| {
                fs::create_dir(data).unwrap();
                give_away(data.parent().unwrap());
            },
            |data, of_root| {
                fs::create_dir(data).unwrap();
                symlink(of_root.join("new"), data.join("address")).unwrap();
                give_away(&data.join("address"));
            },
        ];
        for attack in attacks {
            let site = Site::new("");
            let of_root = tempfile::tempdir().unwrap();
            attack(&site.data(), of_root.path());
            for error in errors_of_commands(&site) {
                assert!(error.contains("root does not use"), "{error}");
            }
            assert_eq!(fs::read_dir(of_root.path()).unwrap().count(), 0);
        }
    }
}
