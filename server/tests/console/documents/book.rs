//! The shape of the site that mdBook builds from docs/.

use pulldown_cmark::{Event, Options, Parser, Tag};

use super::{Document, documents, repository};

/// With its commands.
const MAX_GUIDE_WORDS: usize = 300;
/// The architecture is read next to the code, and mdBook cannot draw its diagrams.
const NO_PAGES: [&str; 2] = ["docs/SUMMARY.md", "docs/architecture.md"];

fn pages(folder: &str) -> Vec<Document> {
    let mut pages = documents();
    pages.retain(|page| page.name.starts_with(folder) && !NO_PAGES.contains(&page.name.as_str()));
    assert!(!pages.is_empty(), "{folder}");
    pages
}

fn text_of(name: &str) -> String {
    std::fs::read_to_string(repository().join(name)).unwrap()
}

#[test]
fn summary_lists_every_page_and_overview_every_guide() {
    for (index, folder) in [
        ("docs/SUMMARY.md", "docs/"),
        ("docs/README.md", "docs/guides/"),
    ] {
        let text = text_of(index);
        for page in pages(folder) {
            let link = format!("]({})", page.name.trim_start_matches("docs/"));
            assert!(text.contains(&link), "{index} lacks {}", page.name);
        }
    }
}

#[test]
fn guides_start_with_their_command_and_are_short() {
    for guide in pages("docs/guides/") {
        let Document { name, text, .. } = &guide;
        let first = text
            .lines()
            .find(|line| !line.is_empty() && !line.starts_with('#'));
        assert_eq!(first, Some("```sh"), "{name} must start with its command");
        assert!(guide.blocks()[0].1.contains("quorate"), "{name}");
        let words = text.split_whitespace().count();
        assert!(words <= MAX_GUIDE_WORDS, "{name} has {words} words");
    }
}

#[test]
fn pages_need_nothing_outside_the_site() {
    let site = repository().join("docs").canonicalize().unwrap();
    for page in pages("docs/") {
        let is_in_site = |url: &str| {
            let file = page.dir.join(url.split('#').next().unwrap()).canonicalize();
            file.is_ok_and(|file| {
                file.starts_with(&site) && !NO_PAGES.iter().any(|name| file.ends_with(name))
            })
        };
        for event in Parser::new_ext(&page.text, Options::ENABLE_TABLES) {
            let is_allowed = match &event {
                Event::Start(Tag::Link { dest_url, .. }) => {
                    dest_url.starts_with("https://") || is_in_site(dest_url)
                }
                Event::Start(Tag::Image { dest_url, .. }) => is_in_site(dest_url),
                // A tag could load anything, and a `<PLACEHOLDER>` would be invisible.
                Event::Html(html) | Event::InlineHtml(html) => html.starts_with("<!--"),
                _ => true,
            };
            assert!(is_allowed, "{}: {event:?}", page.name);
        }
        assert!(!page.text.contains("```mermaid"), "{}", page.name);
    }
}

/// The tests on real hosts take these commands from the runbook.
#[test]
fn recovery_guides_have_the_commands_of_the_runbook() {
    let runbook = text_of("docs/recovery.md");
    for name in ["docs/guides/lost-quorum.md", "docs/guides/restore.md"] {
        for (_, command) in pages(name)[0].blocks() {
            assert!(runbook.contains(command.trim()), "{name}: {command}");
        }
    }
}

#[test]
fn readme_and_site_name_the_same_versions() {
    let table = |name| {
        let text = text_of(name).replace("docs/backends/", "");
        let (_, rows) = text.split_once("| tested versions |").unwrap();
        rows.split("\n\n").next().unwrap().to_owned()
    };
    assert_eq!(table("README.md"), table("docs/backends/README.md"));
}
