//! The documentation shows what `quorate connect` prints.

use std::{fs, path::Path};

use quorate_drivers::credential_guide::{
    CredentialGuide, CredentialMethod, GuideContext, OPENBAO_POLICY,
};
use quorate_model::Kind;

fn page(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/backends");
    fs::read_to_string(folder.join(name)).unwrap()
}

/// The commands for the usual credential.
fn commands(kind: Kind, name: &str) -> Vec<String> {
    commands_for(kind, CredentialMethod::of_backend(kind)[0], name)
}

/// On a machine with the package.
fn commands_for(kind: Kind, method: CredentialMethod, name: &str) -> Vec<String> {
    let context = GuideContext {
        name,
        address: "https://member.example",
        ca_file: None,
        tls_server_name: None,
        client_files: None,
        mount: None,
        stem: format!("/etc/quorate/{name}"),
        install: "sudo install -g quorate -m 640".to_owned(),
        sudo: "sudo ",
    };
    let mut guide = CredentialGuide::default();
    guide.add_credential(kind, method, &context);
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

#[test]
fn openbao_page_has_printed_role_of_each_login() {
    let page = page("openbao.md");
    for method in &CredentialMethod::of_backend(Kind::Openbao)[1..] {
        let commands = commands_for(Kind::Openbao, *method, "vault-eu");
        let mut role = commands.last().unwrap().clone();
        assert!(role.starts_with("bao write auth/"), "{role}");
        for (variable, example) in [
            ("SERVICE_ACCOUNT", "quorate"),
            ("NAMESPACE", "quorate"),
            ("SUBJECT", "quorate"),
            ("AUDIENCE", "vault-eu"),
            ("CA_CERT", "client-ca.pem"),
        ] {
            role = role.replace(&format!("\"${{{variable}:?}}\""), example);
        }
        assert!(page.contains(&format!("\n{role}\n```")), "{role}");
    }
}
