//! Keeps reads of the present from answering with an old state.
//!
//! A proof shows that a state was final, but not that it is the latest one. So the block of such a
//! read must be younger than the client's maximum age, and must not precede the newest block that
//! the client had verified before the request. Only verified blocks are remembered, and only a
//! verified block shows that the chain was set back.

use super::ProofChecker;
use crate::{
    CATCH_UP_TIMEOUT, Client, DEFAULT_MAX_AGE, Error, ErrorKind, Result, SeenBlock,
    clock::{age_of, age_text},
    paths,
};
use api_types::{ChainParameters, StateProof};
use ledger::{genesis::Genesis, units::Height};
use serde_json::json;
use std::time::{Duration, Instant};

/// Each attempt verifies a certificate.
const CATCH_UP_POLL: Duration = Duration::from_millis(100);

/// The state that a read asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WantedState {
    At(Height),
    /// `seen` is the newest block from before the request.
    Present {
        seen: Option<SeenBlock>,
    },
    /// The node's latest state, however old it is.
    AnyAge,
}

impl ProofChecker<'_> {
    /// Accepts the node's latest state however old it is. This is for a sender's own reads and for
    /// diagnosis, which must work on a stalled chain.
    #[must_use]
    pub fn any_age(self) -> Self {
        Self {
            accepts_any_age: true,
            ..self
        }
    }

    /// Verifies that the node is current, and returns its height. Call this before a read of the
    /// present whose answer has no proof. `None` if this checker has no age limit.
    ///
    /// # Errors
    /// `behind`, or [`ErrorKind::NotVerified`].
    pub fn current_height(&self) -> Result<Option<Height>> {
        if !matches!(self.wanted_state(None), WantedState::Present { .. }) {
            return Ok(None);
        }
        Ok(Some(self.current_state()?.height))
    }

    /// The node's newest block, verified like any read of the present.
    pub(crate) fn current_block(&self) -> Result<SeenBlock> {
        let state = self.current_state()?;
        // No certificate covers a header beside the state of the genesis.
        let header = state.header.filter(|_| state.height > Height::GENESIS);
        Ok(header.as_ref().map_or(
            SeenBlock {
                chain: Default::default(),
                height: state.height,
                hash: Default::default(),
                time: Default::default(),
            },
            SeenBlock::from,
        ))
    }

    fn current_state(&self) -> Result<StateProof> {
        let path = format!("{}?proof=true", paths::PARAMETERS);
        let (answer, _) = self.get_verified::<ChainParameters>(&path, &())?;
        Ok(answer.state_proof)
    }

    /// Runs the lookup of a transaction or a block. No proof shows that there is none, so only a
    /// current node may say it.
    ///
    /// # Errors
    /// Those of `lookup`, and of [`Self::current_height`] if it finds nothing.
    pub fn find<T, E: Clone + From<Error> + Into<Error>>(
        &self,
        lookup: impl Fn() -> std::result::Result<T, E>,
    ) -> std::result::Result<T, E> {
        let found = lookup();
        let is_missing = |failure: &E| {
            let error: Error = failure.clone().into();
            matches!(&*error.code, "not_found" | "future_height")
        };
        if found.as_ref().is_err_and(is_missing) && self.current_height()?.is_some() {
            // The node may have caught up meanwhile.
            return lookup();
        }
        found
    }

    /// The age of the last state that was read without a height, if the default limit would have
    /// refused it, or if the node is [a follower](Client::space_follower).
    pub fn excess_age(&self) -> Option<Duration> {
        let client = self.client.filter(|_| self.height.is_none())?;
        let age = age_of((*client.currency.state_time.lock().ok()?)?);
        let is_raised = client.currency.max_age > DEFAULT_MAX_AGE && age > DEFAULT_MAX_AGE;
        (client.currency.is_space_follower || is_raised).then_some(age)
    }

    pub(super) fn wanted_state(&self, height: Option<Height>) -> WantedState {
        if let Some(height) = self.height.map(Height).or(height) {
            return WantedState::At(height);
        }
        match self.client {
            Some(client) if !self.accepts_any_age && !client.currency.is_space_follower => {
                WantedState::Present { seen: None }
            }
            _ => WantedState::AnyAge,
        }
    }

    /// Runs a read of this height, or else of the present. It is repeated for a moment while its
    /// state is too old: the chain may have just resumed, or the URL may lead to several nodes.
    pub(crate) fn read_state<T>(
        &self,
        height: Option<Height>,
        read: impl Fn(WantedState) -> Result<T>,
    ) -> Result<T> {
        let wanted = self.wanted_state(height);
        let (WantedState::Present { .. }, Some(client)) = (wanted, self.client) else {
            return read(wanted);
        };
        let seen = client.remembered_block();
        let deadline = Instant::now() + client.timeout(CATCH_UP_TIMEOUT);
        loop {
            let result = read(WantedState::Present { seen });
            let may_wait = client.currency.waits && Instant::now() + CATCH_UP_POLL < deadline;
            if !may_wait || !result.as_ref().is_err_and(Error::is_old_state) {
                return result;
            }
            std::thread::sleep(CATCH_UP_POLL);
        }
    }

    /// Refuses a state that is too old for a read of the present.
    pub(super) fn check_currency(&self, wanted: WantedState, state: &StateProof) -> Result {
        let Some(client) = self
            .client
            .filter(|_| !matches!(wanted, WantedState::At(_)))
        else {
            return Ok(());
        };
        let of_genesis = || self.genesis.as_ref().map(genesis_block);
        // Only an answer that is accepted without a proof can lack both.
        let block = match &state.header {
            // No certificate covers a header beside the state of the genesis.
            _ if state.height == Height::GENESIS => of_genesis(),
            header => header.as_ref().map(SeenBlock::from),
        };
        if let Ok(mut time) = client.currency.state_time.lock() {
            *time = block.map(|block| block.time);
        }
        match (wanted, block) {
            (WantedState::Present { seen }, Some(block)) => check_block(client, &block, seen),
            _ => Ok(()),
        }
    }
}

/// The state before the first block is as old as the genesis.
fn genesis_block(genesis: &Genesis) -> SeenBlock {
    SeenBlock {
        chain: genesis.chain_id(),
        height: Height::GENESIS,
        hash: Default::default(),
        time: genesis.time,
    }
}

fn check_block(client: &Client, block: &SeenBlock, seen: Option<SeenBlock>) -> Result {
    let (age, max_age) = (age_of(block.time), client.currency.max_age);
    let (height, node) = (block.height, client.label());
    let found = format!(
        "{node} answers from block {height}, which is {} old",
        age_text(age)
    );
    let mut details = json!({"node_height": height, "age_seconds": age.as_secs()});
    if age > max_age {
        details["max_age_seconds"] = max_age.as_secs().into();
        let message = format!(
            "{found}, and the limit is {}: the node is cut off, the chain is stalled or idle, or this machine's clock is ahead",
            age_text(max_age)
        );
        return Err(Error::new(ErrorKind::Unreachable, "behind", message)
            .help("ask another node, or accept an older state with `Client::with_max_age`")
            .with_details(&details));
    }
    let is_later = |seen: &SeenBlock| seen.height > height && seen.conflict(block).is_none();
    let Some(seen) = seen.filter(is_later) else {
        return Ok(());
    };
    details["min_height"] = json!(seen.height);
    let message = format!("{found}, but block {} was verified before", seen.height);
    Err(Error::new(ErrorKind::Unreachable, "behind", message)
        .help("try again later, or ask another node")
        .with_details(&details))
}
