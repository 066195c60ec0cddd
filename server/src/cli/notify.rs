//! `quorate notify`: tests the receivers of notifications, whether or not the server is running.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use quorate_control::save_receiver_test;
use quorate_ctl::{Exit, output};

use super::{INSTALLED_CONFIGURATION, errors, privileges};
use crate::{
    configuration::{Configuration, ConfiguredReceiver},
    console::notifications,
};

#[derive(Debug, Args)]
pub struct NotifyArgs {
    #[command(subcommand)]
    command: NotifyCommand,
}

#[derive(Debug, Subcommand)]
enum NotifyCommand {
    /// Send a test notification and print the result
    Test {
        /// Name of the receiver in the configuration
        name: String,
        /// Configuration file
        #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
        config: PathBuf,
    },
}

impl NotifyArgs {
    pub fn run(self) -> Exit {
        let NotifyCommand::Test { name, config } = self.command;
        let mut configuration = match Configuration::read(&config) {
            Ok(configuration) => configuration,
            Err(error) => return errors::misconfigured(&error),
        };
        let configured = std::mem::take(&mut configuration.notify);
        let names: Vec<_> = configured
            .iter()
            .map(|receiver| receiver.name.clone())
            .collect();
        let Some(receiver) = configured
            .into_iter()
            .find(|receiver| receiver.name == name)
        else {
            let names = if names.is_empty() {
                "the configuration has no [[notify]] block".to_owned()
            } else {
                format!("expected {}", names.join(" or "))
            };
            return output::misused(&format!("there is no receiver \"{name}\"; {names}"));
        };
        // Root could read secrets that the service cannot read.
        let root = privileges::Root::Kept;
        privileges::run_as_owner(
            &configuration.data_dir,
            root,
            send_test(receiver, &configuration.data_dir),
        )
    }
}

async fn send_test(configured: ConfiguredReceiver, data_dir: &Path) -> anyhow::Result<Exit> {
    let mut exit = Exit::Done;
    for receiver in notifications::receivers(&[configured])? {
        let name = receiver.name();
        let result = receiver.send_test().await;
        if let Err(error) = save_receiver_test(data_dir, &receiver, result.is_ok()).await {
            let error = anyhow::Error::from(error);
            output::print_error(format!(
                "warning: readiness will not show this test ({error:#}). Run this command with sudo."
            ));
        }
        match result {
            Ok(response) => output::print_marked(format!("ok    {name}: {response}")),
            Err(error) => {
                exit = Exit::Failed;
                output::print_marked(format!("FAIL  {name}: {error}"));
            }
        }
    }
    Ok(exit)
}
