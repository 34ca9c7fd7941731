//! States at the heights of snapshots, for clients that ask about the past. Their entries are read from disk when somebody needs them.

use crate::runtime::lock;
use ::snapshot::store::{StateOnDisk, Store, StoreError};
use ledger::{state::State, units::Height};
use std::{collections::VecDeque, panic::resume_unwind, sync::Mutex};

/// The most states that stay open. A page that shows what changed between two snapshots reads two.
const OPEN_MAX: usize = 2;
/// A state of which more was read is opened again, so that its entries do not stay in memory. They take several times this size there.
const LOADED_BYTES_MAX: u64 = 64 << 20;

#[derive(Debug, Default)]
pub struct OldStates(Mutex<VecDeque<OldState>>);

#[derive(Debug)]
struct OldState {
    state: State,
    on_disk: StateOnDisk,
}

impl OldStates {
    /// Opens the state at the height of a snapshot. `None` if there is no such snapshot, or if it is damaged.
    pub fn open(&self, store: &Store, height: Height) -> Option<State> {
        let mut open = lock(&self.0);
        open.retain(|old| old.on_disk.loaded_bytes() <= LOADED_BYTES_MAX);
        if let Some(old) = open.iter().find(|old| old.state.height() == height) {
            return Some(old.state.clone());
        }
        let manifests = store.manifests();
        let manifest = manifests.iter().find(|m| m.height() == height)?;
        let on_disk = store.open_state(manifest, end_request).ok()?;
        let state = State::after(manifest.header(), on_disk.tree.clone()).ok()?;
        open.truncate(OPEN_MAX - 1);
        let old = state.clone();
        open.push_front(OldState {
            state: old,
            on_disk,
        });
        Some(state)
    }
}

/// Ends the request that needs a damaged part of an old state. Its client gets this as the error.
fn end_request(_: &Store, error: &StoreError) -> ! {
    let message = format!("the snapshot of this height is damaged: {error}");
    resume_unwind(Box::new(message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ::snapshot::store::write_snapshot;
    use ledger::{
        block::CertifiedHeader,
        hash::Address,
        state::Execution,
        test_chain::{alice, committed_block, genesis, key, keys},
    };
    use std::panic::{AssertUnwindSafe, catch_unwind};

    #[test]
    fn damage_ends_only_the_request_that_needs_the_entries() {
        let mut account = alice(&key(1), 1);
        let accounts = (0..200).map(|n| {
            account.address = Address([n; 32]);
            account.name = format!("account{n}");
            account.clone()
        });
        let genesis = genesis("old", &keys(1, 4), accounts.collect());
        let executed = Execution::new(&State::genesis(&genesis).unwrap()).finish();
        let block = committed_block(genesis.chain_id(), None, &executed, vec![], &keys(1, 4));
        let certified = CertifiedHeader {
            header: block.block.header,
            certificate: block.certificate,
        };
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path()).unwrap();
        let (state, set) = (executed.state, genesis.validator_set().unwrap());
        write_snapshot(&store, state.tree(), certified, set, 1_000, None).unwrap();

        let old_states = OldStates::default();
        let old = old_states.open(&store, Height(1)).unwrap();
        assert_eq!(old.root(), state.root());
        assert!(old_states.open(&store, Height(2)).is_none());
        std::fs::remove_dir_all(dir.path().join("chunks")).unwrap();
        let read_all = AssertUnwindSafe(|| old.tree().iter().count());
        let reason = catch_unwind(read_all).unwrap_err();
        let reason = reason.downcast::<String>().unwrap();
        assert!(reason.contains("damaged"), "{reason}");
        assert!(!store.take_damage_reports().is_empty());
    }
}
