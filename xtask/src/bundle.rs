//! Builds the browser's program: compiles it, generates the JavaScript bindings and optimises its
//! size.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use anyhow::{Context as _, anyhow, bail};
use wasm_bindgen_cli_support::Bindgen;

use crate::{
    step,
    toolchain::{self, BROWSER},
    workspace::Workspace,
};

/// How the browser's program is built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuildProfile {
    /// Optimised for size.
    Release,
    /// Quick to build again after a change.
    Development,
    /// Like `Development`, and a lint fails the build.
    Test,
}

/// The browser's program: files that refer to each other by name.
pub struct Bundle {
    /// By name. A page starts with [`SCRIPT`] and [`WASM`]; the others are loaded on demand.
    pub files: Vec<(String, Vec<u8>)>,
    pub part_files: PartFiles,
}

/// For each part that is loaded on demand, the names of all its files.
pub type PartFiles = BTreeMap<String, Vec<String>>;

pub const SCRIPT: &str = "quorate.js";
pub const WASM: &str = "quorate_bg.wasm";
/// Loaded by [`SCRIPT`]; lists the parts of the program that are loaded on demand.
pub const PARTS: &str = "quorate_pages.js";

/// The wasm features that this Rust version uses. wasm-opt does not read them from the file.
const FEATURES: [&str; 6] = [
    "--enable-bulk-memory",
    "--enable-nontrapping-float-to-int",
    "--enable-sign-ext",
    "--enable-mutable-globals",
    "--enable-reference-types",
    "--enable-multivalue",
];

/// Compiles the crate `quorate-hydrate`; quick if nothing changed.
///
/// # Errors
/// If it does not compile.
pub fn compile(workspace: &Workspace, profile: BuildProfile) -> anyhow::Result<PathBuf> {
    toolchain::ensure_target(BROWSER)?;
    let (cargo_profile, folder) = match profile {
        BuildProfile::Release => ("wasm-release", "wasm-release"),
        BuildProfile::Development | BuildProfile::Test => ("dev", "debug"),
    };
    let mut command = toolchain::cargo();
    command
        .current_dir(workspace.root())
        .args(["rustc", "--package", "quorate-hydrate"])
        .args(["--profile", cargo_profile, "--target", BROWSER]);
    if profile != BuildProfile::Release {
        // Without any optimisation, the program is so large that processing and loading it takes
        // longer than optimising it. A second pass across the parts of each crate is not worth its time.
        command.args(["--config", "profile.dev.opt-level=1"]);
        command.args(["--config", "profile.dev.lto='off'"]);
    }
    if profile == BuildProfile::Test {
        toolchain::lint_while_compiling(&mut command);
        // An incremental build takes a fifth longer the first time, and tests often build only once.
        command.args(["--config", "profile.dev.incremental=false"]);
    }
    // The splitter needs relocations to find the code of each page.
    command.args(["--", "-Clink-args=--emit-relocs"]);
    step::run("compiling the browser's program", &mut command)?;
    Ok(workspace
        .target()
        .join(BROWSER)
        .join(folder)
        .join("quorate_hydrate.wasm"))
}

/// Generates the JavaScript for compiled code and, for a release, optimises the code size.
///
/// # Errors
/// If the code was built for another version of wasm-bindgen, or wasm-opt fails.
pub fn bind(
    workspace: &Workspace,
    compiled: &Path,
    profile: BuildProfile,
    wasm_opt: Option<&Path>,
) -> anyhow::Result<Bundle> {
    step::log("binding it to JavaScript");
    let folder = workspace.target().join("bundle");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    let small = profile == BuildProfile::Release;
    let (main, part_files) = split(compiled, &folder)?;
    Bindgen::new()
        .input_path(main)
        .web(true)
        .map_err(|error| anyhow::anyhow!("{error:#}"))?
        .out_name("quorate")
        .typescript(false)
        .omit_default_module_path(false)
        // The split parts find the main one by its symbols.
        .keep_lld_exports(true)
        .demangle(false)
        .remove_name_section(small)
        .remove_producers_section(small)
        .keep_debug(!small)
        .generate(&folder)
        .map_err(|error| anyhow::anyhow!("wasm-bindgen: {error:#}"))?;
    if folder.join("snippets").exists() {
        bail!("a dependency contains JavaScript; only wasm-bindgen's own is served");
    }
    let mut paths = Vec::new();
    for entry in fs::read_dir(&folder)? {
        let path = entry?.path();
        if path.is_file() && !path.ends_with(MAIN) {
            paths.push(path);
        }
    }
    let mut files = match wasm_opt {
        Some(script) if small => optimize_all(script, paths)?,
        _ => paths
            .iter()
            .map(|path| read(path, path))
            .collect::<anyhow::Result<_>>()?,
    };
    files.sort();
    downgrade_part_errors(&mut files)?;
    Ok(Bundle { files, part_files })
}

