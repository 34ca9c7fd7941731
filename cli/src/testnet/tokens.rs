//! The tokens that all nodes of a testnet share: those of apps, and that of the explorer's link.

use super::LocalNode;
use crate::failure::Result;
use node::config::{StoredToken, read_tokens};

/// Lets the apps and the explorer that can use all `others` use a new node, too.
pub fn inherit_tokens(new: &LocalNode, others: &[LocalNode]) -> Result {
    let shared = shared_tokens(others)?;
    if !shared.is_empty() {
        new.dir.write_tokens(shared)?;
    }
    Ok(())
}

pub(super) fn shared_tokens(nodes: &[LocalNode]) -> Result<Vec<StoredToken>> {
    let mut files = nodes
        .iter()
        .map(|node| read_tokens(&node.dir.tokens_file()));
    let mut shared = files.next().transpose()?.unwrap_or_default();
    for tokens in files {
        let tokens = tokens?;
        shared.retain(|token| tokens.contains(token));
    }
    Ok(shared)
}
