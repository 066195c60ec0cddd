//! The manual pages, which are generated from the definitions of the commands.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Command, CommandFactory as _};
use clap_mangen::Man;
use quorate_ctl::{
    Exit,
    program::{CONVENTIONS, NAME},
};

use super::{Cli, errors};

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[derive(Debug, Args)]
pub struct ManualPagesArgs {
    /// Existing folder for the pages
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

impl ManualPagesArgs {
    pub fn run(self) -> Exit {
        let mut all = public_commands().disable_help_subcommand(true);
        all.build();
        match write_pages(&all, &self.out) {
            Ok(()) => Exit::Done,
            Err(error) => errors::failed(&error),
        }
    }
}

/// The pages have no date, so that the packages are reproducible.
fn write_pages(command: &Command, folder: &Path) -> anyhow::Result<()> {
    let page = Man::new(command.clone()).source(format!("Quorate {VERSION}"));
    page.generate_to(folder)
        .with_context(|| format!("cannot write a manual page to {}", folder.display()))?;
    let mut subcommands = command.get_subcommands();
    subcommands.try_for_each(|subcommand| write_pages(subcommand, folder))
}

/// Without the hidden commands, which the scripts for completion would offer.
pub fn public_commands() -> Command {
    let all = Cli::command();
    let public = all
        .get_subcommands()
        .filter(|command| !command.is_hide_set());
    Command::new(NAME)
        .version(VERSION)
        .about(env!("CARGO_PKG_DESCRIPTION"))
        .after_long_help(CONVENTIONS)
        .subcommand_required(true)
        .subcommands(public.cloned())
}
