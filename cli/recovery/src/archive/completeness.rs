//! What an archive, a backup or some folders are known to lack.
//!
//! Committed data was final for somebody, so its loss fails a command by default. Pending
//! transactions and the reports that list them were promised to nobody.

use crate::{
    fetch::blocks::is_first_restored,
    layout::{gaps::BlockGap, supplement::Supplement},
};
use ledger::{
    block::Header,
    hash::{Address, TxId},
    light::VerifiedPicture,
    picture::TxIdPrefix,
    text::shown::counted,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub struct Completeness {
    pub lacks_picture: bool,
    /// How many transactions the pictures list.
    pub listed: u64,
    /// Those that are not there, with as much of their ids as is known.
    pub unknown: BTreeMap<TxIdPrefix, String>,
    /// The nodes that had not reported. A silent follower is among them only if it is expected.
    pub missing: BTreeSet<Address>,
    /// Followers that had sent nothing. The chain cannot tell whether they had left.
    pub silent_followers: BTreeSet<Address>,
    /// Pending transactions and votes that cannot be read, and have no intact copy.
    pub damage: Vec<String>,
    /// Blocks that cannot be read and have no intact copy, and damage that may hide later ones.
    pub lost: Vec<String>,
    /// The blocks that a backup has missed, unless another source has them all.
    pub missed: Vec<BlockGap>,
    /// Other blocks that no source has. A history that only begins late has no hole.
    pub holes: Vec<String>,
}

impl Completeness {
    pub fn of(snapshot: &Header, supplement: Option<&Supplement>) -> Self {
        let mut found = Self::default();
        found.add_snapshot(snapshot, supplement);
        found
    }

    pub fn add_snapshot(&mut self, header: &Header, supplement: Option<&Supplement>) {
        match supplement {
            Some(supplement) => self.add_picture(&supplement.picture),
            None => self.lacks_picture |= !is_first_restored(header),
        }
    }

    fn add_picture(&mut self, picture: &VerifiedPicture) {
        self.listed += (picture.transactions.len()
            + picture.unknown.len()
            + picture.unknown_prefixes.len()) as u64;
        self.unknown
            .extend(picture.unknown.iter().map(|id| (id.into(), id.to_string())));
        self.unknown.extend(
            picture
                .unknown_prefixes
                .iter()
                .map(|prefix| (*prefix, prefix.to_string())),
        );
        let silent = picture.picture.absent_others();
        let missing = picture.missing().into_iter();
        self.missing
            .extend(missing.filter(|node| !silent.contains(node)));
        self.silent_followers.extend(silent);
    }

    /// Counts the silent followers that have not left as missing.
    pub fn expect_followers(&mut self, has_left: impl Fn(&Address) -> bool) {
        let stayed = self.silent_followers.iter().filter(|node| !has_left(node));
        self.missing.extend(stayed);
    }

    /// Records that another source has this transaction.
    pub fn found(&mut self, id: &TxId) {
        self.unknown.remove(&id.into());
    }

    /// A phrase for each loss of committed data.
    pub fn losses(&self) -> Vec<String> {
        let mut losses = self.lost.clone();
        losses.extend(self.missed.iter().map(ToString::to_string));
        losses.extend_from_slice(&self.holes);
        losses
    }

    /// A phrase for each thing that is lacking. `names` lists nodes for people.
    pub fn gaps(&self, names: impl Fn(&[Address]) -> String) -> Vec<String> {
        let mut gaps = self.losses();
        gaps.extend_from_slice(&self.damage);
        if self.lacks_picture {
            gaps.push("it has no readable picture of the waiting transactions".into());
        }
        if !self.unknown.is_empty() {
            gaps.push(format!(
                "it lacks {} of {}",
                self.unknown.len(),
                counted(self.listed, "waiting transaction")
            ));
        }
        if !self.missing.is_empty() {
            gaps.push(format!(
                "a report of {} is missing",
                names(&Vec::from_iter(self.missing.clone()))
            ));
        }
        gaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::{
        picture::Picture,
        test_chain::{keys, validator_set},
        units::Height,
    };

    #[test]
    fn transactions_known_only_by_id_or_prefix_are_a_gap_until_they_are_found() {
        let mut found = Completeness::default();
        found.add_picture(&VerifiedPicture {
            picture: Picture::new(Height(1), &validator_set(&keys(1, 1)), &[]),
            parts: vec![],
            transactions: vec![],
            unknown: [TxId([1; 32])].into(),
            unknown_prefixes: [TxIdPrefix([2; 16])].into(),
        });
        assert_eq!(
            found.gaps(|_| String::new()),
            ["it lacks 2 of 2 waiting transactions"]
        );
        found.found(&TxId([1; 32]));
        found.found(&TxId([2; 32]));
        assert!(found.gaps(|_| String::new()).is_empty());
    }
}
