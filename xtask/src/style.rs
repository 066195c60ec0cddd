//! Combines the small files in `style/` into one style sheet.

use std::{fs, path::Path};

use anyhow::Context as _;

/// Joins the files listed in `style/index.txt`, in that order, without comments and indentation.
/// Without a folder or an index the result is empty.
///
/// # Errors
/// If a listed file is missing, or a sheet is not listed: it would be ignored silently.
pub fn join(folder: &Path) -> anyhow::Result<String> {
    let index = folder.join("index.txt");
    if !index.is_file() {
        return Ok(String::new());
    }
    let index = fs::read_to_string(index)?;
    let names: Vec<&str> = index
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .collect();
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let name = name.to_string_lossy();
        if name.ends_with(".css") && !names.contains(&name.as_ref()) {
            anyhow::bail!("style/{name} is not named in style/index.txt");
        }
    }
    let mut sheet = String::new();
    for name in names {
        let path = folder.join(name);
        let text = fs::read_to_string(&path)
            .with_context(|| format!("style/index.txt names {}", path.display()))?;
        sheet.push_str(&minify(&text));
    }
    Ok(sheet)
}

/// Removes comments, indentation and line breaks, but not in strings. More would save less than a
/// kilobyte after compression.
fn minify(text: &str) -> String {
    let mut bare = String::with_capacity(text.len());
    let mut rest = text;
    let mut quote: Option<char> = None;
    while let Some(first) = rest.chars().next() {
        if quote.is_none() && rest.starts_with("/*") {
            rest = rest.split_once("*/").map_or("", |(_, after)| after);
            continue;
        }
        let mut taken = first.len_utf8();
        match quote {
            Some(_) if first == '\\' => {
                taken += rest.chars().nth(1).map_or(0, char::len_utf8);
            }
            Some(open) if first == open => quote = None,
            None if first == '"' || first == '\'' => quote = Some(first),
            _ => {}
        }
        bare.push_str(&rest[..taken]);
        rest = &rest[taken..];
    }
    let mut lines = String::with_capacity(bare.len());
    for line in bare.lines().map(str::trim).filter(|line| !line.is_empty()) {
        lines.push_str(line);
        // A space compresses better than a line break.
        lines.push(' ');
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::minify;

    #[test]
    fn removes_comments_and_indentation() {
        assert_eq!(
            minify("/* a */\n.x {\n  /* b\n c */ color: red;\n}\n"),
            ".x { color: red; } "
        );
    }

    #[test]
    fn keeps_quoted_text() {
        let text = ".x::before { content: \"/* no \\\" comment */\"; } ";
        assert_eq!(minify(text), text);
    }

    #[test]
    fn tolerates_unclosed_comment() {
        assert_eq!(minify(".x {}\n/* open"), ".x {} ");
    }
}
