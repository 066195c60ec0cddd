//! The parts of forms that accounts and tokens share: name, roles and their clusters, and the form
//! itself.

use leptos::{ev, prelude::*};
use quorate_model::{AccessRole, ClusterSelector, Grant};

use crate::{
    components::{change_dialog::draft::non_empty, text_field::TextField},
    words::{access as words, access_role as role_name},
};

/// A form for an action. `submit` starts the action, or returns what is missing.
#[must_use]
pub fn action_form(
    fields: AnyView,
    button: &'static str,
    submit: Box<dyn Fn() -> Result<(), &'static str> + Send>,
) -> AnyView {
    let missing = RwSignal::new(None);
    let submit = move |event: ev::SubmitEvent| {
        event.prevent_default();
        missing.set(submit().err());
    };
    view! {
        <form class="stacked-form" on:submit=submit>
            {fields}
            <p class="field-error" role="alert">{move || missing.get()}</p>
            <button type="submit" class="button">{button}</button>
        </form>
    }
    .into_any()
}

/// The selected roles and their scope.
#[derive(Clone, Copy)]
pub struct GrantsInput {
    roles: RwSignal<Vec<AccessRole>>,
    clusters: RwSignal<String>,
    tags: RwSignal<String>,
}

impl GrantsInput {
    /// Preselects these grants; if their scopes differ, that of the first. Without grants: no role,
    /// on all clusters.
    #[must_use]
    pub fn of(grants: &[Grant]) -> Self {
        let first = grants.first();
        let clusters = first.map_or_else(
            || "*".to_owned(),
            |grant| grant.selector.clusters.join(", "),
        );
        let tags = first
            .map(|grant| grant.selector.tags.join(", "))
            .unwrap_or_default();
        Self {
            roles: RwSignal::new(grants.iter().map(|grant| grant.role).collect()),
            clusters: RwSignal::new(clusters),
            tags: RwSignal::new(tags),
        }
    }

    /// The selected grants.
    ///
    /// # Errors
    /// What is missing, in words.
    pub fn grants(self) -> Result<Vec<Grant>, &'static str> {
        let roles = self.roles.get_untracked();
        let clusters = self.clusters.get_untracked();
        let tags = self.tags.get_untracked();
        grants(&roles, &clusters, &tags)
    }
}

/// One grant per role.
fn grants(roles: &[AccessRole], clusters: &str, tags: &str) -> Result<Vec<Grant>, &'static str> {
    let clusters = names(clusters);
    let tags = names(tags);
    if roles.is_empty() {
        return Err(words::ROLE_FIRST);
    }
    if clusters.is_empty() {
        return Err(words::CLUSTERS_FIRST);
    }
    let grant = |role: &AccessRole| Grant {
        role: *role,
        selector: ClusterSelector {
            clusters: clusters.clone(),
            tags: tags.clone(),
        },
    };
    Ok(roles.iter().map(grant).collect())
}

fn names(list: &str) -> Vec<String> {
    list.split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect()
}

/// The name of a new account or token.
#[must_use]
pub fn name_field(id: &'static str, value: RwSignal<String>) -> AnyView {
    let hint = words::NAME_RULE.into_any();
    view! { <TextField id label=words::NAME value hint is_name=true/> }.into_any()
}

/// # Errors
/// If the field is empty, in words.
pub fn required_name(value: RwSignal<String>) -> Result<String, &'static str> {
    non_empty(&value.get_untracked()).ok_or(words::NAME_FIRST)
}

/// Check boxes for the roles, and fields for the scope. `id` keeps labels unique.
#[must_use]
pub fn grants_fields(id: &str, input: GrantsInput) -> AnyView {
    let roles: Vec<_> = AccessRole::ALL
        .into_iter()
        .map(|access_role| role(id, input.roles, access_role))
        .collect();
    let clusters = input.clusters;
    let tags = input.tags;
    view! {
        <fieldset class="roles">
            <legend class="field-label">{words::ROLES}</legend>
            {roles}
        </fieldset>
        {names_field(format!("{id}-clusters"), words::ON_CLUSTERS, words::ON_CLUSTERS_HINT, clusters)}
        {names_field(format!("{id}-tags"), words::WITH_TAGS, words::WITH_TAGS_HINT, tags)}
    }
    .into_any()
}

/// A field for names, separated by commas.
fn names_field(
    id: String,
    label: &'static str,
    hint: &'static str,
    value: RwSignal<String>,
) -> AnyView {
    let hint = hint.into_any();
    view! { <TextField id label value initial=value.get_untracked() hint/> }.into_any()
}

fn role(id: &str, roles: RwSignal<Vec<AccessRole>>, access_role: AccessRole) -> AnyView {
    let field = format!("{id}-{}", access_role.as_str());
    let hint = format!("{field}-hint");
    let toggle = move |event| {
        let wanted = event_target_checked(&event);
        roles.update(|roles| {
            roles.retain(|role| *role != access_role);
            if wanted {
                roles.push(access_role);
            }
        });
    };
    view! {
        <div class="role-choice">
            <input
                id=field.clone()
                type="checkbox"
                aria-describedby=hint.clone()
                prop:checked=move || roles.with(|roles| roles.contains(&access_role))
                checked=roles.with_untracked(|roles| roles.contains(&access_role))
                on:change=toggle
            />
            <label for=field>{role_name(access_role)}</label>
            <span class="field-hint" id=hint>{words::role_permissions(access_role)}</span>
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_have_one_role_and_the_clusters() {
        let made = grants(
            &[AccessRole::Operator, AccessRole::Auditor],
            " a, b ,",
            "eu",
        )
        .unwrap_or_default();
        assert_eq!(
            words::grants(&made),
            "operator on a, b tagged eu; auditor on a, b tagged eu"
        );
    }

    #[test]
    fn missing_role_or_cluster_is_reported() {
        assert_eq!(grants(&[], "*", ""), Err(words::ROLE_FIRST));
        assert_eq!(
            grants(&[AccessRole::Viewer], " , ", ""),
            Err(words::CLUSTERS_FIRST)
        );
    }
}
