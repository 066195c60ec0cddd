//! The URL, passwords, TLS, and servers that Quorate cannot use.

use std::fs;

use quorate_database::{Postgres, SharedDatabase, query, query_scalar};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use super::start;
use crate::fixture::{SCHEMA, assert_texts_sort_by_bytes, refusal};

const SECRET: &str = "hunter2";

#[tokio::test]
async fn errors_about_the_url_name_its_file_and_quote_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("database.url");
    let postgres = Postgres::new(&file);
    assert!(postgres.check_url().unwrap_err().contains("cannot read"));
    for url in [
        "hunter2",
        "hunter2://db/quorate",
        "host=db password=hunter2",
        "postgres://ada:hunter2@db:port/quorate",
        "postgres://ada:hunter2/x@db/quorate",
        "postgres://ada:1#hunter2@db/quorate",
        "postgres://ada@db/quorate?hunter2=1",
        "postgres://ada@db/quorate?sslpassword=hunter2",
        "postgres://ada@db/quorate?sslmode=hunter2",
        "postgres://ada@db/quorate?port=hunter2",
    ] {
        fs::write(&file, url).unwrap();
        let error = postgres.connect().await.err().unwrap();
        for text in [postgres.check_url().unwrap_err(), format!("{error:?}")] {
            assert!(text.contains("database.url"), "{text}");
            assert!(!text.contains(SECRET), "{text}");
        }
    }
    fs::write(&file, "postgresql://ada:hunter2%2F@db/quorate\n").unwrap();
    postgres.check_url().unwrap();
}

#[tokio::test]
async fn password_is_checked_and_read_again_after_a_rotation() {
    let (server, database, postgres) = start();
    let rules = "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n";
    server.write_file("pg_hba.conf", rules);
    server.stop("fast");
    server.start();
    let use_password = |encoded: &str| {
        let (port, name) = (server.port, &database.name);
        let url = format!("postgres://quorate:{encoded}@127.0.0.1:{port}/{name}");
        fs::write(&database.url_file, url).unwrap();
    };
    server.sql("postgres", "ALTER ROLE quorate PASSWORD 'p@ss/word'");
    use_password(SECRET);
    let error = refusal(SharedDatabase::open(&postgres, None).await);
    assert!(error.contains("password authentication failed"), "{error}");
    assert!(!error.contains(SECRET), "{error}");

    use_password("p%40ss%2Fword");
    let shared = SharedDatabase::open(&postgres, None).await.unwrap();
    server.sql("postgres", "ALTER ROLE quorate PASSWORD 'next'");
    assert!(query("SELECT 1").execute(&shared.read).await.is_err());
    use_password("next");
    query("SELECT 1").execute(&shared.read).await.unwrap();
}

fn authority(name: &str) -> CertifiedIssuer<'static, KeyPair> {
    let mut root = CertificateParams::default();
    root.distinguished_name.push(DnType::CommonName, name);
    root.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(root, KeyPair::generate().unwrap()).unwrap()
}

#[tokio::test]
async fn verify_full_needs_tls_the_right_authority_and_the_right_name() {
    let (server, database, postgres) = start();
    let (trusted, other) = (authority("trusted"), authority("other"));
    let root_file = database.url_file.with_extension("pem");
    let connect = async |host: &str, root: String| {
        fs::write(&root_file, root).unwrap();
        let (port, name, root) = (server.port, &database.name, root_file.display());
        let url = format!(
            "postgres://quorate@{host}:{port}/{name}?sslmode=verify-full&sslrootcert={root}"
        );
        fs::write(&database.url_file, url).unwrap();
        postgres.connect().await
    };
    let error = refusal(connect("127.0.0.1", trusted.pem()).await);
    assert!(error.contains("TLS"), "{error}");

    let key = KeyPair::generate().unwrap();
    let names = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let certificate = names.signed_by(&key, &trusted).unwrap();
    server.write_file("server.crt", &certificate.pem());
    server.write_file("server.key", &key.serialize_pem());
    server.configure("ssl = on");
    server.stop("fast");
    server.start();

    let mut connection = connect("127.0.0.1", trusted.pem()).await.unwrap();
    let is_encrypted = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    let is_encrypted = query_scalar::<bool>(is_encrypted).fetch_one(&mut connection);
    assert!(is_encrypted.await.unwrap());
    for (host, root) in [("127.0.0.1", other.pem()), ("localhost", trusted.pem())] {
        let error = refusal(connect(host, root).await);
        assert!(error.contains("certificate"), "{host}: {error}");
    }
}

