//! What the runner checks of a StatefulSet's template, before it deletes or adds a pod.

use quorate_model::{Goal, Installation, MachineAction};

/// A warning, if there is one. `has_before`: the user's own command may still change the template.
pub fn check(
    goal: &Goal,
    action: &MachineAction,
    has_before: bool,
    found: &Installation,
) -> Result<Option<String>, String> {
    let (Some(pod), Some(image)) = (&found.pod, &found.image) else {
        return Ok(None);
    };
    let (name, next) = (&found.hostname, &pod.next_image);
    let is_new_version = |version: &str| {
        found
            .version
            .as_ref()
            .is_some_and(|own| !own.starts_with(version.trim_start_matches('v')))
    };
    match (goal, action) {
        (Goal::Restart { version, .. }, _) if pod.has_rolling_update && (has_before || version.is_some()) => Err(
            "with RollingUpdate, a new image makes Kubernetes restart all pods without any check. Set updateStrategy to OnDelete first; in Helm, server.updateStrategyType".to_owned(),
        ),
        (Goal::Restart { .. }, _) if has_before => Ok(None),
        (Goal::Restart { version: Some(version), .. }, _) if next == image && is_new_version(version) => Err(format!(
            "{name} would return with the same image, {image}. Set the image of {version} first, or with --before; in Helm, server.image.tag"
        )),
        (Goal::Restart { version: None, .. }, _) if next != image => Ok(Some(format!("{name} runs {image}, and will return with {next}."))),
        (Goal::Resize { voters, .. }, _) if !found.starts_at_boot || matches!(action, MachineAction::ScaleDown { .. }) => Ok(pod.managed_by.as_ref().map(|tool| {
            format!("{tool} manages this StatefulSet, and would undo the scaling. Afterwards, set server.ha.replicas to {voters} there.")
        })),
        _ => Ok(None),
    }
}
