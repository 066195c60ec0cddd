//! `[clusters.login]`.

use quorate_drivers::openbao::{TokenLogin, TokenLoginMethod};

use super::{Configuration, errors};

const BAO: &str = "kind = \"openbao\"";

fn text(cluster: &str, login: &str) -> String {
    format!(
        "[[clusters]]\nname = \"a\"\nseeds = [\"http://127.0.0.1:1\"]\n{cluster}\n\
         [clusters.login]\n{login}\n"
    )
}

#[test]
fn kubernetes_login_has_a_default_mount() {
    let keys = "method = \"kubernetes\"\nrole = \"quorate\"\njwt_file = \"/a\"";
    for (mount, expected) in [("", "kubernetes"), ("mount = \"k8s/eu/\"", "k8s/eu")] {
        let text = text("kind = \"vault\"", &format!("{keys}\n{mount}"));
        let configuration = Configuration::parse(&text, []).unwrap();
        let login = TokenLogin {
            mount: expected.to_owned(),
            method: TokenLoginMethod::Kubernetes {
                role: "quorate".to_owned(),
                jwt_file: "/a".into(),
            },
        };
        let connection = configuration.clusters[0].connection().unwrap();
        assert_eq!(connection.token_login, Some(login));
    }
}

#[test]
fn rejects_wrong_combinations_of_login_keys() {
    let jwt = "method = \"jwt\"\nrole = \"r\"\njwt_file = \"f\"";
    let with = |line: &str| format!("{jwt}\n{line}");
    for (text, expected) in [
        (
            text("kind = \"openbao\"\ntoken_file = \"t\"", jwt),
            "login: cannot be used with token_file",
        ),
        (
            text("kind = \"etcd\"", jwt),
            "login: is only for OpenBao and Vault, not for etcd",
        ),
        (
            text(BAO, ""),
            "login.method: expected approle, kubernetes, jwt or cert; found nothing",
        ),
        (
            text(BAO, "method = \"ldap\""),
            "login.method: expected approle, kubernetes, jwt or cert; found \"ldap\"",
        ),
        (
            text(BAO, "method = \"approle\"\nrole_id_file = \"f\""),
            "login.secret_id_file: missing",
        ),
        (
            text(BAO, "method = \"kubernetes\"\njwt_file = \"f\""),
            "login.role: missing",
        ),
        (
            text(BAO, "method = \"kubernetes\"\nrole = \"r\""),
            "login.jwt_file: missing",
        ),
        (
            text(BAO, "method = \"jwt\"\nrole = \"r\""),
            "login.jwt_file: missing",
        ),
        (
            text(BAO, "method = \"cert\""),
            "login.method: \"cert\" needs cert_file and key_file",
        ),
        (
            text(BAO, &with("secret_id_file = \"f\"")),
            "login.secret_id_file: the method \"jwt\" does not use it",
        ),
        (
            text(BAO, &with("mount = \"../secret\"")),
            "login.mount: expected the path after auth/",
        ),
        (
            text(BAO, &with("mount = \"auth/jwt\"")),
            "login.mount: expected the path after auth/",
        ),
    ] {
        let found = errors(&text);
        assert_eq!(found.len(), 1, "{found:?}");
        let expected = format!("clusters[0].{expected}");
        assert!(found[0].starts_with(&expected), "{found:?}");
    }
}

#[test]
fn rejects_a_jwt_file_that_clusters_share() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("own"), "").unwrap();
    std::os::unix::fs::symlink("own", folder.path().join("link")).unwrap();
    let block = |method: &str, file: &str| {
        text(
            BAO,
            &format!(
                "method = {method:?}\nrole = \"r\"\njwt_file = {:?}",
                folder.path().join(file)
            ),
        )
    };
    for (file, is_shared) in [("own", true), ("link", true), ("other", false)] {
        let second = block("jwt", file)
            .replace("\"a\"", "\"b\"")
            .replace(":1\"", ":2\"");
        let error = Configuration::parse(&(block("kubernetes", "own") + &second), []).err();
        let names_it = error.map(|error| format!("{error:?}").contains("uses this file too"));
        assert_eq!(names_it, is_shared.then_some(true), "{file}");
    }
}
