//! Assembles the PDF: pages, fonts, table of contents and title. Objects have a fixed order and the file has
//! no creation time, so that the same report always has the same bytes.
//!
//! The file is PDF/A-2u (ISO 19005-2, for archiving), which requires XMP metadata, a colour profile,
//! embedded fonts, a character for every glyph, no encryption.

use std::io::Write as _;

use flate2::{Compression, write::ZlibEncoder};
use pdf_writer::{
    Finish as _, Name, Pdf, Rect, Ref, Str, TextStr,
    types::{
        CidFontType, FontFlags, OutlineItemFlags, OutputIntentSubtype, PageMode, SystemInfo,
        UnicodeCmap,
    },
    writers::Catalog,
};
use sha2::{Digest as _, Sha256};

use crate::{
    ReportContext, ReportError,
    layout::{Anchor, Layout, TextRun},
    sheet::{FONT_NAMES, HEIGHT, LINE, MARGIN, MEASURE, WIDTH},
    typeface::{Font, Outlines},
};

const CATALOG: Ref = Ref::new(1);
const PAGES: Ref = Ref::new(2);
const INFO: Ref = Ref::new(3);
const OUTLINE: Ref = Ref::new(4);
/// Objects of each font: font, descendant, descriptor, file and character map.
const FONTS: i32 = 10;
const EACH_FONT: i32 = 5;
/// Entries of the table of contents, followed by two objects per page.
const MARKS: i32 = 40;
const SHEETS: i32 = 60;
const MAX_MARKS: usize = 20;

const SYSTEM: SystemInfo<'static> = SystemInfo {
    registry: Str(b"Adobe"),
    ordering: Str(b"Identity"),
    supplement: 0,
};

/// # Errors
/// As [`crate::pdf`].
pub fn write(mut layout: Layout, context: &ReportContext<'_>) -> Result<Vec<u8>, ReportError> {
    footers(&mut layout, context);
    let title = layout.words.title_of(&context.checkpoint().origin);
    let language = context.language.tag();
    let (sheets, marks, faces) = layout.finish();
    let mut pdf = Pdf::new();
    pdf.set_version(1, 7);
    let mut catalog = pdf.catalog(CATALOG);
    catalog.pages(PAGES).lang(TextStr(language));
    catalog.outlines(OUTLINE).page_mode(PageMode::UseOutlines);
    catalog.viewer_preferences().display_doc_title(true);
    declare_archival(&mut catalog);
    catalog.finish();
    write_archival_objects(&mut pdf, &title, language)?;
    pdf.document_info(INFO)
        .title(TextStr(&title))
        .creator(TextStr("Quorate"))
        .producer(TextStr("Quorate"));
    let ids: Vec<(Ref, Ref)> = (0..)
        .map(|at| (Ref::new(SHEETS + 2 * at), Ref::new(SHEETS + 2 * at + 1)))
        .take(sheets.len())
        .collect();
    pdf.pages(PAGES)
        .kids(ids.iter().map(|(page, _)| *page))
        .count(i32::try_from(ids.len()).unwrap_or(i32::MAX));
    contents(&mut pdf, &marks, &ids);
    for (sheet, (page, content)) in sheets.into_iter().zip(&ids) {
        let mut one = pdf.page(*page);
        one.parent(PAGES).contents(*content);
        one.media_box(Rect::new(0.0, 0.0, WIDTH, HEIGHT));
        let mut resources = one.resources();
        let mut fonts = resources.fonts();
        for (name, number) in FONT_NAMES.into_iter().zip(0..) {
            fonts.pair(Name(name), font_ref(number, 0));
        }
        fonts.finish();
        resources.finish();
        one.finish();
        stream(&mut pdf, *content, &sheet.finish())?;
    }
    for (font, number) in faces.fonts.iter().zip(0..) {
        embed(&mut pdf, font, number)?;
    }
    let id = identity(pdf.as_bytes());
    pdf.set_file_id((id.clone(), id));
    Ok(pdf.finish())
}

/// A hash of the whole content: equal for equal files only. The checkpoint alone is not sufficient, because
/// an erasure changes the report under the same checkpoint.
fn identity(objects: &[u8]) -> Vec<u8> {
    Sha256::digest(objects).iter().take(16).copied().collect()
}

