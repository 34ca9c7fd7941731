//! `tintype tx parameter`: changes one of the chain's parameters.
//!
//! Validators approve a complete set of parameters. So the proposal is the set in force with one value changed. The set in force comes from
//! a verified answer: nobody should sign parameters that a single node made up.

use super::approvals::{approve_by_all, deadline_of};
use crate::proofs::proof_checker;
use crate::{
    api::ChainParameters,
    context::Context,
    failure::{Exit, Failure, Result},
    sender::{Options, sender},
    transaction_text::text,
};
use client::{Client, paths, query};
use ledger::{
    genesis::Parameters,
    keys::SecretKey,
    transaction::{Operation, Proposal},
};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Approves the change with the key `approver`, or with every local validator key if that is `None`.
///
/// # Errors
/// `usage` for an unknown parameter or a value out of range, `nothing_to_change`, `no_validator_key`, and what the ledger rejects.
pub fn run(
    context: &Context,
    name: &str,
    value: u64,
    approver: Option<&SecretKey>,
    options: Options,
) -> Result {
    // Finds typing errors before any request is sent.
    with_value(&Parameters::default(), name, value)?;
    let deadline = deadline_of(options);
    let client = context.client()?.with_deadline(Some(deadline));
    let before = in_force(context, &client)?;
    let wanted = with_value(&before, name, value)?;
    wanted.check().map_err(|e| Failure::usage(e.to_string()))?;
    if wanted == before {
        let message = format!("{name} is already {value}");
        return Err(
            Failure::new(Exit::Refused, "nothing_to_change", message).help("choose another value")
        );
    }
    let operation = Operation::Approve {
        proposal: Proposal::Parameters(wanted),
    };
    let answer = match approver {
        Some(key) => sender(&client, context)?.send(key, &[operation], options)?,
        None => {
            let answer = approve_by_all(context, &client, &operation, options)?;
            if options.wait.is_some() {
                wait_until_in_force(&client, &wanted, deadline)
                    .map_err(|failure| failure.with_details(&answer))?;
            }
            answer
        }
    };
    context.out.result(&answer, || text(&answer));
    Ok(())
}

fn in_force(context: &Context, client: &Client) -> Result<Parameters> {
    let path = paths::PARAMETERS.to_owned() + &query(None, &["proof=true"]);
    let checker = proof_checker(&context.dir, client)?;
    let (answer, _) = checker.get_verified::<ChainParameters>(&path, &())?;
    Ok(answer.parameters)
}

/// The parameters with `name` set to `value`.
fn with_value(parameters: &Parameters, name: &str, value: u64) -> Result<Parameters> {
    let mut fields = match serde_json::to_value(parameters) {
        Ok(serde_json::Value::Object(fields)) => fields,
        _ => serde_json::Map::new(),
    };
    let Some(field) = fields.get_mut(name) else {
        let known: Vec<&str> = fields.keys().map(String::as_str).collect();
        return Err(Failure::usage(format!("unknown parameter {name:?}"))
            .help(format!("available parameters: {}", known.join(", "))));
    };
    *field = value.into();
    serde_json::from_value(fields.into())
        .map_err(|_| Failure::usage(format!("{value} is too large for {name}")))
}

fn wait_until_in_force(client: &Client, wanted: &Parameters, deadline: Instant) -> Result {
    loop {
        // The approvals are committed, so a failed request is no reason to report a failure.
        let answer = client.get::<ChainParameters>(paths::PARAMETERS);
        if answer.is_ok_and(|answer| answer.parameters == *wanted) {
            return Ok(());
        }
        if Instant::now() >= deadline {
            break;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    let message = "timed out; the change is approved, but this node has not shown it in force";
    Err(Failure::failed("timeout", message)
        .help("check with `tintype testnet status` whether the node is synced"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_approved_change_is_not_reported_as_a_failed_request() {
        let node = crate::fake_node::node("node", |_| None);
        let failure =
            wait_until_in_force(&node, &Parameters::default(), Instant::now()).unwrap_err();
        assert!(failure.message.contains("is approved"), "{failure}");
    }

    #[test]
    fn only_the_named_parameter_changes() {
        let before = Parameters::default();
        let after = with_value(&before, "snapshot_interval", 7).unwrap();
        assert_eq!(after.snapshot_interval, 7);
        let snapshot_interval = before.snapshot_interval;
        assert_eq!(
            Parameters {
                snapshot_interval,
                ..after
            },
            before
        );
        assert_eq!(
            with_value(&before, "operations_max", 5)
                .unwrap()
                .operations_max,
            5
        );
        for (name, value) in [("interval", 7), ("operations_max", u64::MAX)] {
            assert_eq!(with_value(&before, name, value).unwrap_err().code, "usage");
        }
        let unknown = with_value(&before, "interval", 7).unwrap_err();
        assert!(
            unknown.help.contains("snapshot_interval"),
            "{}",
            unknown.help
        );
    }
}
