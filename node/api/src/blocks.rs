//! Blocks, light blocks and state roots.

use super::{
    error::{ApiError, ApiResult, Json},
    extract::{self, AttestationsQuery, Call, HASH_DIGITS, LightQuery, NoQuery},
    page_size, past,
    types::{self, Receipt, TransactionContent, TransactionDetail, TransactionFacts},
};
use crate::handle::{BlockName, NodeView, ReadError, light_block_or_later};
use ledger::{
    block::CommittedBlock, movement::BlockMovements, state::legacy::transaction_id, units::Height,
};

#[derive(Clone, Copy, serde::Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct DetailsQuery {
    /// Include what each transaction does. If that is too large for one answer, the request fails with `too_large`.
    #[serde(default)]
    details: bool,
    /// With `details`: only a page of them, from this position in the block on. Begin with 0, and continue with `next`.
    from: Option<u32>,
}

#[utoipa::path(get, path = types::paths::BLOCK, tag = "chain", summary = "Show a block",
    params(("name" = String, Path, description = "A height, 8 or more hex digits of a hash, or `latest`", pattern = "^([0-9]+|latest|(0[xX])?[0-9a-fA-F]{8,64})$"), DetailsQuery),
    responses(
        (status = 200, description = "The block", body = types::Block),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) fn block(node: &dyn NodeView, call: &Call) -> ApiResult<types::Block> {
    let (name, DetailsQuery { details, from }) = call.named()?;
    if from.is_some() && !details {
        let message = "`from` has no effect without details";
        return Err(ApiError::bad_request(message, "add `details=true`"));
    }
    let committed = named(name, |name| past::block(node, name));
    let committed = committed.map_err(|error| with_searched_blocks(node, name, error))?;
    let all = &committed.block.transactions;
    let sent = all.iter().filter(|one| !one.transaction.is_made_by_node());
    let sent_transactions = Some(sent.count() as u64);
    let (mut transactions_detail, mut next) = (None, None);
    if details {
        let first = from.unwrap_or(0) as usize;
        let indexes = Vec::from_iter((0..).take(all.len()).skip(first));
        let mut details = details_with_facts(node, &committed, &indexes);
        if from.is_none() {
            page_size::check_whole(&details, "from=0")?;
        } else if page_size::cut(&mut details) {
            next = indexes.get(details.len()).copied();
        }
        transactions_detail = Some(details);
    }
    let CommittedBlock {
        block,
        certificate,
        outcomes,
    } = committed;
    let header = block.header;
    Ok(Json(types::Block {
        height: header.height,
        hash: header.hash(),
        parent: header.parent,
        time: header.time,
        round: header.round,
        proposer: header.proposer,
        state_root: header.state_root,
        transactions: block
            .transactions
            .iter()
            .map(|signed| transaction_id(header.protocol_version, signed))
            .collect(),
        outcomes: Some(outcomes.iter().map(|outcome| outcome.code).collect()),
        transactions_detail,
        header,
        certificate,
        sent_transactions,
        next,
    }))
}

/// A node that does not know a hash may lack its block.
fn with_searched_blocks(node: &dyn NodeView, name: &str, error: ApiError) -> ApiError {
    if !error.is_not_found() || extract::hex_prefix(name).is_err() {
        return error;
    }
    let own = match node.searched_from() {
        Ok(first) => first,
        Err(pruned) => return pruned.into(),
    };
    let past = node.past().and_then(|past| past.ranges().last());
    let past = past.filter(|past| own <= past.end().next());
    match past.map_or(own, |past| *past.start()) {
        first @ Height(0 | 1) => error.with_first_height_searched(first),
        first => error.with_first_height_searched(first).with_help(format!(
            "only the blocks from height {first} on were searched; check the hash, or ask a node that has earlier ones"
        )),
    }
}

/// Describes the transactions at these positions in a block, with their facts and receipts.
pub(super) fn details_with_facts(
    node: &dyn NodeView,
    block: &CommittedBlock,
    indexes: &[u32],
) -> Vec<TransactionDetail> {
    let details = indexes.iter().filter_map(|index| detail(block, *index));
    let receipts = Receipt::all_in(&block.block.transactions, indexes);
    let mut details = Vec::from_iter(details);
    TransactionDetail::derive_all(&mut details, receipts);
    let movements = node.movements(&block.block.header);
    add_movements(block, movements.as_ref(), &mut details);
    details
}

/// The movements of a transaction in a block, if the node knows them.
pub(super) fn movements_of(
    block: &CommittedBlock,
    stored: Option<&BlockMovements>,
    index: u32,
) -> Option<Vec<types::Movement>> {
    let signed = block.block.transactions.get(index as usize)?;
    let outcome = block.outcomes.get(index as usize)?;
    let all = stored?.of(index, signed, outcome.code);
    Some(all.into_iter().map(Into::into).collect())
}

