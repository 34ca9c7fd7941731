//! Approvals with which validators move a running chain to a newer [protocol](crate::protocol).
//!
//! An approval is a signed transaction that names the chain, the version and a last valid height.
//! It uses no nonce and changes no entry.
//!
//! Approvals wait outside of blocks, in an [`ApprovalPool`], so older programs never see them. A
//! proposer that has those of a quorum begins its block with them. That block is the first one of
//! the new version.
//!
//! ```
//! use ledger::{hash::ChainId, test_chain::key, units::Height, upgrade};
//!
//! let signed = upgrade::approve(ChainId([1; 32]), 6, Height(500), &key(1));
//! assert_eq!(signed.transaction.approved_protocol(), Some(6));
//! ```

use crate::{
    hash::{Address, ChainId},
    keys::SecretKey,
    meaning::Meaning,
    protocol::{Rules, UnsupportedProtocol},
    transaction::{SignedTransaction, Transaction, VerifiedTransaction},
    units::{Height, Nonce, Power},
    validators::ValidatorSet,
};
use std::collections::{BTreeMap, BTreeSet};

/// Signs the approval of a version. It counts for blocks up to the height `last_valid`.
pub fn approve(
    chain: ChainId,
    version: u32,
    last_valid: Height,
    key: &SecretKey,
) -> SignedTransaction {
    approval(chain, version, last_valid, key).sign(key)
}

/// What [`approve`] signs.
pub fn approval(chain: ChainId, version: u32, last_valid: Height, key: &SecretKey) -> Transaction {
    Transaction {
        chain,
        sender: key.public_key(),
        nonce: Nonce(0),
        last_valid,
        operations: vec![Meaning::ApproveProtocol(version).operation()],
    }
}

/// Why an approval does not count, or why several do not allow an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UpgradeError {
    #[error("the transaction is not the approval of an upgrade")]
    NotAnApproval,
    #[error("the approval is for {0}")]
    Unsupported(#[from] UnsupportedProtocol),
    #[error("the approval is for protocol version {found}, and the chain already uses {in_force}")]
    NotNewer { found: u32, in_force: u32 },
    #[error("{} is not a validator", .0.to_bech32())]
    NotAValidator(Address),
    #[error("the approval was valid up to height {last_valid}, the next block is {height}")]
    Expired { last_valid: Height, height: Height },
    #[error(
        "the approvals must name one version, each validator once, and more than 2/3 of the voting power"
    )]
    NoQuorum,
}

/// The block for which approvals are checked.
#[derive(Clone, Copy, Debug)]
pub struct UpgradeContext<'a> {
    pub height: Height,
    /// The protocol version of the block's parent.
    pub in_force: u32,
    /// The validators who vote on the block.
    pub voters: &'a ValidatorSet,
}

impl UpgradeContext<'_> {
    /// Checks all of an approval but its chain and signature. Returns the rules that it approves.
    pub fn check(&self, approval: &Transaction) -> Result<Rules, UpgradeError> {
        let Self {
            height,
            in_force,
            voters,
        } = *self;
        let found = approval
            .approved_protocol()
            .ok_or(UpgradeError::NotAnApproval)?;
        if found <= in_force {
            return Err(UpgradeError::NotNewer { found, in_force });
        }
        let (sender, last_valid) = (approval.sender.address(), approval.last_valid);
        if voters.get(&sender).is_none() {
            return Err(UpgradeError::NotAValidator(sender));
        }
        if last_valid < height {
            return Err(UpgradeError::Expired { last_valid, height });
        }
        Ok(Rules::of(found)?)
    }

    /// Checks that the block may begin with these approvals. Returns the rules that apply then.
    pub fn check_quorum(&self, approvals: &[VerifiedTransaction]) -> Result<Rules, UpgradeError> {
        let rules = self.check(approvals.first().ok_or(UpgradeError::NoQuorum)?)?;
        let mut signers = BTreeSet::new();
        for approval in approvals {
            if self.check(approval)? != rules || !signers.insert(approval.sender()) {
                return Err(UpgradeError::NoQuorum);
            }
        }
        let approving = self.voters.iter().filter(|v| signers.contains(&v.address));
        match self
            .voters
            .is_quorum(Power(approving.map(|v| v.power.0).sum()))
        {
            true => Ok(rules),
            false => Err(UpgradeError::NoQuorum),
        }
    }
}

/// The approvals that wait for a quorum: at most one for each validator and supported version.
#[derive(Clone, Debug, Default)]
pub struct ApprovalPool(BTreeMap<(u32, Address), VerifiedTransaction>);

impl ApprovalPool {
    /// Whether this is an approval that lasts longer than any that the pool has in its place.
    pub fn lacks(&self, approval: &Transaction) -> bool {
        approval.approved_protocol().is_some_and(|version| {
            let known = self.0.get(&(version, approval.sender.address()));
            known.is_none_or(|known| known.last_valid < approval.last_valid)
        })
    }

    /// Adds an approval if the pool [lacks](Self::lacks) it, and returns whether it did. The caller
    /// keeps the pool bounded, with [`UpgradeContext::check`] and [`Self::retain_valid`].
    pub fn insert(&mut self, approval: VerifiedTransaction) -> bool {
        let Some(version) = approval
            .approved_protocol()
            .filter(|_| self.lacks(&approval))
        else {
            return false;
        };
        self.0.insert((version, approval.sender()), approval);
        true
    }

    /// Drops the approvals that do not count for a block.
    pub fn retain_valid(&mut self, block: &UpgradeContext<'_>) {
        self.0.retain(|_, approval| block.check(approval).is_ok());
    }

    /// All approvals, ordered by version and then by validator.
    pub fn iter(&self) -> impl Iterator<Item = &VerifiedTransaction> {
        self.0.values()
    }

    /// The approvals of the highest version up to `version_max` to which a block may switch.
    pub fn quorum(
        &self,
        block: &UpgradeContext<'_>,
        version_max: u32,
    ) -> Option<Vec<VerifiedTransaction>> {
        (block.in_force + 1..=version_max)
            .rev()
            .find_map(|version| {
                let counts = |approval: &&VerifiedTransaction| {
                    block
                        .check(approval)
                        .is_ok_and(|rules| rules.version == version)
                };
                let approvals: Vec<_> = self.iter().filter(counts).cloned().collect();
                block.check_quorum(&approvals).is_ok().then_some(approvals)
            })
    }
}
