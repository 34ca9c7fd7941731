//! The movements of an account, newest first. Clients make statements from them.

use super::{
    error::{ApiError, ApiResult, Json},
    extract::{Call, MovementsQuery},
    history, past, period, query,
    types::{self, AccountMovements, PlacedMovement},
};
use crate::handle::{BlockName, NodeView, Position};
use ledger::{
    block::CommittedBlock,
    hash::Address,
    heights::{merged, within, without},
    movement::{BlockMovements, transfers, with_memos},
    state::{entries::Key, indirect_movements, legacy::transaction_id},
};

const TRANSACTIONS_MAX: usize = 1_000;
/// A page ends after the transaction with which it reaches one of these two.
const MOVEMENTS_MAX: usize = 10_000;
const BLOCKS_MAX: usize = 100;

#[utoipa::path(get, path = types::paths::ACCOUNT_MOVEMENTS, tag = "transactions", summary = "List the changes of an account's balance",
    params(("address" = String, Path, description = "The address, as for the account itself", pattern = "^((0[xX])?[0-9a-fA-F]{8,64}|[tT]{2}1[0-9a-zA-Z]{58})$"), MovementsQuery),
    responses(
        (status = 200, description = "Its transfers, fees, deposits, refunds and payouts", body = AccountMovements),
        (status = "4XX", description = "The request is invalid, or the node no longer has the end of the period", body = types::ErrorDocument),
    ))]
pub(super) fn of_account(node: &dyn NodeView, call: &Call) -> ApiResult<AccountMovements> {
    let (address, query): (_, MovementsQuery) = call.named()?;
    let address = query::address(node.genesis(), address)?;
    past::check_begun(node)?;
    let (since, until, closed) =
        period::heights(node, query.since.as_deref(), query.until.as_deref())?;
    let mut page = AccountMovements {
        since,
        until,
        closed,
        ..AccountMovements::default()
    };
    let end = Position {
        height: page.until.next(),
        index: 0,
    };
    let before = query.before.as_deref().map(history::parse_position);
    let before = before.transpose()?.map_or(end, |before| before.min(end));
    let read = |subject: &Key| {
        let mut found = node
            .chain()?
            .history(subject, Some(before), TRANSACTIONS_MAX)?;
        past::extend_history(node, &mut found, subject, before, TRANSACTIONS_MAX)?;
        Ok::<_, ApiError>(found)
    };
    let own = read(&Key::Account(address))?;
    let indirect = read(&indirect_movements(&address))?;
    let mut found = history::merge(own, indirect, TRANSACTIONS_MAX);
    found.positions.retain(|at| at.height >= page.since);
    let mut next = found.next.filter(|at| at.height >= page.since);
    let known = within(
        &node.chain()?.heights_with_movements(),
        &[found.from..=found.to],
    );
    let mut missing = without(&[page.since..=page.until], &known);
    let blocks = found.positions.chunk_by(|a, b| a.height == b.height);
    'page: for (count, of_block) in (1..).zip(blocks) {
        let Some(height) = of_block.first().map(|at| at.height) else {
            continue;
        };
        let block = past::block(node, &BlockName::Height(height))?;
        let stored = node.chain()?.movements(&block.block.header);
        missing.extend(stored.is_none().then_some(height..=height));
        for at in of_block {
            page.movements
                .extend(placed(&block, stored.as_ref(), at.index, &address));
            let is_full = page.movements.len() >= MOVEMENTS_MAX
                || count >= BLOCKS_MAX && Some(at) == of_block.last();
            if is_full && Some(at) != found.positions.last() {
                next = Some(*at);
                break 'page;
            }
        }
    }
    page.next = next.map(|at| format!("{}-{}", at.height, at.index));
    page.missing = merged(missing).iter().map(Into::into).collect();
    Ok(Json(page))
}

/// The movements of a transaction that concern an account, last first.
fn placed(
    block: &CommittedBlock,
    stored: Option<&BlockMovements>,
    index: u32,
    account: &Address,
) -> Vec<PlacedMovement> {
    let header = &block.block.header;
    let at = index as usize;
    let Some((signed, outcome)) = block.block.transactions.get(at).zip(block.outcomes.get(at))
    else {
        return Vec::new();
    };
    let sender = signed.transaction.account();
    let operations = &signed.transaction.operations;
    let all = match stored {
        Some(stored) => stored.of(index, signed, outcome.code),
        None => transfers(sender, operations, outcome.code).collect(),
    };
    let id = transaction_id(header.protocol_version, signed);
    let reference = ledger::reference::text_in(operations);
    let its = with_memos(all, operations)
        .filter(|(one, _)| one.accounts().any(|other| other == *account));
    let mut placed = Vec::from_iter(its.map(|(one, memo)| PlacedMovement {
        id,
        height: header.height,
        index,
        time: header.time,
        movement: one.into(),
        memo: memo.map(Into::into),
        reference: reference.map(Into::into),
    }));
    placed.reverse();
    placed
}
