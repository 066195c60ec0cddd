//! Starts the program with the arguments, variables and files of a pod. Only the paths and the port differ.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_test_base::{ports, process::Process, wait};
use quorate_test_support::http_client;
use serde_json::Value;

use super::cluster::{QUORATE, Shell};

pub fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn named<'a>(items: &'a Value, name: &Value) -> &'a Value {
    list(items)
        .iter()
        .find(|item| item["name"] == *name)
        .unwrap()
}

pub struct Pod {
    pub name: String,
    pub port: u16,
    pub process: Process,
    container: Value,
}

impl Pod {
    /// `service_port` is that of the pod which the Service `quorate` leads to.
    pub async fn start(shell: &Shell, pod: &Value, service_port: Option<u16>) -> Self {
        let name = text(&pod["metadata"]["name"]).to_owned();
        let root = shell.path(&format!("pods/{name}"));
        let container = pod["spec"]["containers"][0].clone();
        for mount in list(&container["volumeMounts"]) {
            let volume = named(&pod["spec"]["volumes"], &mount["name"]);
            let files = files_of(shell, volume, &root).await;
            let target = root.join(text(&mount["mountPath"]).trim_start_matches('/'));
            match mount["subPath"].as_str() {
                Some(path) => {
                    let (_, content) = files.iter().find(|file| file.0 == Path::new(path)).unwrap();
                    fs::write(target, content).unwrap();
                }
                None => project(&target, &files),
            }
        }
        let port = ports::reserve();
        let listener = format!(":{}", container["ports"][0]["containerPort"]);
        let service = format!("127.0.0.1:{}", service_port.unwrap_or_default());
        let mut variables = Vec::new();
        for variable in list(&container["env"]) {
            let source = &variable["valueFrom"]["secretKeyRef"];
            let field = variable["valueFrom"]["fieldRef"]["fieldPath"].as_str();
            let field =
                field.map(|path| text(&pod["metadata"][path.trim_start_matches("metadata.")]));
            let value = match variable["value"].as_str().or(field) {
                Some(value) => relocate(value, &root)
                    .replace("quorate.openbao.svc:7878", &service)
                    .replace(&listener, &format!(":{port}")),
                None => {
                    let secret = shell
                        .get(&format!("secret/{}", text(&source["name"])))
                        .await;
                    decode(&secret["data"][text(&source["key"])])
                }
            };
            variables.push((text(&variable["name"]).to_owned(), value));
        }
        let arguments = list(&container["args"]).iter();
        let arguments: Vec<String> = arguments
            .map(|argument| relocate(text(argument), &root))
            .collect();
        let mut process = Process::new(Path::new(QUORATE), root.join("log"));
        process.start_with(|command| command.args(arguments).envs(variables));
        Self {
            name,
            port,
            process,
            container,
        }
    }

    /// A request like that of the probe, to another path. `None` without a response.
    pub async fn get(&self, probe: &str, path: &str) -> Option<reqwest::Response> {
        let probe = &self.container[probe];
        assert!(named(&self.container["ports"], &probe["httpGet"]["port"]).is_object());
        let scheme = text(&probe["httpGet"]["scheme"]).to_lowercase();
        let timeout = Duration::from_secs(probe["timeoutSeconds"].as_u64().unwrap());
        let http = http_client().tls_danger_accept_invalid_certs(true);
        let http = http.timeout(timeout).build().unwrap();
        let url = format!("{scheme}://127.0.0.1:{}{path}", self.port);
        http.get(url).send().await.ok()
    }

    pub async fn passes(&self, probe: &str) -> bool {
        let path = text(&self.container[probe]["httpGet"]["path"]);
        let response = self.get(probe, path).await;
        response.is_some_and(|response| response.status() == 200)
    }

    pub async fn wait_for(&self, probe: &str) {
        let read = || async move { (self.passes(probe).await, self.process.log()) };
        wait::for_value(probe, 60, read, |(has_passed, _)| *has_passed).await;
    }
}

/// Moves the paths of mounts in `text` below `root`.
fn relocate(text: &str, root: &Path) -> String {
    let folders = [
        "/etc/quorate",
        "/var/lib/quorate",
        "/run/quorate",
        "/run/secrets",
    ];
    folders.iter().fold(text.to_owned(), |text, folder| {
        text.replace(*folder, &format!("{}{folder}", root.display()))
    })
}

fn decode(value: &Value) -> String {
    String::from_utf8(STANDARD.decode(text(value)).unwrap()).unwrap()
}

/// The paths and contents of the files in a volume; none unless it is a `ConfigMap` or a Secret.
async fn files_of(shell: &Shell, volume: &Value, root: &Path) -> Vec<(PathBuf, String)> {
    let (source, object) = match (volume.get("configMap"), volume.get("secret")) {
        (Some(source), _) => (source, format!("configmap/{}", text(&source["name"]))),
        (_, Some(source)) => (source, format!("secret/{}", text(&source["secretName"]))),
        _ => return Vec::new(),
    };
    let object = shell.get(&object).await;
    let content = |key: &str| {
        if object["kind"] == "Secret" {
            decode(&object["data"][key])
        } else {
            relocate(text(&object["data"][key]), root)
        }
    };
    let Some(items) = source["items"].as_array() else {
        let keys = object["data"].as_object().unwrap().keys();
        return keys.map(|key| (PathBuf::from(key), content(key))).collect();
    };
    let file = |item: &Value| {
        (
            PathBuf::from(text(&item["path"])),
            content(text(&item["key"])),
        )
    };
    items.iter().map(file).collect()
}

/// Writes the files as the kubelet does: into a hidden folder, with links to it.
fn project(target: &Path, files: &[(PathBuf, String)]) {
    fs::create_dir_all(target).unwrap();
    for (path, content) in files {
        let file = target.join("..data").join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, content).unwrap();
        let first = path.iter().next().unwrap();
        if !target.join(first).exists() {
            symlink(Path::new("..data").join(first), target.join(first)).unwrap();
        }
    }
}
