//! Gives one error, `thread_limit`, wherever a command cannot start a thread.

use crate::{
    failure::{Failure, Result},
    log,
    output::Output,
};
use node::runtime::thread_limit as limit;
use std::{panic, sync::Once};

/// Checks that so many nodes with pools of this size can start, before any of them changes a file.
pub fn check_nodes(nodes: usize, pool_threads: usize) -> Result {
    let count = nodes * limit::threads_of_node(pool_threads);
    let users = match nodes {
        1 => "a node".to_owned(),
        _ => format!("{nodes} nodes"),
    };
    limit::check(count).map_err(|_| failure(&format!("{count} more threads for {users}")))
}

/// Replaces the failure if a limit on threads is its cause. Its own words may blame something else.
pub fn explain(found: Failure) -> Failure {
    // Other codes say more, or quote a node on another host.
    let is_vague = matches!(
        &*found.code,
        "io" | "node_failed" | "node_ended" | "signer_failed"
    );
    let is_cause = limit::is_cause_of(&found.message) || found.message.contains(limit::HELP);
    if !is_vague || !is_cause {
        return found;
    }
    Failure {
        details: found.details,
        ..failure("a thread")
    }
}

/// Exits if a library panics because it cannot start a thread. Otherwise, a node would take such a
/// panic of sled for a damaged index.
pub fn exit_on_panic(out: Output) {
    static FIRST: Once = Once::new();
    let other_panics = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if !limit::is_cause_of(&panic.to_string()) {
            return other_panics(panic);
        }
        FIRST.call_once(|| {
            let failure = failure("a thread");
            log::report_failure(out, &failure);
            std::process::exit(i32::from(failure.exit as u8));
        });
    }));
}

fn failure(what: &str) -> Failure {
    let message = format!("cannot start {what}: {}", limit::describe());
    Failure::failed("thread_limit", message).help(limit::HELP)
}
