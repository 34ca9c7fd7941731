//! `tintype testnet down`: stops all nodes, and the launcher if it runs in another terminal.

use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
    testnet::{Testnet, lock, process},
};
use rustix::process::Signal;
use serde_json::json;
use std::time::{Duration, Instant};

/// Longer than the launcher gives its nodes to stop.
const LAUNCHER_TIMEOUT: Duration = Duration::from_secs(25);

pub fn run(context: &Context) -> Result {
    let testnet = context.testnet()?;
    let mut running = testnet.nodes()?;
    running.retain(|node| node.dir.process().is_some());
    let mut running = Vec::from_iter(running.into_iter().map(|node| node.name));
    // The launcher needs the lock to stop its nodes.
    stop_launcher(&testnet)?;
    let _lock = lock::lock_testnet(&testnet)?;
    let nodes = testnet.nodes()?;
    for name in process::stop_all(&nodes, &|| false) {
        if !running.contains(&name) {
            running.push(name);
        }
    }
    process::check_ended(&nodes)?;
    let dir = testnet.dir().display().to_string();
    context
        .out
        .result(&json!({"dir": dir, "stopped": running}), || {
            if running.is_empty() {
                "no nodes were running".into()
            } else {
                format!("stopped {}", running.join(", "))
            }
        });
    Ok(())
}

fn stop_launcher(testnet: &Testnet) -> Result {
    let Some(holder) = lock::holder(testnet)? else {
        return Ok(());
    };
    let Some(launcher) = holder.process() else {
        return Ok(());
    };
    launcher.signal(Signal::TERM).map_err(|e| {
        Failure::failed(
            "io",
            format!("cannot signal the launcher (process {}): {e}", holder.pid),
        )
    })?;
    let deadline = Instant::now() + LAUNCHER_TIMEOUT;
    while lock::holder(testnet)?.as_ref() == Some(&holder) && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}
