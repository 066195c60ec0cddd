//! Prints the errors of the commands that use a configuration or a data directory.

use quorate_control::ControlError;
use quorate_ctl::{
    Exit,
    output::{print_causes, print_error, print_failure},
};
use quorate_domain::text::{CHECK_DATABASE, Platform};
use rustix::process::getuid;

use crate::configuration::ConfigurationError;

/// Prints the error of a command with its whole chain of causes.
pub fn failed(error: &anyhow::Error) -> Exit {
    if let Some(error) = error.downcast_ref::<ConfigurationError>() {
        return misconfigured(error);
    }
    print_causes(error);
    match error.downcast_ref::<ControlError>() {
        Some(error @ (ControlError::Invalid { .. } | ControlError::IncompatibleData(_))) => {
            print_error(format!("quorate: {}", error.problem().hint));
        }
        Some(ControlError::Store { .. }) => print_error(format!("quorate: {CHECK_DATABASE}")),
        _ => {}
    }
    Exit::Failed
}

/// Prints all messages of an invalid configuration.
pub fn misconfigured(error: &ConfigurationError) -> Exit {
    for message in &error.messages {
        print_failure(message);
    }
    if let Some(hint) = hint(error) {
        print_error(format!("quorate: {hint}"));
    }
    Exit::Usage
}

fn hint(error: &ConfigurationError) -> Option<&'static str> {
    let all = |part: &str| error.messages.iter().all(|message| message.contains(part));
    if error.is_not_yet() {
        None
    } else if !all("cannot read") {
        Some("`quorate serve --print-config` lists all keys with descriptions")
    } else if !all("Permission denied") {
        None
    } else if getuid().is_root() {
        Some("let the service read the file: chgrp quorate FILE && chmod 640 FILE")
    } else {
        Some(Platform::current().provide_file(
            "run this command with sudo. The service itself needs access to the file, too: sudo chgrp quorate FILE && sudo chmod 640 FILE",
        ))
    }
}
