//! The options for a new testnet, and their defaults.

use super::accounts::{Accounts, is_usual_name};
use crate::{
    failure::{Failure, Result},
    parameters::{ParameterValues, with_values},
    testnet::ports::{self, Ports},
};
use ledger::genesis::{Generated, Parameters};
use ledger::{keys::PublicKey, state::State, units::Amount};
use std::collections::BTreeSet;

pub const VALIDATORS: usize = 4;
/// All validators run on this machine, so their number is limited.
pub const VALIDATORS_MAX: usize = 100;
pub const FOLLOWERS_MAX: usize = 100;

/// The options for a new testnet. `None` means the default, or that an existing testnet may have any value.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    pub validators: Option<usize>,
    /// The number of nodes without a vote, which are named after the validators.
    pub followers: Option<usize>,
    /// Whether each validator has a sentry as its only peer.
    pub sentries: bool,
    /// The parameters that differ from the defaults.
    pub parameters: ParameterValues,
    /// The accounts besides the faucet.
    pub accounts: Option<Accounts>,
    /// The text from which the keys of the accounts are derived, see [`crate::testnet::seeded`].
    pub seed: Option<String>,
    /// The number of generated records in the initial state.
    pub entries: Option<u64>,
    /// Whether only validators and members may connect.
    pub private: bool,
    /// Whether the validators will set a unit.
    pub has_unit: bool,
    /// The protocol version of the genesis.
    pub protocol: Option<u32>,
    /// The first port to use.
    pub base_port: Option<u16>,
    /// Whether to replace an existing testnet.
    pub fresh: bool,
}

impl Plan {
    pub fn count(&self) -> Result<usize> {
        let count = self.validators.unwrap_or(VALIDATORS);
        if (1..=VALIDATORS_MAX).contains(&count) {
            return Ok(count);
        }
        let message =
            format!("invalid number of validators {count}: it must be 1 to {VALIDATORS_MAX}");
        Err(Failure::usage(message))
    }

    /// The number of validators, sentries and followers.
    pub fn node_count(&self) -> Result<usize> {
        let followers = self.followers.unwrap_or(0);
        if followers > FOLLOWERS_MAX {
            let message =
                format!("invalid number of followers {followers}: it must be 0 to {FOLLOWERS_MAX}");
            return Err(Failure::usage(message)
                .help("all nodes of a testnet run on this machine; choose fewer"));
        }
        Ok(self.count()? * (1 + usize::from(self.sentries)) + followers)
    }

    /// Whether the testnet may give this name to an account or a node of its own.
    pub fn is_own_name(&self, name: &str) -> bool {
        let is_named = |names: &[String]| names.iter().any(|own| own == name);
        is_usual_name(name) || matches!(&self.accounts, Some(Accounts::Named(all)) if is_named(all))
    }

    /// The members of the genesis. A chain that continues a state has that one's.
    pub(super) fn members(
        &self,
        continued: Option<&State>,
        followers: Vec<PublicKey>,
    ) -> Option<Vec<PublicKey>> {
        match continued.map(State::members) {
            Some(members) => members.private.then_some(members.keys),
            None => self.private.then_some(followers),
        }
    }

    pub(super) fn parameters(&self) -> Result<Parameters> {
        let mut parameters = Parameters::default();
        // With a deposit for its reference, an account could not pay all that it has.
        if self.private || self.has_unit {
            parameters.entry_deposit = Amount(0);
        }
        let parameters = with_values(parameters, &self.parameters)?;
        parameters
            .check()
            .map_err(|e| Failure::usage(e.to_string()))?;
        Ok(parameters)
    }

    pub(super) fn generated(&self) -> Option<Generated> {
        // A genesis cannot have 0 generated records, but `--entries 0` is valid and means none.
        self.entries.filter(|count| *count > 0).map(Generated::of)
    }

    /// Chooses free ports for all nodes.
    pub(super) fn ports(&self) -> Result<Vec<Ports>> {
        match self.base_port {
            Some(base) => ports::from_base(self.node_count()?, base),
            None => ports::choose(self.node_count()?, &BTreeSet::new()),
        }
    }
}
