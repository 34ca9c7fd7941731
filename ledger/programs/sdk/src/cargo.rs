//! Has Cargo compile a package to WebAssembly. `tintype program build` does so here too, so a
//! test runs the very module that is deployed.
//!
//! The messages of panics name source files. So the folders that differ between machines get fixed
//! names. The module then depends only on the project, its `Cargo.lock`, the version of Rust, and
//! what the user's own Cargo configuration says about the release profile or this target.

use serde_json::{Value, json};
use std::{
    io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

pub const TARGET: &str = "wasm32-unknown-unknown";

/// Returns the name of the package in `folder`, and the file of its module.
///
/// # Errors
/// [`io::ErrorKind::NotFound`] if Rust or its target is missing. Cargo prints its own messages.
pub fn build(folder: &Path) -> io::Result<(String, PathBuf)> {
    let run = |program: &str, arguments: &[&str]| output(folder, program, arguments);
    let libraries = run("rustc", &["--print", "target-libdir", "--target", TARGET])?;
    if !Path::new(libraries.trim_end()).is_dir() {
        let message = format!("Rust's target {TARGET} is not installed");
        return Err(io::Error::new(io::ErrorKind::NotFound, message));
    }
    let platform = format!("--filter-platform={TARGET}");
    let metadata = run("cargo", &["metadata", "--format-version=1", &platform])?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let packages = || metadata["packages"].as_array().into_iter().flatten();

    let sysroot = run("rustc", &["--print", "sysroot"])?;
    let version = run("rustc", &["-vV"])?;
    let commit = version
        .lines()
        .find_map(|l| l.strip_prefix("commit-hash: "));
    let remap = |from: &str, to: &str| format!("--remap-path-prefix={from}={to}");
    let mut flags = vec![
        remap(text(&metadata["target_directory"]), "target"),
        // Where the component `rust-src` is not installed, the compiler writes this name.
        remap(
            &format!("{}/lib/rustlib/src/rust", sysroot.trim_end()),
            &format!("/rustc/{}", commit.unwrap_or_default()),
        ),
    ];
    for package in packages().filter(|package| !package["source"].is_null()) {
        let sources = text(&package["manifest_path"]).trim_end_matches("/Cargo.toml");
        flags.push(remap(sources, text(&package["name"])));
    }

    // Cargo adds these to the flags in the project's `.cargo/config.toml`.
    let config = format!("--config=target.{TARGET}.rustflags={}", json!(flags));
    let format = "--message-format=json-render-diagnostics";
    let arguments = ["build", "--release", "--target", TARGET, &config, format];
    let module = |line: &str| {
        let message: Value = serde_json::from_str(line).ok()?;
        let mut files = message["filenames"].as_array()?.iter().map(text);
        let file = files.find(|file| file.ends_with(".wasm"))?;
        // The name of the file has `_` for `-`.
        let package = packages().find(|package| package["id"] == message["package_id"])?;
        Some((text(&package["name"]).to_owned(), file.into()))
    };
    let messages = run("cargo", &arguments)?;
    let mut modules: Vec<_> = messages.lines().filter_map(module).collect();
    let count = modules.len();
    modules.pop().filter(|_| count == 1).ok_or_else(|| {
        let message = format!("the project has made {count} modules, and not one");
        io::Error::new(io::ErrorKind::InvalidInput, message)
    })
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Runs a program of the toolchain that the folder selects, and returns its standard output.
fn output(folder: &Path, program: &str, arguments: &[&str]) -> io::Result<String> {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(folder);
    // These would change the module.
    for (name, _) in std::env::vars_os() {
        let words = ["RUSTFLAGS", "CARGO_PROFILE_", "INCREMENTAL"];
        if words.iter().any(|w| name.to_string_lossy().contains(w)) {
            command.env_remove(name);
        }
    }
    let ended = command.stderr(Stdio::inherit()).output().map_err(|error| {
        let message = format!("cannot run {program}, which https://rustup.rs installs: {error}");
        io::Error::new(io::ErrorKind::NotFound, message)
    })?;
    match ended.status.success() {
        true => Ok(String::from_utf8_lossy(&ended.stdout).into_owned()),
        false => Err(io::Error::other(format!("{program} has failed"))),
    }
}
