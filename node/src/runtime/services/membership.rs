//! Tells the network who may connect, by the newest state that this node knows.

use crate::runtime::{lock, threads::clock};
use ledger::{
    genesis::Genesis,
    keys::PublicKey,
    members::Members,
    state::{State, StateView, entries::ValidatorSets},
    units::TimestampMs,
};
use p2p::Network;
use std::sync::{
    Mutex,
    atomic::{AtomicBool, Ordering::Relaxed},
};

/// A list is outdated if its block is older than this and two idle blocks.
const OUTDATED_MS: u64 = 15_000;

pub struct Membership {
    network: Network,
    idle_ms: u64,
    /// `None` while the chain is open.
    admitted: Mutex<Option<Vec<PublicKey>>>,
    roster: Mutex<Roster>,
    is_outdated: AtomicBool,
}

/// The validators and the members, whether the chain is private or open.
#[derive(Clone)]
pub struct Roster {
    pub validators: Vec<PublicKey>,
    pub members: Vec<PublicKey>,
}

impl Roster {
    fn of(members: &Members, sets: &ValidatorSets) -> Self {
        Self {
            validators: Members::only(&[]).admitted(sets).unwrap_or_default(),
            members: members.keys.clone(),
        }
    }

    fn first(genesis: &Genesis, state: Option<&State>) -> Self {
        match state {
            Some(state) => Self::of(&state.members(), state.validators()),
            None => Self {
                validators: genesis
                    .validators
                    .iter()
                    .map(|one| one.public_key)
                    .collect(),
                members: genesis.members.clone().unwrap_or_default(),
            },
        }
    }
}

/// Who may connect before the node has started.
pub fn first_admitted(genesis: &Genesis, state: Option<&State>) -> Option<Vec<PublicKey>> {
    match state {
        Some(state) => state.members().admitted(state.validators()),
        None => genesis.members.as_ref().map(|members| {
            let validators = genesis.validators.iter().map(|one| one.public_key);
            validators.chain(members.iter().copied()).collect()
        }),
    }
}

impl Membership {
    pub fn new(network: &Network, genesis: &Genesis, state: Option<&State>, idle_ms: u64) -> Self {
        Self {
            network: network.clone(),
            idle_ms,
            admitted: Mutex::new(first_admitted(genesis, state)),
            roster: Mutex::new(Roster::first(genesis, state)),
            is_outdated: AtomicBool::new(true),
        }
    }

    /// Call this before anybody can read the state, its block or its snapshot.
    pub fn follow(&self, state: &State) {
        self.set(&state.members(), state.validators());
    }

    /// The same for a node that follows only some spaces. What a release has stored may lack the list.
    pub fn follow_view(&self, view: &StateView) {
        if let (Ok(members), Ok(Some(sets))) = (view.members(), view.entry(&())) {
            self.set(&members, &sets);
        }
    }

    fn set(&self, members: &Members, validators: &ValidatorSets) {
        *lock(&self.roster) = Roster::of(members, validators);
        let (new, mut admitted) = (members.admitted(validators), lock(&self.admitted));
        if *admitted != new {
            self.network.admit(new.as_deref());
            let peers = new.as_ref().map(Vec::len);
            tracing::info!(
                private = members.private,
                peers,
                "the list of peers has changed"
            );
            *admitted = new;
        }
    }

    pub fn is_private(&self) -> bool {
        lock(&self.admitted).is_some()
    }

    pub fn roster(&self) -> Roster {
        lock(&self.roster).clone()
    }

    /// Whether this is the key of a validator or a member.
    pub fn has(&self, key: &PublicKey) -> bool {
        let roster = lock(&self.roster);
        roster.validators.contains(key) || roster.members.contains(key)
    }

    /// Whether a private chain lists this key.
    pub fn lists(&self, key: &PublicKey) -> bool {
        lock(&self.admitted).iter().flatten().any(|one| one == key)
    }

    /// Notes the time of the block that the list is of.
    pub fn check_age(&self, time: Option<TimestampMs>) {
        let age_ms = time.map(|time| clock::now().unix.0.saturating_sub(time.0));
        let is_outdated = age_ms.is_none_or(|age| age > OUTDATED_MS + 2 * self.idle_ms);
        self.is_outdated.store(is_outdated, Relaxed);
        self.network.ask_configured_peers(is_outdated);
    }

    pub fn is_outdated(&self) -> bool {
        self.is_outdated.load(Relaxed)
    }
}
