//! One page: texts, lines and backgrounds, positioned in points from the upper left corner.

use pdf_writer::{Content, Name, Str, types::TextRenderingMode};

use crate::typeface::{CHINESE, Glyph, Style};

/// A4.
pub const WIDTH: f32 = 595.276;
pub const HEIGHT: f32 = 841.89;
pub const MARGIN: f32 = 52.0;
/// The text width.
pub const MEASURE: f32 = WIDTH - 2.0 * MARGIN;

/// Red, green, blue.
pub type Colour = [u8; 3];

pub const INK: Colour = [0x14, 0x16, 0x1b];
pub const MUTED: Colour = [0x5b, 0x61, 0x6d];
pub const LINE: Colour = [0xe3, 0xe4, 0xdf];
pub const PAPER: Colour = [0xf7, 0xf7, 0xf5];
pub const ACCENT_SOFT: Colour = [0xee, 0xf0, 0xfc];
pub const OK: Colour = [0x16, 0x79, 0x4a];
pub const WARN: Colour = [0x92, 0x57, 0x0a];
pub const BAD: Colour = [0xb4, 0x2c, 0x25];

fn parts(colour: Colour) -> [f32; 3] {
    colour.map(|part| f32::from(part) / 255.0)
}

/// Names of the fonts in a page's resources, in the order of the typefaces.
pub const FONT_NAMES: [&[u8]; 4] = [b"F0", b"F1", b"F2", b"F3"];

/// The glyphs of one line.
#[derive(Clone, Debug, PartialEq)]
pub struct TextLine {
    pub glyphs: Vec<Glyph>,
    pub style: Style,
}

impl TextLine {
    /// The width in points at this size.
    pub fn width(&self, size: f32) -> f32 {
        self.glyphs.iter().map(|glyph| glyph.width).sum::<f32>() * size / 1000.0
    }
}

pub struct Sheet {
    content: Content,
}

impl Sheet {
    pub fn new() -> Self {
        Self {
            content: Content::new(),
        }
    }

    /// `baseline` is measured from the top.
    pub fn text(&mut self, x: f32, baseline: f32, line: &TextLine, size: f32, colour: Colour) {
        let [red, green, blue] = parts(colour);
        self.content.begin_text();
        self.content.set_fill_rgb(red, green, blue);
        self.content
            .set_text_matrix([1.0, 0.0, 0.0, 1.0, x, HEIGHT - baseline]);
        let mut rest = line.glyphs.as_slice();
        while let Some(first) = rest.first() {
            let count = rest
                .iter()
                .take_while(|glyph| glyph.font == first.font)
                .count();
            let (run, after) = rest.split_at(count);
            let bytes: Vec<u8> = run
                .iter()
                .flat_map(|glyph| glyph.id.to_be_bytes())
                .collect();
            let name = FONT_NAMES.get(first.font).copied().unwrap_or(b"F0");
            self.content.set_font(Name(name), size);
            let drawn_bold = line.style == Style::Bold && first.font == CHINESE;
            if drawn_bold {
                self.content.set_stroke_rgb(red, green, blue);
                self.content.set_line_width(size / 42.0);
                self.content
                    .set_text_rendering_mode(TextRenderingMode::FillStroke);
            }
            self.content.show(Str(&bytes));
            if drawn_bold {
                self.content
                    .set_text_rendering_mode(TextRenderingMode::Fill);
            }
            rest = after;
        }
        self.content.end_text();
    }

    pub fn ground(&mut self, x: f32, top: f32, width: f32, height: f32, colour: Colour) {
        let [red, green, blue] = parts(colour);
        self.content.set_fill_rgb(red, green, blue);
        self.content
            .rect(x, HEIGHT - top - height, width, height)
            .fill_nonzero();
    }

    pub fn rule(&mut self, x: f32, top: f32, width: f32, colour: Colour) {
        self.ground(x, top, width, 0.6, colour);
    }

    /// The logo: three voters in sync, and a tick at the majority. It has the proportions and colours
    /// of `mark` in `app/src/components/ring.rs`.
    pub fn logo(&mut self, x: f32, y: f32, radius: f32) {
        let [red, green, blue] = parts(OK);
        let y = HEIGHT - y;
        self.content.set_stroke_rgb(red, green, blue);
        self.content.set_line_width(radius * 0.45);
        for [x0, y0, x1, y1, x2, y2, x3, y3] in ARCS {
            self.content.move_to(x + radius * x0, y + radius * y0);
            self.content.cubic_to(
                x + radius * x1,
                y + radius * y1,
                x + radius * x2,
                y + radius * y2,
                x + radius * x3,
                y + radius * y3,
            );
            self.content.stroke();
        }
        // After the second arc.
        let (dx, dy) = (-0.866, -0.5);
        let [red, green, blue] = parts(INK);
        self.content.set_stroke_rgb(red, green, blue);
        self.content.set_line_width(radius * 0.19);
        self.content
            .move_to(x + radius * 0.62 * dx, y + radius * 0.62 * dy);
        self.content
            .line_to(x + radius * 1.38 * dx, y + radius * 1.38 * dy);
        self.content.stroke();
    }

    /// The page's drawing operators.
    pub fn finish(self) -> Vec<u8> {
        self.content.finish().to_vec()
    }
}

/// Three arcs of a circle of radius 1, clockwise from the top. They are constants, so that every machine
/// writes the same digits.
const ARCS: [[f32; 8]; 3] = [
    [
        0.1045, 0.9945, 0.7802, 0.9235, 1.1899, 0.2139, 0.9135, -0.4067,
    ],
    [
        0.809, -0.5878, 0.4097, -1.1374, -0.4097, -1.1374, -0.809, -0.5878,
    ],
    [
        -0.9135, -0.4067, -1.1899, 0.2139, -0.7802, 0.9235, -0.1045, 0.9945,
    ],
];
