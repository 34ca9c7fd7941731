//! Verifies a node's answers with proofs, without trusting the node. Headers and certificates are checked by [`ledger::light`], which
//! fetches missing headers over HTTP.
//!
//! Trust starts from the testnet's own genesis file, however old it is. (Only `verify chain` limits its age.) An answer that contradicts
//! its proof is an error. So is an answer without a sufficient proof, unless [`ProofChecker::allow_unverified`] accepts it: otherwise a
//! dishonest node would only have to leave the proof out. Without a root of trust, no proof is sufficient. A read of the present must
//! also be current, see `currency`.

mod currency;
mod headers;

pub(crate) use currency::WantedState;

use crate::{
    Client, Error, ErrorKind, Lookup, Result, SeenBlock,
    answer::{self, Answer},
    paths,
    trust_path::TrustPath,
};
use api_types::StateProof;
use ledger::{
    block::CertifiedHeader,
    genesis::Genesis,
    hash::{ChainId, StateRoot},
    light::{Checkpoint, LightBlock, Verified, VerifiedState},
    state::entries::Entry,
    units::Height,
};
use serde::de::DeserializeOwned;
use serde_json::json;
use std::fmt;

/// Verifies answers of one node against the genesis of one chain.
///
/// A read without a height fails with `behind` if its block is older than
/// [the client's limit](Client::with_max_age), or than a block that the client has verified before.
/// It waits up to [`CATCH_UP_TIMEOUT`](crate::CATCH_UP_TIMEOUT) for a newer one.
#[derive(Clone, Debug)]
pub struct ProofChecker<'a> {
    genesis: Option<Genesis>,
    /// A block that the user trusts instead of the genesis. Offline, it verifies only answers of its height.
    trusted_block: Option<Checkpoint>,
    /// `None` when verifying a saved answer offline.
    client: Option<&'a Client>,
    /// Only answers at this height are accepted, if set.
    height: Option<u64>,
    /// Whether to accept answers that cannot be verified.
    allow_unverified: bool,
    /// Whether to accept histories and statements that lack blocks.
    pub(crate) allow_incomplete: bool,
    accepts_any_age: bool,
    /// Takes the place of a node's headers.
    trust_path: Option<TrustPath>,
    /// Whether the error for an absent entry contains its proof.
    keeps_absence_proofs: bool,
}

/// Why something was not verified.
enum CheckError {
    /// The proof is invalid, or contradicts the answer.
    Invalid(Error),
    /// A part of the proof is missing. The text says which.
    Unproven(String),
}

type Checked<T> = std::result::Result<T, CheckError>;

fn unproven<T>(why: impl Into<String>) -> Checked<T> {
    Err(CheckError::Unproven(why.into()))
}

impl<'a> ProofChecker<'a> {
    /// Verifies the answers of `client`. Without a genesis or a trusted block, reads fail with
    /// `unverified`, unless [`Self::allow_unverified`] accepts that.
    pub const fn new(genesis: Option<Genesis>, client: &'a Client) -> Self {
        Self {
            genesis,
            trusted_block: None,
            client: Some(client),
            height: None,
            allow_unverified: false,
            allow_incomplete: false,
            accepts_any_age: false,
            trust_path: None,
            keeps_absence_proofs: false,
        }
    }

    /// Takes the node's word, of any age. This is for hints that cannot make a result wrong, such as
    /// the prices before a transaction is signed.
    pub fn for_hints(client: &'a Client) -> Self {
        Self::new(None, client).allow_unverified(true).any_age()
    }

    /// Verifies saved answers against this genesis.
    pub const fn offline(genesis: Genesis) -> Self {
        Self {
            genesis: Some(genesis),
            trusted_block: None,
            client: None,
            height: None,
            allow_unverified: false,
            allow_incomplete: false,
            accepts_any_age: false,
            trust_path: None,
            keeps_absence_proofs: false,
        }
    }

