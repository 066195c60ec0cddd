//! The configuration that Quorate prints, and the one that the package installs.

use super::*;

#[test]
fn printed_configuration_is_valid_as_is() {
    let configuration = Configuration::parse(&printed(), []).unwrap();
    let empty = Configuration::parse("", []).unwrap();
    assert_eq!(configuration.listen, empty.listen);
    assert_eq!(configuration.data_dir, empty.data_dir);
    assert!(configuration.clusters.is_empty());
}

/// Not a description, and not a key that excludes another one of the example.
fn is_setting(line: &str) -> bool {
    !line.starts_with("# ") && !line.ends_with("# alternative")
}

/// Sets all keys that are commented out.
fn uncommented(text: &str) -> String {
    let keys = text.lines().filter(|line| is_setting(line));
    let keys = keys.map(|line| line.trim_start_matches('#'));
    keys.collect::<Vec<_>>().join("\n")
}

#[test]
fn installed_configuration_is_valid_with_and_without_examples() {
    let installed = include_str!("../../../../packaging/quorate.toml");
    let configuration = Configuration::parse(installed, []).unwrap();
    assert_eq!(configuration.data_dir, Path::new("/var/lib/quorate"));
    assert!(configuration.clusters.is_empty());
    let configuration = Configuration::parse(&uncommented(installed), []).unwrap();
    assert_eq!(configuration.clusters[0].name(), "vault-eu");
}

#[test]
fn printed_examples_are_valid_when_uncommented() {
    let configuration = Configuration::parse(&uncommented(&printed()), []).unwrap();
    assert_eq!(configuration.clusters[0].name(), "vault-eu");
    assert_eq!(
        configuration.external_url.unwrap().as_str(),
        "http://127.0.0.1:7878/"
    );
}

/// A key that is set shows its default; in blocks that are commented out, `# default` marks it.
#[test]
fn printed_defaults_match_the_actual_defaults() {
    let printed = printed();
    let lines: Vec<&str> = printed.lines().collect();
    let without = |removed: usize| {
        let kept = lines.iter().enumerate();
        let kept = kept.filter(|(index, line)| *index != removed && is_setting(line));
        let text: Vec<&str> = kept.map(|(_, line)| line.trim_start_matches('#')).collect();
        let mut configuration = Configuration::parse(&text.join("\n"), []).unwrap();
        configuration.version.clear();
        format!("{configuration:?}")
    };
    let complete = without(0);
    let is_default = |line: &str| {
        let is_set = !line.starts_with('#') && line.contains(" = ");
        is_set || line.ends_with("# default")
    };
    let defaults = lines.iter().enumerate();
    let defaults: Vec<_> = defaults.filter(|(_, line)| is_default(line)).collect();
    assert!(defaults.len() > 30, "{} defaults", defaults.len());
    for (index, line) in defaults {
        assert_eq!(without(index), complete, "{line}");
    }
}
