//! `quorate completions` and the manual pages. Both are generated from the definitions of the commands.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Command, CommandFactory as _};
use clap_complete::Shell;
use clap_mangen::Man;
use quorate_ctl::{Exit, output};

use super::{Cli, errors};

const NAME: &str = "quorate";
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The end of `quorate --help`, and of its manual page.
pub const CONVENTIONS: &str = "\
`quorate ctl` uses your last `quorate login`. Scripts set QUORATE_URL and QUORATE_TOKEN, which win over it.

Output has colour on a terminal. NO_COLOR=1 turns it off, and CLICOLOR_FORCE=1 keeps it in a pipe.

Exit codes: 0 done, 1 failed, 2 wrong usage or configuration, 3 refused as unsafe, 4 the cluster has
changed since the preview, 5 result unknown, 6 no connection, 7 not allowed, 8 waits for approval.";

#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell that loads the script
    shell: Shell,
}

impl CompletionsArgs {
    pub fn run(self) -> Exit {
        // The library panics if it cannot write, as to a closed pipe.
        let mut script = Vec::<u8>::new();
        clap_complete::generate(self.shell, &mut public_commands(), NAME, &mut script);
        output::print_verbatim(String::from_utf8_lossy(&script).trim_end());
        Exit::Done
    }
}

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
fn public_commands() -> Command {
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
