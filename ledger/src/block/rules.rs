//! The rules for a header that need no execution.
//!
//! A replica that votes checks all of them at once ([`HeaderContext::check`]). `crate::cursor` checks
//! blocks that are already certified, with the parts that it has the data for.
//!
//! Whether the time of a block is close to the real time is checked when voting, not here: validity never depends on a clock.

use super::{Header, transaction_ids_hash};
use crate::{
    certificate::{Certificate, CertificateError, IsVerified},
    hash::{Address, BlockHash, CertificateHash, ChainId, TxId, ValidatorSetHash},
    protocol::{Rules, UnsupportedProtocol},
    units::{Height, TimestampMs},
    validators::ValidatorSet,
};

/// Every block must be dated before this. It is far in the future, and far below an overflow.
pub const TIME_MAX: TimestampMs = TimestampMs(1 << 50);

/// Why a header is invalid at its position in the chain.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    #[error("it is of {}", UnsupportedProtocol(*.0))]
    Version(u32),
    #[error("it belongs to chain {0:.8}")]
    Chain(ChainId),
    #[error("its height is {found}, expected {expected}")]
    Height { found: Height, expected: Height },
    #[error("its parent is {found}, the previous block is {expected}")]
    Parent {
        found: BlockHash,
        expected: BlockHash,
    },
    #[error("its proposer is {found}, the proposer of its round is {expected}")]
    Proposer { found: Address, expected: Address },
    #[error("its time {found} is not later than its parent's, {parent}")]
    Time {
        found: TimestampMs,
        parent: TimestampMs,
    },
    #[error("its time {0} is too far in the future")]
    TimeTooFar(TimestampMs),
    #[error("its validator set is {found}, its parent announced {expected}")]
    Validators {
        found: ValidatorSetHash,
        expected: ValidatorSetHash,
    },
    #[error("the transactions are not those its header names")]
    OtherTransactions,
    #[error("the parent's certificate is not the one its header names")]
    OtherParentCertificate,
    #[error("the parent's certificate: {0}")]
    ParentCertificate(CertificateError),
    #[error("its time {found} is not later than that of the genesis, {genesis}")]
    BeforeGenesis {
        found: TimestampMs,
        genesis: TimestampMs,
    },
}

/// The position in the chain that a header is checked against.
#[derive(Clone, Copy, Debug)]
pub struct HeaderContext<'a> {
    pub chain: &'a ChainId,
    pub genesis_time: TimestampMs,
    /// The header of the previous block; `None` for the first block.
    pub parent: Option<&'a Header>,
    /// The validators who vote at this height.
    pub voters: &'a ValidatorSet,
    /// The validators who voted on the parent.
    pub parent_voters: &'a ValidatorSet,
}

impl HeaderContext<'_> {
    /// Checks a header and the certificate of its parent. Returns the first error.
    pub fn check(
        &self,
        header: &Header,
        parent_certificate: Option<&Certificate>,
    ) -> Result<(), HeaderError> {
        self.check_new(header, parent_certificate, &|_, _, _| false)
    }

    /// Like [`Self::check`], but does not verify again the votes that the caller has verified.
    pub fn check_new(
        &self,
        header: &Header,
        parent_certificate: Option<&Certificate>,
        is_verified: IsVerified<'_>,
    ) -> Result<(), HeaderError> {
        header.check_alone(self.chain)?;
        header.check_after(self.parent)?;
        if self.parent.is_none() {
            header.check_after_genesis(self.genesis_time)?;
        }
        header.check_proposer(self.voters)?;
        header.check_parent_certificate(parent_certificate)?;
        if let (Some(parent), Some(certificate)) = (self.parent, parent_certificate) {
            let block = (parent.height, header.parent);
            certificate
                .verify_new_for(block, self.chain, self.parent_voters, is_verified)
                .map_err(HeaderError::ParentCertificate)?;
        }
        Ok(())
    }
}

impl Header {
    /// Checks what does not depend on the position in the chain.
    pub fn check_alone(&self, chain: &ChainId) -> Result<(), HeaderError> {
        if Rules::of(self.protocol_version).is_err() {
            return Err(HeaderError::Version(self.protocol_version));
        }
        self.check_chain_and_time(chain)
    }

    /// The part of [`Self::check_alone`] that also applies to a protocol that this binary lacks.
    pub(crate) fn check_chain_and_time(&self, chain: &ChainId) -> Result<(), HeaderError> {
        if self.chain != *chain {
            return Err(HeaderError::Chain(self.chain));
        }
        if self.time >= TIME_MAX {
            return Err(HeaderError::TimeTooFar(self.time));
        }
        Ok(())
    }

    /// Checks that the header follows `parent`, which is `None` for the first block.
    pub fn check_after(&self, parent: Option<&Self>) -> Result<(), HeaderError> {
        self.check_height_after(parent.map_or(Height::GENESIS, |p| p.height))?;
        let (found, expected) = (self.parent, parent.map(Self::hash).unwrap_or_default());
        if found != expected {
            return Err(HeaderError::Parent { found, expected });
        }
        let (found, parent_time) = (self.time, parent.map_or(TimestampMs(0), |p| p.time));
        if found <= parent_time {
            let parent = parent_time;
            return Err(HeaderError::Time { found, parent });
        }
        match parent.map(|p| p.next_validators) {
            Some(expected) if expected != self.validators => Err(HeaderError::Validators {
                found: self.validators,
                expected,
            }),
            _ => Ok(()),
        }
    }

    pub(crate) fn check_height_after(&self, before: Height) -> Result<(), HeaderError> {
        let (found, expected) = (self.height, before.next());
        if found != expected {
            return Err(HeaderError::Height { found, expected });
        }
        Ok(())
    }

    /// Checks that the first block is later than the genesis, if its protocol has this rule.
    pub(crate) fn check_after_genesis(&self, genesis: TimestampMs) -> Result<(), HeaderError> {
        let (found, rules) = (self.time, Rules::of(self.protocol_version));
        if found <= genesis && rules.is_ok_and(|rules| rules.first_block_follows_genesis) {
            return Err(HeaderError::BeforeGenesis { found, genesis });
        }
        Ok(())
    }

    /// Checks that the proposer was the one whose turn it was.
    pub fn check_proposer(&self, voters: &ValidatorSet) -> Result<(), HeaderError> {
        let expected = voters.proposer(self.height, self.round).address;
        let found = self.proposer;
        if found == expected {
            Ok(())
        } else {
            Err(HeaderError::Proposer { found, expected })
        }
    }

    /// Checks that the transactions and the certificate are those that the header names. Does not check whether they are valid.
    pub fn check_body(
        &self,
        transactions: impl IntoIterator<Item = TxId>,
        parent_certificate: Option<&Certificate>,
    ) -> Result<(), HeaderError> {
        if transaction_ids_hash(transactions) != self.transaction_ids {
            return Err(HeaderError::OtherTransactions);
        }
        self.check_parent_certificate(parent_certificate)
    }

    /// Checks that this is the certificate that the header names; the first block has none.
    pub fn check_parent_certificate(
        &self,
        parent_certificate: Option<&Certificate>,
    ) -> Result<(), HeaderError> {
        let is_first = self.height == Height::GENESIS.next();
        let holds = match parent_certificate {
            None => is_first && self.parent_certificate == CertificateHash::default(),
            Some(certificate) => !is_first && certificate.hash() == self.parent_certificate,
        };
        holds
            .then_some(())
            .ok_or(HeaderError::OtherParentCertificate)
    }
}
