//! What the first response of an address means for `quorate connect`.

use quorate_ctl::{Exit, output};
use quorate_domain::text::{CommandEndpoint, of_backend};
use quorate_drivers::{
    http::{RequestError, address_of},
    recognition::{NodeObstacle, RecognitionFailure, RecognizedBackend, ServerCertificate},
    stateful_set::Pod,
};
use url::{Host, Url};

use super::{ConnectArgs, credential_guide::GuideStep, error::ConnectFailure};

impl ConnectArgs {
    /// Reports the backend, and passes if this node can be tested.
    pub(super) fn accept(
        &self,
        url: &Url,
        backend: RecognizedBackend,
    ) -> Result<RecognizedBackend, ConnectFailure> {
        let address = address_of(url);
        let title = backend.kind.title();
        let version = backend.version.as_deref().unwrap_or_default();
        let program = format!("{title} {version}");
        output::print_error(format!("Found {} at {address}.", program.trim_end()));
        if let Some(kind) = self.kind.filter(|kind| *kind != backend.kind) {
            let text = format!("The backend is {title}, not {}.", kind.title());
            let hint = "Check the address, or leave out --kind.";
            return Err(ConnectFailure::new(Exit::Usage, "other-kind", text).hint(hint));
        }
        let failed =
            |code: &'static str, text: String| ConnectFailure::new(Exit::Failed, code, text);
        Err(match &backend.obstacle {
            None => return Ok(backend),
            Some(NodeObstacle::NotInitialized) => {
                failed("not-initialized", format!("{address} is not initialized, so it belongs to no cluster."))
                    .hint("Give the address of a member, or initialize this node first.")
            }
            Some(NodeObstacle::OtherStorage(storage)) => {
                failed("not-raft", format!("{address} uses the storage \"{storage}\"."))
                    .hint("Quorate needs integrated storage (Raft). To try Quorate without a cluster, run quorate demo.")
            }
            Some(NodeObstacle::Sealed { has_keys, migrates }) => {
                let node = CommandEndpoint { stateful_set: None,
                    address: &address,
                    ca_file: self.ca_file.as_deref(),
                    tls_server_name: self.tls_server_name.as_deref(),
                };
                let step = if *has_keys { GuideStep {
                        text: "Give the address of an unsealed member, or unseal this one. Run this once for each key:".to_owned(),
                        command: of_backend(backend.kind).unseal_command(node, *migrates),
                    } } else { GuideStep {
                        text: "Give the address of an unsealed member, or check in the log of this one why it cannot unseal itself.".to_owned(),
                        command: None,
                    } };
                failed("sealed", format!("{address} is sealed, so it cannot report its cluster."))
                    .steps(vec![step])
                    .next(self.command(&address, &[]))
            }
        })
    }

