//! `quorate snapshot`: lists, fetches and tests stored snapshots, and checks files. Needs no server.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use quorate_ctl::{Exit, output};
use serde_json::json;

use super::errors;

mod fetch;
mod list;
mod restore_test;
pub(super) mod source;

#[derive(Debug, Args)]
pub struct SnapshotArgs {
    #[command(subcommand)]
    command: SnapshotCommand,
}

#[derive(Debug, Subcommand)]
enum SnapshotCommand {
    /// Read a complete snapshot file and check its integrity, but not its origin
    Verify {
        /// The snapshot file
        file: PathBuf,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// List the stored snapshots, newest first, and check their signatures
    List(list::ListSnapshotsArgs),
    /// Download a stored snapshot, check its signature, and decrypt it
    Fetch(fetch::FetchSnapshotArgs),
    /// Start the real program from a stored snapshot, to prove that it can be restored
    Test(restore_test::TestSnapshotArgs),
}

impl SnapshotArgs {
    pub fn run(self) -> Exit {
        match self.command {
            SnapshotCommand::Verify { file, json } => {
                verify(&file, if json { PrintAs::Json } else { PrintAs::Text })
            }
            SnapshotCommand::List(list) => super::wait_for(list.run()),
            SnapshotCommand::Fetch(fetch) => super::wait_for(fetch.run()),
            SnapshotCommand::Test(test) => super::wait_for(test.run()),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PrintAs {
    Text,
    Json,
}

fn verify(file: &Path, format: PrintAs) -> Exit {
    match quorate_drivers::snapshot::verify(file) {
        Ok(whole) if format == PrintAs::Json => {
            let members = whole.members.iter();
            let members = members.map(|(id, votes)| json!({ "id": id, "role": role(*votes) }));
            output::json(&json!({
                "bytes": whole.bytes,
                "sha256": whole.sha256,
                "index": whole.index,
                "term": whole.term,
                "members": members.collect::<Vec<_>>(),
            }));
            Exit::Done
        }
        Ok(whole) => {
            output::print(format!("ok: {}", file.display()));
            output::print(format!("  {} bytes, sha256 {}", whole.bytes, whole.sha256));
            let number_text = |number: Option<u64>| {
                number.map_or("unknown".to_owned(), |number| number.to_string())
            };
            let index = number_text(whole.index);
            let term = number_text(whole.term);
            output::print(format!("  index {index}, term {term}"));
            if !whole.members.is_empty() {
                let members = whole.members.iter();
                let rows = members.map(|(id, votes)| vec![id.to_string(), role(*votes).to_owned()]);
                output::table_of(["member", "role"], rows);
            }
            Exit::Done
        }
        Err(error) => {
            let error = anyhow::Error::from(error).context(file.display().to_string());
            errors::failed(&error)
        }
    }
}

const fn role(votes: bool) -> &'static str {
    if votes { "voter" } else { "learner" }
}
