//! Lists the transactions that wait for a block, oldest first.

use super::{
    Api,
    error::{ApiError, ApiResult, Json},
    extract::Query,
    outcomes::pending_with_content,
    page_size::PageSize,
    types::{self, TransactionAnswer},
};
use crate::handle::Backend;
use axum::extract::State;
use ledger::{
    hash::{Address, TxId},
    state::{Outcome, entries::Key, subjects},
    transaction::SignedTransaction,
};
use std::collections::HashMap;

/// The pending transactions that one request searches for those of an account. The replica reads them, and consensus waits meanwhile.
const SEARCHED_MAX: usize = 1_000;
const DEFAULT: usize = 20;
const LIST_MAX: usize = 100;

/// Which pending transactions to list.
#[derive(Clone, Copy, serde::Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct PendingQuery {
    /// Only transactions that this account sends or receives. A page searches 1,000 transactions, so it can be empty although more follow.
    #[param(value_type = Option<String>, pattern = "^((0[xX])?[0-9a-fA-F]{64}|[tT]{2}1[0-9a-zA-Z]{58})$")]
    account: Option<Address>,
    /// Most transactions on the page, by default 20. A page may have fewer although more follow.
    #[param(minimum = 1, maximum = 100)]
    limit: Option<usize>,
    /// `next` of the previous page. If that transaction is no longer pending, the list starts over, so that none is skipped.
    #[param(value_type = Option<String>, pattern = "^(0[xX])?[0-9a-fA-F]{64}$")]
    after: Option<TxId>,
}

#[utoipa::path(get, path = types::paths::TRANSACTIONS, tag = "transactions", summary = "List the transactions that wait for a block", params(PendingQuery), responses(
    (status = 200, description = "A page of the transactions that this node has and that are in no block yet, oldest first", body = types::PendingTransactions),
    (status = "4XX", description = "The request is invalid", body = types::ErrorDocument),
))]
pub(super) async fn list(
    State(api): State<Api>,
    Query(query): Query<PendingQuery>,
) -> ApiResult<types::PendingTransactions> {
    let limit = query.limit.unwrap_or(DEFAULT);
    if !(1..=LIST_MAX).contains(&limit) {
        return Err(ApiError::bad_request(
            format!("a list cannot have {limit} transactions"),
            "use a limit of 1 to 100",
        ));
    }
    let mut ids = api.blocking(|node| Ok(node.pending_ids())).await?;
    let (total, newest) = (ids.len() as u64, ids.last().copied());
    let listed_before = ids.iter().position(|id| Some(*id) == query.after);
    ids.drain(..listed_before.map_or(0, |last| last + 1));
    ids.truncate(query.account.map_or(limit, |_| SEARCHED_MAX));
    let found = api.node.pending_transactions(ids.clone()).await;
    let page = move |_: &dyn Backend| {
        let (transactions, last) = fill_page(ids, found, query.account, limit);
        Ok(Json(types::PendingTransactions {
            transactions,
            total,
            next: last.filter(|last| Some(*last) != newest),
        }))
    };
    api.blocking(page).await
}

/// Lists `ids` until the page is full. Also returns the last id that it has looked at.
fn fill_page(
    ids: Vec<TxId>,
    found: Vec<SignedTransaction>,
    account: Option<Address>,
    limit: usize,
) -> (Vec<TransactionAnswer>, Option<TxId>) {
    let found: HashMap<TxId, SignedTransaction> = found.into_iter().map(|t| (t.id(), t)).collect();
    let is_wanted = |signed: &&SignedTransaction| {
        account.is_none_or(|account| {
            subjects(&signed.transaction, &Outcome::APPLIED).contains(&Key::Account(account))
        })
    };
    let (mut page, mut size, mut last) = (Vec::new(), PageSize::default(), None);
    for id in ids {
        last = Some(id);
        if let Some(signed) = found.get(&id).filter(is_wanted) {
            let answer = pending_with_content(id, signed);
            size.add(&answer);
            page.push(answer);
        }
        if page.len() == limit || size.is_full() {
            break;
        }
    }
    (page, last)
}
