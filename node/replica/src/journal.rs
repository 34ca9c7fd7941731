//! The interface to the disk: what a replica must make durable before it continues. The runtime implements it with files, and the
//! simulation in memory.

use ledger::{
    block::{Block, CommittedBlock},
    certificate::Certificate,
    outcome::Outcome,
    units::Height,
};

/// The disk has failed. The replica must not be used after this error: stop the node, repair the disk, and start again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the disk has failed: {0}")]
pub struct JournalError(pub String);

/// The write-ahead log and the block log.
///
/// A crash may lose appended records until [`sync`](Self::sync) or [`commit`](Self::commit) has returned. Records survive in the order in
/// which they were appended.
pub trait Journal {
    /// Appends an encoded [`WalRecord`](super::message::WalRecord) of the current height.
    fn append(&mut self, height: Height, record: &[u8]) -> Result<(), JournalError>;

    /// Waits until everything that was appended is durable.
    fn sync(&mut self) -> Result<(), JournalError>;

    /// Records that a wiped node has learnt that it may sign from `height` on. A restart knows this after the call has returned, and the
    /// write-ahead log keeps records from now on.
    fn allow_voting_from(&mut self, height: Height) -> Result<(), JournalError>;

    /// Makes a decided block durable in the block log. The records of its height in the write-ahead log are then no longer needed.
    ///
    /// It may return earlier, if the next call and the effects of the step wait for the block.
    fn commit(&mut self, block: &CommittedBlock) -> Result<(), JournalError>;

    /// Whether the last commit has waited so long for the disk that inputs have piled up.
    fn was_commit_slow(&self) -> bool {
        false
    }

    /// Like [`Self::commit`]. A journal that only encodes the block can spare its clone.
    fn commit_parts(
        &mut self,
        block: &Block,
        certificate: &Certificate,
        outcomes: &[Outcome],
    ) -> Result<(), JournalError> {
        self.commit(&CommittedBlock {
            block: block.to_unverified(),
            certificate: certificate.clone(),
            outcomes: outcomes.to_vec(),
        })
    }
}
