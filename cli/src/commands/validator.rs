//! `tintype tx validator add|remove`: changes the validator set.
//!
//! Each validator approves with its own transaction, see [`super::approvals`]. An approved change takes effect two blocks later.

use super::{
    approvals::{approve_by_all, deadline_of, validators},
    review::{Consent, Review},
};
use crate::{
    api::Validator,
    context::Context,
    failure::{Exit, Failure, Result},
    names::{Names, typed::TypedIdentities},
    sender::{Options, sender},
    transaction_text::text,
};
use clap::Subcommand;
use client::Client;
use ledger::{
    keys::{PublicKey, SecretKey},
    transaction::{Operation, Proposal},
    units::Power,
};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone, Debug, Subcommand)]
pub enum ValidatorCommand {
    /// Add a validator, or change its voting power
    Add {
        /// Name of a node, or a public key
        validator: String,
        /// Voting power
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        power: u64,
    },
    /// Remove a validator
    Remove {
        /// Name of a node, or its public key or address
        validator: String,
    },
}

/// A validator's new voting power. 0 removes the validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PowerChange {
    pub public_key: PublicKey,
    pub power: Power,
}

impl PowerChange {
    /// `set` has the validators in force.
    ///
    /// # Errors
    /// `not_found` for an unknown name, `not_a_node` for a client key.
    fn of(
        typed: &mut TypedIdentities<'_>,
        command: &ValidatorCommand,
        set: &[Validator],
    ) -> Result<Self> {
        let (public_key, power) = match command {
            ValidatorCommand::Add { validator, power } => (typed.validator_key(validator)?, *power),
            // Any key can be removed, even one that should never have been a validator.
            ValidatorCommand::Remove { validator } => {
                let address = typed.names.address(validator).ok();
                match set.iter().find(|v| Some(v.address) == address) {
                    Some(found) => (found.public_key, 0),
                    None => (typed.names.public_key(validator)?, 0),
                }
            }
        };
        let power = Power(power);
        Ok(Self { public_key, power })
    }

    pub const fn operation(self) -> Operation {
        let Self { public_key, power } = self;
        Operation::Approve {
            proposal: Proposal::Validator { public_key, power },
        }
    }

    fn is_in_force(&self, set: &[Validator]) -> bool {
        let found = set.iter().find(|v| v.public_key == self.public_key);
        found.map_or(Power(0), |v| v.power) == self.power
    }
}

/// Approves the change with the key `approver`, or with every local validator key if that is `None`.
///
/// # Errors
/// `nothing_to_change`, `no_validator_key`, and what the ledger rejects.
pub fn run(
    context: &Context,
    command: &ValidatorCommand,
    approver: Option<&SecretKey>,
    (options, consent): (Options, Consent),
) -> Result {
    let (deadline, names) = (deadline_of(options), Names::of(&context.dir));
    let mut typed = TypedIdentities::new(&names);
    if let ValidatorCommand::Add { validator, .. } = command {
        // Finds typing errors before any request is sent.
        typed.validator_key(validator)?;
    }
    let client = context.client()?.with_deadline(Some(deadline));
    let set = validators(&client, None)?.validators;
    let change = PowerChange::of(&mut typed, command, &set)?;
    if change.is_in_force(&set) {
        let key = change.public_key;
        let who = names
            .name_of(&key.address())
            .unwrap_or_else(|| key.to_bech32());
        let message = match change.power {
            Power(0) => format!("{who} is not a validator"),
            power => format!("{who} is already a validator with power {power}"),
        };
        return Err(Failure::new(Exit::Refused, "nothing_to_change", message)
            .help("list the validators with `tintype query validators`"));
    }
    let review = Review {
        context,
        client: &client,
        typed: &typed,
        consent,
    };
    let deadline = deadline + review.run(&[change.operation()])?.thinking;
    let client = client.with_deadline(Some(deadline));
    let answer = match approver {
        Some(key) => sender(&client, context)?.send(key, &[change.operation()], options)?,
        None => {
            let answer = approve_by_all(context, &client, &change.operation(), options)?;
            if options.wait.is_some() {
                wait_until_in_force(&[&client], change, deadline)
                    .map_err(|failure| failure.with_details(&answer))?;
            }
            answer
        }
    };
    context.out.result(&answer, || text(&answer));
    Ok(())
}

/// Waits until an approved change has taken effect on each of these nodes. One may be a block behind the others.
pub fn wait_until_in_force(nodes: &[&Client], change: PowerChange, deadline: Instant) -> Result {
    let mut nodes = nodes.iter().copied().peekable();
    while let Some(node) = nodes.peek() {
        // The approvals are committed, so a failed request is no reason to report a failure.
        if validators(node, None).is_ok_and(|set| change.is_in_force(&set.validators)) {
            nodes.next();
        } else if Instant::now() >= deadline {
            break;
        } else {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    if nodes.peek().is_none() {
        return Ok(());
    }
    let message = "timed out; the change is approved and takes effect after two more blocks";
    Err(Failure::failed("timeout", message)
        .help("check that the validators are running with `tintype testnet status`"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_node;
    use ledger::test_chain::key;
    use serde_json::json;
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    };

    /// The second node has the block with the last approval later than the first one.
    #[test]
    fn a_change_is_in_force_when_all_nodes_have_it() {
        let change = PowerChange {
            public_key: key(1).public_key(),
            power: Power(1),
        };
        let requests = Arc::new(AtomicUsize::new(0));
        let node = |requests: &Arc<AtomicUsize>, in_force_after| {
            let requests = Arc::clone(requests);
            fake_node::node("node", move |_| {
                let before = requests.fetch_add(1, Ordering::Relaxed);
                let validator = json!({
                    "name": "new", "public_key": change.public_key, "power": change.power,
                    "address": change.public_key.address(),
                });
                let validators = vec![validator; usize::from(before >= in_force_after)];
                let hash = "00".repeat(32);
                Some(json!({
                    "validators": validators, "total_power": 1, "height": 1, "state_root": hash, "verified": true,
                }))
            })
        };
        let (first, second) = (node(&Arc::default(), 0), node(&requests, 2));
        wait_until_in_force(
            &[&first, &second],
            change,
            Instant::now() + Duration::from_secs(60),
        )
        .unwrap();
        assert_eq!(requests.load(Ordering::Relaxed), 3);
    }
}
