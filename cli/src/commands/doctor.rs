//! `tintype doctor`: checks a testnet or a node for common problems.

use crate::{
    context::{Context, running_client},
    failure::{Failure, Result},
    table::table,
    testnet::{Member, Testnet, create::now, network_config, ports::is_free, process},
};
use node::{config::NodeDir, versions};
use rustix::fs::Access;
use serde::Serialize;
use serde_json::json;
use std::{
    net::{TcpStream, ToSocketAddrs},
    path::Path,
    time::Duration,
};

/// Below this, free disk space is reported as a problem.
const FREE_BYTES_MIN: u64 = 1 << 30;
/// Earliest plausible time in Unix seconds: the start of 2025.
const CLOCK_MIN_S: u64 = 1_735_689_600;
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Serialize)]
struct Check {
    what: String,
    ok: bool,
    found: String,
    help: String,
}

impl Check {
    fn new(
        what: impl Into<String>,
        outcome: std::result::Result<String, (String, String)>,
    ) -> Self {
        let what = what.into();
        match outcome {
            Ok(found) => Self {
                what,
                ok: true,
                found,
                help: String::new(),
            },
            Err((found, help)) => Self {
                what,
                ok: false,
                found,
                help,
            },
        }
    }
}

/// # Errors
/// `unhealthy`, with the results of all checks, if one of them fails.
pub fn run(context: &Context) -> Result {
    let members = members(context)?;
    let mut checks = vec![disk(&context.dir), clock()];
    for member in &members {
        checks.extend(node_checks(member));
    }
    let failed = checks.iter().filter(|check| !check.ok).count();
    let document = json!({"ok": failed == 0, "checks": checks});
    let text = || {
        let row = |c: &Check| {
            let mark = if c.ok { "ok" } else { "FAILED" };
            let help = if c.help.is_empty() {
                String::new()
            } else {
                format!(": {}", c.help)
            };
            vec![
                mark.to_owned(),
                c.what.clone(),
                format!("{}{help}", c.found),
            ]
        };
        table(
            &["STATUS", "CHECK", "RESULT"],
            &checks.iter().map(row).collect::<Vec<_>>(),
        )
    };
    if failed == 0 {
        context.out.result(&document, text);
        return Ok(());
    }
    if !context.out.is_json() {
        context.out.text(&text());
    }
    let message = format!("{failed} of {} checks failed", checks.len());
    let help = checks
        .iter()
        .find(|c| !c.ok)
        .map(|c| c.help.clone())
        .unwrap_or_default();
    Err(Failure::failed("unhealthy", message)
        .help(help)
        .with_details(&document))
}

fn members(context: &Context) -> Result<Vec<Member>> {
    let dir = NodeDir::new(&context.dir);
    if dir.config_file().is_file() {
        let name = context
            .dir
            .file_name()
            .map(|n| n.to_string_lossy().into_owned());
        return Ok(vec![Member {
            name: name.unwrap_or_else(|| "node".into()),
            dir,
        }]);
    }
    Testnet::open(&context.dir)?.members()
}

fn disk(dir: &Path) -> Check {
    let outcome = match rustix::fs::statvfs(dir) {
        Ok(stat) => {
            let free = stat.f_bavail.saturating_mul(stat.f_frsize);
            let found = format!("{} MiB free", free >> 20);
            if let Err(e) = rustix::fs::access(dir, Access::WRITE_OK) {
                let found = format!("{} is not writable: {e}", dir.display());
                let help = "mount it read-write, or run this command as the owner of the folder";
                Err((found, help.into()))
            } else if free >= FREE_BYTES_MIN {
                Ok(found)
            } else {
                let found = format!("{found}, less than {} MiB", FREE_BYTES_MIN >> 20);
                let help = "free some disk space; a node stops when its disk is full";
                Err((found, help.into()))
            }
        }
        Err(e) => Err((
            e.to_string(),
            "check that the folder exists and is readable".into(),
        )),
    };
    Check::new("disk", outcome)
}

