//! Extends the lookups of blocks, transactions and histories to the [past](crate::past).

use crate::handle::{Backend, BlockName, HistoryPage, Position, ReadError};
use ledger::{block::CommittedBlock, state::entries::Key, units::Height};
use std::io;

/// Until a quorum has signed the first block of a restored chain, nothing of it is final.
pub(super) fn check_begun(node: &dyn Backend) -> Result<(), ReadError> {
    match node.past().is_some() && node.head().is_none() {
        true => Err(ReadError::NotReady(
            "it has no certified state of the restored chain".into(),
        )),
        false => Ok(()),
    }
}

/// A block of the log or of the past.
pub(super) fn block(node: &dyn Backend, name: &BlockName) -> Result<CommittedBlock, ReadError> {
    check_begun(node)?;
    let own = node.block(name);
    let Some(past) = node.past() else {
        return own;
    };
    let height = match (name, &own) {
        (BlockName::Height(height), Err(_)) => Some(*height).filter(|height| past.has(*height)),
        (BlockName::Hash(digits), Err(ReadError::Unknown(_))) => match digits.parse() {
            Ok(prefix) => only(digits, past.find_blocks(&prefix))?,
            Err(_) => None,
        },
        _ => None,
    };
    match (height, own, past.ranges().first(), name) {
        (Some(height), ..) => past
            .block(height)
            .map_err(|error| ReadError::of_past(&error)),
        (None, Err(ReadError::Pruned { .. }), Some(first), BlockName::Height(asked))
            if asked < first.start() =>
        {
            Err(ReadError::Pruned {
                earliest: *first.start(),
            })
        }
        (None, own, ..) => own,
    }
}

/// The block and the index of the past transaction whose id begins with these digits.
pub(super) fn transaction(
    node: &dyn Backend,
    digits: &str,
) -> Result<Option<(CommittedBlock, u32)>, ReadError> {
    let (Some(past), Ok(prefix)) = (node.past(), digits.parse()) else {
        return Ok(None);
    };
    check_begun(node)?;
    let found = only(digits, past.find_transactions(&prefix))?;
    if found.is_some()
        && digits.len() < super::extract::HASH_DIGITS
        && node.transaction_id(digits).is_ok()
    {
        return Err(ReadError::Ambiguous(digits.to_owned()));
    }
    Ok(found)
}

/// Fills the last page of a history from the past, if the node's own blocks follow it directly.
pub(super) fn extend_history(
    node: &dyn Backend,
    page: &mut HistoryPage,
    subject: &Key,
    before: Position,
    limit: usize,
) -> Result<(), ReadError> {
    let past = node
        .past()
        .and_then(|past| Some((past, past.ranges().last()?)));
    let Some((past, last)) = past.filter(|(_, last)| page.from <= last.end().next()) else {
        return Ok(());
    };
    (page.from, page.to) = (*last.start(), page.to.max(*last.end()));
    if page.next.is_none() {
        let found = past.history(subject, (before.height.0, before.index), limit + 1);
        let found = found
            .map_err(|error| ReadError::of_past(&error))?
            .into_iter();
        page.positions.extend(found.map(|(height, index)| Position {
            height: Height(height),
            index,
        }));
        let has_more = page.positions.len() > limit;
        page.positions.truncate(limit);
        page.next = page.positions.last().copied().filter(|_| has_more);
    }
    Ok(())
}

fn only<T>(digits: &str, found: io::Result<Vec<T>>) -> Result<Option<T>, ReadError> {
    let mut found = found.map_err(|error| ReadError::of_past(&error))?;
    match found.len() {
        0 | 1 => Ok(found.pop()),
        _ => Err(ReadError::Ambiguous(digits.to_owned())),
    }
}
