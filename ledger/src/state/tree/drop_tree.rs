//! Frees versions of the tree.
//!
//! Dropping a version frees the nodes that no other version uses. Most of them are far apart in memory, and freeing one after
//! another would wait for each. So they are prefetched some time before they are freed.

use super::node::{Inner, InnerNode, Node};
use super::prefetch;
use super::{Subtree, Tree};
use std::collections::VecDeque;
use triomphe::{Arc, UniqueArc};

/// Subtrees with at least this many entries are freed in parallel.
const PARALLEL_ENTRIES_MIN: u64 = 1 << 14;
/// The number of nodes to prefetch ahead.
const PREFETCHED_NODES: usize = 16;

impl Drop for Tree {
    fn drop(&mut self) {
        if let Some(top) = self.top.take() {
            drop_subtree(top);
        }
    }
}

fn drop_subtree(subtree: Subtree) {
    let entries = subtree.totals().entries;
    match into_children(subtree.node) {
        Some((left, right)) if entries >= PARALLEL_ENTRIES_MIN => {
            crate::parallel::join(|| drop_subtree(left), || drop_subtree(right));
        }
        Some((left, right)) => free_nodes(vec![right.node, left.node]),
        None => {}
    }
}

/// Frees the nodes that no other version uses. `nodes` stays short: it has only the siblings of the prefetched nodes and of those
/// above them.
fn free_nodes(mut nodes: Vec<Node>) {
    let mut prefetched = VecDeque::with_capacity(PREFETCHED_NODES);
    loop {
        while prefetched.len() < PREFETCHED_NODES
            && let Some(node) = nodes.pop()
        {
            match &node {
                Node::Inner(inner) => prefetch::value(&**inner),
                Node::Page(page) => page.prefetch_ref_count(),
            }
            prefetched.push_back(node);
        }
        let Some(node) = prefetched.pop_front() else {
            return;
        };
        if let Some((left, right)) = into_children(node) {
            nodes.extend([right.node, left.node]);
        }
    }
}

/// The children of an inner node that no other version uses. The node itself is freed.
fn into_children(node: Node) -> Option<(Subtree, Subtree)> {
    let Node::Inner(inner) = node else {
        return None;
    };
    match UniqueArc::into_inner(Arc::into_unique(inner)?) {
        InnerNode::Loaded(Inner { left, right, .. }) => Some((left, right)),
        InnerNode::Deferred(deferred) => into_children(deferred.into_node()?),
        InnerNode::Piece(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tree::{Change, EntryRef, Op, Place};

    fn place(n: u16) -> Place {
        let mut place = [0; 32];
        place[..2].copy_from_slice(&n.wrapping_mul(40_503).to_be_bytes());
        Place(place)
    }

    /// The number of nodes in a subtree, and how many of them other versions share.
    fn count(subtree: &Subtree) -> (usize, usize) {
        let Node::Inner(node) = &subtree.node else {
            return (1, 0);
        };
        let (own, inner) = (usize::from(!node.is_unique()), subtree.inner().unwrap());
        let [left, right] = [&inner.left, &inner.right].map(count);
        (1 + left.0 + right.0, own + left.1 + right.1)
    }

    /// After other versions are dropped in any order, the last one is intact and shares nothing.
    #[test]
    fn dropping_a_version_frees_only_what_no_other_uses() {
        let mut places: Vec<Place> = (0..40_000).map(place).collect();
        places.sort_unstable();
        let entries = places.iter().map(|place| EntryRef {
            place: *place,
            key: &place.0,
            value: b"old",
        });
        let mut tree = Tree::build(entries).unwrap();
        for order in [[0, 1, 2], [2, 1, 0], [1, 0, 2]] {
            let mut versions: Vec<Option<Tree>> = Vec::new();
            for version in 0..3_u16 {
                versions.push(Some(tree.clone()));
                let change = |n: u16| Change {
                    place: place(n * 13 + version),
                    op: Op::Put {
                        key: b"key",
                        value: b"new",
                    },
                };
                let batch: Vec<_> = (0..500).map(change).collect();
                tree.apply(&batch).unwrap();
                tree.apply(&[Change {
                    place: place(version),
                    op: Op::Remove,
                }])
                .unwrap();
            }
            let root = tree.root();
            assert!(count(tree.top().unwrap()).1 > 0, "versions share");
            for version in order {
                versions[version] = None;
            }
            let (nodes, shared) = count(tree.top().unwrap());
            assert!(nodes > 4_000);
            assert_eq!(shared, 0);
            assert_eq!(tree.top().unwrap().audit(), Ok(()));
            assert_eq!(tree.root(), root);
        }
    }
}
