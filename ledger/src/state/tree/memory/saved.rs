//! Lists the pieces of a tree in the scratch file, so that a later process can use them.
//!
//! Each subtree of a few megabytes has its own list, which is in the file, too. A later version of
//! the tree shares the lists of the subtrees that it has not changed. So the cost follows the
//! changes.

use crate::{
    codec,
    hash::Hash,
    scratch::{Extent, Scratch},
    state::tree::{
        Part, StateMemory, Tree,
        node::{InnerNode, Node, Piece, Subtree},
    },
};
use std::{collections::HashMap, sync::Arc};

/// The most memory that the entries of one list take. That makes the list smaller than a piece.
const LISTED_BYTES_MAX: u64 = 4 << 20;

/// The pieces of one subtree, sorted by prefix.
pub(crate) type PieceList = Vec<(Part, Extent)>;
/// The lists of a tree, each with its own extent.
pub(crate) type PieceLists = Vec<(Extent, PieceList)>;

/// A tree whose pieces are all in the scratch file. Their space stays taken while this exists.
pub(crate) struct SavedTree {
    pub tree: Tree,
    subtrees: Vec<Arc<ListedSubtree>>,
}

struct ListedSubtree {
    subtree: Subtree,
    list: Extent,
    memory: StateMemory,
}

impl Drop for ListedSubtree {
    fn drop(&mut self) {
        self.memory.scratch().free(self.list);
    }
}

impl SavedTree {
    /// Where the lists are, sorted by prefix.
    pub fn lists(&self) -> Vec<Extent> {
        self.subtrees.iter().map(|listed| listed.list).collect()
    }

    fn of(subtrees: Vec<Arc<ListedSubtree>>) -> Option<Self> {
        let tops = Vec::from_iter(subtrees.iter().map(|listed| listed.subtree.clone()));
        let tree = Tree::join(&tops).ok()?;
        Some(Self { tree, subtrees })
    }
}

impl StateMemory {
    pub(crate) fn scratch(&self) -> &dyn Scratch {
        self.0.scratch()
    }

    /// Writes the pieces and lists of a tree that the scratch file lacks.
    pub(crate) fn save(&self, tree: &Tree, previous: Option<&SavedTree>) -> SavedTree {
        let earlier = previous.into_iter().flat_map(|saved| &saved.subtrees);
        let earlier: HashMap<Hash, _> = earlier.map(|one| (one.subtree.hash(), one)).collect();
        let (mut pending, mut subtrees) = (Vec::from_iter(tree.top().cloned()), Vec::new());
        while let Some(subtree) = pending.pop() {
            let totals = subtree.totals();
            let is_large = totals.entries > 1 && totals.memory_bytes() > LISTED_BYTES_MAX;
            if let Some((left, right)) = is_large.then(|| subtree.children()).flatten() {
                pending.extend([right, left]);
                continue;
            }
            // An equal subtree can have other pieces, and then the file would keep both.
            subtrees.push(match earlier.get(&subtree.hash()) {
                Some(listed) if listed.subtree.is_same_node(&subtree) => Arc::clone(listed),
                _ => self.list(self.within(&subtree)),
            });
        }
        SavedTree::of(subtrees).unwrap_or_else(|| unreachable!("they are the parts of a tree"))
    }

    fn list(&self, subtree: Subtree) -> Arc<ListedSubtree> {
        let (mut pending, mut pieces) = (vec![&subtree], PieceList::new());
        while let Some(next) = pending.pop() {
            match next.inner_node() {
                Some(InnerNode::Loaded(inner)) => pending.extend([&inner.right, &inner.left]),
                Some(InnerNode::Deferred(deferred)) => pending.push(deferred.subtree()),
                Some(InnerNode::Piece(piece)) => pieces.push((next.part(), self.0.save(piece))),
                None => unreachable!("it was cut into pieces"),
            }
        }
        self.listed(subtree, self.scratch().write(codec::encode(&pieces)))
    }

    fn listed(&self, subtree: Subtree, list: Extent) -> Arc<ListedSubtree> {
        let memory = self.clone();
        Arc::new(ListedSubtree {
            subtree,
            list,
            memory,
        })
    }

    /// The tree of these lists, whose space the scratch file has reserved. It reads no piece.
    /// Returns `None` if they are not the parts of a tree.
    pub(crate) fn reopen(&self, lists: PieceLists) -> Option<SavedTree> {
        let piece = |(part, extent): (Part, Extent)| {
            let mut piece = Piece::new(part.prefix, self.0.adopt(extent), self.clone());
            piece.listed_hash = Some(part.hash);
            Subtree {
                sum: part.summary(),
                node: Node::Inner(triomphe::Arc::new(InnerNode::Piece(piece))),
            }
        };
        let listed = |(list, pieces): (Extent, PieceList)| {
            let tree = Tree::join(&Vec::from_iter(pieces.into_iter().map(piece)));
            Some(self.listed(tree.ok()?.top()?.clone(), list))
        };
        SavedTree::of(lists.into_iter().map(listed).collect::<Option<_>>()?)
    }
}
