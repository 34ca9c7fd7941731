//! Reads the WebAssembly module that `program build`, `program deploy` or `tx batch` names.

use crate::failure::{Exit, Failure, Result};
use ledger::{program::vm::Compiled, transaction::TRANSACTION_BYTES_MAX};
use recovery::files::input;
use std::path::Path;

/// Reads a module, and checks it as the chain will.
pub(crate) fn read_code(file: &Path) -> Result<(Vec<u8>, Compiled)> {
    let help = "give the file that `tintype program build` names; docs/reference/programs.md lists the limits";
    if file.is_dir() {
        return Err(Failure::usage(format!("{} is a folder", file.display())).help(help));
    }
    let code = input::bytes(file, 64 * TRANSACTION_BYTES_MAX as u64)?;
    let compiled = if code.starts_with(b"\0asm") {
        Compiled::new(&code).map_err(|why| why.to_string())
    } else {
        // The engine would quote its first bytes.
        Err("it is not a WebAssembly module".to_owned())
    };
    let compiled = compiled.map_err(|why| {
        let message = format!("cannot use {}: {why}", file.display());
        Failure::new(Exit::Refused, "invalid_code", message).help(help)
    })?;
    Ok((code, compiled))
}
