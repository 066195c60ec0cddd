//! Makes text inert in Slack and in the Markdown of Mattermost and others. The text of an issue contains
//! names and messages from clusters and users, and nothing marks where. So every word that is not plainly
//! harmless is put in code marks.

/// Invisible. It breaks up what chats recognize even in code marks.
const WORD_JOINER: char = '\u{2060}';

/// One line that has no links, mentions or markup other than code marks.
pub fn line(text: &str) -> String {
    let text = text.replace('`', "");
    let words: Vec<String> = text.split_whitespace().map(word).collect();
    let line = words.join(" ");
    // "1." would start a list.
    if line.starts_with(|c: char| c.is_ascii_digit()) {
        format!("{WORD_JOINER}{line}")
    } else {
        line
    }
}

/// Like [`line`], in at most `max_bytes`. The text is cut first, so that no code mark stays open.
pub fn line_within(text: &str, max_bytes: usize) -> String {
    let mut shown = line(text);
    let mut kept = text.chars().count().min(max_bytes);
    while shown.len() > max_bytes {
        if kept == 0 {
            return String::new();
        }
        kept = kept * 9 / 10;
        let start: String = text.chars().take(kept).collect();
        shown = format!("{} \u{2026}", line(&start));
    }
    shown
}

/// A command that can be copied as it is. `None` if it could end its block.
pub fn code_block(command: &str) -> Option<String> {
    (!command.contains('`')).then(|| format!("```\n{}\n```", escaped(command)))
}

/// Without the characters of `<!channel>` and `<url|label>`, which also work in code.
pub fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}

fn word(word: &str) -> String {
    let rest = word.trim_start_matches(['(', '"']);
    let core = rest.trim_end_matches([')', '"', '.', ',', ':', ';', '!', '?']);
    if core.is_empty() {
        return code(word);
    }
    if is_harmless(core) {
        return word.to_owned();
    }
    let before = word.strip_suffix(rest).unwrap_or_default();
    let after = rest.strip_prefix(core).unwrap_or_default();
    format!("{before}{}{after}", code(core))
}

/// Words like `bao-2` and `Quorate's`, and numbers like `3.5.1`, `14:02` and `80%`.
fn is_harmless(word: &str) -> bool {
    let is_number = word.starts_with(|c: char| c.is_ascii_digit())
        && word
            .chars()
            .all(|c| c.is_ascii_digit() || ".,:%".contains(c));
    let is_name = word.starts_with(char::is_alphanumeric)
        && word
            .chars()
            .all(|c| c.is_alphanumeric() || "-'".contains(c));
    is_number || is_name
}

fn code(text: &str) -> String {
    let mut inert = String::new();
    let mut previous = ' ';
    for c in text.chars() {
        // Mentions, host names and schemes. Addresses like 10.0.0.1:2379 can still be copied.
        if previous == '@' || (matches!(previous, '.' | ':') && !c.is_ascii_digit()) {
            inert.push(WORD_JOINER);
        }
        inert.push(c);
        previous = c;
    }
    format!("`{}`", escaped(&inert))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_harmless_words_stay_outside_code_marks() {
        let plain = "No quorum: bao-2 (version 3.5.1) is 80% full. Quorate's poll failed.";
        for (text, expected) in [
            (plain, plain),
            (
                "[a](https://b.example) fails",
                "`[a](https:^//b.^example`) fails",
            ),
            ("Start www.b.example.", "Start `www.^b.^example`."),
            ("<!channel> @all #ops", "`&lt;!channel&gt;` `@^all` `#ops`"),
            ("a` *b* `c", "a `*b*` c"),
            ("a\n\n# b\n- c :)", "a `#` b `-` c `:^)`"),
            ("1. _a_ ~b~ :x:", "^1. `_a_` `~b~` `:^x`:"),
        ] {
            assert_eq!(line(text).replace(WORD_JOINER, "^"), expected);
        }
    }

    #[test]
    fn command_cannot_end_its_block() {
        assert_eq!(code_block("start '```[a](b)'"), None);
    }
}
