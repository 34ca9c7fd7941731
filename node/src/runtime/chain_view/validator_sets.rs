//! Stores the validator sets that this chain has had, in `DIR/validators/HASH`. Light clients need the sets that headers refer to, and
//! the state keeps only the last three.
//!
//! A set is stored when a state first announces it, two heights before it votes, so a crash loses none. The file holds the set's
//! canonical encoding, and its name is the hash that headers carry, so damage is detected when the file is read. Validator sets change
//! only with the validators' approval, so their number needs no bound. The backfill adds the sets from before a node's snapshot.

use crate::runtime::{
    lock,
    monitoring::jobs::{Job, Jobs},
};
use ledger::{
    codec,
    hash::ValidatorSetHash,
    keys::PublicKey,
    state::{State, entries::ValidatorSets},
    store::{
        StoreError,
        disk::{create_dir, write_atomic},
    },
    validators::ValidatorSet,
};
use p2p::Peer;
use std::{
    collections::BTreeSet,
    io::Read,
    path::{Path, PathBuf},
    sync::Mutex,
};

/// The maximum size of an encoded set: 256 validators of 72 bytes, and their number.
const SET_BYTES_MAX: usize = 32 << 10;

/// The validators of these sets as peers. A node uses the same key to vote and to identify itself to peers.
pub fn peers_of<'a>(sets: impl IntoIterator<Item = &'a ValidatorSet>) -> Vec<Peer> {
    let validators = sets.into_iter().flat_map(ValidatorSet::iter);
    let keys: BTreeSet<PublicKey> = validators.map(|validator| validator.public_key).collect();
    keys.iter().filter_map(Peer::from_public_key).collect()
}

pub struct ValidatorSetStore {
    dir: PathBuf,
    genesis: ValidatorSet,
    jobs: Jobs,
    /// The sets of the last recorded state. Most states have the same.
    recorded: Mutex<Option<ValidatorSets>>,
}

impl ValidatorSetStore {
    /// Opens the store at `dir`. The folder is created when the first set is stored. The genesis's set needs no file.
    pub fn new(dir: &Path, genesis: ValidatorSet, jobs: &Jobs) -> Self {
        Self {
            dir: dir.to_owned(),
            genesis,
            jobs: jobs.clone(),
            recorded: Mutex::default(),
        }
    }

    pub const fn of_genesis(&self) -> &ValidatorSet {
        &self.genesis
    }

    /// Stores the validator sets of a state. If they have changed, returns the validators as peers. After an error, the next call
    /// tries again.
    pub fn record(&self, state: &State) -> Option<Vec<Peer>> {
        let sets = state.validators();
        let mut recorded = lock(&self.recorded);
        if recorded.as_ref() == Some(sets) {
            return None;
        }
        if self
            .jobs
            .record(Job::StoreValidators, self.keep(sets))
            .is_ok()
        {
            *recorded = Some(sets.clone());
        }
        Some(peers_of([&sets.current, &sets.next, &sets.after_next]))
    }

    fn keep(&self, sets: &ValidatorSets) -> Result<(), StoreError> {
        for set in [&sets.current, &sets.next, &sets.after_next] {
            self.add(set)?;
        }
        Ok(())
    }

    pub fn add(&self, set: &ValidatorSet) -> Result<(), StoreError> {
        let path = self.file(&set.hash());
        if *set == self.genesis || path.exists() {
            return Ok(());
        }
        create_dir(&self.dir)?;
        write_atomic(&path, &codec::encode(set))
    }

    fn file(&self, hash: &ValidatorSetHash) -> PathBuf {
        self.dir.join(hash.to_string())
    }

    pub fn all(&self) -> impl Iterator<Item = ValidatorSet> {
        let files = std::fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let stored = files.filter_map(|file| self.get(&file.file_name().to_str()?.parse().ok()?));
        std::iter::once(self.genesis.clone()).chain(stored)
    }

    pub fn get(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        if self.genesis.hash() == *hash {
            return Some(self.genesis.clone());
        }
        let file = std::fs::File::open(self.file(hash)).ok()?;
        let mut bytes = Vec::new();
        let most = SET_BYTES_MAX as u64 + 1;
        file.take(most).read_to_end(&mut bytes).ok()?;
        let set: ValidatorSet = codec::decode(&bytes, SET_BYTES_MAX).ok()?;
        (set.hash() == *hash).then_some(set)
    }
}

#[cfg(test)]
pub mod tests {
    //! Sets survive a restart, and a damaged file is not used.

    use super::*;
    use ledger::test_chain;

    pub fn state(seed: u8) -> State {
        State::genesis(&test_chain::genesis("c", &[test_chain::key(seed)], vec![])).unwrap()
    }

    #[test]
    fn a_set_that_cannot_be_stored_is_a_problem_until_it_is() {
        let keep = tempfile::tempdir().unwrap();
        let (dir, jobs) = (keep.path().join("validators"), Jobs::default());
        let store = ValidatorSetStore::new(&dir, state(1).validators().current.clone(), &jobs);
        std::fs::write(&dir, "").unwrap();
        store.record(&state(2));
        assert_eq!(jobs.problems().len(), 1);
        std::fs::remove_file(&dir).unwrap();
        store.record(&state(2));
        assert_eq!(jobs.problems(), [""; 0]);
    }

    #[test]
    fn sets_survive_a_restart_and_are_checked_when_they_are_read() {
        let keep = tempfile::tempdir().unwrap();
        let dir = keep.path().join("validators");
        let set = |seed| state(seed).validators().current.clone();
        let open = || ValidatorSetStore::new(&dir, set(1), &Jobs::default());
        let validator_sets = open();
        validator_sets.record(&state(1));
        assert!(!dir.exists(), "the genesis needs no file");
        validator_sets.record(&state(2));
        validator_sets.record(&state(3));
        for seed in 1..=3 {
            assert_eq!(open().get(&set(seed).hash()), Some(set(seed)));
        }
        assert_eq!(open().get(&set(4).hash()), None);
        std::fs::write(open().file(&set(2).hash()), codec::encode(&set(3))).unwrap();
        std::fs::write(open().file(&set(3).hash()), vec![0; SET_BYTES_MAX + 1]).unwrap();
        assert_eq!(open().get(&set(2).hash()), None);
        assert_eq!(open().get(&set(3).hash()), None);
    }
}