    /// The error for an address where no backend was recognized.
    pub(super) fn explain(&self, url: &Url, failure: RecognitionFailure) -> ConnectFailure {
        let address = address_of(url);
        let wrong = |code: &'static str, text: String| ConnectFailure::new(Exit::Usage, code, text);
        let at = |url: &Url| self.command(&address_of(url), &[]);
        match failure {
            RecognitionFailure::Transport(error) => {
                let error = anyhow::Error::from(error);
                wrong("invalid-certificate", format!("The connection cannot be set up: {error:#}."))
                    .hint("Check that the files are in PEM format, and that the key belongs to the certificate.")
            }
            RecognitionFailure::UnknownAuthority(certificate) => {
                let issuer = certificate.issuer.map(|issuer| format!(" ({issuer})"));
                let issuer = issuer.unwrap_or_default();
                let authority = match &self.ca_file {
                    Some(file) => format!("an authority{issuer} that is not in {file}"),
                    None => format!("an unknown authority{issuer}"),
                };
                wrong("unknown-authority", format!("The certificate of {address} is signed by {authority}."))
                    .hint("Get the certificate of that authority from the cluster's operators, and give its file with --ca-file.")
                    .next(self.command(&address, &[("ca_file", "FILE".to_owned())]))
            }
            RecognitionFailure::WrongHostName(certificate) => {
                let host = self.tls_server_name.as_deref().or(url.host_str());
                let host = host.unwrap_or_default();
                let names = match certificate.host_names.as_slice() {
                    [] => String::new(),
                    names => format!(", only for {}", names.join(", ")),
                };
                let error = wrong("wrong-host-name", format!("The certificate of {address} is not valid for {host}{names}."))
                    .hint("Use a name from the certificate: in the address, or with --tls-server-name if all members share it.");
                if let Some(pod) = certified_pod(url, &certificate).filter(|_| self.tls_server_name.is_none()) {
                    return error.next(at(&pod));
                }
                match with_certified_host(url, &certificate) {
                    Some(named) if self.tls_server_name.is_none() && is_same_server(url, &named) => {
                        error.next(at(&named))
                    }
                    Some(named) => {
                        let name = named.host_str().unwrap_or_default().to_owned();
                        error.next(self.command(&address, &[("tls_server_name", name)]))
                    }
                    None => error,
                }
            }
            RecognitionFailure::ClientCertificate { .. } => {
                let text = format!("{address} does not accept the client certificate.");
                ConnectFailure::new(Exit::NotAllowed, "client-certificate-refused", text).hint(
                    "Check that it has not expired, allows client authentication, and is signed by the authority that the cluster trusts for clients.",
                )
            }
            RecognitionFailure::WrongScheme(other) => match other.scheme() {
                "https" => wrong("needs-tls", format!("{address} requires TLS.")),
                _ => wrong("not-tls", format!("{address} does not use TLS."))
                    .hint("With http://, others on the network can read the credential."),
            }
            .next(at(&other)),
            RecognitionFailure::PeerPort { kind, api } => {
                let text = format!("{address} is the port that members of {} use among themselves.", kind.title());
                let error = wrong("peer-port", text).hint("Use the port for clients.");
                match api {
                    Some(api) => error.next(at(&api)),
                    None => error,
                }
            }
            RecognitionFailure::Http(why) => {
                let hint = match why {
                    RequestError::Untrusted(_) => "Check the member's certificate and this machine's clock. If your own authority signed the certificate, give its file with --ca-file.",
                    RequestError::Handshake(_) => "Check that this is the port for clients. If it requires a client certificate, give --cert-file and --key-file.",
                    _ => why.hint(),
                };
                let text = format!("Cannot connect to {address}: {why}.");
                ConnectFailure::new(Exit::NobodyAnswered, why.code(), text).hint(hint)
            }
            RecognitionFailure::WrongAddress(why) => {
                wrong("wrong-address", format!("Cannot use {address}: {why}."))
            }
            RecognitionFailure::UnknownProgram => {
                wrong("unknown-backend", format!("No backend that Quorate knows responds at {address}."))
                    .hint("Use the port of the API, not that of Raft or of the metrics. If a proxy hides the backend's status pages, name the backend with --kind.")
            }
        }
    }
}

/// `url` with the first name in the certificate that is a host on the network.
fn with_certified_host(url: &Url, certificate: &ServerCertificate) -> Option<Url> {
    let is_remote = |name: &&String| match Host::parse(name) {
        Ok(Host::Domain(name)) => name != "localhost" && !name.contains('*'),
        Ok(Host::Ipv4(address)) => !address.is_loopback(),
        Ok(Host::Ipv6(_)) | Err(_) => false,
    };
    let name = certificate.host_names.iter().find(is_remote)?;
    let mut changed = url.clone();
    changed.set_host(Some(name.as_str())).ok()?;
    Some(changed)
}

/// `url` with the first pod of a wildcard like `*.bao-internal.prod.svc`. The longest resolves in all namespaces.
fn certified_pod(url: &Url, certificate: &ServerCertificate) -> Option<Url> {
    let pods = certificate.host_names.iter().filter_map(|name| {
        let domain = name.strip_prefix("*.")?;
        let (set, _) = domain.split('.').next()?.rsplit_once('-')?;
        let mut pod = url.clone();
        pod.set_host(Some(&format!("{set}-0.{domain}"))).ok()?;
        let is_pod = Pod::of(pod.as_str(), &pod).is_some();
        is_pod.then_some(pod)
    });
    pods.max_by_key(|pod| pod.as_str().len())
}

/// A name that all members share leads to a load balancer, to several machines, or nowhere.
fn is_same_server(url: &Url, named: &Url) -> bool {
    let resolve = |url: &Url| url.socket_addrs(|| None).unwrap_or_default();
    let named = resolve(named);
    resolve(url).iter().any(|own| {
        named
            .iter()
            .filter(|other| other.is_ipv4() == own.is_ipv4())
            .eq([own])
    })
}
