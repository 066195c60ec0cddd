//! Text in which names do not break at their hyphens, nor addresses inside their port.

use leptos::prelude::*;

/// Longer words may be wider than their column.
const LONGEST: usize = 24;

/// Keeps names such as `pay-eu2-a` on one line. CSS alone cannot do that, and a hyphen that does not
/// break would be copied with the name.
#[must_use]
pub fn unbroken(text: &str) -> AnyView {
    let mut parts: Vec<AnyView> = Vec::new();
    let mut plain = String::new();
    for (index, word) in text.split(' ').enumerate() {
        if index > 0 {
            plain.push(' ');
        }
        if !word.contains('-') || word.len() > LONGEST {
            plain.push_str(word);
            continue;
        }
        // An empty text would be rendered as a space.
        if !plain.is_empty() {
            parts.push(whole_ports(&std::mem::take(&mut plain)));
        }
        parts.push(whole(word));
    }
    if !plain.is_empty() {
        parts.push(whole_ports(&plain));
    }
    parts.into_any()
}

/// An address may be wider than its column and must break somewhere, but half a port looks like
/// another port.
#[must_use]
pub fn whole_ports(text: &str) -> AnyView {
    let mut parts: Vec<AnyView> = Vec::new();
    let mut plain = String::new();
    for piece in text.split_inclusive(':') {
        let digits = piece.bytes().take_while(u8::is_ascii_digit).count();
        // Minutes and seconds have two digits.
        if digits < 3 || !plain.ends_with(':') {
            plain.push_str(piece);
            continue;
        }
        let (port, rest) = piece.split_at(digits);
        parts.push(std::mem::replace(&mut plain, rest.to_owned()).into_any());
        parts.push(whole(port));
    }
    if !plain.is_empty() {
        parts.push(plain.into_any());
    }
    parts.into_any()
}

/// Sentences in which commands are between backticks.
#[must_use]
pub fn prose(text: &str) -> AnyView {
    if !text.matches('`').count().is_multiple_of(2) {
        return whole_ports(text);
    }
    let parts = text.split('`').zip([false, true].into_iter().cycle());
    let parts = parts.map(|(part, is_code)| {
        let part = whole_ports(part);
        if is_code {
            view! { <code>{part}</code> }.into_any()
        } else {
            part
        }
    });
    parts.collect::<Vec<AnyView>>().into_any()
}

fn whole(word: &str) -> AnyView {
    view! { <span class="unbroken">{word.to_owned()}</span> }.into_any()
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use super::*;
    use crate::rendered::html;

    #[test]
    fn ports_are_unbroken_and_times_are_not() {
        let html = html(|| whole_ports("500 at 14:02:52: a=http://10.0.0.1:2380,b=[::1]:23801"));
        let expected = "500 at 14:02:52: a=http://10.0.0.1:<span class=\"unbroken\">2380</span>,b=[::1]:<span class=\"unbroken\">23801</span>";
        assert_eq!(html, expected);
    }

    #[test]
    fn pairs_of_backticks_become_code() {
        assert_eq!(html(|| prose("Run `a <b`.")), "Run <code>a &lt;b</code>.");
        assert_eq!(html(|| prose("a ` b")), "a ` b");
    }

    #[test]
    fn only_short_names_with_hyphens_are_unbroken() {
        let long = "a-name-that-is-wider-than-most-columns";
        let html = html(move || unbroken(&format!("Transfer to pay-eu2-a and {long}")));
        assert!(
            html.contains("<span class=\"unbroken\">pay-eu2-a</span>"),
            "{html}"
        );
        assert_eq!(html.matches("<span").count(), 1, "{html}");
        assert!(html.contains(long), "{html}");
    }
}
