//! The Go toolchain. If the machine's Go is missing or too old, Go is installed from conda-forge.

use std::{fs, path::PathBuf, process::Command};

use anyhow::ensure;

use crate::{install, install::Source, step, system, workspace::Workspace};

/// The Go version that the newest etcd requires.
const MIN_VERSION: (u32, u32) = (1, 26);
const GO: Source = Source::Conda {
    package: "go",
    version: "1.26.3",
    // The build without cgo: the other one needs a C compiler.
    sha256: "79ca91d63d14f0eb151a6e3e199b880e277e8485083f7001321b6c3178f877da",
};

/// The modules with code of this project.
pub const MODULES: [&str; 4] = [
    "agents/go",
    "agents/hashicorp-raft",
    "agents/dragonboat",
    "server/test-support/programs/raftadmin-node",
];

/// Links a recent Go as `target/tools/go`.
///
/// # Errors
/// If it cannot be installed.
pub fn ensure(workspace: &Workspace) -> anyhow::Result<()> {
    let installed = system::find("go").filter(|go| {
        step::output_of(go, &["env", "GOVERSION"]).is_some_and(|version| is_new_enough(&version))
    });
    let go = match installed {
        Some(go) => go,
        None => GO.install(workspace, "go")?,
    };
    install::link(workspace, "go", &go)
}

/// Accepts versions like `go1.26.8`.
fn is_new_enough(version: &str) -> bool {
    let mut numbers = version
        .trim_start_matches("go")
        .split('.')
        .map_while(|number| number.parse::<u32>().ok());
    numbers.next().zip(numbers.next()) >= Some(MIN_VERSION)
}

/// `go` in the folder of a module. All calls have the same options, so they share compiled packages.
pub fn go(workspace: &Workspace, module: &str) -> Command {
    in_module(workspace, module, Command::new(program(workspace)))
}

fn program(workspace: &Workspace) -> PathBuf {
    let link = workspace.tools().join("go");
    fs::read_link(&link).unwrap_or(link)
}

fn in_module(workspace: &Workspace, module: &str, mut command: Command) -> Command {
    command
        .current_dir(workspace.path(module))
        .env("CGO_ENABLED", "0")
        .env(
            "GOFLAGS",
            "-buildvcs=false -gcflags=all=-dwarf=false -ldflags=-s",
        )
        // The compiler is much faster if it collects its garbage less often.
        .env("GOGC", "400");
    command
}

/// Builds `package` of `module` as `target/tools/NAME`.
///
/// # Errors
/// If it does not compile.
pub fn build(
    workspace: &Workspace,
    name: &str,
    module: &str,
    package: &str,
    tags: &str,
) -> anyhow::Result<()> {
    // It takes the cores that cargo leaves idle.
    let mut nice = Command::new("nice");
    nice.args(["-n", "19"]).arg(program(workspace));
    step::run(
        &format!("building {name}"),
        in_module(workspace, module, nice)
            .args(["build", "-tags", tags, "-o"])
            .arg(workspace.tools().join(name))
            .arg(package),
    )
}

/// # Errors
/// If gofmt would change a file.
pub fn check_format(workspace: &Workspace) -> anyhow::Result<()> {
    let root = step::read(go(workspace, "").args(["env", "GOROOT"]))?;
    let mut gofmt = Command::new(format!("{}/bin/gofmt", root.trim()));
    let files = step::read(gofmt.current_dir(workspace.root()).arg("-l").args(MODULES))?;
    ensure!(files.is_empty(), "gofmt would change:\n{files}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::is_new_enough;

    #[test]
    fn rejects_older_go_version() {
        for (version, expected) in [
            ("go1.26.8", true),
            ("go1.26", true),
            ("go1.25.11", false),
            ("go1.19.8", false),
            ("go2.0", true),
            ("devel", false),
            ("", false),
        ] {
            assert_eq!(is_new_enough(version), expected, "{version}");
        }
    }
}
