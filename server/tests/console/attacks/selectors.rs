//! A table selects other clusters than its author expects, because `tags` has another meaning there.

use quorate::configuration::Configuration;

use crate::program::Site;

/// `sim` has no tag.
const TAGGED: &str = "[[clusters]]\nname = \"live\"\nkind = \"simulated\"\ntags = [\"prod\"]\n";
const STORAGE: &str = "[[storage]]\nname = \"local\"\nurl = \"file:///srv/backups\"\n";
const SCHEDULE: &str = "[[snapshots.schedules]]\nname = \"nightly\"\ncron = \"0 2 * * *\"\n";
/// The path of each table with a selector, and its other keys.
const TABLES: [(&str, &str); 5] = [
    ("storage[0]", STORAGE),
    ("snapshots.schedules[0]", SCHEDULE),
    ("approvals[0]", "[[approvals]]\nactions = [\"remove\"]\n"),
    (
        "notify[0]",
        "[[notify]]\nname = \"hook\"\nto = \"webhook\"\nurl = \"https://hook.example\"\n",
    ),
    (
        "identity.grants[0]",
        "[identity]\nmode = \"oidc\"\n[[identity.grants]]\ngroup = \"ops\"\nrole = \"viewer\"\n",
    ),
];

fn parse(tables: &str) -> Result<Configuration, Vec<String>> {
    let site = Site::new(&format!("{TAGGED}{tables}"));
    let text = std::fs::read_to_string(site.configuration()).unwrap();
    Configuration::parse(&text, []).map_err(|error| error.messages)
}

#[test]
fn tags_narrow_the_clusters_in_every_table() {
    for (path, table) in TABLES {
        for (keys, expected) in [
            ("tags = [\"prod\"]", None),
            ("clusters = [\"live\"]\ntags = [\"prod\"]", None),
            (
                "clusters = [\"sim\"]\ntags = [\"prod\"]",
                Some("has none of the tags"),
            ),
            ("clusters = []\ntags = [\"prod\"]", Some("is empty")),
            ("clusters = [\"lvie\"]", Some("there is no cluster")),
            ("tags = [\"prdo\"]", Some("no cluster has the tag")),
        ] {
            let mut errors = parse(&format!("{table}{keys}")).err().unwrap_or_default();
            errors.retain(|error| error.starts_with(path));
            let is_expected = match expected {
                None => errors.is_empty(),
                Some(text) => errors.iter().any(|error| error.contains(text)),
            };
            assert!(is_expected, "{path} with {keys}: {errors:?}");
        }
    }
    let configuration = parse(&format!("{SCHEDULE}clusters = [\"*\"]\ntags = [\"prod\"]")).unwrap();
    let selector = &configuration.schedules[0].selector;
    assert!(selector.covers(&"live".into(), &["prod".to_owned()]));
    assert!(!selector.covers(&"sim".into(), &[]));
}

#[test]
fn rejects_schedule_into_storage_of_other_clusters() {
    let tables = format!("{STORAGE}tags = [\"prod\"]\n{SCHEDULE}storage = [\"local\"]\n");
    assert!(parse(&format!("{tables}clusters = [\"live\"]")).is_ok());
    let errors = parse(&format!("{tables}clusters = [\"*\"]")).unwrap_err();
    let expected = "snapshots.schedules[0].storage: \"local\" is not for the cluster \"sim\"";
    assert!(errors[0].starts_with(expected), "{errors:?}");
}
