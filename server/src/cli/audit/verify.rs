//! `quorate audit verify` for a data directory. `quorate_ctl` verifies exported files.

use quorate_audit_verify::verify::TrustedInputs;
use quorate_control::{ControlError, DataVersion};
use quorate_ctl::{
    Exit,
    audit_verify::{VerifyAuditArgs, print_report},
};

use crate::cli::privileges;

pub fn run(arguments: VerifyAuditArgs) -> Exit {
    if !arguments.what.is_dir() {
        return arguments.run();
    }
    let work = check_directory(&arguments);
    privileges::run_as_owner(&arguments.what, privileges::Root::Kept, work)
}

async fn check_directory(arguments: &VerifyAuditArgs) -> anyhow::Result<Exit> {
    // Entries of a newer version could look forged. An auditor may lack the store, so other errors do not count.
    if let Err(error @ ControlError::IncompatibleData(_)) = DataVersion::of(&arguments.what).await {
        return Err(error.into());
    }
    let (keys, copies) = privileges::as_caller(|| Ok(arguments.trusted()))??;
    let known = TrustedInputs {
        keys: &keys,
        outside: &copies.checkpoints,
    };
    let mut report = quorate_control::verify_log(&arguments.what, known)
        .await
        .map_err(ControlError::from)?;
    quorate_control::verify_copied_entries(&arguments.what, &copies, &mut report).await?;
    Ok(print_report(&report))
}
