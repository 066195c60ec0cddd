//! Page layout: headings, paragraphs, name-value pairs, tables and verbatim lines. It starts new pages where
//! needed, and is independent of the content.

use crate::{
    ReportError,
    sheet::{self, Colour, INK, MARGIN, MEASURE, MUTED, PAPER, Sheet, TextLine},
    typeface::{Style, Typefaces},
    words::Words,
};

mod columns;
mod line_breaks;
mod table;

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

pub use table::{Cell, Column};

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
        self.marks
            .extend(body.marks.into_iter().map(|(it, page)| (it, page + first)));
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

    /// One line at a fixed position; `from_right` aligns its end instead of its start.
    pub fn place(&mut self, page: usize, x: f32, baseline: f32, run: &TextRun, from_right: bool) {
        let line = TextLine {
            glyphs: self.faces.glyphs(&run.text, run.style),
            style: run.style,
        };
        let x = if from_right {
            x - line.width(run.size)
        } else {
            x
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
}
