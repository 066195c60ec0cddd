//! The fonts: glyphs and widths of characters, and the glyphs used in a report.
//!
//! Every text is displayed. Control and bidirectional characters, and characters without a glyph, are shown
//! by their code point.

use std::{collections::BTreeMap, io::Read as _, sync::LazyLock};

use quorate_model::is_control_or_bidi;
use subsetter::GlyphRemapper;
use ttf_parser::Face;

use crate::ReportError;

/// The style of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    Regular,
    Bold,
    Mono,
}

/// The outline format of a font file, which determines how a PDF embeds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outlines {
    TrueType,
    Cff,
}

pub struct Font {
    /// The font's name in the PDF.
    pub name: &'static str,
    pub outlines: Outlines,
    data: &'static [u8],
    face: Face<'static>,
    used: GlyphRemapper,
    /// Characters and their widths in thousandths, by glyph number in the subset.
    pub shown: BTreeMap<u16, (char, f32)>,
}

/// One drawn character.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Glyph {
    pub font: usize,
    /// Its number in the font's subset.
    pub id: u16,
    /// In thousandths of the font size.
    pub width: f32,
    pub character: char,
}

const REGULAR: usize = 0;
const BOLD: usize = 1;
const MONO: usize = 2;
/// Chinese has one weight; bold is drawn with a stroke.
pub const CHINESE: usize = 3;

const FILES: [(&str, Outlines, &[u8]); 3] = [
    (
        "NotoSans-Regular",
        Outlines::TrueType,
        include_bytes!("../fonts/NotoSans-Regular.ttf"),
    ),
    (
        "NotoSans-Bold",
        Outlines::TrueType,
        include_bytes!("../fonts/NotoSans-Bold.ttf"),
    ),
    (
        "NotoSansMono-Regular",
        Outlines::TrueType,
        include_bytes!("../fonts/NotoSansMono-Regular.ttf"),
    ),
];

/// The large font, compressed; it is unpacked for the first report.
static CHINESE_FILE: LazyLock<Vec<u8>> = LazyLock::new(|| {
    const PACKED: &[u8] = include_bytes!("../fonts/NotoSansSC-Regular.otf.zlib");
    let mut file = Vec::new();
    let mut reader = flate2::read::ZlibDecoder::new(PACKED);
    // A truncated file is rejected when it is parsed.
    let _ = reader.read_to_end(&mut file);
    file
});

pub struct Typefaces {
    pub fonts: Vec<Font>,
    /// Number of characters without a glyph in any font.
    pub uncovered: u64,
}

impl Typefaces {
    pub fn new() -> Result<Self, ReportError> {
        let font = |(name, outlines, data): (&'static str, Outlines, &'static [u8])| {
            Some(Font {
                name,
                outlines,
                data,
                face: Face::parse(data, 0).ok()?,
                used: GlyphRemapper::new(),
                shown: BTreeMap::new(),
            })
        };
        let chinese = ("NotoSansSC-Regular", Outlines::Cff, CHINESE_FILE.as_slice());
        let all = FILES.into_iter().chain([chinese]);
        let fonts: Option<Vec<Font>> = all.map(font).collect();
        Ok(Self {
            fonts: fonts.ok_or(ReportError::Font)?,
            uncovered: 0,
        })
    }

    /// The glyphs of a text in order.
    pub fn glyphs(&mut self, text: &str, style: Style) -> Vec<Glyph> {
        let mut glyphs = Vec::with_capacity(text.len());
        for character in text.chars() {
            if let Some(glyph) = self.glyph(character, style) {
                glyphs.push(glyph);
                continue;
            }
            if !is_control_or_bidi(character) {
                self.uncovered += 1;
            }
            for shown in character.escape_unicode() {
                glyphs.extend(self.glyph(shown, style));
            }
        }
        glyphs
    }

    fn glyph(&mut self, character: char, style: Style) -> Option<Glyph> {
        if is_control_or_bidi(character) {
            return None;
        }
        let order = match style {
            Style::Regular => [REGULAR, CHINESE, MONO, BOLD],
            Style::Bold => [BOLD, REGULAR, CHINESE, MONO],
            Style::Mono => [MONO, REGULAR, CHINESE, BOLD],
        };
        order.into_iter().find_map(|at| {
            let font = self.fonts.get_mut(at)?;
            let old = font.face.glyph_index(character)?;
            let width = f32::from(font.face.glyph_hor_advance(old)?);
            let width = width * 1000.0 / f32::from(font.face.units_per_em());
            let id = font.used.remap(old.0);
            font.shown.entry(id).or_insert((character, width));
            Some(Glyph {
                font: at,
                id,
                width,
                character,
            })
        })
    }
}

impl Font {
    /// The used glyphs as a font file for embedding.
    pub fn subset(&self) -> Result<Vec<u8>, ReportError> {
        let whole = subsetter::subset(self.data, 0, &self.used).map_err(|_| ReportError::Font)?;
        if self.outlines == Outlines::TrueType {
            return Ok(whole);
        }
        let face = ttf_parser::RawFace::parse(&whole, 0).map_err(|_| ReportError::Font)?;
        let table = face.table(ttf_parser::Tag::from_bytes(b"CFF "));
        Ok(table.ok_or(ReportError::Font)?.to_vec())
    }

    pub fn measures(&self) -> FontMeasures {
        let unit = 1000.0 / f32::from(self.face.units_per_em());
        let measure = |value: i16| f32::from(value) * unit;
        let all = self.face.global_bounding_box();
        FontMeasures {
            ascent: measure(self.face.ascender()),
            descent: measure(self.face.descender()),
            bounding_box: [all.x_min, all.y_min, all.x_max, all.y_max].map(measure),
        }
    }
}

/// Of all glyphs, in thousandths.
pub struct FontMeasures {
    pub ascent: f32,
    pub descent: f32,
    pub bounding_box: [f32; 4],
}
