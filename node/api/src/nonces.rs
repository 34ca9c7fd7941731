//! Finds the transaction that has used a nonce of an account, for a sender that has lost a race.
//!
//! An index of nonces would cost every transaction an entry. Instead, the search reads the blocks
//! in the account's history, in which its nonces increase. Most senders ask within seconds, so the
//! search first walks back from the newest block, and only then bisects.

use super::{
    error::{ApiError, ApiResult, Json},
    extract::{Call, ProofQuery, shortened},
    query, transactions,
    types::{self, TransactionAnswer},
};
use crate::handle::{BlockName, ChainReader, NodeView, Position, ReadError};
use ledger::{
    block::CommittedBlock,
    hash::Address,
    state::entries::{Account, Key},
    units::{Height, Nonce},
};

/// One search reads at most so many blocks, and blocks with so many transactions in all.
const BLOCKS_MAX: usize = 4096;
const TRANSACTIONS_MAX: usize = 1 << 20;

#[utoipa::path(get, path = types::paths::NONCE, tag = "transactions", summary = "Show the transaction that used a nonce of an account",
    params(("address" = String, Path, description = "The address, as for the account itself", pattern = "^((0[xX])?[0-9a-fA-F]{8,64}|[tT]{2}1[0-9a-zA-Z]{58})$"),
        ("nonce" = u64, Path, description = "The nonce"), ProofQuery),
    responses(
        (status = 200, description = "The transaction, as in a lookup by its id", body = TransactionAnswer),
        (status = "4XX", description = "The request is invalid, the nonce is unused, or the node has not found its block", body = types::ErrorDocument),
    ))]
pub(super) fn lookup(node: &dyn NodeView, call: &Call) -> ApiResult<TransactionAnswer> {
    let account = query::address(node.genesis(), &call.text_at(2)?)?;
    let text = call.text_at(4)?;
    let nonce: Nonce = text.parse().map_err(|_| {
        let message = format!("{:?} is not a nonce", shortened(&text));
        ApiError::bad_request(message, "give a nonce as a decimal number")
    })?;
    let ProofQuery { proof } = call.query()?;
    let (chain, state) = (node.chain()?, node.state(None)?);
    let (name, height) = (account.to_bech32(), state.height());
    let entry = state.entry::<Account>(&account)?;
    if entry.is_none_or(|entry| entry.nonce <= nonce) {
        let message = format!("{name} has not used the nonce {nonce} up to height {height}");
        return Err(ApiError::not_found(
            message,
            "a transaction with this nonce may still be pending",
        ));
    }
    let found = search(chain, account, nonce, height)?;
    let found = found.and_then(|(block, index)| transactions::at_position(node, &block, index));
    let Some(mut answer) = found else {
        let message =
            format!("this node has not found the block in which {name} used the nonce {nonce}");
        return Err(ApiError::not_found(
            message,
            "ask a node that keeps more blocks, or look the transaction up by its id",
        ));
    };
    if proof {
        call.api.trees.prove(node, &mut answer);
    }
    Ok(Json(answer))
}

/// The block in which the account has used the nonce, and the position there.
fn search(
    chain: &dyn ChainReader,
    account: Address,
    nonce: Nonce,
    newest: Height,
) -> Result<Option<(CommittedBlock, u32)>, ReadError> {
    let (mut low, mut high) = (chain.searched_from()?.0.max(1), newest.0);
    // A probe walks back from `start` to the next block in which the account has sent something.
    let (mut start, mut at) = (high, high);
    let mut transactions = 0;
    for blocks in 0..BLOCKS_MAX {
        if low > high || transactions > TRANSACTIONS_MAX {
            break;
        }
        let height = newest_candidate(chain, account, at);
        let mut is_above = false;
        if height >= low {
            let block = chain.block(&BlockName::Height(Height(height)))?;
            transactions += block.block.transactions.len();
            let sent = nonces_in(&block, account);
            if let Some(&(index, _)) = sent.iter().find(|(_, used)| *used == nonce) {
                return Ok(Some((block, index)));
            }
            let Some(&(_, used)) = sent.first() else {
                at = height - 1;
                continue;
            };
            is_above = used > nonce;
        }
        if is_above {
            high = height - 1;
        } else {
            low = start + 1;
        }
        let walks = blocks < BLOCKS_MAX / 4 && transactions < TRANSACTIONS_MAX / 4;
        start = if walks { high } else { low.midpoint(high) };
        at = start;
    }
    Ok(None)
}

/// The newest block up to `height` that may concern the account. Any block may that the history
/// does not cover, because it lags or is switched off.
fn newest_candidate(chain: &dyn ChainReader, account: Address, height: u64) -> u64 {
    let before = Position {
        height: Height(height).next(),
        index: 0,
    };
    match chain.history(&Key::Account(account), Some(before), 1) {
        Ok(page) if (page.from.0..=page.to.0).contains(&height) => {
            let below = page.from.0.saturating_sub(1);
            page.positions.first().map_or(below, |at| at.height.0)
        }
        _ => height,
    }
}

/// The position and the nonce of each transaction of the account in a block.
fn nonces_in(block: &CommittedBlock, account: Address) -> Vec<(u32, Nonce)> {
    let all = (0..).zip(block.block.transactions.iter().map(|one| &one.transaction));
    let own = all.filter(|(_, one)| one.account() == account && one.uses_nonce());
    own.map(|(index, one)| (index, one.nonce)).collect()
}
