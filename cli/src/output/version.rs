//! What this program says about itself: its version, its commit, and the protocols it supports.

use ledger::protocol::{NEWEST, OLDEST, Rules};
use node::PEER_PROTOCOL;
use serde_json::{Value, json};
use std::sync::LazyLock;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const COMMIT: &str = env!("TINTYPE_BUILD_COMMIT");

/// What `--version` prints after the program's name.
pub static TEXT: LazyLock<String> = LazyLock::new(|| {
    format!(
        "{VERSION} (commit {COMMIT}, chain protocols {OLDEST} to {NEWEST}, peer protocol {PEER_PROTOCOL})"
    )
});

/// What `--version --json` prints.
pub fn document() -> Value {
    json!({
        "version": VERSION,
        "commit": COMMIT,
        "chain_protocols": Vec::from_iter(OLDEST..=NEWEST),
        "peer_protocols": [PEER_PROTOCOL],
    })
}

/// The version that a node announces to its peers.
pub fn with_commit() -> String {
    format!("{VERSION}+{COMMIT}")
}

/// Parses an argument that names a version of the chain protocol.
pub fn parse_protocol(text: &str) -> Result<u32, String> {
    let known = text
        .parse()
        .ok()
        .filter(|number| Rules::of(*number).is_ok());
    known.ok_or_else(|| format!("this binary supports protocol versions {OLDEST} to {NEWEST}"))
}
