//! `tintype testnet --followers` and `--sentries`: does for the followers of a new testnet what
//! `testnet add` does.

use super::add::create_accounts;
use crate::{
    failure::{Failure, Result},
    nodes::{
        context::Context,
        running_client,
        status::{NetworkStatus, Poller},
    },
    testnet::{LocalNode, process},
};
use std::time::Duration;

/// Waits until the followers follow the chain, and gives them accounts.
///
/// # Errors
/// If one of them exits, or has no block after `limit`.
pub(super) fn set_up(
    context: &Context,
    poller: &mut Poller,
    limit: Duration,
    is_interrupted: &dyn Fn() -> bool,
) -> Result {
    let testnet = context.testnet()?;
    let (followers, base) = (testnet.followers()?, testnet.genesis()?.base_height());
    let mut validators = testnet.nodes()?;
    validators.retain(|member| followers.iter().all(|one| one.name != member.name));
    let validators = Vec::from_iter(validators.iter().filter_map(running_client));
    let first_late = |status: &NetworkStatus| {
        let follows = |member: &LocalNode| {
            let node = status.node(&member.name);
            node.is_some_and(|node| node.ready && node.height > Some(base))
        };
        followers.iter().find(|member| !follows(member))
    };
    let status = poller.poll_until(limit, &|status| {
        is_interrupted() || first_late(status).is_none_or(|late| !late.dir.is_running())
    })?;
    match first_late(&status) {
        _ if is_interrupted() => Err(process::interrupted()),
        Some(late) if !late.dir.is_running() => {
            Err(process::ended(late, "exited before its first block"))
        }
        Some(LocalNode { name, .. }) => {
            let seconds = limit.as_secs();
            let message = format!("{name} does not follow the chain after {seconds} s");
            Err(Failure::failed("timeout", message).help(format!(
                "see `tintype testnet logs {name}`; this machine may be too busy for so many nodes"
            )))
        }
        None => {
            create_accounts(context, &followers, &validators);
            Ok(())
        }
    }
}
