//! The palette below its text field: asks the server, lists the matches, and opens the selected one.

use leptos::{ev, prelude::*, task::spawn_local, web_sys::Element};
use leptos_router::{
    NavigateOptions,
    hooks::{use_location, use_navigate},
};

use super::{LIST_ID, Palette};
use crate::{
    api,
    api::RequestFailure,
    base::{BasePath, segment},
    components::{DialogTarget, notice::problem_notice, theme_switch},
    live::Topic,
    palette_entry::{Matches, PaletteDestination, PaletteEntry},
    reactive::{memo, reactive_view},
    theme::Theme,
    words::palette as words,
};

/// All signals of one opening.
#[derive(Clone, Copy)]
struct ResultsState {
    palette: Palette,
    /// With the text that it is for. It stays in view until the next one arrives.
    response: RwSignal<Option<(String, Result<Matches, RequestFailure>)>>,
    /// The position of the selected entry.
    selected: RwSignal<usize>,
}

impl ResultsState {
    fn is_help(self) -> bool {
        self.palette.text.with(|text| text == words::HELP)
    }

    /// Whether the response is for the text in the field.
    fn is_current(self) -> bool {
        let text = self.palette.text.get();
        self.response
            .with(|response| response.as_ref().is_some_and(|(asked, _)| *asked == text))
    }

    fn entries(self) -> Vec<PaletteEntry> {
        self.response.with(|response| match response {
            Some((_, Ok(matches))) if !self.is_help() => matches.entries.clone(),
            _ => Vec::new(),
        })
    }

    fn search(self, text: String, cluster: Option<String>) {
        spawn_local(async move {
            let response = api::palette::search(text.clone(), cluster).await;
            // Responses can overtake each other, or arrive after the palette was closed.
            if self.palette.text.try_get_untracked().as_ref() == Some(&text) {
                let _closed = self.selected.try_set(0);
                let _closed = self.response.try_set(Some((text, response)));
            }
        });
    }

    fn status(self) -> String {
        if self.is_help() {
            return words::SHORTCUTS_HINT.to_owned();
        }
        self.response.with(|response| match response {
            None => words::SEARCHING.to_owned(),
            Some((_, Err(_))) => String::new(),
            Some((_, Ok(matches))) if matches.entries.is_empty() => words::NOTHING.to_owned(),
            Some((_, Ok(matches))) => words::found(matches.entries.len(), matches.has_more),
        })
    }
}

/// Tracks no signal itself: that would load the part again.
pub fn results(palette: Palette) -> AnyView {
    let state = ResultsState {
        palette,
        response: RwSignal::new(None),
        selected: RwSignal::new(0),
    };
    let base = use_context::<BasePath>().unwrap_or_default();
    let cluster = match Topic::of_path(base.strip(&use_location().pathname.get_untracked())) {
        Topic::Cluster { name } => Some(name),
        _ => None,
    };
    let entries = memo(move || state.entries());
    let is_help = memo(move || state.is_help());
    let go = go(palette, base);
    Effect::new(move |_| {
        let text = palette.text.get();
        if text != words::HELP {
            state.search(text, cluster.clone());
        }
    });
    Effect::new(move |_| {
        if palette.is_entered.get() && state.is_current() {
            palette.is_entered.set(false);
            let at = state.selected.get_untracked();
            if let Some(entry) = entries.with_untracked(|entries| entries.get(at).cloned()) {
                go.run(entry.destination);
            }
        }
    });
    Effect::new(move |_| {
        let at = state.selected.get();
        mark_selected(
            palette,
            entries.with(|entries| at < entries.len()).then_some(at),
        );
    });
    listen(state, entries);
    let failure = move || {
        state.response.with(|response| match response {
            Some((_, Err(failure))) if !is_help.get() => Some(problem_notice(&failure.0, None)),
            _ => None,
        })
    };
    view! {
        {reactive_view(move || is_help.get().then(shortcuts))}
        {reactive_view(move || list(entries.get(), state.selected, go))}
        {reactive_view(failure)}
        <p class="palette-status" role="status">{move || state.status()}</p>
    }
    .into_any()
}

/// The arrow keys move the selection, and a click next to the dialog closes it.
fn listen(state: ResultsState, entries: Memo<Vec<PaletteEntry>>) {
    let pressed = window_event_listener(ev::keydown, move |event| {
        let count = entries.with_untracked(Vec::len);
        let step = match event.key().as_str() {
            _ if count == 0 || event.is_composing() => return,
            "ArrowDown" => 1,
            "ArrowUp" => count - 1,
            _ => return,
        };
        event.prevent_default();
        let at = (state.selected.get_untracked() + step) % count;
        state.selected.set(at);
        scroll_to(at);
    });
    let clicked = window_event_listener(ev::click, move |event| {
        // The content covers the dialog, so only its backdrop has it as the target.
        if event_target::<Element>(&event).tag_name() == "DIALOG" {
            state.palette.close();
        }
    });
    on_cleanup(move || {
        pressed.remove();
        clicked.remove();
        mark_selected(state.palette, None);
    });
}

