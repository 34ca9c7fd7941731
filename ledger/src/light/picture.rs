//! A picture that can be verified offline, with the waiting transactions themselves.

use super::{
    AnswerError, Clock, HeaderPath, LightBlock, LightError, TrustRoot, TrustedHeader, VerifiedState,
};
use crate::{
    codec,
    hash::{Address, TxId},
    picture::{
        Picture, PicturePart, Pictures, TxIdPrefix, WaitingReport, listed_by_prefix, waiting,
    },
    transaction::{SignedTransaction, VerifiedTransaction, verify_batch},
    units::Height,
    untrusted::Untrusted,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The most bytes that an encoded record may have.
pub const PICTURE_RECORD_BYTES_MAX: usize = codec::ENCODED_BYTES_MAX;

/// A picture with everything that proves it. Nothing of it is verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PictureRecord {
    /// A block after the picture's height. Its state certifies the picture.
    pub block: LightBlock,
    /// The encoded proof of the entry [`Pictures`] in that state.
    #[serde(with = "codec::bytes")]
    pub proof: Vec<u8>,
    pub picture: Picture,
    /// The transactions that contain the validators' reports.
    pub reports: Vec<SignedTransaction>,
    /// The waiting transactions. Those that the source did not have are missing.
    pub transactions: Vec<SignedTransaction>,
}

/// Why a picture is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum PictureError {
    #[error("it belongs to height {found}, not {expected}")]
    Height { found: Height, expected: Height },
    #[error("its block: {0}")]
    Block(#[from] LightError),
    #[error("its proof: {0}")]
    Proof(#[from] AnswerError),
    #[error("the state does not certify it")]
    NotCertified,
    #[error("a validator's report is missing")]
    MissingReport,
    #[error("transaction {0} is listed by no report, or its signature is invalid")]
    Transaction(TxId),
}

#[derive(Clone, Debug)]
pub struct VerifiedPicture {
    pub picture: Picture,
    pub parts: Vec<PicturePart>,
    /// The waiting transactions that the record contains. Their signatures are valid.
    pub transactions: Vec<VerifiedTransaction>,
    /// Waiting transactions of which only the id is known.
    pub unknown: BTreeSet<TxId>,
    /// Waiting transactions of which only the first bytes of the id are known.
    pub unknown_prefixes: BTreeSet<TxIdPrefix>,
}

impl VerifiedPicture {
    /// The nodes that were expected to report and had not reported everything.
    pub fn missing(&self) -> Vec<Address> {
        missing(&self.parts)
    }
}

impl PictureRecord {
    /// The nodes whose reports are missing or incomplete. If the record has not all reports, there are none.
    pub fn missing(&self) -> Vec<Address> {
        missing(&parts(&self.picture, &self.reports).unwrap_or_default())
    }

    /// Verifies the picture of the trusted header's height.
    pub fn verify(self, trusted: &TrustedHeader) -> Result<VerifiedPicture, PictureError> {
        self.verify_along(trusted, &HeaderPath::new())
    }

    /// Like [`Self::verify`], with the headers that lead to its block if the validators changed.
    pub fn verify_along(
        self,
        trusted: &TrustedHeader,
        path: &HeaderPath,
    ) -> Result<VerifiedPicture, PictureError> {
        let Self {
            block,
            proof,
            picture,
            reports,
            transactions,
        } = self;
        if picture.height != trusted.height() {
            let (found, expected) = (picture.height, trusted.height());
            return Err(PictureError::Height { found, expected });
        }
        let chain = block.header.chain;
        let root = TrustRoot::Header(trusted.clone());
        let state = match root.verify(&block, &Clock::TIMELESS, path, |_| Err(())) {
            Ok(_) => VerifiedState::block(block.checkpoint(), &block.header),
            // The direct step says what is wrong.
            Err(_) => trusted.verify(block)?.state(),
        };
        let state = state.ok_or(PictureError::NotCertified)?;
        let pictures = state.entry::<Pictures>(&(), &proof)?.into_value();
        if !pictures.is_some_and(|pictures| pictures.contains(&picture)) {
            return Err(PictureError::NotCertified);
        }
        let parts = parts(&picture, &reports).ok_or(PictureError::MissingReport)?;
        let (mut unknown, mut unknown_prefixes) = (waiting(&parts), listed_by_prefix(&parts));
        let ids: Vec<TxId> = transactions.iter().map(SignedTransaction::id).collect();
        let untrusted = transactions.into_iter().map(Untrusted::new).collect();
        let verified = verify_batch(untrusted, &chain).into_iter().zip(ids);
        let transactions = verified.map(|(verified, id)| match verified {
            Ok(transaction)
                if unknown.remove(&id) || unknown_prefixes.remove(&TxIdPrefix::from(&id)) =>
            {
                Ok(transaction)
            }
            _ => Err(PictureError::Transaction(id)),
        });
        let transactions = transactions.collect::<Result<_, _>>()?;
        Ok(VerifiedPicture {
            picture,
            parts,
            transactions,
            unknown,
            unknown_prefixes,
        })
    }
}

/// What waited with each node. `None` if a report is not there.
fn parts(picture: &Picture, reports: &[SignedTransaction]) -> Option<Vec<PicturePart>> {
    let page = |signed: &SignedTransaction| -> Option<(TxId, WaitingReport)> {
        Some((signed.id(), signed.transaction.report()?.clone()))
    };
    let pages: BTreeMap<TxId, WaitingReport> = reports.iter().filter_map(page).collect();
    picture.parts(&pages)
}

fn missing(parts: &[PicturePart]) -> Vec<Address> {
    let missing = parts.iter().filter(|part| part.is_missing());
    missing.map(|part| part.node).collect()
}
