//! `tintype doctor`: checks a testnet or a node for common problems. It changes no file of theirs.

use crate::{
    context::{Context, running_client},
    failure::{Failure, Result},
    log_level,
    table::table,
    testnet::{Member, Testnet, copy::copy, create::now, network_config, ports::is_free, process},
};
use ledger::store::{StoreError, volume};
use node::{
    config::{Config, NodeDir, format_bytes},
    runtime::disk::{DiskUsage, VolumeUsage},
    versions,
};
use rustix::fs::Access;
use serde::Serialize;
use serde_json::json;
use std::{
    net::{TcpStream, ToSocketAddrs},
    path::Path,
    time::Duration,
};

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

/// What a check has found. If it failed, also what to do.
type Finding = std::result::Result<String, (String, String)>;

impl Check {
    fn new(what: impl Into<String>, outcome: Finding) -> Self {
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
    let mut checks = disk_checks(&context.dir, &members);
    checks.push(clock());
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
    if node::config::remotes_file(&context.dir).exists() && context.members()?.is_empty() {
        let message = format!("{} has only remotes", context.dir.display());
        return Err(Failure::failed("not_a_node", message)
            .help("check them with `tintype status`, or run `tintype doctor` on their hosts"));
    }
    Testnet::open(&context.dir)?.members()
}

/// Checks the volume of the folder, and each other one that a node uses.
fn disk_checks(dir: &Path, members: &[Member]) -> Vec<Check> {
    let mut checks = vec![Check::new("disk", check_folder(dir))];
    for Member { name, dir } in members {
        let usage = DiskUsage::measure(dir);
        let found = dir.check_volumes().map(|()| usage_text(&usage));
        let help = || "mount the volume, and start the node again".to_owned();
        let found = found.map_err(|error| (error.to_string(), help()));
        checks.push(Check::new(format!("{name}: data"), found));
        for own in usage.volumes.iter().filter(|v| volume::is_fixed(&v.path)) {
            let what = format!("{name}: volume of {}", own.folders.join(", "));
            checks.push(Check::new(what, check_volume(own)));
        }
    }
    checks
}

fn usage_text(usage: &DiskUsage) -> String {
    let used = usage.folders.iter().filter(|folder| folder.bytes > 0);
    let sizes: Vec<String> = used
        .map(|folder| format!("{} {}", folder.name, format_bytes(folder.bytes)))
        .collect();
    let advice = usage.set_aside_advice().map(|text| format!("; {text}"));
    sizes.join(", ") + &advice.unwrap_or_default()
}

fn check_folder(dir: &Path) -> Finding {
    let help = "check that the folder exists and is readable";
    check_volume(&VolumeUsage::of(dir).map_err(|e| (e.to_string(), help.to_owned()))?)
}

fn check_volume(volume: &VolumeUsage) -> Finding {
    if let Err(e) = rustix::fs::access(&volume.path, Access::WRITE_OK) {
        let found = format!("{} is not writable: {e}", volume.path.display());
        let help = "mount it read-write, or run this command as the owner of the folder";
        return Err((found, help.into()));
    }
    let found = format!("{} MiB free", volume.free_bytes >> 20);
    if !volume.is_low() {
        return Ok(found);
    }
    let found = format!("{found}, less than {} MiB", volume.reserve_bytes() >> 20);
    let help =
        "free some disk space, or limit `ledger.keep_bytes`; a node stops when its disk is full";
    Err((found, help.into()))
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
        .map(|key| key.public_key().to_bech32())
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
    checks.push(Check::new(
        format!("{name}: configuration"),
        check_config(&config),
    ));
    if process::running_process(member).is_some() {
        checks.extend(check_running(member));
        // A `/dnsaddr` is a list of peers. The node logs it if it cannot read one.
        let peers = config
            .p2p
            .peers
            .iter()
            .filter(|peer| !peer.starts_with("/dnsaddr/"));
        checks.extend(peers.map(|peer| check_peer(name, peer)));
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
    checks
}

fn check_config(config: &Config) -> Finding {
    log_level::filter(&config.log_level).map_err(|e| (e.message, e.help.into_owned()))?;
    Ok([vec!["valid".to_owned()], config.warnings()]
        .concat()
        .join("; "))
}

fn check_formats(member: &Member) -> Finding {
    versions::check_files(&member.dir).map_err(|error| unsupported(&error))?;
    // A running node has checked its indexes itself.
    if process::running_process(member).is_none() {
        check_indexes(&member.dir)?;
    }
    Ok("supported".into())
}

fn unsupported(error: &StoreError) -> (String, String) {
    (
        error.to_string(),
        "run the program that last used this folder".into(),
    )
}

/// Checks copies, because reading the version of an index rewrites its files.
fn check_indexes(dir: &NodeDir) -> std::result::Result<(), (String, String)> {
    let not_copied = |error: std::io::Error| {
        let found = format!("cannot copy the indexes to check them: {error}");
        (
            found,
            "set TMPDIR to a folder with room for them".to_owned(),
        )
    };
    let scratch = tempfile::tempdir().map_err(not_copied)?;
    let copies = NodeDir::new(scratch.path());
    for (from, to) in [
        (dir.index(), copies.index()),
        (dir.history(), copies.history()),
    ] {
        let names = volume::content(&from).map_err(|error| unsupported(&error))?;
        // The sealed partitions are nearly all of an index, and its version is not in them.
        for name in names.iter().filter(|name| *name != "sealed") {
            copy(&from.join(name), &to.join(name)).map_err(not_copied)?;
        }
    }
    versions::check_indexes(&copies).map_err(|mut error| {
        if let StoreError::NewerIndex { path, .. } = &mut error {
            *path = dir.path().join(path.file_name().unwrap_or_default());
        }
        unsupported(&error)
    })
}

/// Asks a running node for its status. Each of its problems is a failed check.
fn check_running(member: &Member) -> Vec<Check> {
    let check = |what: &str, finding| Check::new(format!("{}: {what}", member.name), finding);
    let status = match running_client(member).map(|client| client.status(DIAL_TIMEOUT)) {
        Some(Ok(status)) => status,
        Some(Err(e)) => return vec![check("API", Err((e.message, e.help.into_owned())))],
        None => {
            let help = format!("start it with `tintype testnet start {}`", member.name);
            return vec![check("API", Err(("stopped during the check".into(), help)))];
        }
    };
    let found = format!("height {}, {} peers", status.height, status.peers);
    let mut checks = vec![check("API", Ok(found))];
    let problems: Vec<String> = status.alarm.into_iter().chain(status.problems).collect();
    if problems.is_empty() {
        checks.push(check("problems", Ok("none".into())));
    }
    let help = format!("see the log of {}", member.name);
    let failed = |problem| check("problems", Err((problem, help.clone())));
    checks.extend(problems.into_iter().map(failed));
    checks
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
