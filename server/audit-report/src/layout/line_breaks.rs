//! Breaks texts into lines, in English and Chinese.

use super::{Layout, TextRun};
use crate::{sheet::TextLine, typeface::Glyph};

impl Layout {
    /// Breaks a text into lines: at spaces and next to Chinese characters. Names stay whole: only a word that
    /// is longer than a line is broken, after a hyphen or slash if it has one. If there are more than
    /// `max_lines` lines, the last one ends in an ellipsis.
    pub fn lines(&mut self, run: &TextRun, width: f32, max_lines: usize) -> Vec<TextLine> {
        let glyphs = self.faces.glyphs(&run.text, run.style);
        let room = width * 1000.0 / run.size;
        let mut lines = Vec::new();
        let mut rest = glyphs.as_slice();
        while !rest.is_empty() && lines.len() < max_lines {
            let (line, after) = rest.split_at(fitting(rest, room));
            lines.push(TextLine {
                glyphs: without_end_spaces(line),
                style: run.style,
            });
            rest = after;
            let spaces = rest
                .iter()
                .take_while(|glyph| glyph.character == ' ')
                .count();
            rest = rest.get(spaces..).unwrap_or_default();
        }
        if !rest.is_empty()
            && let Some(last) = lines.last_mut()
        {
            let ellipsis = self.faces.glyphs("…", run.style);
            let needed: f32 = ellipsis.iter().map(|glyph| glyph.width).sum();
            while last.width(1000.0) + needed > room && last.glyphs.pop().is_some() {}
            last.glyphs.extend(ellipsis);
        }
        lines
    }
}

/// The width of the longest part that a line break must not divide, in thousandths of the font size.
pub fn longest_word(glyphs: &[Glyph]) -> f32 {
    let (mut longest, mut width) = (0.0_f32, 0.0);
    for (at, glyph) in glyphs.iter().enumerate() {
        width = if glyph.character == ' ' {
            0.0
        } else {
            width + glyph.width
        };
        longest = longest.max(width);
        if breaks_after(glyph, glyphs.get(at + 1)) {
            width = 0.0;
        }
    }
    longest
}

/// The number of glyphs that fit the next line; at least one.
fn fitting(glyphs: &[Glyph], room: f32) -> usize {
    let (mut width, mut last_break, mut break_in_word) = (0.0, 0, 0);
    for (at, glyph) in glyphs.iter().enumerate() {
        width += glyph.width;
        if at > 0 && glyph.character == ' ' {
            last_break = at;
        }
        if width > room && glyph.character != ' ' {
            let found = [last_break, break_in_word]
                .into_iter()
                .find(|position| *position > 0);
            return found.unwrap_or_else(|| at.max(1));
        }
        if breaks_after(glyph, glyphs.get(at + 1)) {
            last_break = at + 1;
        }
        if "-/".contains(glyph.character) {
            break_in_word = at + 1;
        }
    }
    glyphs.len()
}

fn breaks_after(glyph: &Glyph, next: Option<&Glyph>) -> bool {
    let never_first = |glyph: &Glyph| "，。；：、！？）」』》”’,.;:!?)]".contains(glyph.character);
    let is_chinese = |glyph: &Glyph| matches!(glyph.character, '\u{3000}'..='\u{9fff}' | '\u{ff00}'..='\u{ffef}');
    let opens = "（「『《“‘([".contains(glyph.character);
    next.is_some_and(|next| (is_chinese(glyph) || is_chinese(next)) && !never_first(next) && !opens)
}

fn without_end_spaces(line: &[Glyph]) -> Vec<Glyph> {
    let end = line.iter().rposition(|glyph| glyph.character != ' ');
    line.get(..end.map_or(0, |at| at + 1))
        .unwrap_or_default()
        .to_vec()
}
