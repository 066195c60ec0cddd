//! A pod of a StatefulSet. Kubernetes knows its volumes, and only a running server shows its settings. All pods
//! have one template, so another pod stands in for one that does not run.

use quorate_model::{Installation, PodInstallation, StatefulSet, is_kubernetes_name};
use serde_json::Value;

use crate::{
    InspectionRefusal, Program, Result, USE_CUSTOM,
    container::{items, mount_of, named, text, words as command_of},
    openbao, refuse,
    report::{Report, quoted, script, shown},
    require_plain, version,
    words::{self, Invocation},
};

/// How many pods may stand in.
const STAND_INS: u32 = 5;

pub async fn inspect<E, F>(
    program: Program,
    set: &StatefulSet,
    host: &str,
    run: impl Fn(String) -> F,
) -> Result<Installation, E>
where
    E: From<InspectionRefusal>,
    F: Future<Output = Result<String, E>>,
{
    let is_valid = is_kubernetes_name(&set.namespace) && is_kubernetes_name(&set.name);
    let Some(number) = set.number_of(host).filter(|_| is_valid) else {
        return Ok(refuse(format!(
            "It is no pod of the StatefulSet {}. Correct [clusters.hosts].",
            shown(&set.name)
        ))?);
    };
    let kubectl = format!("kubectl --namespace {}", set.namespace);
    let mut pods = vec![set.pod(number)];
    pods.extend(
        (0..STAND_INS)
            .filter(|other| *other != number)
            .map(|other| set.pod(other)),
    );
    let listed = run(format!(
        "{kubectl} get --ignore-not-found --output json statefulset/{} pod/{}",
        set.name,
        pods.join(" pod/")
    ))
    .await?;
    let listed: Value = serde_json::from_str(&listed).unwrap_or_default();
    let object = |name: &str| {
        let mut all = items(&listed["items"]).chain([&listed]);
        all.find(|object| object["metadata"]["name"] == name)
            .unwrap_or(&Value::Null)
    };
    let container = find_container(program, set, object(&set.name))?;
    let container_name = text(&container["name"]);

    let mut found = Installation {
        user: "unknown".to_owned(),
        ..Installation::default()
    };
    for pod in &pods {
        if named(&object(pod)["status"]["containerStatuses"], container_name)["state"]["running"]
            .is_null()
        {
            continue;
        }
        // Its node may be dead, or the container may crash meanwhile.
        let exec = |text: String| {
            run(format!(
                "{kubectl} exec {pod} --container {} -- sh -c {} || true",
                quoted(container_name),
                quoted(&text)
            ))
        };
        if let Some(running) = read_server(program, set, pod, exec).await? {
            found = if *pod == set.pod(number) {
                running
            } else {
                of_template(running)
            };
            break;
        }
    }
    let layout = read_layout(object(&set.name), container, &mut found.data_dir)?;
    let pod = set.pod(number);
    if !found.is_running {
        let claim = quoted(&format!("{}-{pod}", layout.volume));
        found.has_data = run(format!(
            "{kubectl} get pvc {claim} --ignore-not-found --output 'jsonpath={{.status.phase}}'"
        ))
        .await?
            == "Bound";
    }
    let found = Installation {
        host: host.to_owned(),
        unit: format!("{}/{}", set.namespace, set.name),
        program: program.name().to_owned(),
        image: Some(
            named(&object(&pod)["spec"]["containers"], container_name)["image"]
                .as_str()
                .unwrap_or(&layout.next_image)
                .to_owned(),
        ),
        pod: Some(layout),
        hostname: pod,
        starts_at_boot: object(&set.name)["spec"]["replicas"].as_u64() > Some(number.into()),
        ..found
    };
    require_plain(&found)?;
    Ok(found)
}

fn find_container<'a>(program: Program, set: &StatefulSet, object: &'a Value) -> Result<&'a Value> {
    let (name, program) = (&set.name, program.name());
    if object.is_null() {
        return refuse(format!(
            "There is no StatefulSet {name} in the namespace {}. Check your context, and [clusters.hosts].",
            set.namespace
        ));
    }
    let runs_server = |container: &&Value| {
        let line = command_of(container).collect::<Vec<_>>().join(" ");
        line.contains(&format!("{program} server"))
            || (line.starts_with("server") && text(&container["image"]).contains(program))
    };
    items(&object["spec"]["template"]["spec"]["containers"]).find(runs_server).map_or_else(
        || refuse(format!("No container of {name} runs `{program} server`. Correct [clusters.hosts], {USE_CUSTOM}.")),
        Ok,
    )
}

