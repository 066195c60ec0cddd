//! The layout of all tables.

use anstyle::Style;

use super::{
    plain,
    style::{self, ColourMode},
};

/// Only these columns are coloured: a cluster may be named `critical`.
const STATUS_COLUMNS: [&str; 5] = ["STATE", "STATUS", "CLASS", "SIGNATURE", "RESTORE TEST"];

/// The first row is the heading.
pub fn lines(rows: &[Vec<String>], colour: ColourMode) -> Vec<String> {
    let cleaned = |row: &Vec<String>| row.iter().map(|cell| plain(cell)).collect::<Vec<_>>();
    let mut rows: Vec<Vec<String>> = rows.iter().map(cleaned).collect();
    for cell in rows.iter_mut().take(1).flatten() {
        *cell = cell.to_uppercase();
    }
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let is_status = |column: usize| {
        let heading = rows.first().and_then(|row| row.get(column));
        heading.is_some_and(|heading| STATUS_COLUMNS.contains(&heading.as_str()))
    };
    let mut lines = Vec::new();
    for (number, row) in rows.iter().enumerate() {
        let mut line = String::new();
        for (column, (cell, width)) in row.iter().zip(&widths).enumerate() {
            let style = match number {
                0 => style::BOLD,
                _ if is_status(column) => style::of_status(cell),
                _ => Style::new(),
            };
            line.push_str(&colour.paint(style, cell));
            line.push_str(&" ".repeat(width - cell.chars().count() + 2));
        }
        lines.push(line.trim_end().to_owned());
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(colour: ColourMode) -> Vec<String> {
        let rows = [
            ["cluster", "status", "leader"],
            ["critical", "no_quorum", "-"],
            ["a\u{1b}[2J", "ok", "n\u{202e}1"],
        ];
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        lines(&rows, colour)
    }

    #[test]
    fn aligns_cells_without_control_characters_under_a_heading() {
        let expected = [
            "CLUSTER   STATUS     LEADER",
            "critical  no_quorum  -",
            "a[2J      ok         n1",
        ];
        assert_eq!(table(ColourMode::Off), expected);
    }

    #[test]
    fn colours_only_status_columns_and_keeps_the_layout() {
        let coloured = table(ColourMode::On);
        let bad = style::BAD;
        assert_eq!(coloured[1], format!("critical  {bad}no_quorum{bad:#}  -"));
        let strip = |line: &String| anstream::adapter::strip_str(line).to_string();
        assert_eq!(
            coloured.iter().map(strip).collect::<Vec<_>>(),
            table(ColourMode::Off)
        );
    }
}
