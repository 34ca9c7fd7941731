//! The committed transactions that a new chain does not have, although the old one had them.

use ledger::{
    hash::TxId,
    text::shown::{counted, grouped},
};
use serde::Serialize;

/// The most ids that a report has. They take 7 MB.
const IDS_MAX: usize = 100_000;
/// How many of them a text lists.
const LINES_MAX: usize = 100;

/// What is in the old chain's blocks after the last recovered one.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Undone {
    /// The users' transactions in the blocks that could be read, including those that had failed.
    pub count: u64,
    /// The oldest of them, in order.
    pub ids: Vec<TxId>,
    /// How many such blocks the sources know of.
    pub blocks: u64,
    /// How many of these are missing, damaged, or on both sides of a fork.
    pub unread_blocks: u64,
    /// Whether `count` covers every block that the sources had or know of.
    pub complete: bool,
    /// Whether all unread blocks come after the end of intact sources. An archive is such a
    /// source, because a later block certifies its picture.
    #[serde(skip)]
    pub(crate) sources_end_early: bool,
}

impl Undone {
    pub(super) fn push(&mut self, id: TxId) {
        self.count += 1;
        if self.ids.len() < IDS_MAX {
            self.ids.push(id);
        }
    }

    /// The number, and why it may be too low.
    pub fn summary(&self) -> String {
        let count = counted(self.count, "committed transaction");
        match (self.complete, self.unread_blocks) {
            (true, _) => count,
            (false, 0) => format!("{count}, or more: a source is damaged at its end"),
            (false, unread) if self.sources_end_early => format!(
                "{count}, or more: the old chain continued for at least {}",
                counted(unread, "block")
            ),
            (false, unread) => format!(
                "{count}, or more: the sources cannot show {} of {}",
                grouped(unread),
                counted(self.blocks, "later block")
            ),
        }
    }

    /// A line for each transaction, as far as one wants to read them.
    pub fn lines(&self) -> String {
        let shown = self.ids.iter().take(LINES_MAX);
        let mut text: String = shown
            .map(|id| format!("{:<12}  {id}\n", "undone"))
            .collect();
        if self.ids.len() > LINES_MAX {
            text += &format!(
                "and {} more: --json and restore.json have the first {}\n",
                grouped(self.count - LINES_MAX as u64),
                grouped(self.ids.len() as u64)
            );
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_goes_on_where_the_ids_end() {
        let mut undone = Undone::default();
        (0..=IDS_MAX).for_each(|_| undone.push(TxId::default()));
        assert_eq!((undone.count, undone.ids.len()), (100_001, IDS_MAX));
        let lines = undone.lines();
        assert_eq!(lines.lines().count(), LINES_MAX + 1);
        assert!(lines.contains("and 99,901 more"), "{lines}");
    }
}
