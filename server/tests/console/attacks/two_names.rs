//! One cluster under two names would have two slots for changes.

use quorate::configuration::Configuration;

/// The errors of a configuration with the clusters `a` and `b`; `more` belongs to `b`.
fn errors(kind: &str, seeds: [&str; 2], more: &str) -> Vec<String> {
    let entry = |name: &str, seed: &str| {
        format!("[[clusters]]\nname = \"{name}\"\nkind = \"{kind}\"\nseeds = [\"{seed}\"]\n")
    };
    let text = format!("{}{}{more}", entry("a", seeds[0]), entry("b", seeds[1]));
    let error = Configuration::parse(&text, []).err();
    error.map(|error| error.messages).unwrap_or_default()
}

#[test]
fn rejects_same_seed_under_two_names() {
    for seeds in [
        ["https://bao-1:8200", "https://bao-1:8200"],
        ["https://bao-1", "https://BAO-1:443/"],
        ["srv:_bao._tcp.example", "srv:_bao._tcp.example"],
    ] {
        let found = errors("openbao", seeds, "");
        let expected = "clusters[1].seeds: cluster \"a\" has one of these seeds too";
        assert!(
            found.len() == 1 && found[0].starts_with(expected),
            "{found:?}"
        );
        assert!(errors("openbao", seeds, "read_only = true").is_empty());
    }
    assert!(errors("openbao", ["https://bao-1:8200", "https://bao-1:8300"], "").is_empty());
    assert!(errors("simulated", ["simulated:3:0"; 2], "").is_empty());
}
