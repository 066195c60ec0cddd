//! The command palette: its button in the top line, and its dialog. Only the text field is in the
//! initial download, so that it takes keys while the rest loads.

use leptos::{ev, html, prelude::*};

use crate::{
    base::path,
    lazy_part::part,
    pages::lazy_pages::or_out_of_date,
    reactive::{memo, reactive_view},
    words::{actions::CLOSE, palette as words},
};

mod results;

const LIST_ID: &str = "palette-list";

/// The dialog and what was typed into it.
#[derive(Clone, Copy)]
pub struct Palette {
    dialog: NodeRef<html::Dialog>,
    input: NodeRef<html::Input>,
    is_open: RwSignal<bool>,
    text: RwSignal<String>,
    /// Enter was pressed, and waits for the results of `text`.
    is_entered: RwSignal<bool>,
}

impl Palette {
    /// Opens it with `text` selected, so that typing replaces it.
    pub fn open(self, text: &str) {
        let (Some(dialog), Some(input)) = (self.dialog.get_untracked(), self.input.get_untracked())
        else {
            return;
        };
        input.set_value(text);
        self.set_text(text.to_owned());
        self.is_open
            .set(dialog.open() || dialog.show_modal().is_ok());
        input.select();
    }

    /// The browser returns the focus to where it was.
    fn close(self) {
        if let Some(dialog) = self.dialog.get_untracked() {
            dialog.close();
        }
    }

    fn set_text(self, text: String) {
        self.is_entered.set(false);
        self.text.set(text);
    }
}

/// Rendered once, in the top line. Also listens for the shortcuts.
#[must_use]
pub fn palette() -> AnyView {
    let palette = Palette {
        dialog: NodeRef::new(),
        input: NodeRef::new(),
        is_open: RwSignal::new(false),
        text: RwSignal::new(String::new()),
        is_entered: RwSignal::new(false),
    };
    #[cfg(feature = "hydrate")]
    super::shortcuts::listen(move |text| palette.open(text));
    let dialog = palette.dialog;
    let input = palette.input;
    let is_open = memo(move || palette.is_open.get());
    // The event is late: the dialog may be open again.
    let closed = move |_| {
        let is_open = dialog.get_untracked().is_some_and(|dialog| dialog.open());
        palette.is_open.set(is_open);
    };
    let typed = move |event: ev::Event| palette.set_text(event_target_value(&event));
    let pressed = move |event: ev::KeyboardEvent| {
        if event.key() == "Enter" && !event.is_composing() {
            // Otherwise the key would also press the button that gets the focus back.
            event.prevent_default();
            palette.is_entered.set(true);
        }
    };
    view! {
        <a class="top-search needs-no-script" href=path("/#text-filter")><span>{words::FILTER_FLEET}</span></a>
        <button type="button" class="top-search needs-script" aria-haspopup="dialog" on:click=move |_| palette.open("")>
            <span>{words::TITLE}</span> " " <kbd>{words::KEY}</kbd>
        </button>
        <dialog node_ref=dialog class="dialog palette" aria-label=words::TITLE on:close=closed>
            <div class="palette-field">
                <input
                    node_ref=input
                    type="text"
                    role="combobox"
                    aria-label=words::TITLE
                    aria-autocomplete="list"
                    aria-controls=LIST_ID
                    aria-expanded="false"
                    placeholder=words::TITLE
                    autocomplete="off"
                    autocapitalize="off"
                    spellcheck="false"
                    on:input=typed
                    on:keydown=pressed
                />
                <button type="button" class="button button-small" on:click=move |_| palette.close()>{CLOSE}</button>
            </div>
            {reactive_view(move || is_open.get().then(|| {
                Suspend::new(async move { or_out_of_date(palette_results(palette).await) })
            }))}
        </dialog>
    }
    .into_any()
}

part! {
    palette: fn palette_results / preload_palette_results (opened: Palette) {
        results::results(opened)
    }
}
