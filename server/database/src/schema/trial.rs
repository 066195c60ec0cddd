//! Lets a test make a later version of its program without a second build: it appends lines like
//! `trial migration of store: SQL` to a copy of the program's file. Only dev-dependencies enable the feature
//! `test-hooks`, so a release does not contain this module.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    sync::LazyLock,
};

use super::Migration;

const TAIL_BYTES: i64 = 2_048;

static TAIL: LazyLock<String> = LazyLock::new(|| read_tail().unwrap_or_default());

fn read_tail() -> io::Result<String> {
    let mut program = File::open(std::env::current_exe()?)?;
    program.seek(SeekFrom::End(-TAIL_BYTES))?;
    let mut tail = Vec::new();
    program.read_to_end(&mut tail)?;
    Ok(String::from_utf8_lossy(&tail).into_owned())
}

pub(super) fn migration(schema: &str) -> Option<Migration> {
    let start = format!("trial migration of {schema}: ");
    let tail: &'static str = TAIL.as_str();
    let tables = tail
        .lines()
        .find_map(|line| line.strip_prefix(start.as_str()))?;
    Some(Migration {
        tables,
        guards: &[],
    })
}
