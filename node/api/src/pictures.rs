//! Pictures of the transactions that waited in the whole network. A picture is read from the blocks that contain its reports.

use super::{
    Api,
    error::{ApiError, ApiResult, Json},
    extract::{self, BodiesQuery, Call, Path, Query, StateQuery},
    page_size, picture_bodies,
    query::existing,
    types,
};
use crate::handle::{Backend, BlockName, NodeView, ReadError};
use axum::extract::State;
use ledger::{
    codec,
    hash::TxId,
    picture::{Picture, PicturePart, Pictures},
    transaction::SignedTransaction,
    units::Height,
};

#[utoipa::path(get, path = types::paths::PICTURES, tag = "snapshots", summary = "List the pictures of waiting transactions", params(StateQuery), responses(
    (status = 200, description = "The pictures that the state certifies", body = types::PictureList),
    (status = "4XX", description = "The request is invalid, or there is no picture yet", body = types::ErrorDocument),
))]
pub(super) fn list(node: &dyn NodeView, call: &Call) -> ApiResult<types::PictureList> {
    let at = call.query()?;
    let help = "nodes take the first one at the first snapshot height";
    let (pictures, _, state_proof) =
        existing::<Pictures>(node, at, &(), &|| "picture".into(), help)?;
    Ok(Json(types::PictureList {
        pictures,
        state_proof,
    }))
}

#[utoipa::path(get, path = types::paths::PICTURE, tag = "snapshots", summary = "Show what waited in the network at a snapshot height",
    params(("height" = u64, Path, description = "A snapshot height"), StateQuery),
    responses(
        (status = 200, description = "The transactions that waited at this height. With `proof=true`, also the nodes' reports", body = types::Picture),
        (status = "4XX", description = "The request is invalid, or the node does not have this picture", body = types::ErrorDocument),
    ))]
pub(super) fn show(node: &dyn NodeView, call: &Call) -> ApiResult<types::Picture> {
    let (height, at) = call.at_height::<StateQuery>()?;
    let (picture, reports) = read_picture(node, height)?;
    let parts = parts(&picture, &reports)?;

    let reports = if at.proof {
        reports.iter().map(encoded).collect()
    } else {
        Vec::new()
    };
    Ok(Json(types::Picture::new(picture, &parts, reports)))
}

#[utoipa::path(get, path = types::paths::PICTURE_TRANSACTIONS, tag = "snapshots", summary = "Download the transactions of a picture",
    params(("height" = u64, Path, description = "A snapshot height"), BodiesQuery),
    responses(
        (status = 200, description = "The transactions that waited at this height, as far as this node has them. With `after`, a page of them, ordered by id", body = types::PictureTransactions),
        (status = "4XX", description = "The request is invalid, the node does not have this picture, or the transactions need pages (`too_large`)", body = types::ErrorDocument),
    ))]
pub(super) async fn transactions(
    State(api): State<Api>,
    Path(height): Path,
    Query(BodiesQuery { after }): Query<BodiesQuery>,
) -> ApiResult<types::PictureTransactions> {
    let height = extract::height(&height)?;
    let parts = api
        .read(move |node| {
            let (picture, reports) = read_picture(node, height)?;
            parts(&picture, &reports)
        })
        .await?;
    let found = picture_bodies::find(&api, parts, height).await?;
    let answer = move |_: &dyn Backend| page_of(&found, after).map(Json);
    api.blocking(answer).await
}

/// All transactions in their order, or with `after` a page of them. Pages are ordered by id,
/// because the other order changes as blocks are committed.
fn page_of(
    found: &[SignedTransaction],
    after: Option<TxId>,
) -> Result<types::PictureTransactions, ApiError> {
    let mut listed = Vec::from_iter(found.iter().map(|signed| (signed.id(), signed)));
    if let Some(after) = after {
        listed.retain(|(id, _)| *id > after);
        listed.sort_unstable_by_key(|(id, _)| *id);
    }
    let mut transactions = Vec::from_iter(listed.iter().map(|(_, signed)| encoded(signed)));
    let mut next = None;
    if after.is_none() {
        page_size::check_whole(&transactions, &format!("after={}", TxId::default()))?;
    } else if page_size::cut(&mut transactions) {
        next = listed.get(transactions.len() - 1).map(|(id, _)| *id);
    }
    Ok(types::PictureTransactions { transactions, next })
}

fn encoded(signed: &SignedTransaction) -> String {
    const_hex::encode(codec::encode(signed))
}

fn parts(picture: &Picture, reports: &[SignedTransaction]) -> Result<Vec<PicturePart>, ApiError> {
    let pages = reports.iter().filter_map(|signed| {
        let report = signed.transaction.report()?;
        Some((signed.id(), report.clone()))
    });
    let parts = picture.parts(&pages.into_iter().collect());
    parts.ok_or_else(|| ApiError::internal("a report of the picture is missing".to_owned()))
}

/// Reads a picture and its reports from the blocks after its height.
fn read_picture(
    node: &dyn NodeView,
    height: Height,
) -> Result<(Picture, Vec<SignedTransaction>), ApiError> {
    let pictures = node.state(None)?.entry::<Pictures>(&())?;
    let heights = Vec::from_iter(pictures.iter().flat_map(Pictures::heights));
    let Some(pictures) = pictures.filter(|_| heights.contains(&height)) else {
        return Err(ApiError::not_found(
            format!("there is no picture of height {height}"),
            "`tintype picture list` and /v1/pictures show the heights",
        ));
    };
    // A node that joined by this snapshot has the header, and no block.
    let header = node.light_block(&BlockName::Height(height))?.header;
    let validators = node.validator_set(&header.next_validators);
    let unknown = || ReadError::Unknown(format!("the validator set after height {height}"));
    let absent = pictures.absent_others(height);
    let mut picture = Picture::new(height, &validators.ok_or_else(unknown)?, &absent);
    let latest = node.head().map(|head| head.header.height);
    // The block of the next snapshot height is the last that may contain reports.
    let next = heights.into_iter().filter(|later| *later > height).min();
    let closes_after = picture.closes_after().min(next.unwrap_or(Height(u64::MAX)));
    let last = closes_after.min(latest.unwrap_or_default());
    let mut reports = Vec::new();
    let mut at = height.next();
    while at <= last && !pictures.contains(&picture) {
        let block = node.chain()?.block(&BlockName::Height(at))?.block;
        for signed in block.transactions {
            let sender = signed.transaction.account();
            let report = signed.transaction.report();
            let belongs =
                report.is_some_and(|report| picture.add(sender, report, signed.id(), at).is_ok());
            if belongs {
                reports.push(signed);
            }
        }
        at = at.next();
    }
    Ok((picture, reports))
}
