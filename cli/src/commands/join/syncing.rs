//! Runs a joining node in this process, until its folder has a verified state.

use super::AGAIN;
use crate::{
    failure::{Exit, Failure, Result},
    nodes::REMOTE_TIMEOUT,
    output::{
        Output,
        sync_bar::{progress_bar, update_bar},
        table::visible,
        version,
    },
};
use client::{Client, api::Status, light_block};
use ledger::light::Checkpoint;
use node::{
    config::{Config, NodeDir},
    runtime::{NodeError, run_during},
};
use std::{
    net::TcpListener,
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a node with the trusted state may go on to the newest block. `tintype node` does the rest.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);

pub fn failed(error: &NodeError) -> Failure {
    let help = match error {
        NodeError::Http { .. } | NodeError::Network(_) => {
            "choose free ports with --listen and --http"
        }
        _ => AGAIN,
    };
    Failure::failed("node_failed", error.to_string()).help(help)
}

/// Returns the node's last status.
pub fn run(out: Output, dir: &NodeDir, http: &TcpListener, trusted: Checkpoint) -> Result<Status> {
    let address = http
        .local_addr()
        .map_err(|e| Failure::failed("io", e.to_string()))?;
    let client = Client::new("the new node", &address.to_string()).without_proxy();
    let client = client
        .with_token(Some(dir.ensure_token()?))
        .allow_http(true);
    let change = |config: &mut Config| {
        config.software.version = version::with_commit();
        config.sync.trust = Some(trusted);
    };
    let mut result = None;
    let mut watch = |is_running: &dyn Fn() -> bool| {
        result = await_state(out, &client, trusted, is_running)
            .map(|status| check_block(&client, trusted).map(|()| status));
    };
    run_during(dir, http, &change, &mut watch).map_err(|error| failed(&error))?;
    result.unwrap_or_else(|| Err(failed(&NodeError::Crashed("the node"))))
}

fn await_state(
    out: Output,
    client: &Client,
    trusted: Checkpoint,
    is_running: &dyn Fn() -> bool,
) -> Option<Status> {
    let (bar, mut shown, mut reached) = (progress_bar(out), Vec::new(), None);
    while is_running() {
        std::thread::sleep(POLL_INTERVAL);
        let Ok(status) = client.status(REMOTE_TIMEOUT) else {
            continue;
        };
        update_bar(&bar, &status, Some(trusted.height));
        if status.height >= trusted.height
            && (status.ready || reached.get_or_insert_with(Instant::now).elapsed() > CATCH_UP_MAX)
        {
            bar.finish_and_clear();
            return Some(status);
        }
        for problem in status.problems.iter().filter(|one| !shown.contains(*one)) {
            bar.suspend(|| out.note(&visible(&format!("{}: {problem}", status.name))));
        }
        shown = status.problems;
    }
    bar.finish_and_clear();
    None
}

/// A node that has executed the blocks may not have compared them with the trusted one yet.
fn check_block(client: &Client, trusted: Checkpoint) -> Result {
    match light_block(client, &trusted.height.to_string()) {
        Ok(own) if own.checkpoint() != trusted => {
            let message = format!(
                "this node's block {} is not that of the invitation",
                trusted.height
            );
            Err(
                Failure::new(Exit::Disagreement, "verification_failed", message).help(
                    "ask who sent the invitation which chain is right, and join with another --dir",
                ),
            )
        }
        // The validators of that block have signed a later snapshot.
        Err(error) if error.code != "pruned" => Err(error.into()),
        _ => Ok(()),
    }
}
