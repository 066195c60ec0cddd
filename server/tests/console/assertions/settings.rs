//! Required settings of signed assertions.

use quorate::configuration::Configuration;

#[test]
fn rejects_incomplete_assertion_configuration() {
    let base = "[identity]\nmode = \"jwt-header\"\n";
    let whole = "preset = \"pomerium\"\nissuer = \"a\"\naudience = \"a\"\njwks_url = \"https://a.example/k\"\n";
    assert!(Configuration::parse(&format!("{base}{whole}"), []).is_ok());
    for (text, expected) in [
        (String::new(), "identity.preset: missing"),
        (
            "preset = \"okta\"".to_owned(),
            "identity.preset: expected one of pomerium",
        ),
        (
            "preset = \"generic\"".to_owned(),
            "identity.header: missing",
        ),
        (
            whole.replace("issuer = \"a\"", ""),
            "identity.issuer: missing",
        ),
        (
            whole.replace("audience = \"a\"", "audience = \"\""),
            "identity.audience: missing",
        ),
        (
            whole.replace("jwks_url = \"https://a.example/k\"", ""),
            "identity.jwks_url: missing",
        ),
        (
            whole.replace("https:", "http:"),
            "identity.jwks_url: expected an https URL",
        ),
        (
            format!("{whole}jwks_file = \"x\""),
            "identity.jwks_url: set either",
        ),
        (
            format!("{whole}leeway = \"10m\""),
            "identity.leeway: expected 0ms to 2m, found 10m",
        ),
        (
            format!("{whole}header = \"x\""),
            "identity.header: is set by the preset",
        ),
        (
            format!("{whole}user_header = \"Remote-User\""),
            "identity.user_header: cannot be used",
        ),
        (
            whole.replace("pomerium", "aws-alb"),
            "identity.signer: missing",
        ),
        (
            format!("{whole}sign_out_path = \"https://a.example/\""),
            "identity.sign_out_path: expected a path",
        ),
        (
            format!("{whole}[[identity.grants]]\nrole = \"viewer\"\nclusters = [\"*\"]"),
            "identity.grants[0].group: set either a group or a user",
        ),
        (
            format!(
                "{whole}[[identity.grants]]\ngroup = \"a\"\nrole = \"boss\"\nclusters = [\"*\"]"
            ),
            "identity.grants[0].role: expected one of",
        ),
        (
            format!("{whole}[[identity.grants]]\ngroup = \"a\"\nrole = \"viewer\""),
            "identity.grants[0].clusters: is empty",
        ),
    ] {
        let errors = Configuration::parse(&format!("{base}{text}"), [])
            .unwrap_err()
            .messages;
        assert!(
            errors.iter().any(|line| line.starts_with(expected)),
            "{text}\n{errors:#?}"
        );
    }
}
