//! A control plane, and the shell of a user who follows docs/reference/helm-chart.md.

use std::{
    fs,
    os::unix::fs::symlink,
    path::PathBuf,
    process::{Command, Stdio},
};

use quorate_test_base::{process::Process, tools, wait};
use quorate_test_support::kubeadm::ControlPlane;
use serde_json::Value;
use tempfile::TempDir;

pub const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");
const PAGE: &str = include_str!("../../../../docs/reference/helm-chart.md");
/// `kubectl -n NAMESPACE exec POD -- quorate …` and the hook of an upgrade need a kubelet.
const EXEC: &str = r#"kubectl() {
    if [ "$3" = exec ]; then quorate "${@:7}" --config "pods/$4/etc/quorate/quorate.toml"; else command kubectl "$@"; fi
}
helm() {
    if [ "$3" = upgrade ]; then command helm "$@" --no-hooks; else command helm "$@"; fi
}"#;

/// The code blocks of the page in this language.
fn blocks(language: &str) -> Vec<&'static str> {
    let all = PAGE.split("```").skip(1).step_by(2);
    all.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'))
        .collect()
}

/// The first block of commands on the page that contains `text`.
pub fn commands_with(text: &str) -> &'static str {
    let block = blocks("sh").into_iter().find(|block| block.contains(text));
    block.unwrap_or_else(|| panic!("the page has no {text:?}"))
}

/// Its folder has the chart and the values files of the page.
pub struct Shell(TempDir);

impl Shell {
    pub fn open() -> Self {
        let shell = Self(tempfile::tempdir().unwrap());
        symlink(tools::root().join("packaging"), shell.path("packaging")).unwrap();
        fs::create_dir(shell.path("bin")).unwrap();
        symlink(QUORATE, shell.path("bin/quorate")).unwrap();
        symlink(tools::path("helm"), shell.path("bin/helm")).unwrap();
        symlink(tools::path("kubectl"), shell.path("bin/kubectl")).unwrap();
        for rest in PAGE.split("\ncat > ").skip(1) {
            let (name, rest) = rest.split_once(" <<'EOF'\n").unwrap();
            shell.write(name, rest.split_once("EOF\n").unwrap().0);
        }
        shell.write("values.yaml", include_str!("values.yaml"));
        shell.write(
            "webhook.yaml",
            "evictionWebhook: {enabled: true, namespaces: [openbao]}",
        );
        shell.write("everything.yaml", include_str!("everything.yaml"));
        shell
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    /// The output of the script, or its errors if it fails.
    pub fn try_run(&self, script: &str) -> Result<String, String> {
        let output = Command::new("bash")
            .args(["-e", "-o", "pipefail", "-c"])
            .arg(format!("{EXEC}\n{script}"))
            .current_dir(self.0.path())
            .env_clear()
            .env("HOME", self.0.path())
            .env("KUBECONFIG", self.path("kubeconfig"))
            .env(
                "PATH",
                format!("{}:/usr/bin:/bin", self.path("bin").display()),
            )
            .stdin(Stdio::null())
            .output()
            .unwrap();
        if output.status.success() {
            Ok(String::from_utf8(output.stdout).unwrap())
        } else {
            Err(String::from_utf8(output.stderr).unwrap())
        }
    }

    pub fn run(&self, script: &str) -> String {
        let result = self.try_run(script);
        result.unwrap_or_else(|errors| panic!("{script}\n{errors}"))
    }

    pub fn follow(&self, text: &str) -> String {
        self.run(commands_with(text))
    }

    /// Waits until the object, such as `pod/quorate-0`, exists and meets the condition.
    pub async fn wait_for(&self, object: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let get = format!("kubectl get {object} --output json");
        wait::for_some(object, 60, async || {
            let found: Value = serde_json::from_str(&self.try_run(&get).ok()?).unwrap();
            holds(&found).then_some(found)
        })
        .await
    }

    pub async fn get(&self, object: &str) -> Value {
        self.wait_for(object, |_| true).await
    }
}

/// Its namespace enforces the Pod Security Standard "restricted", so each pod that exists meets it.
pub struct Kubernetes {
    pub shell: Shell,
    _controllers: Process,
    plane: ControlPlane,
}

impl Kubernetes {
    pub async fn start() -> Self {
        let mut plane = ControlPlane::start().await;
        plane.start_api_server(0);
        plane.wait_for_api_server().await;
        let shell = Shell::open();
        let kubeconfig = plane.kubeconfig();
        fs::copy(&kubeconfig, shell.path("kubeconfig")).unwrap();
        let program = tools::path("kube-apiserver").with_file_name("kube-controller-manager");
        let mut controllers = Process::new(&program, shell.path("controllers.log"));
        controllers.start(&[
            format!("--kubeconfig={kubeconfig}"),
            "--controllers=statefulset,job,endpointslice,disruption".to_owned(),
            "--leader-elect=false".to_owned(),
            "--secure-port=0".to_owned(),
        ]);
        shell.run(
            "kubectl create namespace openbao
             kubectl label namespace openbao pod-security.kubernetes.io/enforce=restricted
             kubectl config set-context --current --namespace openbao
             kubectl create secret generic openbao --from-literal=token=unused",
        );
        Self {
            shell,
            _controllers: controllers,
            plane,
        }
    }

    /// Creates the Secret `quorate-tls`, as cert-manager would.
    pub fn issue_certificate(&self) {
        let (certificate, key) = self.plane.issue("quorate", &["127.0.0.1"]);
        let authority = self.plane.path("ca.crt");
        self.shell.run(&format!(
            "kubectl create secret generic quorate-tls --from-file=tls.crt={certificate} \
             --from-file=tls.key={key} --from-file=ca.crt={authority}"
        ));
    }
}
