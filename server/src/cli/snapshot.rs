//! `quorate snapshot`: lists, fetches and tests stored snapshots, and checks files. Needs no server.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};

use super::output;
use crate::cli::exit::Exit;

mod fetch;
mod list;
mod restore_test;
pub(super) mod source;

#[derive(Debug, Args)]
pub struct Snapshot {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Read a complete snapshot file and check its integrity, but not its origin
    Verify {
        /// The snapshot file
        file: PathBuf,
    },
    /// List the stored snapshots, newest first, and check their signatures
    List(list::List),
    /// Download a stored snapshot, check its signature, and decrypt it
    Fetch(fetch::Fetch),
    /// Start the real program from a stored snapshot, to prove that it can be restored
    Test(restore_test::Test),
}

impl Snapshot {
    pub fn run(self) -> Exit {
        match self.command {
            Command::Verify { file } => verify(&file),
            Command::List(list) => super::wait_for(list.run()),
            Command::Fetch(fetch) => super::wait_for(fetch.run()),
            Command::Test(test) => super::wait_for(test.run()),
        }
    }
}

fn verify(file: &Path) -> Exit {
    match quorate_drivers::snapshot::verify(file) {
        Ok(whole) => {
            output::print(format!("ok: {}", file.display()));
            output::print(format!("  {} bytes, sha256 {}", whole.bytes, whole.sha256));
            let number_text =
                |number: Option<u64>| number.map_or("unknown".to_owned(), |it| it.to_string());
            let (index, term) = (number_text(whole.index), number_text(whole.term));
            output::print(format!("  index {index}, term {term}"));
            for (member, votes) in &whole.members {
                let role = if *votes { "voter" } else { "learner" };
                output::print(format!("  {member}  {role}"));
            }
            Exit::Done
        }
        Err(error) => {
            let error = anyhow::Error::from(error).context(file.display().to_string());
            output::failed(&error)
        }
    }
}
