//! What to do about an issue: sentences and shell commands.

use leptos::prelude::*;
use quorate_model::{GuideSection, NextStep};

use super::{
    change_dialog::command::scroll_stop,
    unbroken::{prose, whole_ports},
};
use crate::{base::path, words};

/// All steps in order; a paragraph ends with its command, and a plan begins a new one.
/// `class` is the CSS class of the paragraphs.
#[must_use]
pub fn next_steps(steps: &[NextStep], class: &'static str) -> Vec<AnyView> {
    let paragraphs = steps.chunk_by(|step, next| step.command.is_none() && next.plan.is_none());
    paragraphs
        .map(|steps| {
            let texts: Vec<&str> = steps.iter().map(|step| step.text.as_str()).collect();
            let command = steps.last().and_then(command);
            let guide = steps.iter().find_map(|step| step.guide).map(guide_link);
            view! {
                <p class=class>{prose(&texts.join(" "))} {guide}</p>
                {command}
            }
            .into_any()
        })
        .collect()
}

/// A long script is closed at first.
fn command(step: &NextStep) -> Option<AnyView> {
    let command = step.command.clone()?;
    Some(if step.has_script() {
        view! { <details><summary>{words::SHOW_SCRIPT}</summary><pre class="step-command step-script">{command}</pre></details> }.into_any()
    } else {
        view! { <code class="step-command" tabindex=scroll_stop(&command)>{whole_ports(&command)}</code> }.into_any()
    })
}

fn guide_link(section: GuideSection) -> AnyView {
    let href = format!("{}#{}", path(GuideSection::PATH), section.anchor());
    view! { " " <a href=href rel="external">{words::OPEN_GUIDE}</a> }.into_any()
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use super::*;
    use crate::rendered::html;

    #[test]
    fn command_follows_the_sentence_it_belongs_to() {
        let steps = [
            NextStep::manual("First."),
            NextStep::command("Run this.", "etcd --name <n4>".to_owned()),
            NextStep::guided("Then this.", GuideSection::QuorumIsLost),
        ];
        let html = html(move || next_steps(&steps, "hint").into_any());
        let order = [
            "First. Run this.",
            "etcd --name &lt;n4&gt;",
            "Then this.",
            "href=\"/q/docs/recovery#quorum-is-lost\"",
        ];
        let found: Vec<Option<usize>> = order.iter().map(|part| html.find(part)).collect();
        assert!(found.iter().all(Option::is_some), "{html}");
        assert!(found.is_sorted(), "{html}");
    }
}
