//! The tokens that all nodes of a testnet share: those of apps, and that of the explorer's link.

use super::Member;
use crate::failure::Result;
use node::config::{StoredToken, read_tokens};

/// Lets the apps and the explorer that can use all `others` use a new node, too.
pub fn inherit_tokens(new: &Member, others: &[Member]) -> Result {
    let shared = shared_tokens(others)?;
    if !shared.is_empty() {
        new.dir.write_tokens(shared)?;
    }
    Ok(())
}

pub(super) fn shared_tokens(members: &[Member]) -> Result<Vec<StoredToken>> {
    let mut files = members
        .iter()
        .map(|member| read_tokens(&member.dir.tokens_file()));
    let mut shared = files.next().transpose()?.unwrap_or_default();
    for tokens in files {
        let tokens = tokens?;
        shared.retain(|token| tokens.contains(token));
    }
    Ok(shared)
}
