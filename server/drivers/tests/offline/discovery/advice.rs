//! Follows the advice of issues about seeds.

use quorate_drivers::{Lookups, connect};
use quorate_model::{Note, Observation};
use quorate_test_support::{
    contract::discovery::{answering, connection, driver, observe_until, port},
    dns::Dns,
    openraft::Cluster,
    relay::{Relay, tls_file},
};

use super::{NAME, SRV, with_resolver};

#[tokio::test(flavor = "multi_thread")]
async fn source_works_after_adding_its_record() {
    let cluster = Cluster::start(1, 0).await;
    let dns = Dns::start().await;
    dns.service(NAME, &[]);
    let driver = driver(&[SRV], with_resolver(&dns));
    let advised = |note: &Note| match note {
        Note::SourceFailed { hint, .. } => hint.starts_with("Create SRV records"),
        _ => false,
    };
    observe_until(&driver, "the record is missing", |observation| {
        observation.notes.iter().any(advised)
    })
    .await;
    dns.service(NAME, &[(port(&cluster, 1), "localhost.")]);
    observe_until(&driver, "the member answers", |observation| {
        answering(observation) == ["node-1"] && !observation.notes.iter().any(advised)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replaces_plain_http_by_tls() {
    let cluster = Cluster::start(1, 0).await;
    let dns = Dns::start().await;
    dns.host("member.cluster.test.");
    let is_plain = |observation: &Observation| {
        observation
            .notes
            .iter()
            .any(|note| matches!(note, Note::PlainHttp { .. }))
    };
    let plain = format!("http://member.cluster.test:{}", port(&cluster, 1));
    let member = driver(&[&plain], with_resolver(&dns));
    observe_until(&member, "plain HTTP beyond loopback", is_plain).await;

    let tls = Relay::by_tls(cluster.nodes[&1].address).await;
    let seed = format!("https://127.0.0.1:{}", tls.port);
    let mut secure = connection(&[seed], Lookups::default());
    secure.ca_pem = Some(std::fs::read(tls_file("ca.pem")).unwrap().into());
    let member = connect(secure).unwrap();
    observe_until(&member, "the member answers by TLS", |observation| {
        answering(observation) == ["node-1"] && !is_plain(observation)
    })
    .await;
}