/// The footer of each page: log, last entry and page number.
fn footers(layout: &mut Layout, context: &ReportContext<'_>) {
    let checkpoint = context.checkpoint();
    let what = layout.words.footer(&checkpoint.origin, checkpoint.size);
    let pages = layout.pages();
    let baseline = HEIGHT - 36.0;
    for at in 0..pages {
        if let Some(sheet) = layout.page(at) {
            sheet.rule(MARGIN, baseline - 13.0, MEASURE, LINE);
        }
        let left = TextRun::new(what.clone()).sized(7.0).muted();
        layout.place(at, MARGIN, baseline, &left, Anchor::Start);
        let number = layout.words.page_of(at + 1, pages);
        let right = TextRun::new(number).sized(7.0).muted();
        layout.place(at, MARGIN + MEASURE, baseline, &right, Anchor::End);
    }
}

fn contents(pdf: &mut Pdf, marks: &[(String, usize)], ids: &[(Ref, Ref)]) {
    let marks: Vec<(&str, Ref)> = marks
        .iter()
        .filter_map(|(title, page)| Some((title.as_str(), ids.get(*page)?.0)))
        .take(MAX_MARKS)
        .collect();
    let count = i32::try_from(marks.len()).unwrap_or(0);
    let mut outline = pdf.outline(OUTLINE);
    if count > 0 {
        outline.first(Ref::new(MARKS));
        outline.last(Ref::new(MARKS + count - 1));
        outline.count(count);
    }
    outline.finish();
    for ((title, page), at) in marks.iter().zip(0..) {
        let mut item = pdf.outline_item(Ref::new(MARKS + at));
        item.title(TextStr(title)).parent(OUTLINE);
        item.flags(OutlineItemFlags::empty());
        if at > 0 {
            item.prev(Ref::new(MARKS + at - 1));
        }
        if at + 1 < count {
            item.next(Ref::new(MARKS + at + 1));
        }
        item.dest().page(*page).fit();
    }
}

const fn font_ref(font: i32, part: i32) -> Ref {
    Ref::new(FONTS + EACH_FONT * font + part)
}

fn embed(pdf: &mut Pdf, font: &Font, number: i32) -> Result<(), ReportError> {
    let [itself, descendant, descriptor, file, to_text] =
        [0, 1, 2, 3, 4].map(|part| font_ref(number, part));
    // Six letters and a plus mark an embedded subset of a font.
    let name = format!("QUORAT+{}", font.name);
    pdf.type0_font(itself)
        .base_font(Name(name.as_bytes()))
        .encoding_predefined(Name(b"Identity-H"))
        .descendant_font(descendant)
        .to_unicode(to_text);
    let mut cid = pdf.cid_font(descendant);
    cid.base_font(Name(name.as_bytes())).system_info(SYSTEM);
    cid.font_descriptor(descriptor).default_width(0.0);
    match font.outlines {
        Outlines::TrueType => {
            cid.subtype(CidFontType::Type2);
            cid.cid_to_gid_map_predefined(Name(b"Identity"));
        }
        Outlines::Cff => {
            cid.subtype(CidFontType::Type0);
        }
    }
    let mut widths = cid.widths();
    for (id, (_, width)) in &font.shown {
        widths.consecutive(*id, [*width]);
    }
    widths.finish();
    cid.finish();
    let measures = font.measures();
    let [left, bottom, right, top] = measures.bounding_box;
    let mut described = pdf.font_descriptor(descriptor);
    described
        .name(Name(name.as_bytes()))
        .flags(FontFlags::NON_SYMBOLIC)
        .bbox(Rect::new(left, bottom, right, top))
        .italic_angle(0.0)
        .ascent(measures.ascent)
        .descent(measures.descent)
        .cap_height(714.0)
        .stem_v(80.0);
    match font.outlines {
        Outlines::TrueType => described.font_file2(file),
        Outlines::Cff => described.font_file3(file),
    };
    described.finish();
    let subset = compressed(&font.subset()?)?;
    let mut written = pdf.stream(file, &subset);
    written.filter(pdf_writer::Filter::FlateDecode);
    if font.outlines == Outlines::Cff {
        written.pair(Name(b"Subtype"), Name(b"CIDFontType0C"));
    }
    written.finish();
    let mut map = UnicodeCmap::new(Name(b"Custom"), SYSTEM);
    for (id, (character, _)) in &font.shown {
        map.pair(*id, *character);
    }
    stream(pdf, to_text, &map.finish())
}

fn stream(pdf: &mut Pdf, id: Ref, content: &[u8]) -> Result<(), ReportError> {
    let compressed = compressed(content)?;
    pdf.stream(id, &compressed)
        .filter(pdf_writer::Filter::FlateDecode);
    Ok(())
}

