//! What `kubeadm` and `statefulset` read from the JSON of Kubernetes.

use std::path::Path;

use serde_json::Value;

/// Empty if it is no string.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub fn items(list: &Value) -> impl Iterator<Item = &Value> + Clone {
    list.as_array().into_iter().flatten()
}

/// The entry of `list` with this name; null without one.
pub fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    items(list)
        .find(|entry| entry["name"] == name)
        .unwrap_or(&Value::Null)
}

/// Its command and arguments.
pub fn words(container: &Value) -> impl Iterator<Item = &str> {
    items(&container["command"])
        .chain(items(&container["args"]))
        .map(text)
}

/// The mount of `container` that has `path`; null without one.
pub fn mount_of<'a>(container: &'a Value, path: &str) -> &'a Value {
    items(&container["volumeMounts"])
        .filter(|mount| Path::new(path).starts_with(text(&mount["mountPath"])))
        .max_by_key(|mount| text(&mount["mountPath"]).len())
        .unwrap_or(&Value::Null)
}
