//! Distinguishes printable characters in external text from those that a page, a terminal or a log
//! would interpret.

/// Whether `character` is a control character, or an invisible one that reorders, joins or separates
/// its neighbours.
#[must_use]
pub fn is_control_or_bidi(character: char) -> bool {
    character.is_control()
        || matches!(character,
            '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}'
            | '\u{e0000}'..='\u{e0fff}')
}

#[cfg(test)]
mod tests {
    use super::is_control_or_bidi;

    #[test]
    fn control_and_bidi_characters_are_detected() {
        for character in
            "\u{1b}\u{7f}\u{9b}\n\u{ad}\u{61c}\u{200b}\u{202e}\u{2066}\u{feff}\u{e0041}".chars()
        {
            assert!(is_control_or_bidi(character), "{character:?}");
        }
        for character in "a ß\u{301}д中ب…–\u{a0}".chars() {
            assert!(!is_control_or_bidi(character), "{character:?}");
        }
    }
}
