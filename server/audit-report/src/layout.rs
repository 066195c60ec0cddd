//! Page layout: headings, paragraphs, name-value pairs, tables and verbatim lines. It starts new pages where
//! needed, and is independent of the content.

use line_breaks::longest_word;

use crate::{
    ReportError,
    sheet::{self, Colour, INK, LINE, MARGIN, MEASURE, MUTED, PAPER, Sheet, TextLine},
    typeface::{Style, Typefaces},
    words::Words,
};

mod line_breaks;

const TOP: f32 = 68.0;
const BOTTOM: f32 = sheet::HEIGHT - 66.0;

/// A run of text in one style.
#[derive(Clone, Debug, PartialEq)]
pub struct TextRun {
    pub text: String,
    pub style: Style,
    pub size: f32,
    pub colour: Colour,
}

/// The end of a line that is at the given position.
#[derive(Clone, Copy)]
pub enum Anchor {
    Start,
    End,
}

impl TextRun {
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            style: Style::Regular,
            size: 8.0,
            colour: INK,
        }
    }

    pub const fn bold(mut self) -> Self {
        self.style = Style::Bold;
        self
    }

    pub const fn sized(mut self, size: f32) -> Self {
        self.size = size;
        self
    }

    pub const fn coloured(mut self, colour: Colour) -> Self {
        self.colour = colour;
        self
    }

    pub const fn muted(self) -> Self {
        self.coloured(MUTED)
    }

    const fn leading(&self) -> f32 {
        self.size * 1.38
    }
}

pub struct Layout {
    pub words: Words,
    pub faces: Typefaces,
    sheets: Vec<Sheet>,
    /// The vertical position of the next element on the current page.
    pub y: f32,
    /// Titles and their page (from 0).
    marks: Vec<(String, usize)>,
}

/// Finished pages that follow the cover.
pub struct Body {
    sheets: Vec<Sheet>,
    /// Titles and their page (from 0).
    pub marks: Vec<(String, usize)>,
}

impl Layout {
    pub fn new(words: Words) -> Result<Self, ReportError> {
        Ok(Self {
            words,
            faces: Typefaces::new()?,
            sheets: Vec::new(),
            y: BOTTOM,
            marks: Vec::new(),
        })
    }

    pub fn take(&mut self) -> Body {
        self.y = BOTTOM;
        Body {
            sheets: std::mem::take(&mut self.sheets),
            marks: std::mem::take(&mut self.marks),
        }
    }

    pub fn append(&mut self, body: Body) {
        let first = self.sheets.len();
        self.sheets.extend(body.sheets);
        self.marks.extend(
            body.marks
                .into_iter()
                .map(|(mark, page)| (mark, page + first)),
        );
    }

    /// Returns the pages, their marks and the used fonts.
    pub fn finish(self) -> (Vec<Sheet>, Vec<(String, usize)>, Typefaces) {
        (self.sheets, self.marks, self.faces)
    }

    pub fn pages(&self) -> usize {
        self.sheets.len()
    }

    pub fn page(&mut self, at: usize) -> Option<&mut Sheet> {
        self.sheets.get_mut(at)
    }

    /// Starts a new page.
    pub fn turn(&mut self) {
        self.sheets.push(Sheet::new());
        self.y = TOP;
    }

    /// Starts a new page if less than `height` is left.
    pub fn need(&mut self, height: f32) {
        if self.y + height > BOTTOM || self.sheets.is_empty() {
            self.turn();
        }
    }

    /// The height that is left on the current page.
    pub fn room(&self) -> f32 {
        BOTTOM - self.y
    }

    pub fn space(&mut self, height: f32) {
        self.y += height;
    }

    /// The current page, for drawing.
    pub fn sheet(&mut self) -> Option<&mut Sheet> {
        self.sheets.last_mut()
    }

    /// Adds a title to the table of contents.
    pub fn mark(&mut self, title: &str) {
        self.marks
            .push((title.to_owned(), self.sheets.len().saturating_sub(1)));
    }