    /// Verifies saved answers against a block that the user trusts.
    pub const fn offline_with_block(trusted: Checkpoint) -> Self {
        Self {
            genesis: None,
            trusted_block: Some(trusted),
            client: None,
            height: None,
            allow_unverified: false,
            allow_incomplete: false,
            accepts_any_age: false,
            trust_path: None,
            keeps_absence_proofs: false,
        }
    }

    /// Sets whether to accept answers that cannot be verified.
    #[must_use]
    pub fn allow_unverified(self, allow_unverified: bool) -> Self {
        Self {
            allow_unverified,
            ..self
        }
    }

    /// Sets whether to accept a history or a statement of which the nodes have only a part. Its
    /// field `missing` then says what it lacks.
    #[must_use]
    pub fn allow_incomplete(self, allow_incomplete: bool) -> Self {
        Self {
            allow_incomplete,
            ..self
        }
    }

    /// Verifies answers from this block, and not from the genesis.
    #[must_use]
    pub fn trusting(self, block: Checkpoint) -> Self {
        Self {
            trusted_block: Some(block),
            ..self
        }
    }

    /// Verifies a saved answer along the path that [`Self::trust_path`] returned for its header. A
    /// trusted block takes precedence.
    #[must_use]
    pub fn with_trust_path(self, path: TrustPath) -> Self {
        Self {
            trust_path: Some(path),
            ..self
        }
    }

    /// Sets whether the details of `not_found` are a whole [`StateProof`], for [`Self::verify_absent`].
    #[must_use]
    pub fn keep_absence_proofs(self, keeps_absence_proofs: bool) -> Self {
        Self {
            keeps_absence_proofs,
            ..self
        }
    }

