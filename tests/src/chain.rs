//! A fixed chain of four validators for tests: its genesis, and certified headers for its states.

use ledger::{
    block::{CertifiedHeader, Header},
    genesis::Genesis,
    hash::{BlockHash, ChainId},
    state::ExecutedBlock,
    test_chain::{self, alice, key, keys},
    units::TimestampMs,
};
use std::sync::LazyLock;

/// The chain id in all signatures. It is not the hash of [`genesis`].
pub const CHAIN: ChainId = ChainId([0xc4; 32]);

/// The program of the ledger's property tests.
#[allow(clippy::expect_used, reason = "the sample is valid")]
pub static SAMPLE_PROGRAM: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let text = include_str!("../../ledger/tests/ledger/programs/sample.wat");
    wat::parse_str(text).expect("a valid module")
});
pub const SAMPLE_METHODS: [&str; 7] = ["write", "delete", "copy", "pay", "refuse", "grow", "burn"];

/// The validators have keys 1 to 4, and alice has key 20.
pub fn genesis() -> Genesis {
    test_chain::genesis("sample", &keys(1, 4), vec![alice(&key(20), 1_000_000)])
}

/// A header for the block that led to this state, certified by all validators.
pub fn certified(executed: &ExecutedBlock) -> CertifiedHeader {
    let state = &executed.state;
    let set = state.validators().current.clone();
    let header = Header {
        parent: BlockHash([0x11; 32]),
        time: TimestampMs(2),
        proposer: key(1).address(),
        transaction_ids: executed.transaction_ids(),
        transactions_root: executed.transactions_root(),
        state_root: state.root(),
        validators: set.hash(),
        next_validators: set.hash(),
        ..test_chain::header(CHAIN, state.height().0, &keys(1, 4))
    };
    test_chain::certified(header, &keys(1, 4))
}
