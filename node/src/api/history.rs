//! The transactions of an account, a space or a record, newest first.

use super::{
    Api,
    blocks::detail,
    error::{ApiError, ApiResult},
    extract::{self, HistoryQuery, Path, Query, shortened},
    past,
    query::{self, record_key, space_name},
    types::{self, TransactionDetail},
};
use crate::handle::{Backend, BlockName, Position};
use axum::{Json, extract::State, http::Uri};
use ledger::state::entries::Key;

/// Transactions on a page by default.
const TRANSACTIONS_DEFAULT: u64 = 20;
/// Most transactions on a page. Each may need a block to be read.
const TRANSACTIONS_MAX: u64 = 100;
/// A page ends once its transactions have this many hex digits. The JSON of a transaction can be
/// five times as long as its digits, and clients read at most 64 MiB.
const PAGE_DIGITS_MAX: usize = 8 << 20;

#[utoipa::path(get, path = types::paths::ACCOUNT_HISTORY, tag = "transactions", summary = "Show what an account sent and received",
    params(("address" = String, Path, description = "The address, as for the account itself", pattern = "^((0[xX])?[0-9a-fA-F]{8,64}|[tT]{2}1[0-9a-zA-Z]{58})$"), HistoryQuery),
    responses(
        (status = 200, description = "The transactions that the account sent, and the transfers that it received", body = types::History),
        (status = "4XX", description = "The request is invalid, or the node keeps no history", body = types::ErrorDocument),
    ))]
pub(super) async fn account(
    State(api): State<Api>,
    Path(address): Path,
    Query(page): Query<HistoryQuery>,
) -> ApiResult<types::History> {
    let address = query::address(api.node.genesis(), &address)?;
    history(&api, Key::Account(address), page).await
}

#[utoipa::path(get, path = types::paths::SPACE_HISTORY, tag = "transactions", summary = "Show who changed what in a space",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64), HistoryQuery),
    responses(
        (status = 200, description = "The transactions that changed something in the space", body = types::History),
        (status = "4XX", description = "The request is invalid, or the node keeps no history", body = types::ErrorDocument),
    ))]
pub(super) async fn space(
    State(api): State<Api>,
    uri: Uri,
    Query(page): Query<HistoryQuery>,
) -> ApiResult<types::History> {
    let space = space_name(extract::segment(&uri, 2))?;
    history(&api, Key::Space(space), page).await
}

#[utoipa::path(get, path = types::paths::RECORD_HISTORY, tag = "transactions", summary = "Show who changed a record",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64),
        ("key" = String, Path, description = "Key of the record: any bytes, percent-encoded"), HistoryQuery),
    responses(
        (status = 200, description = "The transactions that wrote or deleted the record", body = types::History),
        (status = "4XX", description = "The request is invalid, or the node keeps no history", body = types::ErrorDocument),
    ))]
pub(super) async fn record(
    State(api): State<Api>,
    uri: Uri,
    Query(page): Query<HistoryQuery>,
) -> ApiResult<types::History> {
    let space = space_name(extract::segment(&uri, 2))?;
    let key = record_key(extract::segment(&uri, 4))?;
    history(&api, Key::Record { space, key }, page).await
}

async fn history(api: &Api, subject: Key, page: HistoryQuery) -> ApiResult<types::History> {
    let limit = page.limit.unwrap_or(TRANSACTIONS_DEFAULT);
    if !(1..=TRANSACTIONS_MAX).contains(&limit) {
        let message = format!("a page cannot have {limit} transactions");
        let help = format!("use a limit of 1 to {TRANSACTIONS_MAX}");
        return Err(ApiError::bad_request(message, help));
    }
    let before = page.before.as_deref().map(parse_position).transpose()?;
    api.read(move |node| {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let wants_past = page.past;
        let mut page = node.history(&subject, before, limit)?;
        if wants_past {
            past::extend_history(
                node,
                &mut page,
                &subject,
                before.unwrap_or(Position::LAST),
                limit,
            )?;
        }
        let transactions = details(node, &page.positions)?;
        let is_cut = |last: &Position| page.positions.last() != Some(last);
        let last = transactions.last().map(|last| Position {
            height: last.height,
            index: last.index,
        });
        let next = last.filter(is_cut).or(page.next);
        Ok(Json(types::History {
            transactions,
            next: next.map(|at| format!("{}-{}", at.height, at.index)),
            from_height: page.from,
            to_height: page.to,
        }))
    })
    .await
}

fn parse_position(text: &str) -> Result<Position, ApiError> {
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
/// block need a single read.
fn details(node: &dyn Backend, positions: &[Position]) -> Result<Vec<TransactionDetail>, ApiError> {
    let (mut details, mut digits) = (Vec::with_capacity(positions.len()), 0);
    for of_block in positions.chunk_by(|a, b| a.height == b.height) {
        let Some(first) = of_block.first() else {
            continue;
        };
        let block = past::block(node, &BlockName::Height(first.height))?;
        for detail in of_block.iter().filter_map(|at| detail(&block, at.index)) {
            digits += detail.content.transaction.len();
            details.push(detail);
            if digits >= PAGE_DIGITS_MAX {
                return Ok(details);
            }
        }
    }
    Ok(details)
}
