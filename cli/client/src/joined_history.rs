//! Joins the histories of nodes that have different blocks, and says which blocks none of them has.
//!
//! A node's page has the newest transactions of the heights that it has searched. So the pages of
//! several nodes together are whole down to the highest position at which one of them was cut.

use crate::{
    CATCH_UP_TIMEOUT, Client, Error, ErrorKind, ProofChecker, Result,
    history::{get_checked_page, position},
    paths,
    statement::INDEX_POLL,
};
use api_types::{History, Status, TransactionDetail};
use ledger::{state::entries::Key, units::Height};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use serde::Serialize;
use std::{cmp::Reverse, time::Instant};

/// The heights from `from` to `to`, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct MissingHeights {
    pub from: Height,
    pub to: Height,
}

/// A page of a history, from as many nodes as it took.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct JoinedHistory {
    pub page: History,
    /// The blocks that no node has searched, lowest first. This covers the following pages, too.
    pub missing: Vec<MissingHeights>,
    /// Whether each transaction is proven to be in its block, with its receipt. No proof covers
    /// the movements.
    pub verified: bool,
}

/// Requests up to `limit` transactions of an account, a space or a record, with those of the chains
/// that this one continues. `before` is `next` of the page before. `others` are asked only for the
/// blocks that `client` lacks. That a node has left nothing out of its blocks is its word.
///
/// # Errors
/// `incomplete` if the page reaches blocks that no node has searched, unless
/// [`ProofChecker::allow_incomplete`] accepts that. Those of [`get_history`](crate::get_history) for `client`.
pub fn get_joined_history(
    node: (&ProofChecker<'_>, &Client),
    others: impl IntoIterator<Item = Client>,
    subject: &Key,
    before: Option<&str>,
    limit: usize,
) -> Result<JoinedHistory> {
    get_joined(
        node,
        &mut others.into_iter(),
        (subject, false),
        before,
        limit,
    )
}

/// Like [`get_joined_history`] for the space of a program, with the failed transactions that call,
/// deploy or renounce it.
///
/// # Errors
/// Those of [`get_joined_history`].
pub fn get_program_history(
    node: (&ProofChecker<'_>, &Client),
    others: impl IntoIterator<Item = Client>,
    program: &str,
    before: Option<&str>,
    limit: usize,
) -> Result<JoinedHistory> {
    let space = Key::Space(program.to_owned());
    get_joined(node, &mut others.into_iter(), (&space, true), before, limit)
}

/// `subject` also says whether failed calls belong to it.
fn get_joined(
    (checker, client): (&ProofChecker<'_>, &Client),
    others: &mut dyn Iterator<Item = Client>,
    subject: (&Key, bool),
    before: Option<&str>,
    limit: usize,
) -> Result<JoinedHistory> {
    let top = match before.and_then(position) {
        Some((height, index)) => Height(height.0.saturating_sub(u64::from(index == 0))),
        // The index of a history can lag behind the node's blocks.
        None => match checker.current_height()? {
            Some(height) => height,
            None => client.get::<Status>(paths::STATUS)?.height,
        },
    };
    let mut others = others.filter(|other| other.url() != client.url());
    let mut asked = Vec::new();
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    loop {
        let again = asked.clone().into_iter();
        let mut all = again.chain(others.by_ref().inspect(|other| asked.push(other.clone())));
        let joined = read_joined((checker, client), &mut all, subject, (before, top), limit)?;
        if checker.allow_incomplete {
            return Ok(joined);
        }
        // Under load, the index of a history lags behind the blocks.
        if joined.page.to_height >= top || Instant::now() >= deadline {
            return joined.without_gaps(limit);
        }
        std::thread::sleep(INDEX_POLL);
    }
}

impl JoinedHistory {
    /// Fails if blocks are missing between the start and the end of this page.
    fn without_gaps(mut self, limit: usize) -> Result<Self> {
        let Some(highest) = self.missing.last() else {
            return Ok(self);
        };
        let page = &mut self.page;
        // A full page has all that was asked for, so it is the next page that fails.
        if page.next.is_none() && page.transactions.len() >= limit {
            let last = page.transactions.last();
            page.next = last.map(|last| format!("{}-{}", last.height, last.index));
        }
        let end = page.next.as_deref().and_then(position);
        if end.is_some_and(|(height, _)| height > highest.to) {
            return Ok(self);
        }
        let gaps = self.missing.iter();
        let gaps = Vec::from_iter(gaps.map(|gap| format!("{} to {}", gap.from, gap.to))).join(", ");
        let message = format!(
            "the history is incomplete: no node that was asked has searched the blocks {gaps}"
        );
        Err(Error::new(ErrorKind::NotVerified, "incomplete", message)
            .help("add a node that has these blocks, or use `tintype mirror` with a backup; `allow_incomplete` accepts a part")
            .with_details(&serde_json::json!({"missing": self.missing})))
    }
}

/// Reads the page below `before` once. `top` is the highest block that it should cover.
fn read_joined(
    (checker, client): (&ProofChecker<'_>, &Client),
    others: &mut dyn Iterator<Item = Client>,
    subject: (&Key, bool),
    (before, top): (Option<&str>, Height),
    limit: usize,
) -> Result<JoinedHistory> {
    let (page, mut verified) = get_page((checker, client), subject, before, limit)?;
    let mut pages = vec![page];
    let mut missing = missing_from(&pages, top);
    while let Some(gap) = missing.last().copied()
        && let Some(other) = others.next()
    {
        let below = (gap.to < top).then(|| format!("{}-0", gap.to.next()));
        let node = (&checker.asking(&other), &other);
        let Ok((mut page, is_proven)) = get_page(node, subject, below.as_deref().or(before), limit)
        else {
            continue;
        };
        if below.is_some() {
            page.to_height = page.to_height.min(gap.to);
        }
        verified &= is_proven;
        pages.push(page);
        missing = missing_from(&pages, top);
    }
    let mut page = join(pages, limit);
    if let Some(gap) = missing.iter().rfind(|gap| gap.to < top) {
        page.from_height = gap.to.next();
    }
    Ok(JoinedHistory {
        page,
        missing,
        verified,
    })
}

fn get_page(
    (checker, client): (&ProofChecker<'_>, &Client),
    (subject, wants_failed): (&Key, bool),
    before: Option<&str>,
    limit: usize,
) -> Result<(History, bool)> {
    let mut path = match subject {
        Key::Account(address) => paths::account_history(address),
        Key::Space(space) => paths::space_history(space),
        Key::Record { space, key } => {
            let key = percent_encode(key, NON_ALPHANUMERIC);
            format!("{}/{key}/transactions", paths::records(space))
        }
        _ => {
            let message = "only accounts, spaces and records have a history";
            return Err(Error::failed("bad_request", message));
        }
    };
    path += &format!("?limit={limit}");
    path.extend(before.map(|before| format!("&before={}", paths::encoded(before))));
    path += "&past=true";
    path.extend(wants_failed.then_some("&failed=true"));
    get_checked_page(checker, client, subject, &path)
}

/// The heights from 1 to `top` that none of the pages covers.
fn missing_from(pages: &[History], top: Height) -> Vec<MissingHeights> {
    let mut covered: Vec<_> = pages.iter().map(|p| (p.from_height, p.to_height)).collect();
    covered.retain(|(from, to)| from <= to && *from <= top);
    covered.sort_unstable();
    let (mut missing, mut from) = (Vec::new(), Height(1));
    for (first, last) in covered {
        let to = first.previous().filter(|to| from <= *to);
        missing.extend(to.map(|to| MissingHeights { from, to }));
        from = from.max(last.next());
    }
    missing.extend((from <= top).then_some(MissingHeights { from, to: top }));
    missing
}

fn join(pages: Vec<History>, limit: usize) -> History {
    let at = |detail: &TransactionDetail| (detail.height, detail.index);
    let cut = pages.iter().filter_map(|p| position(p.next.as_ref()?));
    let mut cut = cut.max();
    let from_height = pages.iter().map(|page| page.from_height).min();
    let to_height = pages.iter().map(|page| page.to_height).max();
    let all = pages.into_iter().flat_map(|page| page.transactions);
    let mut transactions: Vec<_> = all.filter(|one| Some(at(one)) >= cut).collect();
    transactions.sort_by_key(|one| Reverse(at(one)));
    transactions.dedup_by_key(|one| at(one));
    if transactions.len() > limit {
        transactions.truncate(limit);
        cut = transactions.last().map(at);
    }
    History {
        headers: Vec::new(),
        transactions,
        next: cut.map(|(height, index)| format!("{height}-{index}")),
        from_height: from_height.unwrap_or_default(),
        to_height: to_height.unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heights_that_no_page_covers_are_missing() {
        let missing = |covered: &[(u64, u64)], top| -> Vec<(u64, u64)> {
            let page = |&(from, to): &(u64, u64)| History {
                headers: Vec::new(),
                transactions: Vec::new(),
                next: None,
                from_height: Height(from),
                to_height: Height(to),
            };
            let pages: Vec<_> = covered.iter().map(page).collect();
            let missing = missing_from(&pages, Height(top));
            missing.iter().map(|gap| (gap.from.0, gap.to.0)).collect()
        };
        assert_eq!(missing(&[(41, 99), (0, 40)], 90), []);
        assert_eq!(
            missing(&[(50, 80), (5, 40)], 90),
            [(1, 4), (41, 49), (81, 90)]
        );
        assert_eq!(missing(&[(50, 99)], 20), [(1, 20)]);
        assert_eq!(missing(&[(0, 0), (9, 8)], u64::MAX), [(1, u64::MAX)]);
    }
}
