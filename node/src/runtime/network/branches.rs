//! Tells from two certified headers whether a chain went back, as after `testnet load`. Pure.
//!
//! Along one history, each block is later than its parent. So two final blocks whose heights and
//! times are in opposite orders belong to different histories, and the later block to the live one.

use ledger::block::Header;

/// Where a peer's last block is, seen from this node's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Branch {
    /// Nothing shows that the histories differ.
    Same,
    /// The chain went back, and this node is on the history that it left.
    Newer,
    /// The chain went back, and the peer is on the history that it left.
    Abandoned,
}

pub fn branch_of(theirs: &Header, own: &Header) -> Branch {
    if theirs.height <= own.height && theirs.time > own.time {
        Branch::Newer
    } else if theirs.height >= own.height && theirs.time < own.time {
        Branch::Abandoned
    } else {
        Branch::Same
    }
}
