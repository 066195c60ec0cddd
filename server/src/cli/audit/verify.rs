//! `quorate audit verify` for a data directory. `quorate_ctl` verifies exported files.

use std::fs::File;

use quorate_audit_verify::{external_copies::ExternalCopies, verify::TrustedInputs};
use quorate_control::{ControlError, DataVersion, current_signing_keys, listed_signing_keys};
use quorate_ctl::{
    Exit,
    audit_verify::{VerifyAuditArgs, print_report, refuse_without_key},
};

use crate::cli::{instance::InstanceArgs, privileges};

pub fn run(arguments: VerifyAuditArgs, instance: &InstanceArgs) -> Exit {
    if !arguments.what.is_dir() {
        let own_keys = arguments.lacks_key().then(|| instance.readable_keys());
        return arguments.run_with(own_keys.unwrap_or_default());
    }
    let work = check_directory(&arguments);
    privileges::run_as_owner(&arguments.what, privileges::Root::Kept, work)
}

async fn check_directory(arguments: &VerifyAuditArgs) -> anyhow::Result<Exit> {
    // Entries of a newer version could look forged. An auditor may lack the store, so other errors do not count.
    if let Err(error @ ControlError::IncompatibleData(_)) = DataVersion::of(&arguments.what).await {
        return Err(error.into());
    }
    let (mut keys, copies) = privileges::as_caller(|| Ok(arguments.trusted()))??;
    // The log lists its keys itself, so only the key file can vouch for it.
    let current = arguments
        .lacks_key()
        .then(|| current_signing_keys(&arguments.what));
    let current = current.and_then(Result::ok).unwrap_or_default();
    if !current.is_empty() {
        let own = listed_signing_keys(&arguments.what).await;
        keys = own.map_err(ControlError::from)?;
    }
    let known = TrustedInputs {
        keys: &keys,
        outside: ExternalCopies::of_files(copies, |path| {
            privileges::as_caller(|| File::open(path))
        }),
    };
    let mut report = quorate_control::verify_log(&arguments.what, known)
        .await
        .map_err(ControlError::from)?;
    if arguments.lacks_key() && report.holds() {
        if current.is_empty() {
            return Ok(refuse_without_key("the log is not verified"));
        }
        let mut ids = current.iter().map(|key| key.key().to_string());
        if ids.any(|id| report.signers.contains(&id)) {
            report.note("the trusted key is audit.key in this directory. If the whole directory may have been replaced, give the key that you know with --key");
        } else {
            report.fault("the newest checkpoint is not signed by a key in audit.key");
        }
    }
    Ok(print_report(&report))
}