    /// A chapter's title, followed by at least `after` on the same page.
    pub fn heading(&mut self, title: &str, after: f32) {
        self.need(40.0 + after);
        self.mark(title);
        if self.y > TOP {
            self.space(12.0);
        }
        self.paragraph(&TextRun::new(title).bold().sized(14.5));
        self.space(3.0);
    }

    pub fn subheading(&mut self, title: &str) {
        self.need(60.0);
        self.space(8.0);
        self.paragraph(&TextRun::new(title).bold().sized(9.5));
        self.space(2.0);
    }

    pub fn paragraph(&mut self, run: &TextRun) {
        self.paragraph_in(MARGIN, MEASURE, run);
    }

    pub fn paragraph_in(&mut self, x: f32, width: f32, run: &TextRun) {
        for line in self.lines(run, width, usize::MAX) {
            self.need(run.leading());
            self.line(x, &line, run);
        }
    }

    fn line(&mut self, x: f32, line: &TextLine, run: &TextRun) {
        let baseline = self.y + run.size * 1.04;
        if let Some(sheet) = self.sheets.last_mut() {
            sheet.text(x, baseline, line, run.size, run.colour);
        }
        self.y += run.leading();
    }

    /// One line at a fixed position.
    pub fn place(&mut self, page: usize, x: f32, baseline: f32, run: &TextRun, anchor: Anchor) {
        let line = TextLine {
            glyphs: self.faces.glyphs(&run.text, run.style),
            style: run.style,
        };
        let x = match anchor {
            Anchor::Start => x,
            Anchor::End => x - line.width(run.size),
        };
        if let Some(sheet) = self.sheets.get_mut(page) {
            sheet.text(x, baseline, &line, run.size, run.colour);
        }
    }

    /// Names and values, one pair per line, from `x` to the right margin. All values are aligned.
    pub fn facts(&mut self, x: f32, facts: &[(TextRun, Vec<TextRun>)]) {
        const VALUES: f32 = MARGIN + 104.0;
        for (name, values) in facts {
            self.need(name.leading() + 6.0);
            let y = self.y;
            let page = self.sheets.len();
            self.paragraph_in(x, VALUES - x - 8.0, name);
            let below = self.y;
            if self.sheets.len() == page {
                self.y = y;
            }
            for value in values {
                self.paragraph_in(VALUES, MARGIN + MEASURE - VALUES, value);
            }
            if self.sheets.len() == page {
                self.y = self.y.max(below);
            }
            self.y += 4.0;
        }
    }

    /// Highlighted verbatim lines for typing or comparing.
    pub fn verbatim(&mut self, text: &str) {
        let longest = text.lines().map(|line| line.chars().count()).max();
        let longest = f32::from(u16::try_from(longest.unwrap_or(1).max(1)).unwrap_or(u16::MAX));
        self.need(30.0);
        // Every glyph is 0.6 wide: the largest size, within limits, that fits the longest line.
        let size = ((MEASURE - 20.0) / (longest * 0.6)).clamp(5.6, 7.6);
        self.padding();
        for text in text.lines() {
            let run = TextRun::new(text).sized(size);
            let run = TextRun {
                style: Style::Mono,
                ..run
            };
            let lines = if text.is_empty() {
                vec![TextLine {
                    glyphs: Vec::new(),
                    style: Style::Mono,
                }]
            } else {
                self.lines(&run, MEASURE - 20.0, usize::MAX)
            };
            for line in lines {
                let height = run.leading() + 1.5;
                self.need(height);
                let y = self.y;
                if let Some(sheet) = self.sheets.last_mut() {
                    sheet.ground(MARGIN, y, MEASURE, height, PAPER);
                }
                self.line(MARGIN + 10.0, &line, &run);
                self.y = y + height;
            }
        }
        self.padding();
        self.space(6.0);
    }

