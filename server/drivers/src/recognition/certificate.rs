//! What the certificate of a server claims, for error messages. Nothing here is verified.

use std::net::IpAddr;

use rustls::{
    client::verify_server_name,
    pki_types::{CertificateDer, ServerName},
    server::ParsedCertificate,
};
use tokio::{net::TcpStream, time::timeout};
use url::Url;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};

use super::WAIT;
use crate::{common::wire_text::one_line, http::read_certificate};

/// A message has no room for more.
const MOST_NAMES: usize = 10;
const MOST_CHARACTERS: usize = 120;

/// Empty if the server showed none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerCertificate {
    pub issuer: Option<String>,
    /// DNS names and IP addresses.
    pub host_names: Vec<String>,
}

pub(super) async fn read(url: &Url) -> ServerCertificate {
    let read = async {
        let host = url.host_str()?.trim_matches(['[', ']']);
        let stream = TcpStream::connect((host, url.port_or_known_default()?)).await;
        parse(&read_certificate(stream.ok()?, host, "http/1.1").await?)
    };
    timeout(WAIT, read).await.ok().flatten().unwrap_or_default()
}

/// The names in a certificate that is not valid for the host of `url`.
pub(crate) fn names_unless_valid_for(der: &[u8], url: &Url) -> Option<Vec<String>> {
    let host = ServerName::try_from(url.host_str()?.trim_matches(['[', ']'])).ok()?;
    let certificate = CertificateDer::from(der);
    verify_server_name(&ParsedCertificate::try_from(&certificate).ok()?, &host).err()?;
    Some(parse(der)?.host_names)
}

fn parse(der: &[u8]) -> Option<ServerCertificate> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let extension = certificate.subject_alternative_name().ok().flatten();
    let names = extension.iter().flat_map(|it| &it.value.general_names);
    let host_names = names.filter_map(host_name).take(MOST_NAMES).collect();
    Some(ServerCertificate {
        issuer: Some(one_line(&certificate.issuer().to_string(), MOST_CHARACTERS)),
        host_names,
    })
}

fn host_name(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some(one_line(name, MOST_CHARACTERS)),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    }
}