pub fn compressed(content: &[u8]) -> Result<Vec<u8>, ReportError> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::new(6));
    encoder.write_all(content)?;
    Ok(encoder.finish()?)
}

const METADATA: Ref = Ref::new(5);
const PROFILE: Ref = Ref::new(6);
/// The sRGB colour space of screens, IEC 61966-2-1.
const COLOR_SPACE: &str = "sRGB IEC61966-2.1";

/// Adds references to the metadata and the colour profile to the catalog.
pub fn declare_archival(catalog: &mut Catalog<'_>) {
    catalog.metadata(METADATA);
    let mut intents = catalog.output_intents();
    let mut intent = intents.push();
    intent.subtype(OutputIntentSubtype::PDFA);
    intent.output_condition_identifier(TextStr(COLOR_SPACE));
    intent.info(TextStr(COLOR_SPACE));
    intent.dest_output_profile(PROFILE);
}

/// Writes the metadata and the colour profile.
///
/// # Errors
/// As [`crate::pdf`].
pub fn write_archival_objects(
    pdf: &mut Pdf,
    title: &str,
    language: &str,
) -> Result<(), ReportError> {
    // Uncompressed, so that archiving software finds it without parsing the PDF.
    pdf.metadata(METADATA, metadata(title, language).as_bytes());
    let profile = compressed(&profile())?;
    pdf.icc_profile(PROFILE, &profile)
        .n(3)
        .filter(pdf_writer::Filter::FlateDecode);
    Ok(())
}

fn metadata(title: &str, language: &str) -> String {
    let title = title
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;");
    format!(
        "<?xpacket begin=\"\u{feff}\" id=\"W5M0MpCehiHzreSzNTczkc9d\"?>\n\
         <x:xmpmeta xmlns:x=\"adobe:ns:meta/\">\n\
         <rdf:RDF xmlns:rdf=\"http://www.w3.org/1999/02/22-rdf-syntax-ns#\">\n\
         <rdf:Description rdf:about=\"\" xmlns:dc=\"http://purl.org/dc/elements/1.1/\" \
         xmlns:pdf=\"http://ns.adobe.com/pdf/1.3/\" xmlns:xmp=\"http://ns.adobe.com/xap/1.0/\" \
         xmlns:pdfaid=\"http://www.aiim.org/pdfa/ns/id/\">\n\
         <dc:format>application/pdf</dc:format>\n\
         <dc:title><rdf:Alt><rdf:li xml:lang=\"x-default\">{title}</rdf:li></rdf:Alt></dc:title>\n\
         <dc:language><rdf:Bag><rdf:li>{language}</rdf:li></rdf:Bag></dc:language>\n\
         <xmp:CreatorTool>Quorate</xmp:CreatorTool>\n\
         <pdf:Producer>Quorate</pdf:Producer>\n\
         <pdfaid:part>2</pdfaid:part>\n\
         <pdfaid:conformance>U</pdfaid:conformance>\n\
         </rdf:Description>\n\
         </rdf:RDF>\n\
         </x:xmpmeta>\n\
         <?xpacket end=\"r\"?>"
    )
}

/// The sRGB colour space as an ICC profile, version 4.2: the primaries adapted to D50, and the tone curve.
fn profile() -> Vec<u8> {
    let tags = [
        (*b"desc", text(COLOR_SPACE)),
        (*b"cprt", text("No copyright, use freely")),
        (*b"wtpt", values(b"XYZ ", &D50)),
        (*b"chad", values(b"sf32", &FROM_D65)),
        (*b"rXYZ", values(b"XYZ ", &RED)),
        (*b"gXYZ", values(b"XYZ ", &GREEN)),
        (*b"bXYZ", values(b"XYZ ", &BLUE)),
        (*b"rTRC", curve()),
        (*b"gTRC", curve()),
        (*b"bTRC", curve()),
    ];
    let mut table = Vec::new();
    let mut data = Vec::new();
    push_u32(&mut table, tags.len());
    let data_offset = HEADER + 4 + 12 * tags.len();
    for (name, tag) in &tags {
        table.extend_from_slice(name);
        push_u32(&mut table, data_offset + data.len());
        push_u32(&mut table, tag.len());
        data.extend_from_slice(tag);
        data.resize(data.len().next_multiple_of(4), 0);
    }
    let mut profile = header(data_offset + data.len());
    profile.extend(table);
    profile.extend(data);
    profile
}

