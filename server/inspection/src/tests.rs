//! The real scripts on real files. Only `systemctl` and the program are stand-ins.
#![allow(clippy::unwrap_used)]

mod etcd;
mod kubernetes;
mod openbao;
mod tasks;
mod units;

use std::{
    cell::RefCell,
    fs,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    process::Command,
};

use futures::FutureExt as _;

use super::*;

const SECRET: &str = "hunter2";

/// In all its texts, `ROOT` stands for its folder.
struct Machine {
    folder: tempfile::TempDir,
    kind: Kind,
    outputs: RefCell<Vec<String>>,
}

impl Machine {
    /// `properties` are lines of `systemctl show`, and win over the defaults.
    fn new(kind: Kind, command: &str, properties: &str) -> Self {
        let machine = Self {
            folder: tempfile::tempdir().unwrap(),
            kind,
            outputs: RefCell::default(),
        };
        let program = command.split(' ').next().unwrap();
        let user = fs::metadata(machine.folder.path()).unwrap().uid();
        let machine = machine.with("properties", &format!(
            "{properties}\nExecStart={{ path=ROOT/{program} ; argv[]=ROOT/{command} ; ignore_errors=no ; start_time=[n/a] ; pid=0 }}\n\
             Id=db.service\nLoadState=loaded\nUnitFileState=enabled\nDynamicUser=no\nRootDirectory=\nMainPID=0\nUser={user}\n\
             FragmentPath=/lib/systemd/system/db.service\nWorkingDirectory=!ROOT\n"
        ));
        symlink("/bin/true", machine.path(program)).unwrap();
        machine
            .with("bin/hostname", "#!/bin/sh\necho 10.0.0.1")
            .with(
                "bin/systemctl",
                r#"#!/bin/sh
case "$1 $3" in
list-unit-files*) echo 'other.service enabled enabled' ;;
'show Id,ExecStart') cat ROOT/units ;;
'show '*) grep -E "^($(echo "$3" | tr , '|'))=" ROOT/properties ;;
esac"#,
            )
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.root())
    }

    fn root(&self) -> String {
        self.folder
            .path()
            .canonicalize()
            .unwrap()
            .display()
            .to_string()
    }

    fn with(self, name: &str, content: &str) -> Self {
        let path = self.folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        // It may be the link to the program.
        let _missing = fs::remove_file(&path);
        fs::write(&path, content.replace("ROOT", &self.root())).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
        self
    }

    fn inspect(&self) -> Result<Installation, String> {
        let run = |script: String| async move {
            let search = format!("{}:/usr/bin:/bin", self.path("bin"));
            let output = Command::new("sh")
                .args(["-c", &script])
                .env("PATH", search)
                .output()
                .unwrap();
            assert!(
                output.status.success(),
                "{}",
                String::from_utf8_lossy(&output.stderr)
            );
            let stdout = String::from_utf8(output.stdout).unwrap();
            self.outputs.borrow_mut().push(stdout.clone());
            Ok::<_, InspectionRefusal>(format!("Welcome!{stdout}"))
        };
        let deployment = quorate_model::Deployment::Systemd {
            unit: "db".to_owned(),
        };
        let result = inspect(self.kind, &deployment, "h1.example", run)
            .now_or_never()
            .unwrap();
        let text = serde_json::to_string(&result.map_err(|refusal| refusal.0)).unwrap();
        assert!(!text.contains(SECRET) && !text.contains("\\u"), "{text}");
        serde_json::from_str(&text.replace(&self.root(), "ROOT")).unwrap()
    }

    #[track_caller]
    fn assert_refused(&self, words: &str) {
        let refusal = self.inspect().unwrap_err();
        assert!(refusal.contains(words), "{words}: {refusal}");
    }
}