/// Gives the transactions of a block their movements.
pub(super) fn add_movements(
    block: &CommittedBlock,
    stored: Option<&BlockMovements>,
    all: &mut [TransactionDetail],
) {
    for detail in all {
        let its = movements_of(block, stored, detail.index);
        detail.facts.set_movements(its);
    }
}

pub(super) fn detail(block: &CommittedBlock, index: u32) -> Option<TransactionDetail> {
    let at = usize::try_from(index).ok()?;
    let signed = block.block.transactions.get(at)?;
    let header = &block.block.header;
    Some(TransactionDetail {
        id: transaction_id(header.protocol_version, signed),
        height: header.height,
        index,
        time: header.time,
        outcome: block.outcomes.get(at)?.code,
        content: TransactionContent::in_protocol(header.protocol_version, signed),
        facts: TransactionFacts::default(),
        inclusion: None,
    })
}

/// Looks up the block called `name` with `find`. Decimal digits are a height. If the chain has not reached it, they are tried as the start
/// of a block hash.
fn named<T>(name: &str, find: impl Fn(&BlockName) -> Result<T, ReadError>) -> Result<T, ApiError> {
    if name == "latest" {
        return Ok(find(&BlockName::Latest)?);
    }
    let height = name.parse::<Height>().ok();
    let Some(height) = height.filter(|_| name.len() < HASH_DIGITS && !name.starts_with('+')) else {
        let prefix = extract::hex_prefix(name).map_err(|_| {
            let message = format!(
                "{:?} is not a block height or hash",
                extract::shortened(name)
            );
            ApiError::bad_request(
                message,
                "give a height, 8 to 64 hex digits of a hash, or latest",
            )
        })?;
        return Ok(find(&BlockName::Hash(prefix))?);
    };
    match find(&BlockName::Height(height)) {
        Err(future @ ReadError::Future { .. }) => {
            let prefix = extract::hex_prefix(name).ok();
            prefix
                .and_then(|prefix| find(&BlockName::Hash(prefix)).ok())
                .ok_or_else(|| future.into())
        }
        other => Ok(other?),
    }
}

#[utoipa::path(get, path = types::paths::LIGHT, tag = "chain", summary = "Show what a light client needs of a block",
    params(("name" = String, Path, description = "A height, 8 or more hex digits of a hash, or `latest`", pattern = "^([0-9]+|latest|(0[xX])?[0-9a-fA-F]{8,64})$"), LightQuery),
    responses(
        (status = 200, description = "What a light client needs to verify the block's header", body = types::LightBlock),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) fn light(node: &dyn NodeView, call: &Call) -> ApiResult<types::LightBlock> {
    let (name, LightQuery { or_later }) = call.named()?;
    past::check_begun(node)?;
    let block = named(name, |name| match name {
        BlockName::Height(height) if or_later => light_block_or_later(node, *height),
        name => node.light_block(name),
    })?;
    Ok(Json(types::LightBlock {
        height: block.header.height,
        hash: block.header.hash(),
        header: block.header,
        certificate: block.certificate,
        validators: block.validators,
    }))
}

#[utoipa::path(get, path = types::paths::ROOT, tag = "chain", summary = "Show the state root of a height",
    params(("height" = u64, Path, description = "The height")),
    responses(
        (status = 200, description = "The state root after that height, as this node has it", body = types::Root),
        (status = "4XX", description = "The request is invalid, the height is not reached, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) fn root(node: &dyn NodeView, call: &Call) -> ApiResult<types::Root> {
    let (height, NoQuery {}) = call.at_height()?;
    let root = node.root(height)?;
    let name = node.status().name;
    Ok(Json(types::Root { name, height, root }))
}

#[utoipa::path(get, path = types::paths::ATTESTATIONS, tag = "chain", summary = "List the newest state root that each validator has signed",
    params(AttestationsQuery),
    responses(
        (status = 200, description = "The attestations that this node has received since its start", body = types::Attestations),
        (status = "4XX", description = "The request is invalid", body = types::ErrorDocument),
    ))]
pub(super) fn attestations(node: &dyn NodeView, call: &Call) -> ApiResult<types::Attestations> {
    let AttestationsQuery { height } = call.query()?;
    let height = height.map_or_else(|| node.status().height, Height);
    let kept = node.backend().attestations(height);
    let attestations = kept.into_iter().map(Into::into).collect();
    Ok(Json(types::Attestations { attestations }))
}
