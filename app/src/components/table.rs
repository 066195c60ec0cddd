//! Tables that become cards on narrow screens.

use leptos::prelude::*;

/// A column with its heading. The first column names the row.
#[derive(Clone, Copy, Debug)]
pub enum Column {
    Text(&'static str),
    /// In a monospaced font, for IDs and hashes.
    Code(&'static str),
    /// Aligned to the right, with figures of equal width.
    Number(&'static str),
    /// Buttons. Only screen readers get the heading. Without scripts, there is no such column.
    Actions(&'static str),
}

impl Column {
    fn heading_cell(self) -> AnyView {
        match self {
            Self::Text(text) | Self::Code(text) => view! { <th scope="col">{text}</th> }.into_any(),
            Self::Number(text) => view! { <th scope="col" class="num">{text}</th> }.into_any(),
            Self::Actions(text) => {
                view! { <th scope="col" class="needs-script"><span class="unseen">{text}</span></th> }
                    .into_any()
            }
        }
    }

    /// Cards show `data-label` next to the content.
    fn cell(self, content: AnyView) -> AnyView {
        let (label, class) = match self {
            Self::Text(label) => return view! { <td data-label=label>{content}</td> }.into_any(),
            Self::Code(label) => (Some(label), "mono"),
            Self::Number(label) => (Some(label), "num"),
            Self::Actions(_) => (None, "ledger-actions needs-script"),
        };
        view! { <td data-label=label class=class>{content}</td> }.into_any()
    }

    fn row_heading(self, content: AnyView) -> AnyView {
        match self {
            Self::Code(_) => view! { <th scope="row" class="mono">{content}</th> }.into_any(),
            _ => view! { <th scope="row">{content}</th> }.into_any(),
        }
    }
}

/// A table with a caption for screen readers. Each row has one cell per column. `class` is `ledger`,
/// alone or with another class.
#[must_use]
pub fn table<const N: usize>(
    class: &'static str,
    caption: &str,
    columns: [Column; N],
    rows: impl Iterator<Item = [AnyView; N]>,
) -> AnyView {
    let rows = rows.map(|cells| row(&columns, cells.into())).collect();
    frame(class, caption, &columns, rows)
}

fn row(columns: &[Column], cells: Vec<AnyView>) -> AnyView {
    let mut cells = columns.iter().zip(cells);
    let heading = cells
        .next()
        .map(|(column, content)| column.row_heading(content));
    let cells: Vec<AnyView> = cells
        .map(|(column, content)| column.cell(content))
        .collect();
    view! { <tr>{heading} {cells}</tr> }.into_any()
}

fn frame(class: &'static str, caption: &str, columns: &[Column], rows: Vec<AnyView>) -> AnyView {
    let headings: Vec<AnyView> = columns.iter().map(|column| column.heading_cell()).collect();
    view! {
        <table class=class>
            <caption class="unseen">{caption.to_owned()}</caption>
            <thead><tr>{headings}</tr></thead>
            <tbody>{rows}</tbody>
        </table>
    }
    .into_any()
}
