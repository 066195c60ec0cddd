//! HCL in the shape of its JSON form. OpenBao and Vault read HCL 1 and the library only HCL 2, so the text is
//! respelled first.

use hcl_edit::{
    expr::Expression,
    structure::{Body, Structure},
};
use serde_json::{Value, json};

/// The library recurses without a limit.
const MAX_DEPTH: usize = 12;

/// A body becomes a list of objects with one key each, because keys repeat.
pub fn parse(text: &str) -> Option<Value> {
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text).ok();
    }
    let body = hcl_edit::parser::parse_body(&respell(&tokens(text)?)?).ok()?;
    of_body(&body)
}

/// The keys and values of an object, or of all objects in a list.
pub fn entries(value: &Value) -> Vec<(&str, &Value)> {
    match value {
        Value::Object(object) => object
            .iter()
            .map(|(key, value)| (key.as_str(), value))
            .collect(),
        Value::Array(items) => items.iter().flat_map(entries).collect(),
        _ => Vec::new(),
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Token<'a> {
    Sign(char),
    /// A word, a string or a heredoc. Escapes stay as they are: no value that Quorate accepts has any.
    Text(&'a str),
}

/// Without comments and commas.
fn tokens(text: &str) -> Option<Vec<Token<'_>>> {
    let mut tokens = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        rest = if first.is_whitespace() || first == ',' {
            after
        } else if first == '#' || rest.starts_with("//") {
            rest.split_once('\n').unwrap_or_default().1
        } else if let Some(comment) = rest.strip_prefix("/*") {
            comment.split_once("*/")?.1
        } else if "{}[]=".contains(first) {
            tokens.push(Token::Sign(first));
            after
        } else {
            let (value, after) = split_text(rest)?;
            tokens.push(Token::Text(value));
            after
        };
    }
    Some(tokens)
}

fn split_text(text: &str) -> Option<(&str, &str)> {
    if let Some(string) = text.strip_prefix('"') {
        let mut is_escaped = false;
        string.split_once(|letter| {
            let is_end = letter == '"' && !is_escaped;
            is_escaped = letter == '\\' && !is_escaped;
            is_end
        })
    } else if let Some(heredoc) = text.strip_prefix("<<") {
        let (marker, lines) = heredoc.trim_start_matches('-').split_once('\n')?;
        let content = lines
            .split_inclusive('\n')
            .take_while(|line| line.trim() != marker.trim());
        let (value, rest) = lines.split_at(content.map(str::len).sum());
        Some((value, rest.trim_start().strip_prefix(marker.trim())?))
    } else {
        let rest = text
            .trim_start_matches(|letter: char| letter.is_alphanumeric() || "-+_.".contains(letter));
        (rest.len() < text.len()).then(|| text.split_at(text.len() - rest.len()))
    }
}

/// HCL 2 has no quoted or repeated keys, but it has such labels. So each item becomes a block, with its keys as
/// labels: `a = [1]` becomes `item "a" { item { value = "1" } }`.
fn respell(tokens: &[Token<'_>]) -> Option<String> {
    let mut text = String::new();
    let mut open = Vec::new();
    let mut labels = Vec::new();
    let mut is_assigned = false;
    for token in tokens {
        let is_value = is_assigned || open.last() == Some(&']');
        match *token {
            Token::Text(key) if !is_value => labels.push(quoted(key)),
            Token::Text(value) => {
                text += &format!(
                    "item {} {{ value = {} }}\n",
                    std::mem::take(&mut labels).join(" "),
                    quoted(value)
                )
            }
            Token::Sign('=') if !is_value && labels.len() == 1 => {}
            Token::Sign(sign @ ('{' | '[')) => {
                open.push(if sign == '{' { '}' } else { ']' });
                text += &format!("item {} {{\n", std::mem::take(&mut labels).join(" "));
            }
            Token::Sign(sign) if labels.is_empty() && open.pop() == Some(sign) => text += "}\n",
            Token::Sign(_) => return None,
        }
        is_assigned = *token == Token::Sign('=');
        if open.len() + labels.len() > MAX_DEPTH {
            return None;
        }
    }
    labels.is_empty().then_some(text)
}

/// In HCL 2, `${` and `%{` would begin a template.
fn quoted(text: &str) -> String {
    Value::from(text).to_string().replace('{', "\\u007b")
}

fn of_body(body: &Body) -> Option<Value> {
    let mut items = Vec::new();
    for structure in body {
        match structure {
            Structure::Attribute(attribute) => {
                return Expression::as_str(&attribute.value).map(Value::from);
            }
            Structure::Block(block) => {
                let labels = block.labels.iter().rev();
                items.push(labels.fold(
                    of_body(&block.body)?,
                    |inner, label| json!({ label.as_str(): inner }),
                ));
            }
        }
    }
    Some(Value::Array(items))
}