/// `None` if no server runs in `pod` now.
async fn read_server<E, F>(
    program: Program,
    set: &StatefulSet,
    pod: &str,
    exec: impl Fn(String) -> F,
) -> Result<Option<Installation>, E>
where
    E: From<InspectionRefusal>,
    F: Future<Output = Result<String, E>>,
{
    let output = exec(script(
        include_str!("scripts/process.sh"),
        &[("program", program.name())],
        &[],
    ))
    .await?;
    let process = Report::parse(&output).unwrap_or_default();
    let Some(arguments) = process.find("arguments") else {
        return Ok(None);
    };
    let variables = process
        .text("variables")
        .split('\0')
        .filter_map(|entry| entry.split_once('='));
    let invocation = Invocation {
        flags: words::flags(
            arguments
                .split_terminator('\0')
                .skip(2)
                .map(str::to_owned)
                .collect(),
        )?,
        variables: variables
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
        working_directory: process.text("directory").trim().to_owned(),
    };
    let paths = openbao::config_paths(&invocation)?;
    let as_itself = concat!(
        "as_service() { \"$@\"; }\n",
        include_str!("scripts/settings.sh")
    );
    let Ok(settings) = Report::parse(&exec(script(as_itself, &[], &paths)).await?) else {
        return Ok(None);
    };
    let configured = openbao::read(program, &invocation, &paths, &settings.files()?, pod, "")?;
    if !configured
        .raft_addresses
        .iter()
        .all(|address| set.pod_of(address).as_deref() == Some(pod))
    {
        refuse::<()>(format!(
            "The cluster_addr of {pod} is not its name in the headless Service. Correct it, {USE_CUSTOM}."
        ))?;
    }
    Ok(Some(Installation {
        user: process.text("user").trim().to_owned(),
        version: version(process.text("version")),
        config_files: settings.all("file").map(str::to_owned).collect(),
        is_running: true,
        has_data: !process.text("status").contains(r#""initialized": false"#),
        ..configured
    }))
}

/// What the pod that stands in has in common with the others.
fn of_template(other: Installation) -> Installation {
    Installation {
        version: None,
        member_name: None,
        raft_addresses: Vec::new(),
        api_addresses: Vec::new(),
        is_running: false,
        ..other
    }
}

/// An empty `data_dir` is unknown, and becomes the volume itself. The tasks check that.
fn read_layout(
    object: &Value,
    container: &Value,
    data_dir: &mut String,
) -> Result<PodInstallation> {
    let mut claims = items(&object["spec"]["volumeClaimTemplates"])
        .map(|claim| text(&claim["metadata"]["name"]));
    if data_dir.is_empty() {
        let usual = claims
            .clone()
            .min_by_key(|name| !name.contains("data"))
            .unwrap_or_default();
        text(&named(&container["volumeMounts"], usual)["mountPath"])
            .trim_end_matches('/')
            .clone_into(data_dir);
    }
    let volume = text(&mount_of(container, data_dir)["name"]);
    if !claims.any(|name| name == volume) {
        return refuse(
            "The data is in no claim of volumeClaimTemplates, so it is lost with the pod. Turn on server.dataStorage.",
        );
    }
    let marks = ["annotations", "labels"].map(|part| object["metadata"][part].as_object());
    let has_mark = |part: &str| {
        marks
            .iter()
            .flatten()
            .flat_map(|marks| marks.keys())
            .any(|key| key.contains(part))
    };
    let managers = [
        ("argoproj.io/", "ArgoCD"),
        ("fluxcd.io/", "Flux"),
        ("helm.sh/", "Helm"),
    ];
    Ok(PodInstallation {
        container: text(&container["name"]).to_owned(),
        volume: volume.to_owned(),
        next_image: text(&container["image"]).to_owned(),
        has_rolling_update: object["spec"]["updateStrategy"]["type"] != "OnDelete",
        managed_by: managers
            .iter()
            .find(|(mark, _)| has_mark(mark))
            .map(|(_, name)| (*name).to_owned()),
        uid: object["metadata"]["uid"].as_str().map(str::to_owned),
    })
}
