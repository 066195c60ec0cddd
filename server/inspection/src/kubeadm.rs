//! etcd as a static pod: its manifest has all settings.

use quorate_model::Installation;
use serde_json::Value;

use crate::{
    InspectionRefusal, Program, Result, USE_CUSTOM, add_data,
    container::{items, mount_of, named, text, words as command_of},
    etcd, refuse,
    report::{Report, script, shown},
    require_plain, version,
    words::{self, Invocation},
};

const MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";
/// Where a task puts the manifest of a member that stays off.
const KEPT_OFF: &str = "/etc/kubernetes/quorate-keep-off/etcd.yaml";

pub async fn inspect<E, F>(host: &str, run: impl Fn(String) -> F) -> Result<Installation, E>
where
    E: From<InspectionRefusal>,
    F: Future<Output = Result<String, E>>,
{
    let places = [MANIFEST, KEPT_OFF].map(str::to_owned);
    let machine =
        Report::parse(&run(script(include_str!("scripts/manifest.sh"), &[], &places)).await?)?;
    let mut found = read(host, &machine)?;
    require_plain(&found)?;
    // The open files of a container have its own paths, so the tasks compare them.
    let values = [
        ("database", Program::Etcd.database()),
        ("pid", "0"),
        ("user", "root"),
    ];
    let directories: Vec<_> = [&found.data_dir]
        .into_iter()
        .chain(&found.log_dir)
        .cloned()
        .collect();
    let data = run(script(
        include_str!("scripts/data.sh"),
        &values,
        &directories,
    ))
    .await?;
    add_data(Program::Etcd, &mut found, &Report::parse(&data)?)?;
    Ok(found)
}

fn read(host: &str, machine: &Report) -> Result<Installation> {
    let files = machine.files()?;
    let Some(file) = files.first() else {
        return refuse(format!(
            "There is no {MANIFEST}. If you have moved it away, move it to {KEPT_OFF}. For a new machine, remove the old member, and run `kubeadm join --control-plane` there: it adds the member itself."
        ));
    };
    let Ok(pod) = serde_saphyr::from_str::<Value>(file.content) else {
        return file.refuse_syntax("YAML");
    };
    let container = named(&pod["spec"]["containers"], "etcd");
    let mut command = command_of(container).map(str::to_owned);
    let program = command.next().unwrap_or_default();
    let variables = items(&container["env"]).map(|entry| {
        (
            text(&entry["name"]).to_owned(),
            text(&entry["value"]).to_owned(),
        )
    });
    let invocation = Invocation {
        flags: words::flags(command.collect())?,
        variables: variables.collect(),
        working_directory: String::new(),
    };
    let is_root = [&pod["spec"], container]
        .iter()
        .all(|part| part["securityContext"]["runAsUser"].as_u64().unwrap_or(0) == 0);
    let peers = format!(
        "--listen-peer-urls={}",
        invocation.flag("listen-peer-urls").unwrap_or_default()
    );
    let has_line = file
        .content
        .lines()
        .any(|line| line.trim_matches([' ', '-', '"', '\'']) == peers.trim_start_matches('-'));
    if program.rsplit('/').next() != Some("etcd")
        || !is_root
        || !has_line
        || !etcd::config_paths(&invocation)?.is_empty()
    {
        return refuse(format!(
            "{MANIFEST} does not start etcd as kubeadm does: directly, as root, and with one flag on each line. Correct it, {USE_CUSTOM}."
        ));
    }
    let on_host = |path: &str| {
        let mount = mount_of(container, path);
        let volume = named(&pod["spec"]["volumes"], text(&mount["name"]));
        let rest = path.strip_prefix(text(&mount["mountPath"]).trim_end_matches('/'));
        match volume["hostPath"]["path"].as_str().zip(rest) {
            Some((base, rest)) => {
                invocation.absolute(&format!("{base}/{}/{rest}", text(&mount["subPath"])))
            }
            None => refuse(format!(
                "{} is in no hostPath volume of {MANIFEST}, so it is lost with the pod. Mount it.",
                shown(path)
            )),
        }
    };
    let configured = etcd::read(&invocation, &[], &[])?;
    let image = text(&container["image"]);
    Ok(Installation {
        host: host.to_owned(),
        hostname: machine.text("hostname").trim().to_owned(),
        unit: "kubelet.service".to_owned(),
        user: "root".to_owned(),
        program,
        image: Some(image.to_owned()),
        version: image
            .split('@')
            .next()
            .and_then(|name| version(name.rsplit(':').next()?)),
        data_dir: on_host(&configured.data_dir)?,
        log_dir: configured.log_dir.as_deref().map(on_host).transpose()?,
        unit_files: vec![file.path.to_owned()],
        starts_at_boot: file.path == MANIFEST && machine.text("kubelet").trim() != "disabled",
        is_running: machine
            .text("processes")
            .split('\0')
            .any(|word| word == peers),
        ..configured
    })
}
