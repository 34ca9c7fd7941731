//! Refuses an upgrade unless every validator is known to support it, and says whom to ask.

use super::upgrade::{name, unsupported};
use crate::{
    failure::Result,
    nodes::{KnownNode, context::Context, local_nodes},
};
use client::api::{Upgrade, UpgradeValidator};

/// # Errors
/// `unsupported_protocol` if a validator's binary is too old, or no node has reported its version.
pub fn check_support(context: &Context, upgrade: &Upgrade, version: u32) -> Result {
    let local = local_nodes(&context.dir).unwrap_or_default();
    let (mut obstacles, mut advice) = (Vec::new(), Vec::new());
    let (mut old, mut unasked, mut elsewhere) = (Vec::new(), Vec::new(), Vec::new());
    for validator in &upgrade.validators {
        let name = name(validator);
        match validator.supports {
            Some(highest) if highest >= version => {}
            Some(highest) => {
                obstacles.push(format!("{name} supports only {highest}"));
                old.push(name);
            }
            None => {
                obstacles.push(format!("{name} is not connected to any node that answered"));
                match local.iter().find(|node| is_node_of(node, validator)) {
                    Some(node) => match node.client() {
                        Err(stopped) => advice.push(format!("{name} is stopped: {}", stopped.help)),
                        Ok(_) if !context.nodes.is_empty() => unasked.push(node.name()),
                        Ok(_) => advice.push(format!(
                            "see why {name} does not answer with `tintype status`"
                        )),
                    },
                    None => elsewhere.push(name),
                }
            }
        }
    }
    if obstacles.is_empty() {
        return Ok(());
    }
    if !old.is_empty() {
        let old = old.join(", ");
        advice.push(format!(
            "start {old} with a newer binary, and update client libraries first, too"
        ));
    }
    if !unasked.is_empty() {
        advice.push(format!("add `--node {}`", unasked.join(" --node ")));
    }
    if let Some(first) = elsewhere.first() {
        let without = match context.nodes.is_empty() {
            true => "",
            false => ", and leave out --node",
        };
        advice.push(format!(
            "for {all}, ask the validator or its sentry, which must be running: add it as in `tintype remote add {first} URL`{without}; \
             or let its operator confirm the version with `tintype query upgrade`, and pass --force",
            all = elsewhere.join(", ")
        ));
    }
    let message = format!(
        "not all validators are known to support protocol {version}: {}",
        obstacles.join(", ")
    );
    advice.push("with --force, a validator that is too old stops at the switch".into());
    Err(unsupported(message).help(advice.join("; ")))
}

fn is_node_of(node: &KnownNode, validator: &UpgradeValidator) -> bool {
    let key = node.local().and_then(|one| one.dir.validator_key().ok());
    key.is_some_and(|key| key.address() == validator.address)
}
