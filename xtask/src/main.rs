//! The build and test commands. `cargo xtask` lists them.
//!
//! All messages go to stderr. stdout is reserved for the program that runs (`demo`) or for the
//! final line with the counts (`test`).

mod address;
#[cfg(test)]
mod agents;
mod bench;
mod bundle;
mod check;
mod compile;
mod demo;
mod dev;
mod docs;
mod fuzz;
mod golang;
mod install;
mod lab;
#[cfg(test)]
mod layout;
mod node;
mod package;
mod pictures;
mod site;
mod step;
mod style;
mod system;
mod test;
mod tiers;
mod toolchain;
mod tools;
mod workspace;

use std::process::ExitCode;

use workspace::Workspace;

use crate::tiers::Tier;

const USAGE: &str = "\
usage: cargo xtask COMMAND

  build           build target/release/quorate with the website inside
                  (--dev: unoptimised, target/debug/quorate;
                  --site: only the files for browsers, target/site)
  demo [ARGS]     build, then run `quorate demo ARGS`
  dev [ARGS]      run the demo, and restart it whenever a source file changes
  check           check format, lints, and the licenses of crates
  test [FILTER]   run the checks and the main tests, also on real clusters and in a browser
                  (--quick: only tests that need no other program;
                  --full [PART…]: all tests, or those of some parts;
                  --status: the parts, each with its last result;
                  --soak: the long runs, with a new seed;
                  FILTER: only tests with this text in their name)
  tools [--full]  install the programs that tests run
  lab COMMAND     hosts with systemd, sshd, real clusters and Quorate's package, to try things by hand
                  (needs root; `lab help` lists the commands)
  fuzz [TARGET]   coverage-guided fuzzing of the parsers for external input
                  (--seconds 60 for each target)
  package         create the Debian package, the archive and the container image in target/package
                  (--test: also install, upgrade and purge them in a fresh Debian)
  client          create the archive with the client for this machine, Linux or macOS, in target/client
  release         create and check all files of a release, for amd64 and arm64, in target/dist
  bench [NAME…]   build, then measure what Quorate costs and how fast it is, next to what people use
                  without it, and print a table (--help lists the measurements)
  docs            build the documentation as a searchable site in target/docs
                  (--serve: also serve it on this machine, and rebuild it after each change)
  pictures        build, then take the pictures in docs/pictures
  address URL     set the public address of the repository in all files

Missing tools are installed in target/tools.";

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let command = arguments.next().unwrap_or_default();
    let rest: Vec<String> = arguments.collect();
    match run(&command, &rest) {
        Ok(code) => code,
        Err(error) => {
            step::log(&format!("failed: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

fn run(command: &str, rest: &[String]) -> anyhow::Result<ExitCode> {
    let workspace = Workspace::find()?;
    let arguments: Vec<&str> = rest.iter().map(String::as_str).collect();
    match (command, arguments.as_slice()) {
        ("build", []) => compile::release(&workspace).map(done),
        ("build", ["--dev"]) => compile::debug(&workspace).map(done),
        ("build", ["--site"]) => site::build(&workspace, bundle::BuildProfile::Release).map(done),
        ("demo", _) => demo::run(&workspace, rest),
        ("dev", _) => dev::run(&workspace, rest).map(|()| ExitCode::SUCCESS),
        ("check", []) => Ok(check::run(&workspace)),
        ("test", arguments) => test::run(&workspace, arguments),
        ("tools", []) => tools::ensure(&workspace, Tier::Default).map(|()| ExitCode::SUCCESS),
        ("tools", ["--full"]) => tools::ensure(&workspace, Tier::Full).map(|()| ExitCode::SUCCESS),
        ("package", []) => package::build(&workspace).map(|_| ExitCode::SUCCESS),
        ("package", ["--test"]) => {
            let packages = package::build(&workspace)?;
            package::check_contents(&workspace, &packages)?;
            package::test_installation(&workspace, &packages).map(|()| ExitCode::SUCCESS)
        }
        ("client", []) => package::client::build(&workspace).map(|()| ExitCode::SUCCESS),
        ("release", []) => {
            let release = package::release::build(&workspace)?;
            package::release::check(&workspace, &release)?;
            Ok(done(release))
        }
        ("docs", []) => docs::build(&workspace).map(done),
        ("docs", ["--serve"]) => docs::serve(&workspace).map(|()| ExitCode::SUCCESS),
        ("lab", arguments) => lab::run(&workspace, arguments),
        ("bench", arguments) => bench::run(&workspace, arguments),
        ("pictures", _) => pictures::run(&workspace, rest).map(|()| ExitCode::SUCCESS),
        ("address", [url]) => address::set(&workspace, url).map(|()| ExitCode::SUCCESS),
        ("fuzz", arguments) => fuzz::run(&workspace, arguments),
        ("" | "help" | "--help" | "-h", []) => {
            eprintln!("{USAGE}");
            Ok(ExitCode::SUCCESS)
        }
        _ => {
            eprintln!("{USAGE}");
            Ok(ExitCode::from(2))
        }
    }
}

fn done(program: std::path::PathBuf) -> ExitCode {
    step::log(&format!("built {}", program.display()));
    ExitCode::SUCCESS
}
