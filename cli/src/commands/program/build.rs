//! `tintype program build`: runs Cargo, and checks the module that it makes.

use super::project;
use crate::{
    failure::{Failure, Result},
    files::write_output,
    nodes::context::Context,
    output::table::{fields, grouped},
    sending::module_file::read_code,
};
use ledger::program::{Program, limits::CODE_BYTES_MAX};
use recovery::files::input;
use sdk::cargo;
use serde_json::json;
use std::{io, path::Path};

pub(super) fn run(context: &Context, folder: &Path) -> Result {
    let manifest = folder.join("Cargo.toml");
    if !manifest.is_file() {
        return Err(
            Failure::not_found(format!("{} has no Cargo.toml", folder.display()))
                .help("name the folder of a project, or create one with `tintype program new`"),
        );
    }
    if input::text(&manifest, input::TEXT_BYTES_MAX)?.contains(project::SDK_FOLDER) {
        project::ensure_sdk(context, folder)?;
    }
    let (name, built) = cargo::build(folder).map_err(|error| build_failure(&error))?;
    let (code, compiled) = read_code(&built)?;
    let file = folder.join(format!("{name}.wasm"));
    write_output(&file, &code)?;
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

fn build_failure(error: &io::Error) -> Failure {
    let message = error.to_string();
    match error.kind() {
        io::ErrorKind::NotFound => Failure::failed("no_toolchain", message)
            .help(format!("run `rustup target add {}`", cargo::TARGET)),
        io::ErrorKind::InvalidInput => Failure::failed("build_failed", message).help(
            "name the folder of one package that has `crate-type = [\"cdylib\"]` under `[lib]`",
        ),
        _ => Failure::failed("build_failed", message).help("see its messages above"),
    }
}