fn clock() -> Check {
    let time = now();
    let found = time.to_string();
    let outcome = if time.0 / 1000 >= CLOCK_MIN_S {
        Ok(found)
    } else {
        Err((
            found,
            "set the clock; validators reject blocks with a wrong time".into(),
        ))
    };
    Check::new("clock", outcome)
}

fn node_checks(member: &Member) -> Vec<Check> {
    let name = &member.name;
    let describe = |e: node::config::ConfigError| {
        let failure = Failure::from(e);
        (failure.message, failure.help.into_owned())
    };
    let mut checks = Vec::new();
    let key = member
        .dir
        .key()
        .map(|key| format!("{:.12}", key.public_key()))
        .map_err(describe);
    checks.push(Check::new(format!("{name}: key"), key));
    let genesis = member
        .dir
        .genesis()
        .map(|g| format!("chain {:.12}", g.chain_id()))
        .map_err(describe);
    checks.push(Check::new(format!("{name}: genesis"), genesis));
    checks.push(Check::new(
        format!("{name}: formats"),
        check_formats(member),
    ));
    let config = match member.dir.config() {
        Ok(config) => config,
        Err(e) => {
            checks.push(Check::new(
                format!("{name}: configuration"),
                Err(describe(e)),
            ));
            return checks;
        }
    };
    if process::running_process(member).is_some() {
        checks.push(Check::new(format!("{name}: API"), check_api(member)));
    } else {
        let ports = network_config::configured_ports(&config);
        for port in ports.into_iter().flat_map(|p| [p.p2p, p.http]) {
            let outcome = if is_free(port) {
                Ok("free".to_owned())
            } else {
                let help =
                    "stop the program that uses the port, or change the port in tintype.toml";
                Err(("in use".to_owned(), help.to_owned()))
            };
            checks.push(Check::new(format!("{name}: port {port}"), outcome));
        }
    }
    if process::running_process(member).is_some() {
        checks.extend(config.p2p.peers.iter().map(|peer| check_peer(name, peer)));
    }
    checks
}

fn check_formats(member: &Member) -> std::result::Result<String, (String, String)> {
    let checked = versions::check_files(&member.dir).and_then(|_| {
        match process::running_process(member) {
            // The node has locked its indexes.
            Some(_) => Ok(()),
            None => versions::check_indexes(&member.dir),
        }
    });
    match checked {
        Ok(()) => Ok("supported".into()),
        Err(e) => Err((
            e.to_string(),
            "run the program that last used this folder".into(),
        )),
    }
}

fn check_api(member: &Member) -> std::result::Result<String, (String, String)> {
    let status = running_client(member).map(|client| client.status(DIAL_TIMEOUT));
    match status {
        Some(Ok(status)) => Ok(format!("height {}, {} peers", status.height, status.peers)),
        Some(Err(failure)) => Err((failure.message, failure.help.into_owned())),
        None => Err((
            "stopped during the check".into(),
            format!("start it with `tintype testnet start {}`", member.name),
        )),
    }
}

fn check_peer(name: &str, peer: &str) -> Check {
    let mut parts = peer.split('/').skip(1);
    let host = (parts.next(), parts.next());
    let what = format!(
        "{name}: peer {}",
        peer.split("/p2p/").next().unwrap_or(peer)
    );
    let (Some(_), Some(host)) = host else {
        return Check::new(
            what,
            Err(("invalid address".into(), "fix it in tintype.toml".into())),
        );
    };
    let address = network_config::tcp_port(peer).map(|port| (host, port));
    let resolved = address.and_then(|a| a.to_socket_addrs().ok()?.next());
    let outcome = match resolved.map(|a| TcpStream::connect_timeout(&a, DIAL_TIMEOUT)) {
        Some(Ok(_)) => Ok("reachable".into()),
        Some(Err(e)) => Err((
            e.to_string(),
            "check that the peer is running and its address is correct".into(),
        )),
        None => Err((
            "unknown host".into(),
            "fix the address in tintype.toml".into(),
        )),
    };
    Check::new(what, outcome)
}
