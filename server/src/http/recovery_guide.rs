//! Serves `docs/recovery.md`, so that it is available during an outage, in the version that matches
//! this program.

use std::sync::LazyLock;

use axum::{
    extract::State,
    http::{HeaderMap, StatusCode},
    response::Response,
};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use quorate_app::static_page;

use crate::http::{
    auth::authentication::SignedIn,
    state::Console,
    static_pages::{frame, html},
};

static BODY: LazyLock<String> = LazyLock::new(|| render(include_str!("../../../docs/recovery.md")));

pub async fn page(State(console): State<Console>, _: SignedIn, headers: HeaderMap) -> Response {
    let frame = frame(&console, &headers);
    let page = static_page::guide(&frame, BODY.clone());
    html(StatusCode::OK, &frame, page)
}

/// The HTML after the title. Headings get the anchors that they have in the repository. Links to other
/// documents become text.
fn render(markdown: &str) -> String {
    let (_title, markdown) = markdown.split_once('\n').unwrap_or_default();
    let mut is_local_link = false;
    let events = Parser::new_ext(markdown, Options::ENABLE_TABLES).into_offset_iter();
    let events = events.filter_map(|(mut event, source)| {
        match &mut event {
            Event::Start(Tag::Heading { id, .. }) => *id = Some(anchor(&markdown[source]).into()),
            Event::Start(Tag::Link { dest_url, .. }) => {
                is_local_link = dest_url.starts_with('#');
                return is_local_link.then_some(event);
            }
            Event::End(TagEnd::Link) => return is_local_link.then_some(event),
            _ => {}
        }
        Some(event)
    });
    let mut html = String::new();
    pulldown_cmark::html::push_html(&mut html, events);
    html
}

fn anchor(heading: &str) -> String {
    let words = heading.split(|character: char| !character.is_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join("-").to_lowercase()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::GuideSection::{QuorumIsLost, TheClusterHasSplit, TheDataWentBack};

    use super::*;

    #[test]
    fn every_link_has_its_heading() {
        let links = BODY.split("href=\"").skip(1);
        let links = links.map(|link| link.split_once('"').unwrap().0.strip_prefix('#').unwrap());
        let sections = [QuorumIsLost, TheClusterHasSplit, TheDataWentBack];
        for anchor in links.chain(sections.map(|section| section.anchor())) {
            assert!(BODY.contains(&format!(" id=\"{anchor}\"")), "{anchor}");
        }
    }
}
