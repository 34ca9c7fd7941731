//! `tintype program new`: writes a project, with the SDK in its folder `.tintype`.
//!
//! The sources of the SDK and the ledger are part of this program. So a project needs no checkout, and
//! its tests run on the very code that this program's nodes run.

use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
};
use ledger::program::is_program_name;
use serde_json::json;
use std::{env, fs, path::Path};

/// The paths below [`SDK_FOLDER`], and the texts. `build/sdk.rs` collects them.
const SDK_FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/sdk_files.rs"));
pub(super) const SDK_FOLDER: &str = ".tintype";

const COUNTER: &str = include_str!("../../../../ledger/programs/counter/src/lib.rs");
const CARGO_CONFIG: &str = include_str!("../../../../ledger/programs/.cargo/config.toml");
const MANIFEST: &str = r#"[package]
name = "NAME"
version = "0.1.0"
edition = "2024"
publish = false

[lib]
crate-type = ["cdylib"]

[dependencies]
serde = { version = "1", features = ["derive"] }
# Commit this folder and Cargo.lock: with them, everybody builds the same module.
# To update it, delete it and run `tintype program build`.
tintype-sdk = { path = ".tintype/sdk" }

[profile.release]
codegen-units = 1
lto = true
opt-level = "s"
overflow-checks = true
panic = "abort"
strip = true

[workspace]
exclude = [".tintype"]
"#;

pub(super) fn create(context: &Context, folder: &Path) -> Result {
    let absolute =
        std::path::absolute(folder).map_err(|e| Failure::io("cannot use", folder, &e))?;
    let name = absolute.file_name().and_then(|name| name.to_str());
    let is_package = |name: &&str| name.starts_with(char::is_alphabetic) && !name.contains('.');
    let Some(name) = name.filter(|name| is_program_name(name)).filter(is_package) else {
        return Err(
            Failure::usage(format!("{} is no name for a package", folder.display()))
                .help("use up to 64 letters, digits, '-' and '_', and begin with a letter"),
        );
    };
    if folder.exists() && !fs::read_dir(folder).is_ok_and(|mut files| files.next().is_none()) {
        let message = format!("{} exists, and is no empty folder", folder.display());
        return Err(Failure::failed("exists", message).help("choose another name"));
    }
    let files = [
        ("Cargo.toml", &*MANIFEST.replace("NAME", name)),
        (".cargo/config.toml", CARGO_CONFIG),
        (
            ".gitignore",
            "/.tintype/Cargo.lock\n/.tintype/tintype-path\n/target\n/*.wasm\n",
        ),
        ("src/lib.rs", COUNTER),
    ];
    write_files(folder, &files)?;
    ensure_sdk(context, folder)?;
    let shown = folder.display();
    context
        .out
        .result(&json!({"name": name, "dir": folder}), || {
            format!(
                "created {shown}, with a counter in src/lib.rs. Next:\n  \
             tintype program build {shown}\n  \
             tintype program deploy {name} {}\n  \
             tintype program call {name} add '{{\"by\": 2}}'\n\
             `cargo test` in {shown} runs its tests.",
                folder.join(format!("{name}.wasm")).display()
            )
        });
    Ok(())
}

/// Writes the SDK unless the project has one. Replacing that could change the hash of its module.
pub(super) fn ensure_sdk(context: &Context, project: &Path) -> Result {
    let folder = project.join(SDK_FOLDER);
    if !folder.join("sdk").exists() {
        write_files(&folder, SDK_FILES)?;
    }
    match (check_sdk(&folder), env::current_exe()) {
        (Err(other), _) => context.out.note(&format!("note: {other}; {}", other.help)),
        // Tests find their engine there. They can do without it.
        (Ok(()), Ok(own)) => drop(fs::write(
            folder.join("tintype-path"),
            own.as_os_str().as_encoded_bytes(),
        )),
        (Ok(()), Err(_)) => {}
    }
    Ok(())
}

/// Fails unless the folder has the SDK of this program.
pub(super) fn check_sdk(folder: &Path) -> Result {
    let is_own = |(name, text): &(&str, &str)| {
        fs::read(folder.join(name)).is_ok_and(|found| found == text.as_bytes())
    };
    if SDK_FILES.iter().all(is_own) {
        return Ok(());
    }
    let message = format!("{} has the SDK of another version", folder.display());
    Err(Failure::usage(message).help("to update it, delete it and run `tintype program build`"))
}

fn write_files(folder: &Path, files: &[(&str, &str)]) -> Result {
    for (name, text) in files {
        let file = folder.join(name);
        let created = fs::create_dir_all(file.parent().unwrap_or(folder));
        let written = created.and_then(|()| fs::write(&file, text));
        written.map_err(|error| Failure::io("cannot write", &file, &error))?;
    }
    Ok(())
}
