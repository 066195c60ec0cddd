//! What the server's program and the client for laptops have in common.

use clap::{Args, Command, Subcommand};
use clap_complete::Shell;
use rustix::fs::Mode;

use crate::{
    command::CtlArgs,
    exit::Exit,
    login::{LoginArgs, LogoutArgs},
    output,
};

/// Both programs are installed under this name.
pub const NAME: &str = "quorate";

/// The end of `quorate --help`, and of its manual page.
pub const CONVENTIONS: &str = "\
`quorate ctl` uses your last `quorate login`. Scripts set QUORATE_URL and QUORATE_TOKEN, which win over it.

Output has colour on a terminal. NO_COLOR=1 turns it off, and CLICOLOR_FORCE=1 keeps it in a pipe.

Exit codes: 0 done, 1 failed, 2 wrong usage or configuration, 3 refused as unsafe, 4 the cluster has
changed since the preview, 5 result unknown, 6 no connection, 7 not allowed, 8 waits for approval,
9 no trusted key.";

/// Call this before any command runs.
pub fn prepare_process() {
    // New files are accessible only to Quorate's own user, whatever umask it inherits. Files for other
    // users get their mode where they are created.
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
}

// The commands that use the REST API. No doc comment, because clap would show it as the help of the program.
#[derive(Debug, Subcommand)]
pub enum RemoteCommand {
    /// Sign in with your browser, so that `quorate ctl` acts as you for 12 hours
    Login(LoginArgs),
    /// End your login, here and on the server
    Logout(LogoutArgs),
    /// Control clusters through the REST API of a running server
    Ctl(Box<CtlArgs>),
}

impl RemoteCommand {
    pub async fn run(self) -> Exit {
        match self {
            Self::Login(login) => login.run().await,
            Self::Logout(logout) => logout.run().await,
            Self::Ctl(ctl) => ctl.run().await,
        }
    }
}

#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell that loads the script
    shell: Shell,
}

impl CompletionsArgs {
    /// Prints the script that completes the commands of `program`.
    pub fn run(self, mut program: Command) -> Exit {
        // The library panics if it cannot write, as to a closed pipe.
        let mut script = Vec::<u8>::new();
        clap_complete::generate(self.shell, &mut program, NAME, &mut script);
        output::print_verbatim(String::from_utf8_lossy(&script).trim_end());
        Exit::Done
    }
}