/// What selecting an entry does.
fn go(palette: Palette, base: BasePath) -> Callback<PaletteDestination> {
    let navigate = use_navigate();
    let location = use_location().pathname;
    let dialog = expect_context::<DialogTarget>();
    let theme = expect_context::<RwSignal<Theme>>();
    Callback::new(move |destination: PaletteDestination| {
        // The paths already have the base.
        let options = NavigateOptions {
            resolve: false,
            ..NavigateOptions::default()
        };
        match destination {
            PaletteDestination::Refused => {}
            PaletteDestination::Shortcuts => palette.open(words::HELP),
            PaletteDestination::Theme(chosen) => {
                palette.close();
                theme.set(chosen);
                theme_switch::apply(chosen);
            }
            PaletteDestination::Page(page) => {
                palette.close();
                navigate(&page, options);
            }
            PaletteDestination::ServerPage(page) => {
                palette.close();
                let _elsewhere = window().location().set_href(&page);
            }
            PaletteDestination::Dialog(name, subject) => {
                palette.close();
                let page = base.path(&format!("/clusters/{}", segment(&name)));
                if location.get_untracked() != page {
                    navigate(&page, options);
                }
                spawn_local(async move {
                    let loaded = api::page::load(Topic::Cluster { name }).await;
                    // Without a view, the cluster's page shows what is wrong.
                    let view = loaded.ok().and_then(|state| state.cluster);
                    if let Some(view) = view.filter(|_| location.get_untracked() == page) {
                        dialog.set(Some((view, subject)));
                    }
                });
            }
        }
    })
}

fn option_id(at: usize) -> String {
    format!("palette-option-{at}")
}

/// The focus stays in the field, which announces the selection to screen readers.
fn mark_selected(palette: Palette, selected: Option<usize>) {
    if let Some(input) = palette.input.try_get_untracked().flatten() {
        let is_expanded = if selected.is_some() { "true" } else { "false" };
        // These calls fail only for an invalid name.
        let _ = input.set_attribute("aria-expanded", is_expanded);
        let _ = match selected {
            Some(at) => input.set_attribute("aria-activedescendant", &option_id(at)),
            None => input.remove_attribute("aria-activedescendant"),
        };
    }
}

#[cfg(feature = "hydrate")]
fn scroll_to(at: usize) {
    let options = web_sys::ScrollIntoViewOptions::new();
    options.set_block(web_sys::ScrollLogicalPosition::Nearest);
    if let Some(option) = document().get_element_by_id(&option_id(at)) {
        option.scroll_into_view_with_scroll_into_view_options(&options);
    }
}

#[cfg(not(feature = "hydrate"))]
fn scroll_to(_at: usize) {}

fn list(
    entries: Vec<PaletteEntry>,
    selected: RwSignal<usize>,
    go: Callback<PaletteDestination>,
) -> Option<AnyView> {
    if entries.is_empty() {
        return None;
    }
    let option = |(at, entry): (usize, PaletteEntry)| {
        let PaletteEntry {
            label,
            detail,
            kind,
            destination,
        } = entry;
        let disabled = (destination == PaletteDestination::Refused).then_some("true");
        let is_selected = move || {
            if selected.get() == at {
                "true"
            } else {
                "false"
            }
        };
        view! {
            <li
                id=option_id(at)
                role="option"
                aria-selected=move || is_selected()
                aria-disabled=disabled
                on:mousedown=|event: ev::MouseEvent| event.prevent_default()
                on:click=move |_| go.run(destination.clone())
            >
                <span class="palette-label">{label}</span>
                <span class="palette-detail">{detail}</span>
                <span class="palette-kind">{kind}</span>
            </li>
        }
        .into_any()
    };
    let options: Vec<AnyView> = entries.into_iter().enumerate().map(option).collect();
    Some(
        view! { <ul id=LIST_ID role="listbox" aria-label=words::RESULTS>{options}</ul> }.into_any(),
    )
}

fn shortcuts() -> AnyView {
    let rows = words::KEYS.into_iter().map(|(keys, effect)| {
        let keys: Vec<AnyView> = keys
            .iter()
            .map(|&key| view! { <kbd>{key}</kbd> }.into_any())
            .collect();
        view! { <div><dt>{effect}</dt><dd>{keys}</dd></div> }.into_any()
    });
    let rows: Vec<AnyView> = rows.collect();
    view! { <div class="palette-keys"><h2>{words::SHORTCUTS}</h2><dl>{rows}</dl></div> }.into_any()
}
