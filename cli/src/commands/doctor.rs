//! `tintype doctor`: checks a testnet or a node for common problems. It changes no file of theirs.

use crate::{
    failure::{Failure, Result},
    nodes::{
        chain_of,
        context::Context,
        remedies::{self, Advice, NodePlace},
        remotes,
        status::{Poller, State},
    },
    output::table::{table, visible},
    testnet::{Member, Testnet, copy::copy, create::now, network_config, saved::last_block},
};
use client::api::RemedyKind;
use ledger::{
    block::Header,
    genesis::Genesis,
    hash::ChainId,
    protocol::Rules,
    state::long::is_large,
    store::{StoreError, Wal, volume},
    units::Height,
};
use node::{
    Multiaddr,
    config::{Config, ConfigError, NodeDir, format_bytes},
    past::Past,
    runtime::{
        NodeError,
        disk::{DiskUsage, VolumeUsage},
        problems_of_stopped,
    },
    versions,
};
use rustix::fs::Access;
use serde::Serialize;
use serde_json::json;
use snapshot::store::Inspector;
use std::{
    net::{SocketAddr, TcpListener, TcpStream, ToSocketAddrs},
    path::Path,
    time::Duration,
};

/// Earliest plausible time in Unix seconds: the start of 2025.
const CLOCK_MIN_S: u64 = 1_735_689_600;
const DAMAGED_WAL_HELP: &str = "start the node once with --from-backup, as a wiped validator";
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Serialize)]
struct Check {
    what: String,
    ok: bool,
    found: String,
    help: String,
    #[serde(skip)]
    remedies: Vec<Advice>,
}

/// What a check has found. If it failed, also what to do.
type Finding = std::result::Result<String, (String, String)>;

impl Check {
    fn new(what: impl Into<String>, outcome: Finding) -> Self {
        let ok = outcome.is_ok();
        let (found, help) = outcome.map_or_else(|failed| failed, |found| (found, String::new()));
        Self {
            what: what.into(),
            ok,
            found,
            help,
            remedies: Vec::new(),
        }
    }

    fn or_else(mut self, member: &Member, kind: RemedyKind) -> Self {
        let advice = || NodePlace::of(&member.dir).advice(&member.name, kind.into());
        self.remedies.extend((!self.ok).then(advice));
        self
    }

    fn of(member: &Member, what: &str, outcome: Finding) -> Self {
        Self::new(format!("{}: {what}", member.name), outcome)
    }
}

/// # Errors
/// `unhealthy`, with the results of all checks, if one of them fails.
pub fn run(context: &Context) -> Result {
    let members = members(context)?;
    let mut checks = disk_checks(&context.dir, &members);
    checks.push(clock());
    let chain = chain_of(&context.dir);
    checks.push(Check::new("chain", check_chain(&context.dir, &chain)));
    let chain = chain.ok().flatten();
    checks.extend(upgrade_advice(&members));
    for member in &members {
        checks.extend(node_checks(member, chain));
    }
    let failed = checks.iter().filter(|check| !check.ok).count();
    let remedies = remedies::merged(checks.iter().flat_map(|check| check.remedies.clone()));
    let document = json!({"ok": failed == 0, "checks": checks, "remedies": remedies});
    let text = || {
        let row = |c: &Check| {
            let mark = if c.ok { "ok" } else { "FAILED" };
            let colon = if c.help.is_empty() { "" } else { ": " };
            vec![
                mark.to_owned(),
                c.what.clone(),
                format!("{}{colon}{}", c.found, c.help),
            ]
        };
        let rows: Vec<_> = checks.iter().map(row).collect();
        let lines = remedies::lines(&remedies).into_iter();
        let lines: String = lines.map(|line| format!("\n{}", visible(&line))).collect();
        table(&["STATUS", "CHECK", "RESULT"], &rows) + &lines
    };
    let Some(first) = checks.iter().find(|check| !check.ok) else {
        context.out.result(&document, text);
        return Ok(());
    };
    context.out.text(&text());
    let message = format!("{failed} of {} checks failed", checks.len());
    Err(Failure::failed("unhealthy", message)
        .help(first.help.clone())
        .with_details(&document))
}

