use super::*;

const USUAL: &str = r#"
# The node's own addresses.
ui = true
api_addr     = "https://h1.example:8200/" // for clients
cluster_addr = "https://h1.example:8201"
/* storage "file" { path = "/old" } */
storage "raft" {
  path    = "ROOT/data"
  node_id = "one"
  retry_join {
    leader_api_addr = "https://h2.example:8200"
    leader_client_key = <<-KEY
      "hunter2 PRIVATE KEY }
    KEY
  }
  retry_join {
    leader_ca_cert_file = "/tls/ca.pem"
  }
}
listener "unix" { address = "/run/bao.sock" }
listener "tcp" {
  address       = "0.0.0.0:8200"
  tls_cert_file = "/tls/own.pem"
  custom_response_headers { "default" = { "X-Note" = ["%{hunter2}", "${a}\\"], } "404" = {} }
}
"#;

fn machine(kind: Kind, variables: &str, text: &str) -> Machine {
    let command = format!(
        "{} server -config=ROOT/main.hcl",
        Program::of(kind).unwrap().name()
    );
    Machine::new(kind, &command, &format!("Environment={variables}")).with("main.hcl", text)
}

#[test]
fn each_syntax_gives_the_same_installation() {
    for text in [
        USUAL,
        &USUAL.replace('\n', "\r\n"),
        r#""api_addr" = "https://old:1", "api_addr" = "https://user:hunter2@h1.example:8200" cluster_addr = "h1.example:8201"
           storage = { raft = { "path" = "./data", node_id = "one", retry_join = [{ leader_ca_cert_file = "/tls/ca.pem" }, {},] } }
           listener tcp { address = "[::]:8200", tls_disable = 0, tls_cert_file = "/tls/own.pem" }"#,
        r#"backend "raft" { path = "data" node_id = "one" cluster_addr = "https://{{ GetInterfaceIP \"eth0\" }}:8201"
             retry_join = "[{\"leader_ca_cert_file\": \"/tls/ca.pem\"}]" }
           listener "tcp" { address = ":8200" tls_cert_file = "/tls/own.pem" }"#,
        r#"{"cluster_addr": "https://h1.example:8201",
            "storage": {"raft": {"path": "data", "node_id": "one", "retry_join": [{"leader_ca_cert_file": "/tls/ca.pem"}]}},
            "listener": [{"tcp": {"address": "0.0.0.0:8200", "tls_disable": false, "tls_cert_file": "/tls/own.pem"}}]}"#,
    ] {
        let found = machine(Kind::Vault, "", text).inspect().unwrap();
        assert_eq!(found.data_dir, "ROOT/data");
        assert_eq!(found.raft_addresses, ["https://h1.example:8201"]);
        assert_eq!(found.api_addresses, ["https://h1.example:8200"]);
        assert_eq!(
            [
                found.member_name,
                found.certificate_file,
                found.ca_file,
                found.seal
            ]
            .map(Option::unwrap),
            ["one", "/tls/own.pem", "/tls/ca.pem", "shamir"]
        );
        assert!(found.joins_by_itself);
    }
}

#[test]
fn reads_the_read_timeout_of_the_listener() {
    for (setting, expected) in [
        ("", None),
        (r#"http_read_timeout = "0""#, None),
        ("http_read_timeout = 90", Some(90_000)),
        (r#"http_read_timeout = "1.5h30s""#, Some(5_430_000)),
    ] {
        let text = USUAL.replace("  tls_cert_file", &format!("{setting}\n  tls_cert_file"));
        let found = machine(Kind::Openbao, "", &text).inspect().unwrap();
        assert_eq!(found.read_timeout_ms, expected, "{setting}");
    }
}

#[test]
fn variables_override_files() {
    let variables = "BAO_RAFT_PATH=b VAULT_RAFT_PATH=v VAULT_RAFT_NODE_ID=two VAULT_SEAL_TYPE=awskms VAULT_TOKEN=hunter2 \
        VAULT_CLUSTER_ADDR=https://c:1 \"VAULT_API_ADDR=https://{{ GetPrivateIP }}:8200\"";
    for (kind, data_dir) in [(Kind::Openbao, "ROOT/b"), (Kind::Vault, "ROOT/v")] {
        let found = machine(kind, variables, USUAL).inspect().unwrap();
        assert_eq!(found.data_dir, data_dir);
        assert_eq!(
            [found.member_name, found.seal].map(Option::unwrap),
            ["two", "awskms"]
        );
        assert_eq!(found.raft_addresses, ["https://c:1"]);
        assert_eq!(
            found.api_addresses,
            ["https://h1.example:8200", "https://10.0.0.1:8200"]
        );
    }
}

#[test]
fn merges_folders_and_later_files() {
    let machine = Machine::new(Kind::Openbao, "bao server --config conf/ -config last", "")
        .with("conf/main.hcl", USUAL)
        .with("conf/seal.json", r#"{"seal": {"awskms": {"disabled": "true"}, "transit": {"token": "hunter2"}}}"#)
        .with("conf/main.hcl.bak", "{")
        .with("conf/.#main.hcl", "{")
        .with("conf/old.hcl/main.hcl", "{")
        .with("last", r#"api_addr = "https://lb.example" storage "raft" { path = "new" retry_join = [] } listener "tcp" { tls_disable = true }"#);
    let found = machine.inspect().unwrap();
    assert_eq!(found.config_files.len(), 3);
    assert_eq!(found.data_dir, "ROOT/new");
    assert_eq!(found.seal.unwrap(), "transit");
    assert_eq!(
        found.api_addresses,
        [
            "https://lb.example",
            "https://h1.example:8200",
            "http://127.0.0.1:8200"
        ]
    );
    assert!(
        found.certificate_file.is_some() && found.member_name.is_none() && !found.joins_by_itself
    );
    machine
        .with("conf/other.hcl", r#"storage "raft" { path = "x" }"#)
        .assert_refused("Several files in ROOT/conf set storage");
}

#[test]
fn refuses_unusable_files_without_quoting_them() {
    for (text, words) in [
        (
            USUAL.replace("\"raft\"", "\"file\""),
            "does not use storage",
        ),
        (
            USUAL.replace("storage", "ha_storage"),
            "does not use storage",
        ),
        (USUAL.replace("path ", "#"), "no path"),
        (USUAL.replace("cluster_addr", "#"), "no cluster_addr"),
        (USUAL.replace("\"tcp\"", "\"unix\""), "no listener"),
        (USUAL.replace("ROOT/data", "/$(hunter2)"), "data_dir"),
        (USUAL.replace("\"one\"", "\"\u{1b}[2J\""), "member_name"),
        (
            "seal \"transit\" { token = \"hunter2\"".to_owned(),
            "as HCL",
        ),
        ("token = \"hunter2".to_owned(), "as HCL"),
        ("{\"token\": hunter2}".to_owned(), "as HCL"),
        ("a {".repeat(20_000), "as HCL"),
        ("a ".repeat(20_000) + "{}", "as HCL"),
    ] {
        machine(Kind::Openbao, "", &text).assert_refused(words);
    }
    Machine::new(Kind::Vault, "vault server -dev", "").assert_refused("-dev");
    Machine::new(Kind::Vault, "vault server", "").assert_refused("without -config");
}