#[tokio::test]
async fn remote_server_is_verified_by_default_and_the_advice_connects() {
    let (server, database, postgres) = start();
    let pinned = database.url_file.with_extension("pem");
    // Only the resolver knows that these names lead to this machine.
    let connect = async |host: &str, parameters: &str| {
        let parameters = parameters.replace("FILE", pinned.to_str().unwrap());
        let (port, name) = (server.port, &database.name);
        fs::write(
            &database.url_file,
            format!("postgres://quorate@{host}:{port}/{name}?{parameters}"),
        )
        .unwrap();
        postgres.connect().await
    };
    let error = refusal(connect("127.1", "").await);
    assert!(error.contains("sslmode=disable"), "{error}");
    connect("127.1", "sslmode=disable").await.unwrap();

    // As PostgreSQL's manual creates it: an authority itself, with only a common name.
    let key = KeyPair::generate().unwrap();
    let mut own = CertificateParams::default();
    own.distinguished_name.push(DnType::CommonName, "localhost");
    own.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let certificate = own.self_signed(&key).unwrap().pem();
    fs::write(&pinned, &certificate).unwrap();
    server.write_file("server.crt", &certificate);
    server.write_file("server.key", &key.serialize_pem());
    server.configure("ssl = on");
    server.stop("fast");
    server.start();

    connect("localhost", "sslmode=verify-full&sslrootcert=FILE")
        .await
        .unwrap();
    for parameters in [
        "sslmode=verify-full",
        "sslmode=verify-ca",
        "sslrootcert=FILE",
    ] {
        let error = refusal(connect("127.0.0.1", parameters).await);
        assert!(
            error.contains("sslrootcert=FILE") && error.contains("sslmode=verify-ca"),
            "{error}"
        );
    }
    connect("127.0.0.1", "sslmode=verify-ca&sslrootcert=FILE")
        .await
        .unwrap();
}

#[tokio::test]
async fn sslrootcert_is_the_only_authority_in_every_mode() {
    // Only a new process can get other authorities of the system.
    let Ok(system_file) = std::env::var("QUORATE_TEST_SYSTEM_AUTHORITIES") else {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut again = std::process::Command::new(std::env::current_exe().unwrap());
        again
            .arg("sslrootcert_is_the_only_authority")
            .env("SSL_CERT_FILE", file.path());
        let output = again
            .env("QUORATE_TEST_SYSTEM_AUTHORITIES", file.path())
            .output()
            .unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        return assert!(report.contains(" 1 passed"), "{report}");
    };
    let (server, database, postgres) = start();
    let (public, own_file) = (authority("public"), database.url_file.with_extension("pem"));
    fs::write(&system_file, public.pem()).unwrap();
    fs::write(&own_file, authority("own").pem()).unwrap();
    let key = KeyPair::generate().unwrap();
    let names = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let certificate = names.signed_by(&key, &public).unwrap().pem();
    server.write_file("server.crt", &certificate);
    server.write_file("server.key", &key.serialize_pem());
    server.write_file("clients.crt", &public.pem());
    server.configure("ssl = on\nssl_ca_file = 'clients.crt'");
    server.stop("fast");
    server.start();
    let connect = async |parameters: &str| {
        let url = format!(
            "postgres://quorate@127.0.0.1:{}/{}?{parameters}",
            server.port, database.name
        );
        fs::write(&database.url_file, url).unwrap();
        SharedDatabase::open(&postgres, None).await
    };
    connect("sslmode=verify-full").await.unwrap();
    for mode in ["prefer", "require", "verify-ca", "verify-full"] {
        let error = refusal(
            connect(&format!(
                "sslmode={mode}&sslrootcert={}",
                own_file.display()
            ))
            .await,
        );
        assert!(error.contains("certificate"), "{mode}: {error}");
    }

    fs::write(&own_file, certificate + &key.serialize_pem()).unwrap();
    let parameters = format!(
        "sslrootcert={system_file}&sslcert={0}&sslkey={0}",
        own_file.display()
    );
    let shared = connect(&parameters).await.unwrap();
    let has_certificate =
        "SELECT client_dn IS NOT NULL FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    assert!(
        query_scalar::<bool>(has_certificate)
            .fetch_one(&shared.read)
            .await
            .unwrap()
    );
}

#[tokio::test]
async fn database_may_have_any_locale_but_only_utf8() {
    let (server, database, postgres) = start();
    let create_again = |options: &str| {
        let name = &database.name;
        server.sql("postgres", &format!("DROP DATABASE {name} WITH (FORCE)"));
        let create = format!("CREATE DATABASE {name} OWNER quorate TEMPLATE template0 {options}");
        server.sql("postgres", &create);
    };
    create_again("ENCODING LATIN1 LOCALE 'C'");
    let error = refusal(postgres.connect().await);
    assert!(error.contains("the encoding LATIN1"), "{error}");

    create_again("LOCALE_PROVIDER icu ICU_LOCALE 'en-US'");
    let mut connection = postgres.connect().await.unwrap();
    SCHEMA.migrate(&mut connection).await.unwrap();
    assert_texts_sort_by_bytes(&mut connection).await;
}

#[tokio::test]
async fn replica_is_refused() {
    let (server, database, postgres) = start();
    let replica = server.replica();
    database.write_url(&database.url_file, replica.port);
    let error = refusal(postgres.connect().await);
    assert!(error.contains("is a replica"), "{error}");
}
