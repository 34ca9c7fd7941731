//! Verifies the size, the chain and the signature of transactions, many at a time.

use super::{
    SignedTransaction, TRANSACTION_BYTES_MAX, TransactionError, VerifiedTransaction,
    derived::MeasuredTransaction,
};
use crate::{
    codec,
    hash::{ChainId, Domain, TxId},
    keys::Batch,
    untrusted::Untrusted,
};

/// The result of verifying each of some transactions, in their order.
pub type Verdicts = Vec<Result<VerifiedTransaction, TransactionError>>;

/// Verifies many transactions at once: first the size and the chain of each, then all signatures in one batch.
pub fn verify_batch(transactions: Vec<Untrusted<SignedTransaction>>, chain: &ChainId) -> Verdicts {
    let verdicts = verify_sources(vec![transactions], chain).pop();
    verdicts.unwrap_or_default()
}

/// Like [`verify_batch`], for the transactions of several senders in one batch. An invalid
/// signature costs the other sources little.
pub fn verify_sources(
    sources: Vec<Vec<Untrusted<SignedTransaction>>>,
    chain: &ChainId,
) -> Vec<Verdicts> {
    let identified = sources.into_iter().map(IdentifiedTransaction::all);
    verify_identified(identified.collect(), chain)
}

/// A transaction from outside with its id, for whoever needs the id even if it is invalid.
#[derive(Debug)]
pub struct IdentifiedTransaction(Untrusted<SignedTransaction>, TxId);

impl IdentifiedTransaction {
    pub fn new(untrusted: Untrusted<SignedTransaction>) -> Self {
        let id = untrusted.claim().id();
        Self(untrusted, id)
    }

    /// Like [`Self::new`] for each transaction, but faster.
    pub fn all(transactions: Vec<Untrusted<SignedTransaction>>) -> Vec<Self> {
        let ids = SignedTransaction::ids(transactions.iter().map(Untrusted::claim));
        let with_ids = transactions.into_iter().zip(ids);
        with_ids
            .map(|(untrusted, id)| Self(untrusted, id))
            .collect()
    }

    pub const fn id(&self) -> TxId {
        self.1
    }

    /// What the transaction says. Nothing of it is verified.
    pub fn claim(&self) -> &SignedTransaction {
        self.0.claim()
    }
}

/// Like [`verify_sources`], without computing the ids again.
pub fn verify_identified(
    sources: Vec<Vec<IdentifiedTransaction>>,
    chain: &ChainId,
) -> Vec<Verdicts> {
    let count = sources.iter().map(Vec::len).sum();
    let mut batch = Batch::with_capacity(count);
    let mut in_batch = Vec::with_capacity(count);
    let mut checks = Vec::with_capacity(sources.len());
    for source in sources {
        let add = |one| add_to(&mut batch, one, chain).map(|added| in_batch.push(added));
        checks.push(Vec::from_iter(source.into_iter().map(add)));
        batch.end_source();
    }
    let derived = VerifiedTransaction::derive_all(in_batch);
    let mut results = derived.into_iter().zip(batch.verify());
    let mut verdict = |check: Result<(), TransactionError>| {
        check?;
        match results.next() {
            Some((transaction, true)) => Ok(transaction),
            _ => Err(TransactionError::InvalidSignature),
        }
    };
    let of_source = |checks: Vec<_>| checks.into_iter().map(&mut verdict).collect();
    checks.into_iter().map(of_source).collect()
}

/// Checks size and chain. The result is verified only if the batch says so.
fn add_to(
    batch: &mut Batch,
    IdentifiedTransaction(untrusted, id): IdentifiedTransaction,
    chain: &ChainId,
) -> Result<MeasuredTransaction, TransactionError> {
    let signed = untrusted.into_verified();
    let encoded = codec::encode(&signed);
    let (found, max) = (encoded.len(), TRANSACTION_BYTES_MAX);
    if found > max {
        return Err(TransactionError::TooLarge { found, max });
    }
    if signed.transaction.chain != *chain {
        let (found, expected) = (signed.transaction.chain, *chain);
        return Err(TransactionError::WrongChain { found, expected });
    }
    // The signature is the last field and has a fixed size, so the signed payload is the encoding without it.
    let payload = &encoded[..encoded.len() - 64];
    let (sender, signature) = (&signed.transaction.sender, &signed.signature);
    let digest = signed.signed_hash();
    let payload = digest.as_ref().map_or(payload, |digest| &digest.0);
    batch.add(sender, Domain::TransactionPayload, payload, signature);
    Ok(MeasuredTransaction {
        signed,
        id,
        encoded_bytes: encoded.len(),
    })
}

impl Untrusted<SignedTransaction> {
    /// Verifies size, chain and signature.
    pub fn verify(self, chain: &ChainId) -> Result<VerifiedTransaction, TransactionError> {
        verify_batch(vec![self], chain)
            .pop()
            .unwrap_or(Err(TransactionError::InvalidSignature))
    }
}
