//! Collects the supplement of a snapshot from running nodes.
//!
//! A pictured transaction only ever moves from a node's kept transactions into a block. So these are
//! read first, and then the blocks up to the node's height after that.

use crate::{
    error::not_found,
    fetch::{
        blocks::{fetch_after, fetch_header, fetch_page, is_first_restored},
        node_snapshot::NodeSnapshot,
    },
    layout::supplement::Supplement,
    observer::Observer,
    trust::Trust,
};
use client::{
    Client, Error, ErrorKind, Result, api, first_valid_answer, get_picture_reports,
    get_picture_transactions, paths,
};
use ledger::{
    block::{CommittedBlock, Header},
    hash::TxId,
    transaction::SignedTransaction,
    units::Height,
};
use node_folder::past::KnownValidators;
use std::{collections::BTreeMap, time::Duration};

/// How often to ask all nodes for what the first one lacks. It may still be fetching from the others.
const ATTEMPTS_MAX: usize = 6;
const ATTEMPT_PAUSE: Duration = Duration::from_millis(300);
/// More pages than a node's kept transactions fill.
const PAGES_MAX: usize = 256;

/// Returns `None`, and says why, if no node can show a picture of the snapshot's height.
pub fn collect(source: &mut NodeSnapshot, observer: &dyn Observer) -> Result<Option<Supplement>> {
    if is_first_restored(source.manifest.header()) {
        return Ok(None);
    }
    let height = source.manifest.height();
    let record = first_valid_answer(&source.nodes, |node| {
        let none = || {
            not_found(format!(
                "there is no picture of height {height}, because not all nodes took this snapshot, or it is too old"
            ))
        };
        Ok((
            node.name().to_owned(),
            get_picture_reports(node, height)?.ok_or_else(none),
        ))
    });
    let (name, record) = match record {
        Ok((name, Ok(record))) => (name, record),
        Err(failure)
            if matches!(
                failure.kind,
                ErrorKind::NotVerified | ErrorKind::Unreachable
            ) =>
        {
            return Err(failure);
        }
        Ok((_, Err(failure))) | Err(failure) => {
            observer.note(&format!(
                "exporting without the waiting transactions: {failure}"
            ));
            return Ok(None);
        }
    };
    let own = source.manifest.light_block();
    let trust = Trust::Blocks(own.checkpoint(), Vec::new());
    let path = trust.prove(&name, &record.block, &[(height, own)].into(), &mut |h| {
        fetch_header(&source.nodes, h)
    })?;
    source
        .headers
        .extend(path.into_iter().filter(|(at, _)| *at != height));
    let mut supplement = Supplement::new(&name, &source.manifest, &source.headers, record)?;
    add_transactions(source, &mut supplement)?;
    Ok(Some(supplement))
}

fn add_transactions(source: &NodeSnapshot, supplement: &mut Supplement) -> Result {
    let (nodes, snapshot) = (&source.nodes, source.manifest.header());
    let mut head = first_valid_answer(nodes, |node| add_kept(node, snapshot.height, supplement))?;
    let mut last = last_deciding_block(nodes, snapshot, head, supplement)?;
    let (mut answering, mut attempts) = (nodes.clone(), 0);
    while !supplement.has_all_transactions() && attempts < ATTEMPTS_MAX {
        std::thread::sleep(ATTEMPT_PAUSE);
        let before = supplement.picture.transactions.len();
        // What a failing node alone has stays unknown, and the export says so.
        answering.retain(|node| {
            // This also finds what waits in the mempool since before the node kept any.
            if attempts == 1
                && let Ok(found) = get_picture_transactions(node, snapshot.height)
            {
                let _ = supplement.add_pictured(found);
            }
            add_kept(node, snapshot.height, supplement)
                .map(|own| head = head.max(own))
                .is_ok()
        });
        last = last_deciding_block(nodes, snapshot, head, supplement)?;
        attempts += usize::from(supplement.picture.transactions.len() == before);
    }
    supplement.blocks.keep_up_to(last);
    Ok(())
}

/// Adds the transactions that a node keeps for a picture. Returns the node's height after that.
fn add_kept(node: &Client, picture: Height, supplement: &mut Supplement) -> Result<Height> {
    let mut after = TxId::default();
    for _ in 0..PAGES_MAX {
        let path = format!("{}?after={after}", paths::picture_bodies(&picture));
        let page: Vec<SignedTransaction> = fetch_page(node, &path)?;
        let Some(last) = page.last() else { break };
        after = last.id();
        supplement.add_pictured(page)?;
    }
    Ok(node.get::<api::Status>(paths::STATUS)?.height)
}

/// Reads blocks up to `head`, until nothing is undecided. A block decides a transaction if it uses
/// its nonce, or is the last one for which it is valid.
fn last_deciding_block(
    nodes: &[Client],
    snapshot: &Header,
    head: Height,
    supplement: &mut Supplement,
) -> Result<Height> {
    let mut undecided = BTreeMap::new();
    for transaction in &supplement.picture.transactions {
        let last_valid = undecided
            .entry((transaction.sender(), transaction.nonce))
            .or_default();
        *last_valid = transaction.last_valid.max(*last_valid);
    }
    let (mut parent, mut last) = (snapshot.clone(), snapshot.height);
    while parent.height < head && !(undecided.is_empty() && supplement.has_all_transactions()) {
        let height = parent.height.next();
        let Some(committed) = supplement.blocks.get(height)? else {
            let page = first_valid_answer(nodes, |node| {
                next_blocks(node, &parent, &mut supplement.validators)
            })?;
            page.iter()
                .try_for_each(|block| supplement.blocks.push(block))?;
            continue;
        };
        let before = undecided.len();
        for signed in committed
            .block
            .transactions
            .iter()
            .filter(|signed| signed.transaction.uses_nonce())
        {
            undecided.remove(&(signed.transaction.account(), signed.transaction.nonce));
        }
        undecided.retain(|_, last_valid| *last_valid > height);
        if supplement.add_pictured(committed.block.transactions)? || undecided.len() < before {
            last = height;
        }
        parent = committed.block.header;
    }
    Ok(last)
}

/// At least one verified block after `parent`.
pub(crate) fn next_blocks(
    node: &Client,
    parent: &Header,
    validators: &mut KnownValidators,
) -> Result<Vec<CommittedBlock>> {
    let page = fetch_after(node, parent, validators)?;
    if page.is_empty() {
        let message = format!(
            "{} does not send block {}",
            node.name(),
            parent.height.next()
        );
        return Err(Error::failed("bad_answer", message));
    }
    Ok(page)
}
