//! Commands that are reserved for later versions.

use clap::Args;

use super::output;
use crate::cli::exit::Exit;

/// Accepts any arguments, so that the answer is always the same.
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub struct AnyArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    _rest: Vec<String>,
}

pub fn refuse() -> Exit {
    output::print_error(crate::NOT_IN_THIS_VERSION);
    Exit::Usage
}
