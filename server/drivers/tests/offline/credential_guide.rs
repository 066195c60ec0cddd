//! The documentation shows what `quorate connect` prints.

use std::{fs, path::Path};

use quorate_domain::cluster::Kind;
use quorate_drivers::credential_guide::{
    CredentialGuide, CredentialMethod, GuideContext, OPENBAO_POLICY,
};

fn page(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/backends");
    fs::read_to_string(folder.join(name)).unwrap()
}

/// The commands for the usual credential, on a machine with the package.
fn commands(kind: Kind, name: &str) -> Vec<String> {
    let context = GuideContext {
        address: "https://member.example",
        ca_file: None,
        client_files: None,
        mount: None,
        stem: format!("/etc/quorate/{name}"),
        install: "sudo install -g quorate -m 640".to_owned(),
        sudo: "sudo ",
    };
    let mut guide = CredentialGuide::default();
    guide.add_credential(kind, CredentialMethod::of_backend(kind)[0], &context);
    let steps = guide.steps.into_iter();
    steps.filter_map(|step| step.command).collect()
}

#[test]
fn openbao_page_has_printed_policy_and_token() {
    let (page, commands) = (page("openbao.md"), commands(Kind::Openbao, "vault-eu"));
    assert!(page.contains(&format!("```hcl\n{OPENBAO_POLICY}```")));
    assert!(commands[0].contains(OPENBAO_POLICY));
    assert!(page.contains(&commands[1]), "{}", commands[1]);
}

#[test]
fn etcd_page_has_printed_commands() {
    let page = page("etcd.md");
    let commands = commands(Kind::Etcd, "etcd-eu").join("\n");
    for line in commands.lines().filter(|it| !it.starts_with("export ")) {
        assert!(page.contains(line.trim()), "{line}");
    }
}
