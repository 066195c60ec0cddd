//! Required settings of an OpenID client.

use quorate::configuration::{Configuration, Mode};

const COMPLETE: &str = "issuer = \"https://id.example/realm\"\nclient_id = \"quorate\"\n\
                     client_secret_file = \"/nowhere/secret\"\n";
const GRANT: &str = "[[identity.grants]]\ngroup = \"ops\"\nrole = \"viewer\"\nclusters = [\"*\"]\n";

fn errors(server: &str, identity: &str) -> Vec<String> {
    let text = format!("[server]\n{server}\n[identity]\nmode = \"oidc\"\n{identity}");
    match Configuration::parse(&text, []) {
        Ok(_) => Vec::new(),
        Err(error) => error.messages,
    }
}

#[test]
fn rejects_incomplete_oidc_client_configuration() {
    assert_eq!(
        errors("", &format!("{COMPLETE}{GRANT}")),
        Vec::<String>::new()
    );
    let public = COMPLETE.replace(
        "client_secret_file = \"/nowhere/secret\"",
        "public_client = true",
    );
    assert_eq!(
        errors("", &format!("{public}{GRANT}")),
        Vec::<String>::new()
    );
    for (identity, expected) in [
        (COMPLETE.to_owned(), "identity.grants: missing"),
        (
            COMPLETE.replace("https:", "http:") + GRANT,
            "identity.issuer: expected the provider's https",
        ),
        (
            COMPLETE.replace("/realm", "/realm?x=1") + GRANT,
            "identity.issuer: expected",
        ),
        (GRANT.to_owned(), "identity.issuer: missing"),
        (
            COMPLETE.replace("client_id = \"quorate\"", "") + GRANT,
            "identity.client_id: missing",
        ),
        (
            COMPLETE.replace("client_secret_file = \"/nowhere/secret\"", "") + GRANT,
            "identity.client_secret_file: missing; for a client without a secret, set public_client",
        ),
        (
            format!("{COMPLETE}public_client = true\n{GRANT}"),
            "identity.public_client: a public client must not have",
        ),
        (
            format!("{COMPLETE}user_header = \"Remote-User\"\n{GRANT}"),
            "identity.user_header: cannot be used with the mode \"oidc\"",
        ),
        (
            format!("{COMPLETE}jwks_url = \"https://id.example/keys\"\n{GRANT}"),
            "identity.jwks_url: cannot be used with the mode \"oidc\"",
        ),
        (
            format!("{COMPLETE}leeway = \"10m\"\n{GRANT}"),
            "identity.leeway: expected 0ms to 2m, found 10m",
        ),
        (
            format!("{COMPLETE}scopes = [\"a b\"]\n{GRANT}"),
            "identity.scopes: expected names without spaces",
        ),
    ] {
        let errors = errors("", &identity);
        let named = errors.iter().any(|line| line.starts_with(expected));
        assert!(named, "{identity}\n{errors:#?}");
    }
}

#[test]
fn oidc_redirect_address_requires_https() {
    let identity = format!("{COMPLETE}{GRANT}");
    for (server, expected) in [
        (
            "external_url = \"http://raft.example/\"",
            "server.external_url: the mode \"oidc\" requires an https",
        ),
        ("listen = \"0.0.0.0:7878\"", "server.external_url: missing"),
        (
            "listen = \"unix:/run/quorate.sock\"",
            "server.external_url: missing",
        ),
    ] {
        let errors = errors(server, &identity);
        let named = errors.iter().any(|line| line.starts_with(expected));
        assert!(named, "{server}\n{errors:#?}");
    }
    for server in [
        "external_url = \"https://raft.example/q/\"\nlisten = \"0.0.0.0:7878\"",
        "external_url = \"http://localhost:7878/\"",
    ] {
        assert_eq!(errors(server, &identity), Vec::<String>::new());
    }
}

#[test]
fn unreadable_client_secret_prevents_start() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("secret");
    let path = file.display().to_string();
    let text = format!("[identity]\nmode = \"oidc\"\n{COMPLETE}{GRANT}");
    let text = text.replace("/nowhere/secret", &path);
    let identity = || Configuration::parse(&text, []).unwrap().identity.identity();
    assert!(
        identity()
            .unwrap_err()
            .contains("identity.client_secret_file: cannot read")
    );
    std::fs::write(&file, " \n").unwrap();
    assert!(identity().unwrap_err().contains("is empty"));
    std::fs::write(&file, "secret\n").unwrap();
    assert!(identity().is_ok());
}

#[test]
fn provider_name_defaults_to_its_host() {
    for (more, expected) in [("", "id.example"), ("provider_name = \"Corp\"\n", "Corp")] {
        let text = format!("[identity]\nmode = \"oidc\"\n{COMPLETE}{more}{GRANT}");
        let Mode::Oidc { client, .. } = Configuration::parse(&text, []).unwrap().identity else {
            panic!("another mode");
        };
        assert_eq!(client.name, expected);
    }
}
