//! The transactions of an account, a space or a record, newest first.

use super::{
    blocks::details_with_facts,
    error::{ApiError, ApiResult, Json},
    extract::{Call, HistoryQuery, shortened},
    inclusion::BlockProofs,
    page_size::PageSize,
    past, query,
    types::{self, History, TransactionDetail},
};
use crate::handle::{BlockName, HistoryPage, NodeView, Position};
use ledger::{
    block::CertifiedHeader,
    state::{entries::Key, failed_calls},
};

const TRANSACTIONS_DEFAULT: u64 = 20;
/// Most transactions on a page. Each may need a block to be read.
const TRANSACTIONS_MAX: u64 = 100;

#[utoipa::path(get, path = types::paths::ACCOUNT_HISTORY, tag = "transactions", summary = "Show what an account sent and received",
    params(("address" = String, Path, description = "The address, as for the account itself", pattern = "^((0[xX])?[0-9a-fA-F]{8,64}|[tT]{2}1[0-9a-zA-Z]{58})$"), HistoryQuery),
    responses(
        (status = 200, description = "The transactions that the account sent, and the transfers that it received", body = History),
        (status = "4XX", description = "The request is invalid, or the node keeps no history", body = types::ErrorDocument),
    ))]
pub(super) fn account(node: &dyn NodeView, call: &Call) -> ApiResult<History> {
    let (address, page) = call.named()?;
    let address = query::address(node.genesis(), address)?;
    history(node, &Key::Account(address), &page)
}

#[utoipa::path(get, path = types::paths::SPACE_HISTORY, tag = "transactions", summary = "Show who changed what in a space",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64), HistoryQuery),
    responses(
        (status = 200, description = "The transactions that changed something in the space", body = History),
        (status = "4XX", description = "The request is invalid, or the node keeps no history", body = types::ErrorDocument),
    ))]
pub(super) fn space(node: &dyn NodeView, call: &Call) -> ApiResult<History> {
    let (space, page) = call.in_space()?;
    history(node, &Key::Space(space), &page)
}

#[utoipa::path(get, path = types::paths::RECORD_HISTORY, tag = "transactions", summary = "Show who changed a record",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64),
        ("key" = String, Path, description = "Key of the record: any bytes, percent-encoded"), HistoryQuery),
    responses(
        (status = 200, description = "The transactions that wrote or deleted the record", body = History),
        (status = "4XX", description = "The request is invalid, or the node keeps no history", body = types::ErrorDocument),
    ))]
pub(super) fn record(node: &dyn NodeView, call: &Call) -> ApiResult<History> {
    let (space, page) = call.in_space()?;
    let key = call.record_key()?;
    history(node, &Key::Record { space, key }, &page)
}

fn history(node: &dyn NodeView, subject: &Key, page: &HistoryQuery) -> ApiResult<History> {
    let limit = page.limit.unwrap_or(TRANSACTIONS_DEFAULT);
    if !(1..=TRANSACTIONS_MAX).contains(&limit) {
        let message = format!("a page cannot have {limit} transactions");
        let help = format!("use a limit of 1 to {TRANSACTIONS_MAX}");
        return Err(ApiError::bad_request(message, help));
    }
    let before = page.before.as_deref().map(parse_position).transpose()?;

    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let read = |subject: &Key| {
        let mut found = node.chain()?.history(subject, before, limit)?;
        if page.past {
            let before = before.unwrap_or(Position::LAST);
            past::extend_history(node, &mut found, subject, before, limit)?;
        }
        Ok::<_, ApiError>(found)
    };
    let proof = page.proof;
    let page = match subject {
        Key::Space(name) if page.failed => merge(read(subject)?, read(&failed_calls(name))?, limit),
        _ => read(subject)?,
    };
    let (transactions, headers) = details(node, &page.positions, proof)?;
    let is_cut = |last: &Position| page.positions.last() != Some(last);
    let last = transactions.last().map(|last| Position {
        height: last.height,
        index: last.index,
    });
    let next = last.filter(is_cut).or(page.next);
    Ok(Json(History {
        transactions,
        next: next.map(|at| format!("{}-{}", at.height, at.index)),
        from_height: page.from,
        to_height: page.to,
        headers,
    }))
}

/// One page of two histories. It covers the blocks that both cover.
pub(super) fn merge(mut page: HistoryPage, other: HistoryPage, limit: usize) -> HistoryPage {
    (page.from, page.to) = (page.from.max(other.from), page.to.min(other.to));
    let cut = page.next.max(other.next);
    page.positions.extend(other.positions);
    page.positions.retain(|at| Some(*at) >= cut);
    page.positions.sort_by(|a, b| b.cmp(a));
    let has_more = page.positions.len() > limit;
    page.positions.truncate(limit);
    page.next = page.positions.last().copied().filter(|_| has_more).or(cut);
    page
}

pub(super) fn parse_position(text: &str) -> Result<Position, ApiError> {
    let parse = || {
        let (height, index) = text.split_once('-')?;
        Some(Position {
            height: height.parse().ok()?,
            index: index.parse().ok()?,
        })
    };
    parse().ok_or_else(|| {
        let message = format!("{:?} is not a position in a history", shortened(text));
        ApiError::bad_request(message, "use `next` of the previous page")
    })
}

/// Reads the transactions at these positions, as far as they fit on a page. Neighbours from one
/// block need a single read. With `proof`, also returns the headers of their blocks.
fn details(
    node: &dyn NodeView,
    positions: &[Position],
    proof: bool,
) -> Result<(Vec<TransactionDetail>, Vec<CertifiedHeader>), ApiError> {
    let mut headers = Vec::new();
    let mut details = Vec::with_capacity(positions.len());
    let mut size = PageSize::default();
    for of_block in positions.chunk_by(|a, b| a.height == b.height) {
        let Some(first) = of_block.first() else {
            continue;
        };
        let block = past::block(node, &BlockName::Height(first.height))?;
        let indexes: Vec<u32> = of_block.iter().map(|at| at.index).collect();
        let proofs = proof.then(|| BlockProofs::new(&block));
        if let Some(proofs) = &proofs {
            size.add(&proofs.certified);
            headers.push(proofs.certified.clone());
        }
        for mut detail in details_with_facts(node, &block, &indexes) {
            let index = detail.index;
            detail.inclusion = proofs.as_ref().and_then(|all| all.inclusion(index));
            size.add(&detail);
            details.push(detail);
            if size.is_full() {
                return Ok((details, headers));
            }
        }
    }
    Ok((details, headers))
}
