//! Follows a chain block by block, and checks that each block continues the one before.
//!
//! Every step checks the same link: the chain, the height, the parent's hash, the time, the
//! announced validators, and the block's certificate. The steps differ in what they add:
//!
//! | step | adds |
//! |---|---|
//! | [`Cursor::follow`] | the transactions, outcomes and parent's certificate match the header |
//! | [`Cursor::execute`] | execution gives the roots in the header |
//! | [`Cursor::replay_legacy`] | the rules of protocol 2 give the state root in the header |
//! | [`Cursor::audit`] | everything that a validator checks before it votes |
//!
//! A step that fails leaves the cursor where it was. The first block of a restored chain belongs to
//! another chain than its parent, so no step accepts it: begin a new cursor after it.
//!
//! # Trust
//! The caller has verified where the cursor begins, and passes the state after the cursor's block.

use crate::{
    block::{Block, BlockError, CommittedBlock, Header, rules::HeaderError},
    certificate::{Certificate, CertificateError},
    hash::{BlockHash, ChainId, ValidatorSetHash},
    protocol::{Rules, UnsupportedProtocol},
    state::{
        ExecutedBlock, Execution, InvalidBlock, State,
        legacy::{LegacyError, LegacyState, matches_header},
    },
    units::{Height, TimestampMs},
    untrusted::Untrusted,
    validators::ValidatorSet,
};
use std::collections::BTreeMap;

type Result<T = ()> = std::result::Result<T, CursorError>;
type KnownSets = BTreeMap<ValidatorSetHash, ValidatorSet>;