    fn padding(&mut self) {
        const HEIGHT: f32 = 4.5;
        let y = self.y;
        if let Some(sheet) = self.sheets.last_mut() {
            sheet.ground(MARGIN, y, MEASURE, HEIGHT, PAPER);
        }
        self.y += HEIGHT;
    }

    /// The width of each column. A column that is too narrow for one of its names becomes wider, and those
    /// with room to spare become narrower, so that names are not broken.
    fn column_widths(&mut self, columns: &[TableColumn<'_>], rows: &[Vec<Cell>]) -> Vec<f32> {
        let planned: Vec<f32> = columns.iter().map(|(_, part)| MEASURE * part).collect();
        // Measuring is not displaying.
        let uncovered = self.faces.uncovered;
        let mut needed: Vec<f32> = Vec::new();
        for (title, _) in columns {
            let glyphs = self.faces.glyphs(title, Style::Bold);
            let width: f32 = glyphs.iter().map(|glyph| glyph.width).sum();
            needed.push((width * TITLE_SIZE / 1000.0).ceil() + CELL_SPACE);
        }
        for row in rows {
            for (needed, cell) in needed.iter_mut().zip(row) {
                for run in cell {
                    let glyphs = self.faces.glyphs(&run.text, run.style);
                    let word = (longest_word(&glyphs) * run.size / 1000.0).ceil() + CELL_SPACE;
                    *needed = needed.max(word.min(MAX_WORD));
                }
            }
        }
        self.faces.uncovered = uncovered;
        fitted(&planned, &needed)
    }

    pub fn table(&mut self, columns: &[TableColumn<'_>], rows: &[Vec<Cell>]) {
        let widths = self.column_widths(columns, rows);
        let columns: Vec<TableColumn<'_>> = columns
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
    fn row(&mut self, columns: &[TableColumn<'_>], cells: &[Vec<(TextLine, TextRun)>]) {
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

    fn titles(&mut self, columns: &[TableColumn<'_>]) {
        let (top, mut x) = (self.y, MARGIN);
        for (title, width) in columns {
            self.y = top;
            let title = TextRun::new(*title).bold().sized(TITLE_SIZE).muted();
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

/// The largest width that a column gets for one long word.
const MAX_WORD: f32 = MEASURE * 0.3;

/// The planned widths, with room moved from the columns that have some to those that need it.
fn fitted(planned: &[f32], needed: &[f32]) -> Vec<f32> {
    let both = || planned.iter().zip(needed);
    let missing: f32 = both().map(|(has, needs)| (needs - has).max(0.0)).sum();
    let spare: f32 = both().map(|(has, needs)| (has - needs).max(0.0)).sum();
    let moved = missing.min(spare);
    if moved <= 0.0 {
        return planned.to_vec();
    }
    let width = |(has, needs): (&f32, &f32)| {
        if needs > has {
            has + (needs - has) * moved / missing
        } else {
            has - (has - needs) * moved / spare
        }
    };
    both().map(width).collect()
}

/// Maximum number of lines in a cell; longer text ends in an ellipsis.
const CELL_LINES: usize = 32;
/// Space between two columns.
const CELL_SPACE: f32 = 10.0;
/// Space above and below the text of a row.
const PADDING: f32 = 4.5;

/// A cell: runs from top to bottom.
pub type Cell = Vec<TextRun>;

/// A column's title and its fraction of the text width.
pub type TableColumn<'a> = (&'a str, f32);

/// Height of the titles, with the line below them.
const TITLES: f32 = 14.6;
const TITLE_SIZE: f32 = 7.4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_with_room_give_it_to_those_with_long_names() {
        assert_eq!(fitted(&[50.0, 100.0], &[40.0, 60.0]), [50.0, 100.0]);
        assert_eq!(fitted(&[50.0, 100.0], &[70.0, 60.0]), [70.0, 80.0]);
        // There is not enough for all: the total stays the same.
        let narrow = fitted(&[50.0, 100.0], &[120.0, 90.0]);
        assert_eq!(narrow, [60.0, 90.0]);
    }
}