    /// A checker with the same trust, for the answers of another node.
    pub fn asking<'b>(&self, client: &'b Client) -> ProofChecker<'b> {
        self.with_client(Some(client))
    }

    pub(crate) fn with_client<'b>(&self, client: Option<&'b Client>) -> ProofChecker<'b> {
        ProofChecker {
            genesis: self.genesis.clone(),
            trusted_block: self.trusted_block,
            client,
            height: self.height,
            allow_unverified: self.allow_unverified,
            allow_incomplete: self.allow_incomplete,
            accepts_any_age: self.accepts_any_age,
            trust_path: None,
            keeps_absence_proofs: self.keeps_absence_proofs,
        }
    }

    /// Accepts only answers at `height`.
    #[must_use]
    pub fn at_height(self, height: Height) -> Self {
        Self {
            height: Some(height.0),
            ..self
        }
    }

    /// Requests an entry of the state. Returns the answer and whether it was verified. If there is no such entry, that must be proven, too.
    ///
    /// # Errors
    /// `not_found` if there is no such entry. [`ErrorKind::NotVerified`] if verification failed.
    /// `behind` if the path has no height, and the state is not current.
    pub fn get_verified<A: Answer + DeserializeOwned>(
        &self,
        path: &str,
        name: &<A::Entry as Entry>::Name,
    ) -> Result<(A, bool)> {
        let mut parts = path.split(['?', '&']).skip(1);
        let height = parts.find_map(|part| part.strip_prefix("height=")?.parse().ok());
        self.read_state(height, |wanted| match self.client()?.lookup(path)? {
            Lookup::Found(answer) => {
                let verified = self.check_answer(wanted, &answer, name)?;
                Ok((answer, verified))
            }
            Lookup::NotFound(error, absence) => {
                Err(self.verify_absence::<A::Entry>(wanted, *error, absence.as_deref(), name)?)
            }
        })
    }

    /// Verifies an answer about the entry `name` of the state. Returns false if it cannot be verified, and that is accepted.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`] if the proof is invalid, missing, or contradicts the answer.
    pub fn verify_answer<A: Answer>(
        &self,
        answer: &A,
        name: &<A::Entry as Entry>::Name,
    ) -> Result<bool> {
        self.check_answer(self.wanted_state(None), answer, name)
    }

    fn check_answer<A: Answer>(
        &self,
        wanted: WantedState,
        answer: &A,
        name: &<A::Entry as Entry>::Name,
    ) -> Result<bool> {
        let proven = self.verify_state(wanted, answer.state_proof(), |state, proof| {
            state.entry::<A::Entry>(name, proof)
        })?;
        let Some(proven) = proven else {
            return Ok(false);
        };
        match proven.value() {
            Some(entry) if answer.matches(name, entry) => Ok(true),
            _ => Err(self.invalid_answer("it does not match its proof")),
        }
    }

    /// Verifies that the state has no entry `name`. Returns false if that cannot be verified, and
    /// this is accepted.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`] if the proof is invalid, missing, or shows the entry.
    pub fn verify_absent<E: Entry>(
        &self,
        state_proof: &StateProof,
        name: &E::Name,
    ) -> Result<bool> {
        self.check_absent::<E>(self.wanted_state(None), state_proof, name)
    }

    fn check_absent<E: Entry>(
        &self,
        wanted: WantedState,
        state_proof: &StateProof,
        name: &E::Name,
    ) -> Result<bool> {
        match self.verify_state(wanted, state_proof, |state, proof| {
            state.entry::<E>(name, proof)
        })? {
            Some(proven) if proven.value().is_some() => Err(self
                .invalid_answer("it reports that there is no such entry, but the proof shows one")),
            proven => Ok(proven.is_some()),
        }
    }

    /// Verifies that there is no such entry. Returns `error` with that finding added.
    fn verify_absence<E: Entry>(
        &self,
        wanted: WantedState,
        error: Error,
        state_proof: Option<&StateProof>,
        name: &E::Name,
    ) -> Result<Error> {
        let verified = if let Some(state_proof) = state_proof {
            self.check_absent::<E>(wanted, state_proof, name)?
        } else {
            self.report_unproven(&format!("it has no proof that {}", error.message))?;
            false
        };
        let mut details = match state_proof {
            Some(state) if self.keeps_absence_proofs => json!(state),
            Some(state) => json!({"height": state.height, "state_root": state.state_root}),
            None => json!({}),
        };
        details["verified"] = verified.into();
        let proof = if verified { "proven" } else { "not proven" };
        let message = format!("{} ({proof})", error.message);
        Ok(Error { message, ..error }.with_details(&details))
    }

    /// Verifies the proof of an answer with `verify`, against the state that the certificate covers. Returns `None` if something is
    /// missing, and that is accepted.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`] if the proof or the certificate is invalid or missing.
    /// `behind` if the state is too old, and [no height](Self::at_height) was set.
    pub fn verify_proof<T, E: fmt::Display>(
        &self,
        state_proof: &StateProof,
        verify: impl FnOnce(&VerifiedState, &[u8]) -> std::result::Result<Verified<T>, E>,
    ) -> Result<Option<Verified<T>>> {
        self.verify_state(self.wanted_state(None), state_proof, verify)
    }

    /// Like [`Self::verify_proof`], within [`Self::read_state`].
    pub(crate) fn verify_state<T, E: fmt::Display>(
        &self,
        wanted: WantedState,
        state_proof: &StateProof,
        verify: impl FnOnce(&VerifiedState, &[u8]) -> std::result::Result<Verified<T>, E>,
    ) -> Result<Option<Verified<T>>> {
        if matches!(wanted, WantedState::At(height) if height != state_proof.height) {
            return Err(self.invalid_answer("it is for another height than requested"));
        }
        let proven = || {
            let Some(text) = &state_proof.proof else {
                return unproven("it has no proof");
            };
            let state = self.certified_state(state_proof)?;
            let proof = ledger::text::from_hex(text).map_err(|e| self.invalid(&e))?;
            verify(&state, &proof).map_err(|e| self.invalid(&e))
        };
        let proven = self.accept(proven())?;
        if let (Some(_), Some(client), Some(header)) = (&proven, self.client, &state_proof.header)
            && state_proof.certificate.is_some()
        {
            client.note_verified(header.into());
        }
        self.check_currency(wanted, state_proof)?;
        Ok(proven)
    }

    /// The certified state root at `height`. `None` if the node does not return a valid header for it.
    pub fn certified_root(&self, height: Height) -> Option<StateRoot> {
        let state = if height == Height::GENESIS {
            VerifiedState::genesis(self.genesis.as_ref()?).ok()?
        } else {
            let LightBlock {
                header,
                certificate,
                ..
            } = self.light_block(height).ok()?;
            let certified = CertifiedHeader {
                header,
                certificate,
            };
            self.verify_header(certified).ok()?
        };
        (state.height() == height).then(|| state.root())
    }

    /// Verifies that the block belongs to the chain, matches its header with all details, and is the one that was requested as `name`.
    /// The movements and `sent_transactions` remain claims, see [`api_types::Block::remove_claims`].
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`] if it is not, or if that cannot be verified.
    pub fn verify_block(&self, block: &api_types::Block, name: &str) -> Result<bool> {
        if !answer::matches_header(block, name) {
            return Err(self.invalid_answer(
                "it does not match its header, or is another block than requested",
            ));
        }
        if !answer::has_own_details(block) {
            return Err(
                self.invalid_answer("the details of its transactions do not match the block")
            );
        }
        let (header, certificate) = (block.header.clone(), block.certificate.clone());
        self.verify_certified(CertifiedHeader {
            header,
            certificate,
        })
    }

    /// Verifies that a header belongs to the chain. Returns false if that cannot be verified, and
    /// this is accepted.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`] if it does not, or if that cannot be verified.
    pub fn verify_certified(&self, certified: CertifiedHeader) -> Result<bool> {
        let block = SeenBlock::from(&certified.header);
        let verified = self.accept(self.verify_header(certified))?.is_some();
        if let Some(client) = self.client.filter(|_| verified) {
            client.note_verified(block);
        }
        Ok(verified)
    }

    /// The time of the block that was requested for this height, in milliseconds.
    pub(crate) fn verified_time(&self, block: LightBlock, height: Height) -> Result<u64> {
        let (time, header, certificate) = (block.header.time.0, block.header, block.certificate);
        if header.height != height {
            return Err(self.invalid_answer("it is another block than requested"));
        }
        self.verify_certified(CertifiedHeader {
            header,
            certificate,
        })?;
        Ok(time)
    }

    /// The verified result. `None` if a part of the proof is missing, and that is accepted.
    fn accept<T>(&self, result: Checked<T>) -> Result<Option<T>> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(CheckError::Invalid(error)) => Err(error),
            Err(CheckError::Unproven(_)) if self.allow_unverified => Ok(None),
            Err(CheckError::Unproven(why)) => Err(self.unverified_answer(&why)),
        }
    }

    /// The state that an answer refers to, with a verified header.
    fn certified_state(&self, state_proof: &StateProof) -> Checked<VerifiedState> {
        let height = state_proof.height;
        // The predecessor's blocks can be verified, but its states are not those of this chain.
        if let (Some(genesis), Some(header)) = (&self.genesis, &state_proof.header)
            && genesis.continues.is_some()
            && header.chain != genesis.chain_id()
        {
            return Err(self.other_chain(header.chain, genesis.chain_id()));
        }
        if let (Some(header), false) = (&state_proof.header, self.accepts_any_age) {
            self.refuse_future(header)?;
        }
        let state = match (&state_proof.header, &state_proof.certificate) {
            (Some(header), Some(certificate)) => self.verify_header(CertifiedHeader {
                header: header.clone(),
                certificate: certificate.clone(),
            })?,
            // The genesis state has no block. It follows from the genesis file.
            _ if height == Height::GENESIS => {
                VerifiedState::genesis(self.genesis()?).map_err(|e| self.invalid(&e))?
            }
            _ => return unproven(format!("it has no certificate for height {height}")),
        };
        let claimed: (StateRoot, Height) = (state_proof.state_root, height);
        if (state.root(), state.height()) != claimed {
            return Err(self.invalid(&"its state root or height does not match its header"));
        }
        Ok(state)
    }

    /// Whether there is anything to verify answers against.
    pub const fn has_trust(&self) -> bool {
        self.genesis.is_some() || self.trusted_block.is_some()
    }

    pub(crate) const fn trusted_genesis(&self) -> Option<&Genesis> {
        self.genesis.as_ref()
    }

    fn client(&self) -> Result<&Client> {
        let offline = || Error::failed("offline", "no node to ask: the answer is verified offline");
        self.client.ok_or_else(offline)
    }

    fn light_block(&self, height: Height) -> Result<LightBlock> {
        light_block(self.client()?, &height.to_string())
    }

    fn answer(&self) -> String {
        match self.client {
            Some(client) => format!("the answer from {}", client.name()),
            None => "the answer in the file".into(),
        }
    }

    fn genesis(&self) -> Checked<&Genesis> {
        let none = || CheckError::Unproven("there is no genesis to check it against".into());
        self.genesis.as_ref().ok_or_else(none)
    }

    fn other_chain(&self, found: ChainId, expected: ChainId) -> CheckError {
        let subject = if self.client.is_some() {
            "the node runs"
        } else {
            "a header is of"
        };
        let why = format!(
            "{subject} chain {found:.12}, and the local genesis is of chain {expected:.12}"
        );
        let help =
            "use a node of the same chain, or the folder with the genesis of the node's chain";
        CheckError::Invalid(self.invalid_answer(&why).help(help))
    }

    fn invalid(&self, why: &dyn fmt::Display) -> CheckError {
        CheckError::Invalid(self.invalid_answer(&why.to_string()))
    }

    /// The error for an answer that is proven wrong.
    pub fn invalid_answer(&self, why: &str) -> Error {
        let message = format!("{} is invalid: {why}", self.answer());
        Error::new(ErrorKind::NotVerified, "verification_failed", message).help("ask another node")
    }

    /// The error for an answer that may be correct, but is not proven.
    pub(crate) fn unverified_answer(&self, why: &str) -> Error {
        let message = format!("cannot verify {}: {why}", self.answer());
        let help = match self.client {
            Some(_) if !self.has_trust() => {
                "give the checker the chain's genesis.json from a source that you trust, or choose `allow_unverified`"
            }
            Some(_) => "ask another node, or accept answers without a proof",
            None => {
                "request the answer with `?proof=true`; a trusted block must be that of its height"
            }
        };
        Error::new(ErrorKind::NotVerified, "unverified", message).help(help)
    }

    /// Reports that a part of the proof is missing. `why` says which.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`], unless unverified answers are accepted.
    pub fn report_unproven(&self, why: &str) -> Result {
        self.accept::<()>(unproven(why)).map(|_| ())
    }
}

/// Requests a block's header, certificate and validators.
pub fn light_block(client: &Client, name: &str) -> Result<LightBlock> {
    get_light_block(client, &paths::light(&name))
}

/// Like [`light_block`]. If the node has pruned that height, returns the next header that it has.
pub fn light_block_or_later(client: &Client, height: Height) -> Result<LightBlock> {
    get_light_block(client, &format!("{}?or_later=true", paths::light(&height)))
}

fn get_light_block(client: &Client, path: &str) -> Result<LightBlock> {
    let block: api_types::LightBlock = client.get(path)?;
    Ok(LightBlock {
        header: block.header,
        certificate: block.certificate,
        validators: block.validators,
    })
}

#[cfg(test)]
mod tests;