/// Why a block does not continue a chain.
#[derive(Debug, thiserror::Error)]
pub enum CursorError {
    #[error(transparent)]
    Header(#[from] HeaderError),
    #[error("its validators are missing")]
    UnknownValidators,
    #[error("its certificate: {0}")]
    Certificate(CertificateError),
    /// The link is valid, so the chain was upgraded. A node cannot forge this error.
    #[error("it is of {0}")]
    Protocol(#[from] UnsupportedProtocol),
    #[error("it does not match its header")]
    OtherContent,
    #[error(transparent)]
    Content(#[from] BlockError),
    #[error(transparent)]
    Execution(#[from] InvalidBlock),
    #[error(transparent)]
    Legacy(#[from] LegacyError),
}

/// A position in a chain: after its genesis, or after a block.
#[derive(Clone, Debug)]
pub struct Cursor {
    chain: ChainId,
    parent: Parent,
}

#[derive(Clone, Debug)]
enum Parent {
    Genesis(TimestampMs),
    /// A pruned block of this height.
    Unknown(Height),
    Block(Box<Header>),
}

impl Cursor {
    /// Begins before block 1 of a chain whose genesis has this time.
    pub const fn at_genesis(chain: ChainId, time: TimestampMs) -> Self {
        let parent = Parent::Genesis(time);
        Self { chain, parent }
    }

    pub fn after(header: &Header) -> Self {
        Self {
            chain: header.chain,
            parent: Parent::Block(Box::new(header.clone())),
        }
    }

    /// Begins after a block of which only the height is known. The first step accepts any parent.
    pub const fn after_unknown(chain: ChainId, height: Height) -> Self {
        let parent = Parent::Unknown(height);
        Self { chain, parent }
    }

    /// The last block. `None` at the genesis, and after an unknown block.
    pub fn header(&self) -> Option<&Header> {
        match &self.parent {
            Parent::Block(header) => Some(header),
            Parent::Genesis(_) | Parent::Unknown(_) => None,
        }
    }

    pub fn height(&self) -> Height {
        match &self.parent {
            Parent::Genesis(_) => Height::GENESIS,
            Parent::Unknown(height) => *height,
            Parent::Block(header) => header.height,
        }
    }

    /// The validators that the last block has announced for the next one.
    pub fn next_validators(&self) -> Option<ValidatorSetHash> {
        self.header().map(|header| header.next_validators)
    }

    /// Accepts a certified block without executing it. `known` must contain its validators. Only a
    /// previous block shows that they are the right ones, so use this on a cursor [after](Self::after) one.
    pub fn follow(&mut self, committed: &CommittedBlock, known: &KnownSets) -> Result {
        let header = &committed.block.header;
        self.check_link(
            header,
            &committed.certificate,
            known.get(&header.validators),
        )?;
        if self
            .next_validators()
            .is_none_or(|set| !known.contains_key(&set))
        {
            return Err(CursorError::UnknownValidators);
        }
        Rules::of(header.protocol_version)?;
        if !matches_header(committed) {
            return Err(CursorError::OtherContent);
        }
        // The blocks that were exported from a node of release 0.1.1 lack this certificate.
        if let Some(certificate) = &committed.block.parent_certificate {
            header.check_parent_certificate(Some(certificate))?;
        }
        *self = Self::after(header);
        Ok(())
    }

    /// Executes a block that the validators in `state` have certified.
    pub fn execute(
        &mut self,
        state: &State,
        block: &Block,
        certificate: &Certificate,
    ) -> Result<ExecutedBlock> {
        self.check_link(&block.header, certificate, Some(state.next_validators()))?;
        Rules::of(block.header.protocol_version)?;
        let executed = Execution::run(state, block)?;
        *self = Self::after(&block.header);
        Ok(executed)
    }

    /// Like [`Self::execute`], for protocol 2. The state must not be used after an error.
    pub fn replay_legacy(&mut self, state: &mut LegacyState, committed: &CommittedBlock) -> Result {
        let (header, voters) = (&committed.block.header, state.validators()?.next);
        self.check_link(header, &committed.certificate, Some(&voters))?;
        // The replay takes the outcomes from the block.
        if !matches_header(committed) {
            return Err(CursorError::OtherContent);
        }
        state.apply(committed)?;
        *self = Self::after(header);
        Ok(())
    }

    /// Checks all that can be checked of a block, and returns the state after it.
    ///
    /// Without a state, the block is not executed. Its proposer and the signatures of the two
    /// certificates are then checked only if `known` contains their validators.
    pub fn audit(
        &mut self,
        state: Option<&State>,
        prepared: PreparedBlock,
        known: &KnownSets,
    ) -> Result<Option<State>> {
        let header = &prepared.header;
        let (voters, parent_voters) = match state.map(State::validators) {
            Some(sets) => (Some(&sets.next), Some(&sets.current)),
            None => (
                known.get(&header.validators),
                self.header().and_then(|last| known.get(&last.validators)),
            ),
        };
        self.check_link(header, &prepared.certificate, voters)?;
        Rules::of(header.protocol_version)?;
        if let Some(voters) = voters {
            header.check_proposer(voters)?;
        }
        header.check_parent_certificate(prepared.parent_certificate.as_ref())?;
        if let Some(certificate) = &prepared.parent_certificate {
            self.check_certificate(certificate, (self.height(), header.parent), parent_voters)
                .map_err(HeaderError::ParentCertificate)?;
        }
        let block = prepared.block?;
        let executed = state
            .map(|state| Execution::run(state, &block))
            .transpose()?;
        prepared.body?;
        *self = Self::after(header);
        Ok(executed.map(|executed| executed.state))
    }

    /// The checks of every step. Without `voters`, the certificate's signatures are not verified.
    fn check_link(
        &self,
        header: &Header,
        certificate: &Certificate,
        voters: Option<&ValidatorSet>,
    ) -> Result {
        header.check_chain_and_time(&self.chain)?;
        match &self.parent {
            Parent::Genesis(time) => {
                header.check_after(None)?;
                header.check_after_genesis(*time)?;
            }
            Parent::Unknown(height) => header.check_height_after(*height)?,
            Parent::Block(parent) => header.check_after(Some(parent))?,
        }
        let found = header.validators;
        if let Some(expected) = voters.map(ValidatorSet::hash).filter(|set| *set != found) {
            return Err(HeaderError::Validators { found, expected }.into());
        }
        self.check_certificate(certificate, (header.height, header.hash()), voters)
            .map_err(CursorError::Certificate)
    }

    fn check_certificate(
        &self,
        certificate: &Certificate,
        (height, block): (Height, BlockHash),
        voters: Option<&ValidatorSet>,
    ) -> std::result::Result<(), CertificateError> {
        match voters {
            Some(voters) => certificate.verify_for(height, block, &self.chain, voters),
            None => certificate.check_is_for(height, block),
        }
    }
}

/// A block after those checks of an audit that need no other block, and so can run on any core.
///
/// [`Cursor::audit`] reports their errors in its own order, so that it names the cause of a fault
/// and not a consequence.
#[derive(Debug)]
pub struct PreparedBlock {
    header: Header,
    parent_certificate: Option<Certificate>,
    certificate: Certificate,
    /// The block with verified transactions.
    block: std::result::Result<Block, BlockError>,
    /// Whether the transactions and their recorded outcomes match the header.
    body: Result,
}

impl PreparedBlock {
    pub fn new(claimed: Untrusted<CommittedBlock>, chain: &ChainId) -> Self {
        let CommittedBlock {
            block, certificate, ..
        } = claimed.claim().clone();
        Self {
            header: block.header.clone(),
            parent_certificate: block.parent_certificate.clone(),
            certificate,
            block: block.verify_transactions(chain),
            body: check_body(claimed),
        }
    }

    /// The header that the block claims.
    pub const fn header(&self) -> &Header {
        &self.header
    }
}

fn check_body(claimed: Untrusted<CommittedBlock>) -> Result {
    claimed.verify_body()?.verified_outcomes()?;
    Ok(())
}
