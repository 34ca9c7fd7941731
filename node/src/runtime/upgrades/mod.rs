//! Owns the approvals of an upgrade until a block has them. See [`ledger::upgrade`].
//!
//! An approval comes from an operator or from a peer, and only its signature is trusted. It is
//! durable before anybody hears of it. The module `network` passes it to peers and to the replica.

pub mod file;

use super::lock;
use crate::{
    handle::Refusal,
    runtime::monitoring::jobs::{Job, Jobs},
};
use api_types::{Upgrade, UpgradeApproval, UpgradeValidator};
use ledger::{
    genesis::Genesis,
    hash::{ChainId, TxId},
    state::State,
    transaction::{SignedTransaction, VerifiedTransaction},
    untrusted::Untrusted,
    upgrade::ApprovalPool,
    validators::{Validator, ValidatorSet},
};
use p2p::{Network, Peer, Software};
use std::{path::PathBuf, sync::Mutex};
use tokio::sync::Notify;

pub struct Upgrades {
    /// The program of this node.
    pub software: Software,
    /// Wakes the task that passes approvals on.
    pub added: Notify,
    chain: ChainId,
    path: PathBuf,
    pool: Mutex<ApprovalPool>,
    /// Held while the file is written, so that readers of the pool never wait for the disk.
    writing: Mutex<()>,
    jobs: Jobs,
}

impl Upgrades {
    /// `pool` is what [`file::read`] has found at `path`.
    pub fn new(
        software: Software,
        chain: ChainId,
        path: PathBuf,
        pool: ApprovalPool,
        jobs: &Jobs,
    ) -> Self {
        Self {
            software,
            added: Notify::new(),
            chain,
            path,
            pool: Mutex::new(pool),
            writing: Mutex::default(),
            jobs: jobs.clone(),
        }
    }

    /// The approvals that count for the block after `state`.
    pub fn valid_after(&self, state: &State) -> ApprovalPool {
        let mut pool = lock(&self.pool).clone();
        pool.retain_valid(&state.upgrade_context());
        pool
    }

    /// Whether this is the id of an approval that counts for the block after `state`.
    pub fn is_waiting(&self, id: &TxId, state: &State) -> bool {
        let pool = lock(&self.pool);
        let found = pool.iter().find(|approval| approval.id() == *id);
        found.is_some_and(|approval| state.upgrade_context().check(approval).is_ok())
    }

    /// Whether an approval would be new here. Costs no signature check.
    pub fn lacks(&self, approval: &Untrusted<SignedTransaction>) -> bool {
        lock(&self.pool).lacks(&approval.claim().transaction)
    }

    /// Checks an approval and stores it. Waits for the disk.
    pub fn add(
        &self,
        approval: Untrusted<SignedTransaction>,
        state: &State,
    ) -> Result<(), Refusal> {
        let version = state
            .upgrade_context()
            .check(&approval.claim().transaction)?
            .version;
        let approval = approval.verify(&self.chain)?;
        let validator = approval.sender().to_bech32();
        let _writing = lock(&self.writing);
        let mut pool = self.valid_after(state);
        if pool.insert(approval) {
            let written = self
                .jobs
                .record(Job::StoreApprovals, file::write(&self.path, &pool));
            written.map_err(|error| Refusal::NotReady(error.to_string()))?;
            *lock(&self.pool) = pool;
            tracing::info!(%validator, version, "a validator has approved an upgrade");
            self.added.notify_one();
        }
        Ok(())
    }

    /// Writes the stored approvals again, to find out whether the disk works now.
    pub fn save_again(&self) {
        let _writing = lock(&self.writing);
        let pool = lock(&self.pool).clone();
        let written = file::write(&self.path, &pool);
        self.jobs.report(Job::StoreApprovals, written);
    }

    /// Who runs what, and who has approved, as far as this node knows. `following` are the peers
    /// with recent blocks.
    pub fn describe(
        &self,
        state: &State,
        genesis: &Genesis,
        network: &Network,
        following: &[Peer],
    ) -> Upgrade {
        let (pool, peers) = (self.valid_after(state), network.peers());
        let names = state.validator_names(genesis);
        let describe = |validator: &Validator| {
            let public_key = validator.public_key;
            let peer = peers
                .iter()
                .find(|info| network.key_of(info.peer) == public_key);
            let software = match network.key_of(network.local()) == public_key {
                true => Some(&self.software),
                false => peer.and_then(|info| info.software.as_ref()),
            };
            let own = pool.iter().filter(|a| a.sender() == validator.address);
            let approvals: Vec<_> = own.filter_map(describe_approval).collect();
            UpgradeValidator {
                name: names.get(&validator.address).map(str::to_owned),
                address: validator.address,
                power: validator.power,
                version: software.map(|software| software.version.clone()),
                supports: software.map(|software| software.chain_protocol),
                approved: !approvals.is_empty(),
                approvals,
            }
        };
        let validators = state.next_validators();
        let with_own = |others: &mut dyn Iterator<Item = Peer>| {
            let nodes = std::iter::once(network.local()).chain(others);
            nodes.map(|peer| network.key_of(peer).address()).collect()
        };
        Upgrade {
            chain_id: self.chain,
            height: state.height(),
            protocol: state.protocol_version(),
            supports: self.software.chain_protocol,
            power_needed: ValidatorSet::quorum_of(validators.total()),
            validators: validators.iter().map(describe).collect(),
            connected: with_own(&mut peers.iter().map(|info| info.peer)),
            following: with_own(&mut following.iter().copied()),
        }
    }
}

fn describe_approval(approval: &VerifiedTransaction) -> Option<UpgradeApproval> {
    Some(UpgradeApproval {
        id: approval.id(),
        protocol: approval.approved_protocol()?,
        last_valid: approval.last_valid,
    })
}
