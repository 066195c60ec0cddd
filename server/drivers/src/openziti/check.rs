//! `quorate check` for OpenZiti: connection, certificates, sign-in and permissions, one result
//! each, with a hint.

use std::time::Duration;

use quorate_driver_api::Diagnosis;
use quorate_model::Answer;
use url::Url;

use super::{
    Openziti,
    probe::ControllerError,
    sign_in::{Credentials, SignInError, version},
};
use crate::{
    common::check::{failed, fine, http_error},
    http::address_of,
};

/// Timeout for a sign-in during a check. Longer than in polls, because no page waits for it.
const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(10);

impl Openziti {
    pub(super) async fn diagnose(&self) -> Vec<Diagnosis> {
        self.controllers.sessions.forget_refusals();
        let mut lines = Vec::new();
        let mut good = false;
        let mut denied = false;
        let seeds = self.cluster.state().address_book.seeds().to_vec();
        for seed in &seeds {
            let line = self.check_seed(seed).await;
            good |= line.ok;
            let of_identity = line.code == "sign-in-refused" || line.code == "permission-missing";
            // All controllers refuse the same identity for the same reason, so report it once.
            if !(denied && of_identity) {
                lines.push(line.of_seed(address_of(seed)));
            }
            denied |= of_identity;
        }
        if good {
            lines.push(fine(
                "permissions",
                "Quorate's identity can read and change the members.",
            ));
        }
        lines
    }

    /// The first problem with this seed, or success.
    async fn check_seed(&self, seed: &Url) -> Diagnosis {
        let address = address_of(seed);
        if let Err(why) = version(&self.controllers.client, seed, self.cluster.status_timeout).await
        {
            return self.sign_in_line(&address, &why);
        }
        match self.controllers.list(seed, SIGN_IN_TIMEOUT).await {
            Ok(_) => fine(
                "seed-reached",
                format!("{address} responds and lists its members."),
            ),
            Err(ControllerError::SignIn(why)) => self.sign_in_line(&address, &why),
            Err(ControllerError::Http(why)) => http_error(&address, &why),
            Err(ControllerError::NoRight) => failed(
                "permission-missing",
                format!("Quorate can sign in at {address}, but may not list the members."),
                "Make the identity an administrator. OpenZiti has no smaller permission for this.",
            ),
            Err(why @ ControllerError::NotClustered) => failed(
                "not-clustered",
                format!("{address}: {}.", error_text(&why)),
                "Use controllers that run as a cluster.",
            ),
            Err(why @ ControllerError::ErrorBody(..)) => failed(
                "unexpected-status",
                format!("{address}: {}.", error_text(&why)),
                "Check the log of the controller.",
            ),
        }
    }

    fn sign_in_line(&self, address: &str, why: &SignInError) -> Diagnosis {
        let text = format!("{address}: {why}.");
        match why {
            SignInError::Http(why) => http_error(address, why),
            SignInError::Missing => failed(
                "credentials-missing",
                text,
                "Set username and password_file, or cert_file and key_file.",
            ),
            SignInError::Refused(_) => failed(
                "sign-in-refused",
                text,
                match self.controllers.sessions.credentials() {
                    Credentials::Password(_) => {
                        "Check username and password_file, and that the identity is not locked."
                    }
                    _ => {
                        "Check that the certificate in cert_file belongs to an identity on this controller."
                    }
                },
            ),
            SignInError::SecondFactor => failed(
                "second-factor",
                text,
                "Create an identity for Quorate without a second factor.",
            ),
            SignInError::NotOpenziti => failed(
                "not-openziti",
                text,
                "Check `kind` and the address. It must be the address of the management API.",
            ),
            SignInError::TooOld(_) => {
                failed("version-too-old", text, "Upgrade the controllers first.")
            }
            SignInError::NotTls => failed("plain-http", text, "Use https:// in the seed."),
            SignInError::Elsewhere => failed(
                "redirected-elsewhere",
                text,
                "Use the address of the controller from its own configuration.",
            ),
        }
    }
}

fn error_text(why: &ControllerError) -> String {
    match why.answer() {
        Answer::InvalidResponse(text) | Answer::Denied(text) | Answer::Silent(text) => text,
        _ => String::new(),
    }
}
