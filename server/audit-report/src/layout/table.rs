//! Tables: titles that repeat on every page, and rows that are never divided between pages.

use super::{BOTTOM, Layout, TextRun};
use crate::sheet::{LINE, MARGIN, MEASURE, MUTED, TextLine};

/// Maximum number of lines in a cell; longer text ends in an ellipsis.
const CELL_LINES: usize = 22;
/// Space between two columns.
pub(super) const CELL_SPACE: f32 = 10.0;
/// Space above and below the text of a row.
const PADDING: f32 = 4.5;

/// A cell: runs from top to bottom.
pub type Cell = Vec<TextRun>;

/// A column's title and its fraction of the text width.
pub type Column<'a> = (&'a str, f32);

impl Layout {
    pub fn table(&mut self, columns: &[Column<'_>], rows: &[Vec<Cell>]) {
        let widths = self.column_widths(columns, rows);
        let columns: Vec<Column<'_>> = columns
            .iter()
            .zip(widths)
            .map(|((title, _), width)| (*title, width))
            .collect();
        for (number, row) in rows.iter().enumerate() {
            let cells: Vec<Vec<(TextLine, TextRun)>> = row
                .iter()
                .zip(&columns)
                .map(|(cell, (_, width))| self.cell(cell, width - CELL_SPACE))
                .collect();
            let height = |cell: &Vec<(TextLine, TextRun)>| -> f32 {
                cell.iter().map(|(_, run)| run.leading()).sum()
            };
            let tallest = cells.iter().map(height).fold(0.0, f32::max) + 2.0 * PADDING;
            if number == 0 {
                self.need(TITLES + tallest);
                self.titles(&columns);
            } else if self.y + tallest > BOTTOM {
                self.turn();
                self.continued();
                self.titles(&columns);
            }
            self.row(&columns, &cells);
            self.y += tallest;
            let y = self.y;
            if let Some(sheet) = self.sheets.last_mut() {
                sheet.rule(MARGIN, y, MEASURE, LINE);
            }
        }
        self.space(12.0);
    }

    /// Repeats the chapter's title on the next page of its table.
    fn continued(&mut self) {
        if let Some((title, _)) = self.marks.last() {
            let title = self.words.continued(title);
            self.paragraph(&TextRun::new(title).sized(9.0).muted());
            self.space(5.0);
        }
    }

    /// Draws the cells of a row, without moving on.
    fn row(&mut self, columns: &[Column<'_>], cells: &[Vec<(TextLine, TextRun)>]) {
        let (top, mut x) = (self.y, MARGIN);
        for (cell, (_, width)) in cells.iter().zip(columns) {
            self.y = top + PADDING;
            for (line, run) in cell {
                self.line(x, line, run);
            }
            x += width;
        }
        self.y = top;
    }

    fn titles(&mut self, columns: &[Column<'_>]) {
        let (top, mut x) = (self.y, MARGIN);
        for (title, width) in columns {
            self.y = top;
            let title = TextRun::new(*title).bold().sized(7.4).muted();
            for line in self.lines(&title, width - CELL_SPACE, 1) {
                self.line(x, &line, &title);
            }
            x += width;
        }
        self.y = top + TITLES;
        if let Some(sheet) = self.sheets.last_mut() {
            sheet.rule(MARGIN, top + TITLES - 0.6, MEASURE, MUTED);
        }
    }

    fn cell(&mut self, cell: &Cell, width: f32) -> Vec<(TextLine, TextRun)> {
        let mut lines = Vec::new();
        for run in cell {
            let max_lines = CELL_LINES.saturating_sub(lines.len());
            let some = self.lines(run, width, max_lines);
            lines.extend(some.into_iter().map(|line| (line, run.clone())));
        }
        lines
    }
}

/// Height of the titles, with the line below them.
const TITLES: f32 = 14.6;