const HEADER: usize = 128;
/// Fixed-point numbers with 16 integer and 16 fraction bits.
const D50: [u32; 3] = [0xf6d6, 0x1_0000, 0xd32d];
const RED: [u32; 3] = [0x6fa2, 0x38f5, 0x0390];
const GREEN: [u32; 3] = [0x6299, 0xb785, 0x18da];
const BLUE: [u32; 3] = [0x24a0, 0x0f84, 0xb6cf];
/// Chromatic adaptation from D65 (screens) to D50 (paper), after Bradford.
const FROM_D65: [u32; 9] = [
    0x0001_0c42,
    0x0000_05de,
    0xffff_f325,
    0x0000_0793,
    0x0000_fd90,
    0xffff_fba1,
    0xffff_fda2,
    0x0000_03dc,
    0x0000_c06e,
];
/// `((x + 0.055) / 1.055) ^ 2.4`, and `x / 12.92` below 0.04045.
const CURVE: [u32; 5] = [0x2_6666, 0xf2a7, 0x0d59, 0x13d0, 0x0a5b];

fn header(size: usize) -> Vec<u8> {
    let mut header = Vec::with_capacity(HEADER);
    push_u32(&mut header, size);
    header.extend_from_slice(&[0; 4]);
    header.extend_from_slice(&[4, 0x20, 0, 0]);
    header.extend_from_slice(b"mntrRGB XYZ ");
    // A fixed creation date, 2026-01-01 00:00:00, for identical bytes in every report.
    for part in [2026_u16, 1, 1, 0, 0, 0] {
        header.extend_from_slice(&part.to_be_bytes());
    }
    header.extend_from_slice(b"acsp");
    header.resize(68, 0);
    for part in D50 {
        header.extend_from_slice(&part.to_be_bytes());
    }
    header.resize(HEADER, 0);
    header
}

fn push_u32(out: &mut Vec<u8>, number: usize) {
    let number = u32::try_from(number).unwrap_or(u32::MAX);
    out.extend_from_slice(&number.to_be_bytes());
}

fn values(kind: &[u8; 4], numbers: &[u32]) -> Vec<u8> {
    let mut tag = kind.to_vec();
    tag.extend_from_slice(&[0; 4]);
    for number in numbers {
        tag.extend_from_slice(&number.to_be_bytes());
    }
    tag
}

/// A localized text with one entry, in English.
fn text(words: &str) -> Vec<u8> {
    let words: Vec<u8> = words.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let mut tag = b"mluc\0\0\0\0".to_vec();
    push_u32(&mut tag, 1);
    push_u32(&mut tag, 12);
    tag.extend_from_slice(b"enUS");
    push_u32(&mut tag, words.len());
    push_u32(&mut tag, 28);
    tag.extend(words);
    tag
}

fn curve() -> Vec<u8> {
    let mut tag = b"para\0\0\0\0\0\x03\0\0".to_vec();
    for number in CURVE {
        tag.extend_from_slice(&number.to_be_bytes());
    }
    tag
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn number(bytes: &[u8]) -> usize {
        bytes
            .iter()
            .fold(0, |all, byte| all * 256 + usize::from(*byte))
    }

    #[test]
    fn color_profile_length_and_tags_are_valid() {
        let profile = profile();
        assert_eq!(number(&profile[..4]), profile.len());
        assert_eq!(&profile[36..40], b"acsp");
        let count = number(&profile[128..132]);
        assert_eq!(count, 10);
        for tag in profile[132..].chunks(12).take(count) {
            let (at, length) = (number(&tag[4..8]), number(&tag[8..12]));
            assert!(at.is_multiple_of(4) && at + length <= profile.len());
            let kind = &profile[at..at + 4];
            assert!([b"mluc", b"XYZ ", b"sf32", b"para"].contains(&kind.try_into().unwrap()));
        }
    }

    #[test]
    fn color_profile_primaries_add_to_white() {
        for at in 0..3 {
            let sum = RED[at] + GREEN[at] + BLUE[at];
            assert!(sum.abs_diff(D50[at]) <= 16, "{sum:x}");
        }
    }

    #[test]
    fn title_is_escaped_in_metadata() {
        let xml = metadata("a <b> & </rdf:li>", "en");
        assert!(xml.contains("a &lt;b&gt; &amp; &lt;/rdf:li&gt;</rdf:li>"));
    }
}
