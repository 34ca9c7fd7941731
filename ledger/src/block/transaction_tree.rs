//! The Merkle tree over a block's transactions, and the path that proves one of them.
//!
//! The tree has the shape of RFC 6962. Its leaves are (id, outcome code), and its root also covers
//! the number of leaves, so a path proves the position too.

use crate::{
    hash::{Domain, Hash, Hasher, TransactionsRoot, TxId, hash_each},
    outcome::{Code, Outcome},
};

/// The root over the transactions and their outcomes, as a header contains it.
pub fn transactions_root<'a>(
    transactions: impl IntoIterator<Item = (TxId, &'a Outcome)>,
) -> TransactionsRoot {
    let mut level = leaves(transactions);
    let count = level.len() as u64;
    while level.len() > 1 {
        level = parents(&level);
    }
    root_with_count(count, level.pop().unwrap_or_default())
}

/// All levels of a block's tree, from which paths are cut. It takes 64 bytes for each transaction.
#[derive(Clone, Debug)]
pub struct TransactionTree {
    /// The leaves first. The last level has at most one node.
    levels: Vec<Vec<Hash>>,
}

impl TransactionTree {
    pub fn new<'a>(transactions: impl IntoIterator<Item = (TxId, &'a Outcome)>) -> Self {
        let mut levels = vec![leaves(transactions)];
        while let Some(level) = levels.last().filter(|level| level.len() > 1) {
            levels.push(parents(level));
        }
        Self { levels }
    }

    /// `None` if the block has no transaction at `index`.
    pub fn path(&self, index: u32) -> Option<TransactionPath> {
        let count = u32::try_from(self.levels.first()?.len()).ok()?;
        let siblings = self.levels.iter().enumerate();
        let siblings =
            siblings.filter_map(|(depth, level)| level.get((index as usize >> depth) ^ 1));
        (index < count).then(|| TransactionPath {
            index,
            count,
            siblings: siblings.copied().collect(),
        })
    }
}

/// What proves one transaction and its outcome, given a verified header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionPath {
    pub index: u32,
    /// The number of transactions in the block.
    pub count: u32,
    /// From the leaf upwards. A level on which the node has no neighbour has no entry.
    pub siblings: Vec<Hash>,
}

impl TransactionPath {
    /// The root to which the path leads from this leaf. `None` if it does not fit its position.
    pub fn root(&self, id: TxId, code: Code) -> Option<TransactionsRoot> {
        if self.index >= self.count {
            return None;
        }
        let mut node = leaves([(id, &Outcome::from(code))]).pop()?;
        let (mut index, mut width) = (self.index, self.count);
        let mut siblings = self.siblings.iter().copied();
        while width > 1 {
            if index % 2 == 1 {
                node = parents(&[siblings.next()?, node]).pop()?;
            } else if index + 1 < width {
                node = parents(&[node, siblings.next()?]).pop()?;
            }
            (index, width) = (index / 2, width.div_ceil(2));
        }
        let is_used_up = siblings.next().is_none();
        is_used_up.then(|| root_with_count(self.count.into(), node))
    }
}

fn leaves<'a>(transactions: impl IntoIterator<Item = (TxId, &'a Outcome)>) -> Vec<Hash> {
    hash_each(
        Domain::TransactionLeaf,
        transactions,
        |(id, outcome), message| {
            message.extend_from_slice(&id.0);
            message.extend_from_slice(&(outcome.code as u16).to_be_bytes());
        },
    )
}

/// Hashes neighbours. A last node without a neighbour moves up unchanged.
fn parents(level: &[Hash]) -> Vec<Hash> {
    let (pairs, last) = level.as_chunks::<2>();
    let mut parents = hash_each(Domain::TransactionInner, pairs, |[left, right], message| {
        message.extend_from_slice(&left.0);
        message.extend_from_slice(&right.0);
    });
    parents.extend_from_slice(last);
    parents
}

fn root_with_count(count: u64, top: Hash) -> TransactionsRoot {
    let hasher = Hasher::new(Domain::TransactionInner).chain(count.to_be_bytes());
    hasher.chain(top).finish().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_proves_only_its_own_leaf_and_position() {
        for count in 0..=33_u8 {
            let leaves = || (0..count).map(|n| (TxId([n; 32]), &Outcome::APPLIED));
            let (tree, root) = (TransactionTree::new(leaves()), transactions_root(leaves()));
            assert_eq!(tree.path(count.into()), None);
            for n in 0..count {
                let (id, path) = (TxId([n; 32]), tree.path(n.into()).unwrap());
                assert_eq!(path.root(id, Code::Applied), Some(root));
                assert_ne!(path.root(id, Code::NotAWriter), Some(root));
                assert_ne!(path.root(TxId([99; 32]), Code::Applied), Some(root));
                for (index, count) in (0..35).flat_map(|i| (0..35).map(move |c| (i, c))) {
                    let moved = TransactionPath {
                        index,
                        count,
                        ..path.clone()
                    };
                    assert_eq!(moved.root(id, Code::Applied) == Some(root), moved == path);
                }
            }
        }
    }
}
