//! `tintype program build`: runs Cargo, and checks the module that it makes.

use super::{project, read_code};
use crate::{
    context::Context,
    failure::{Failure, Result},
    input,
    table::{fields, grouped},
};
use ledger::program::{Program, limits::CODE_BYTES_MAX};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

const TARGET: &str = "wasm32-unknown-unknown";

pub(super) fn run(context: &Context, folder: &Path) -> Result {
    let manifest = folder.join("Cargo.toml");
    if !manifest.is_file() {
        return Err(
            Failure::not_found(format!("{} has no Cargo.toml", folder.display()))
                .help("name the folder of a project, or create one with `tintype program new`"),
        );
    }
    if input::text(&manifest, input::TEXT_BYTES_MAX)?.contains(project::SDK_FOLDER) {
        project::write_sdk(folder)?;
    }
    check_target(folder)?;
    let (name, built) = compile(folder)?;
    let (code, compiled) = read_code(&built)?;
    let file = folder.join(format!("{name}.wasm"));
    fs::write(&file, &code).map_err(|error| Failure::io("cannot write", &file, &error))?;
    let (hash, methods) = (
        Program::new(Default::default(), &code).code_hash,
        compiled.methods(),
    );
    let document =
        json!({"file": file, "code_bytes": code.len(), "code_hash": hash, "methods": methods});
    context.out.result(&document, || {
        let [bytes, max] = [code.len(), CODE_BYTES_MAX].map(|n| grouped(n as u64));
        fields(&[
            ("file", file.display().to_string()),
            ("methods", methods.join(", ")),
            ("code", format!("{bytes} of at most {max} bytes")),
            ("SHA-256", hash.to_string()),
        ])
    });
    Ok(())
}

/// Runs a program of the toolchain that the project's folder selects. Returns its standard output.
fn output(folder: &Path, program: &str, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(folder);
    let ended = command.stderr(Stdio::inherit()).output().map_err(|error| {
        Failure::failed("no_toolchain", format!("cannot run {program}: {error}")).help(format!(
            "install Rust from https://rustup.rs, and run `rustup target add {TARGET}`"
        ))
    })?;
    match ended.status.success() {
        true => Ok(String::from_utf8_lossy(&ended.stdout).into_owned()),
        false => Err(
            Failure::failed("build_failed", format!("{program} has failed"))
                .help("see its messages above"),
        ),
    }
}

fn check_target(folder: &Path) -> Result {
    let libraries = output(
        folder,
        "rustc",
        &["--print", "target-libdir", "--target", TARGET],
    )?;
    match Path::new(libraries.trim_end()).is_dir() {
        true => Ok(()),
        false => Err(Failure::failed(
            "no_toolchain",
            format!("Rust's target {TARGET} is not installed"),
        )
        .help(format!("run `rustup target add {TARGET}`"))),
    }
}

/// Returns the name of the package, and its module.
fn compile(folder: &Path) -> Result<(String, PathBuf)> {
    let format = "--message-format=json-render-diagnostics";
    let messages = output(
        folder,
        "cargo",
        &["build", "--release", "--target", TARGET, format],
    )?;
    let module = |line: &str| {
        let message: Value = serde_json::from_str(line).ok()?;
        let mut files = message["filenames"]
            .as_array()?
            .iter()
            .filter_map(Value::as_str);
        let file = PathBuf::from(files.find(|file| file.ends_with(".wasm"))?);
        // The name of the file has `_` for `-`.
        let manifest = fs::read_to_string(message["manifest_path"].as_str()?).ok()?;
        let manifest: toml::Table = manifest.parse().ok()?;
        Some((
            manifest.get("package")?.get("name")?.as_str()?.to_owned(),
            file,
        ))
    };
    let mut modules: Vec<_> = messages.lines().filter_map(module).collect();
    let count = modules.len();
    modules.pop().filter(|_| count == 1).ok_or_else(|| {
        Failure::failed(
            "build_failed",
            format!("the project has made {count} modules, and not one"),
        )
        .help("name the folder of one package that has `crate-type = [\"cdylib\"]` under `[lib]`")
    })
}