/// The page itself reports a part that fails to load. If the user leaves the page while parts are
/// loading, that is no error. So the browser's console gets a warning, never an error.
fn downgrade_part_errors(files: &mut [(String, Vec<u8>)]) -> anyhow::Result<()> {
    let parts = files.iter_mut().find(|(name, _)| name == PARTS);
    let (_, script) = parts.context("wasm-bindgen wrote no script for the lazy parts")?;
    let text = String::from_utf8_lossy(script);
    if !text.contains("console.error(e)") {
        bail!("the script of the lazy parts no longer contains `console.error(e)`");
    }
    *script = text
        .replace("console.error(e)", "console.warn(e)")
        .into_bytes();
    Ok(())
}

/// The file before wasm-bindgen processes it.
const MAIN: &str = "main.wasm";

/// Moves what only lazy pages need into separate files; also returns the path of the rest.
fn split(compiled: &Path, folder: &Path) -> anyhow::Result<(PathBuf, PartFiles)> {
    fs::create_dir_all(folder)?;
    let input = fs::read(compiled)?;
    let main = folder.join(MAIN);
    let mut options = wasm_split_cli_support::Options::new(&input);
    options.output_dir = folder;
    options.main_out_path = &main;
    options.main_module = "./quorate.js";
    options.link_name = "./quorate_pages.js";
    let split = wasm_split_cli_support::transform(options)
        .map_err(|error| anyhow::anyhow!("splitting by page: {error:#}"))?;
    step::log(&format!(
        "split off {} parts for lazy pages",
        split.split_modules.len()
    ));
    let part_files = split.prefetch_map.into_iter().map(|(part, stems)| {
        let names: Vec<String> = stems.iter().map(|stem| format!("{stem}.wasm")).collect();
        (part, names)
    });
    Ok((main, part_files.collect()))
}

/// Reads the file at `now` and returns it under its original name.
fn read(path: &Path, now: &Path) -> anyhow::Result<(String, Vec<u8>)> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    Ok((name.into_owned(), fs::read(now)?))
}

/// Returns all files, with the programs optimised: one process per core, the largest file first,
/// because Node uses only one core.
fn optimize_all(script: &Path, mut paths: Vec<PathBuf>) -> anyhow::Result<Vec<(String, Vec<u8>)>> {
    paths.sort_by_key(|path| Reverse(fs::metadata(path).map_or(0, |data| data.len())));
    let next = AtomicUsize::new(0);
    let take = || {
        let mut files = Vec::new();
        while let Some(path) = paths.get(next.fetch_add(1, Ordering::Relaxed)) {
            let small = match path.extension() {
                Some(end) if end == "wasm" => optimize(script, path)?,
                _ => path.clone(),
            };
            files.push(read(path, &small)?);
        }
        anyhow::Ok(files)
    };
    let cores = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(take)).collect();
        let mut files = Vec::new();
        for worker in workers {
            let taken = worker
                .join()
                .map_err(|_| anyhow!("wasm-opt: it panicked"))?;
            files.extend(taken?);
        }
        Ok(files)
    })
}

fn optimize(script: &Path, bound: &Path) -> anyhow::Result<PathBuf> {
    let name = bound.file_name().unwrap_or_default().to_string_lossy();
    let folder = bound.with_file_name("small");
    fs::create_dir_all(&folder)?;
    let out = folder.join(&*name);
    step::run(
        &format!("making {name} small (wasm-opt -Os)"),
        Command::new("node")
            .arg(script)
            .arg(bound)
            .arg("-Os")
            .args(FEATURES)
            .arg("--output")
            .arg(&out),
    )
    .context("wasm-opt")?;
    Ok(out)
}
