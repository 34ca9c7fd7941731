//! Tells a false answer from an incomplete one, a rewritten one, and one that needs another genesis.

use super::{document::quoted_fields, parts::header_in};
use crate::{Error, ErrorKind};
use api_types::json_input::{QUOTE_BYTES_MAX, shortened};
use ledger::{block::Header, genesis::Genesis, hash::ChainId};
use serde_json::{Value, json};

/// The code of a mismatch that a changed number explains, until [`with_advice`] words it.
pub const ROUNDED: &str = "rounded";
const ROUNDED_HELP: &str = "tools such as jq and JavaScript change large numbers when they save \
    JSON. Verify the file as tintype wrote it, or save the proof again without such a tool";

fn unverified(why: &str) -> Error {
    let message = format!("cannot verify the answer in the file: {why}");
    Error::new(ErrorKind::NotVerified, "unverified", message)
}

pub fn incomplete(field: &str) -> Error {
    unverified(&format!("its field `{field}` is missing"))
}

/// `genesis` is `None` with a trusted block. `path_chain` is the chain at which the file's trust path starts.
pub fn with_advice(
    error: Error,
    document: &Value,
    genesis: Option<&Genesis>,
    path_chain: Option<ChainId>,
) -> Error {
    if error.code == "bad_answer" {
        return with_field(error, document);
    }
    if error.kind != ErrorKind::NotVerified {
        return error;
    }
    let header = header_in(document).map(|certified| certified.header);
    if let (Some(genesis), Some(header)) = (genesis, &header) {
        let needed = path_chain.unwrap_or(header.chain);
        if needed != genesis.chain_id() {
            return other_genesis(genesis, needed, header);
        }
    }
    if error.code == ROUNDED {
        let message = format!("{error}: the number was rounded or rewritten");
        return Error::new(error.kind, "verification_failed", message).help(ROUNDED_HELP);
    }
    if error.code != "unverified" {
        return error.help("do not rely on this file");
    }
    let mut advice = "save the answer again with `tintype query ... --json --proof`".to_owned();
    advice.extend(header.map(|header| format!(
        ". If only headers or validators are missing, --trust {}:HASH also works, with the hash of that block from a source that you trust",
        header.height
    )));
    error.help(format!(
        "the proof is incomplete, so the answer may be true or false; {advice}"
    ))
}

/// Names the field that cannot be read, or all that have its value.
fn with_field(mut error: Error, document: &Value) -> Error {
    let fields = quoted_fields(document, &error.message);
    error.message = shortened(&error.message, QUOTE_BYTES_MAX).into_owned();
    if !fields.is_empty() {
        let names = Vec::from_iter(fields.keys().map(|name| format!("`{name:.128}`")));
        error.message = format!("{}, in the field {}", error.message, names.join(" or "));
    }
    let mut numbers = fields.values().filter(|value| value.is_f64());
    match numbers.any(|value| value.as_f64().is_some_and(|number| number.fract() == 0.0)) {
        true => error.help(ROUNDED_HELP),
        false => error,
    }
}

fn other_genesis(genesis: &Genesis, needed: ChainId, header: &Header) -> Error {
    let help = match genesis.continues.filter(|last| last.chain_id == needed) {
        Some(last) if header.height > last.height => format!(
            "the restore has undone the answer's block {}, because it continued from block {}. To check what the old chain said, set --genesis to the genesis.json from before the restore",
            header.height, last.height
        ),
        Some(_) => "set --genesis to the genesis.json from before the restore".into(),
        None => "set --genesis to the genesis.json that was in use when the answer was saved, from a source that you trust; each restore makes a new one".into(),
    };
    let why = format!(
        "it needs the genesis of chain {needed}, not that of chain {:.12}",
        genesis.chain_id()
    );
    unverified(&why)
        .help(help)
        .with_details(&json!({"needed_chain_id": needed}))
}