fn members(context: &Context) -> Result<Vec<Member>> {
    let dir = NodeDir::new(&context.dir);
    if dir.config_file().is_file() {
        let name = context.folder_name();
        return Ok(vec![Member { name, dir }]);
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
    let help = "set the clock; validators reject blocks with a wrong time";
    let outcome = match time.0 / 1000 >= CLOCK_MIN_S {
        true => Ok(found),
        false => Err((found, help.into())),
    };
    Check::new("clock", outcome)
}

fn described(failure: Failure) -> (String, String) {
    (failure.message, failure.help.into_owned())
}

/// Checks that the folder names one chain, in its genesis and in its remotes.
fn check_chain(dir: &Path, chain: &Result<Option<ChainId>>) -> Finding {
    let Some(chain) = chain.clone().map_err(described)? else {
        return Ok("none yet".into());
    };
    for remote in remotes(dir).map_err(described)? {
        if let Some(other) = remote.chain_id.filter(|other| *other != chain) {
            let found = format!("{} runs chain {other:.12}, not {chain:.12}", remote.name);
            let help = "check genesis.json, or run `tintype remote remove`";
            return Err((found, help.into()));
        }
    }
    Ok(format!("{chain:.12}"))
}

/// Tells a chain whose blocks protocol 10 limits what an upgrade gains. That is no failure.
fn upgrade_advice(members: &[Member]) -> Option<Check> {
    let stored = |member: &Member| {
        let snapshots = Inspector::new(&member.dir.snapshots()).manifests().ok()?;
        let newest = snapshots.manifests.last()?;
        let header = last_block(&member.dir).unwrap_or_else(|| newest.light_block().header);
        Some((header, newest.totals_claimed()))
    };
    let (header, state) = members
        .iter()
        .filter_map(stored)
        .max_by_key(|(header, _)| header.height)?;
    let is_limited = Rules::of(header.protocol_version).ok()?.limits_pieces && is_large(state);
    is_limited.then(|| Check {
        what: "protocol".into(),
        ok: true,
        remedies: Vec::new(),
        found: "on a state of this size, protocol 10 ends a block after some hundred scattered \
                writes or transfers, and later protocols take thousands"
            .into(),
        help: "update all nodes and clients, then run `tintype tx upgrade`".into(),
    })
}

/// Checks that a genesis is that of the node's blocks, and that of its testnet's `chain`.
fn check_genesis(genesis: &Genesis, block: Option<&Header>, chain: Option<ChainId>) -> Finding {
    let own = genesis.chain_id();
    let other = |chain: Option<ChainId>| chain.filter(|chain| *chain != own);
    let whose = match (other(block.map(|block| block.chain)), other(chain)) {
        (Some(chain), _) => format!("the node's blocks belong to chain {chain:.12}"),
        (_, Some(chain)) => format!("the testnet's genesis.json defines chain {chain:.12}"),
        _ => return Ok(format!("chain {own:.12}")),
    };
    let found = format!("its genesis.json defines chain {own:.12}, but {whose}");
    Err((found, "put the right genesis.json back".into()))
}

/// The last block of a stopped node. That of a restored chain may still be in the folder `past`.
fn stored_block(dir: &NodeDir) -> Option<Header> {
    let first = || Some(Past::open(&dir.past()).ok()??.first_block().ok()?.header);
    last_block(dir).or_else(first)
}

fn node_checks(member: &Member, chain: Option<ChainId>) -> Vec<Check> {
    let check = |what: &str, outcome| Check::of(member, what, outcome);
    let describe = |error: ConfigError| described(error.into());
    // A running node compares its files with its state itself.
    let is_running = member.dir.running().is_some();
    let block = (!is_running).then(|| stored_block(&member.dir)).flatten();
    let mut checks = Vec::new();
    let key = member.dir.key().map(|key| key.public_key().to_bech32());
    checks.push(check("key", key.map_err(describe)));
    let genesis = member.dir.genesis().map_err(describe);
    if let (Ok(genesis), false) = (&genesis, is_running) {
        let problems = problems_of_stopped(&member.dir, genesis, block.as_ref());
        // Only a running node can fill its hole, or find that no peer has the blocks.
        let advise = |check: Check| match member.dir.hole().exists() {
            true => check.or_else(member, RemedyKind::Start),
            false => check,
        };
        checks.extend(problem_checks(member, problems).into_iter().map(advise));
    }
    let genesis = genesis.and_then(|genesis| check_genesis(&genesis, block.as_ref(), chain));
    checks.push(check("genesis", genesis));
    checks.push(check("formats", check_formats(member)));
    let config = match member.dir.config() {
        Ok(config) => config,
        Err(e) => {
            checks.push(check("configuration", Err(describe(e))));
            return checks;
        }
    };
    checks.push(check("configuration", check_config(&config)));
    if is_running {
        checks.extend(check_running(member));
        // A `/dnsaddr` is a list of peers. The node logs it if it cannot read one.
        let is_single = |peer: &&String| !peer.starts_with("/dnsaddr/");
        for peer in config.p2p.peers.iter().filter(is_single) {
            let address = peer.split("/p2p/").next().unwrap_or(peer);
            checks.push(check(&format!("peer {address}"), check_peer(peer)));
        }
    } else {
        checks.extend(check_replaced(member));
        let wal = check("wal", check_wal(&member.dir));
        checks.push(match has_damaged_wal(&member.dir) {
            true => wal.or_else(member, RemedyKind::FromBackup),
            false => wal,
        });
    }
    let of_peers = config.p2p.listen.iter().filter_map(|text| {
        let ip = text.split('/').nth(2)?.parse().ok()?;
        Some((
            "p2p.listen",
            SocketAddr::new(ip, network_config::tcp_port(text)?),
        ))
    });
    for (setting, address) in of_peers.chain([("http.address", config.http.address)]) {
        let found = check_address(setting, address, is_running);
        let check = check(&format!("port {}", address.port()), found);
        checks.extend(
            (!is_running || !check.ok).then(|| check.or_else(member, RemedyKind::FixFiles)),
        );
    }
    checks
}

/// A node refuses to start in a folder that a restore has marked.
fn check_replaced(member: &Member) -> Option<Check> {
    let found = "a restore has replaced this folder's chain".to_owned();
    let help = "use the folder of the restored chain, or start with --resume-replaced".to_owned();
    let check = Check::of(member, "chain", Err((found, help)));
    member.dir.replaced().exists().then_some(check)
}

/// A running node has its port itself, but must still have the address at its next start.
fn check_address(setting: &str, address: SocketAddr, is_running: bool) -> Finding {
    let port = if is_running { 0 } else { address.port() };
    match TcpListener::bind((address.ip(), port)) {
        Ok(_) => Ok("free".into()),
        Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {
            let help = "stop the program that uses the port, or change the port in tintype.toml";
            Err(("in use".into(), help.into()))
        }
        Err(error) => Err((
            format!("this host cannot listen on {address}: {error}"),
            format!("set `{setting}` in tintype.toml to one of its own addresses"),
        )),
    }
}

pub(super) fn has_damaged_wal(dir: &NodeDir) -> bool {
    check_wal(dir).is_err_and(|(_, help)| help == DAMAGED_WAL_HELP)
}

/// Damage to the write-ahead log is the only one that a node cannot repair. Checks a copy, because
/// opening the log cuts off what a crash has left.
fn check_wal(dir: &NodeDir) -> Finding {
    let scratch = tempfile::tempdir().map_err(not_copied)?;
    copy(&dir.wal(), scratch.path()).map_err(not_copied)?;
    let has_other_key = matches!(
        dir.key().and_then(|key| dir.has_other_signer(&key)),
        Ok(true)
    );
    match Wal::open(scratch.path(), Height(u64::MAX)) {
        Ok(Some(_)) if has_other_key => Ok(
            "made for another key: this one begins the chain unless a peer shows a block. If no other node has the chain, use `tintype restore`"
                .into(),
        ),
        Ok(Some(_)) => Ok("intact".into()),
        Ok(None) => Ok("missing: the node learns from its peers when it may vote".into()),
        // The check of the formats reports this.
        Err(StoreError::Newer { .. }) => Ok("not checked".into()),
        Err(error) => {
            let (copy, own) = (scratch.path().to_string_lossy(), dir.wal());
            let found = error.to_string().replace(&*copy, &own.to_string_lossy());
            Err((found, DAMAGED_WAL_HELP.into()))
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn not_copied(error: std::io::Error) -> (String, String) {
    let found = format!("cannot copy files to check them: {error}");
    (found, "set TMPDIR to a folder with room for them".into())
}

fn check_config(config: &Config) -> Finding {
    crate::log::level::filter(&config.log_level).map_err(described)?;
    let p2p = &config.p2p;
    for text in p2p.listen.iter().chain(&p2p.peers).chain(&p2p.advertise) {
        if let Err(error) = text.parse::<Multiaddr>() {
            let (text, why) = (text.clone(), error.to_string());
            let found = NodeError::Address { text, why }.to_string();
            return Err((found, "fix it".into()));
        }
    }
    Ok([vec!["valid".to_owned()], config.warnings()]
        .concat()
        .join("; "))
}

fn check_formats(member: &Member) -> Finding {
    versions::check_files(&member.dir).map_err(|error| unsupported(&error))?;
    // A running node has checked its indexes itself.
    if member.dir.running().is_none() {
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

/// Asks a running node for its status, as `tintype status` does. Each problem is a failed check.
fn check_running(member: &Member) -> Vec<Check> {
    let node = Poller::poll_member(member);
    let found = match (node.failure, node.height) {
        (Some(failure), _) => Err(described(failure)),
        (None, Some(height)) => Ok(format!("height {height}, {} peers", node.peers)),
        (None, None) => {
            let help = "resume it with `tintype testnet resume NAME` or SIGCONT";
            Err((format!("it is {}", node.state.name()), help.into()))
        }
    };
    let mut checks = vec![Check {
        remedies: node.remedies,
        ..Check::of(member, "API", found)
    }];
    let mut problems: Vec<String> = node.alarm.into_iter().chain(node.problems).collect();
    if problems.is_empty() && node.sync.is_none() {
        let text = |seconds| format!("it has had no block for {seconds} s");
        problems.extend(node.stands_still_seconds.map(text));
    }
    if node.state == State::Running {
        checks.extend(problem_checks(member, problems));
    }
    checks
}

fn problem_checks(member: &Member, problems: Vec<String>) -> Vec<Check> {
    let check = |finding| Check::of(member, "problems", finding);
    if problems.is_empty() {
        return vec![check(Ok("none".into()))];
    }
    let help = format!("see the log of {}", member.name);
    let failed = |problem| check(Err((problem, help.clone())));
    problems.into_iter().map(failed).collect()
}

fn check_peer(peer: &str) -> Finding {
    let failed = |found: &str, help: &str| Err((found.to_owned(), help.to_owned()));
    let Some(host) = peer.split('/').nth(2) else {
        return failed("invalid address", "fix it in tintype.toml");
    };
    let address = network_config::tcp_port(peer).map(|port| (host, port));
    let resolved = address.and_then(|a| a.to_socket_addrs().ok()?.next());
    let help = "check that the peer is running and its address is correct";
    match resolved.map(|a| TcpStream::connect_timeout(&a, DIAL_TIMEOUT)) {
        Some(Ok(_)) => Ok("reachable".into()),
        Some(Err(e)) => failed(&e.to_string(), help),
        None => failed("unknown host", "fix the address in tintype.toml"),
    }
}
