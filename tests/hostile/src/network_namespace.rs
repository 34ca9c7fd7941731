//! Runs a mode in its own network namespace, where it can block traffic without affecting other programs.

use crate::{AttackResult, modes::Mode, scene::Plan};
use anyhow::{Result, ensure};
use std::{collections::BTreeSet, process::Command};

/// This environment variable tells a process that it runs in the namespace.
const IS_INSIDE: &str = "HOSTILE_HAS_OWN_NETWORK";
/// Priorities of routing rules. The rules that drop packets come before the rule for local addresses.
const FIRST_RULE: &str = "10";
const SECOND_RULE: &str = "11";
const LOST_CONNECTIONS_RULE: &str = "12";
const LOCAL_RULE: &str = "100";

pub fn is_inside() -> bool {
    std::env::var_os(IS_INSIDE).is_some()
}

/// Why a namespace cannot be created here, if so.
pub fn why_unavailable() -> Option<&'static str> {
    let has = |program: &str| Command::new(program).arg("--help").output().is_ok();
    if !rustix::process::getuid().is_root() {
        Some("it needs root to block network traffic")
    } else if !has("ip") || !has("unshare") {
        Some("it needs the programs `ip` and `unshare` to block network traffic")
    } else if !can_create() {
        Some("this system does not allow new network namespaces")
    } else {
        None
    }
}

fn can_create() -> bool {
    let created = Command::new("unshare").args(["--net", "true"]).output();
    created.is_ok_and(|output| output.status.success())
}

/// Runs a mode in a new process inside a new namespace.
pub fn run(mode: &Mode, plan: Plan) -> Result<AttackResult> {
    let seconds = plan.attack.as_secs().to_string();
    let status = Command::new("unshare")
        .arg("--net")
        .arg(std::env::current_exe()?)
        .args(["run", mode.name, "--seconds", &seconds])
        .args(plan.keep.then_some("--keep"))
        .env(IS_INSIDE, "1")
        .status()?;
    Ok(if status.success() {
        AttackResult::Withstood
    } else {
        AttackResult::Failed
    })
}

/// Enables the loopback interface, and moves the rule for local addresses behind those that drop packets.
pub fn prepare() -> Result<()> {
    ip("link set lo up")?;
    ip(&format!("rule add pref {LOCAL_RULE} lookup local"))?;
    ip("rule del pref 0")
}

/// Drops all packets that processes of this user send, and all packets to this port.
pub fn block_traffic(user: u32, port: u16) -> Result<()> {
    drop_packets(FIRST_RULE, &format!("uidrange {user}-{user}"))?;
    drop_packets(SECOND_RULE, &format!("ipproto tcp dport {port}"))
}

fn drop_packets(rule: &str, which: &str) -> Result<()> {
    ip(&format!("rule add pref {rule} {which} blackhole"))
}

pub fn restore_traffic() -> Result<()> {
    ip(&format!("rule del pref {FIRST_RULE}"))?;
    ip(&format!("rule del pref {SECOND_RULE}"))
}

/// Drops all packets of the connections that this user's processes opened, for good. The other side is then not told when such a process
/// ends, as after a power failure.
pub fn lose_connections(user: u32) -> Result<()> {
    for port in client_ports(user, &std::fs::read_to_string("/proc/net/tcp")?) {
        for side in ["sport", "dport"] {
            drop_packets(LOST_CONNECTIONS_RULE, &format!("ipproto tcp {side} {port}"))?;
        }
    }
    Ok(())
}

/// The local ports of the connections that this user's processes opened. `table` is the content of `/proc/net/tcp`.
fn client_ports(user: u32, table: &str) -> BTreeSet<u16> {
    const LISTENS: &str = "0A";
    let rows = table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let port = u16::from_str_radix(fields.get(1)?.rsplit_once(':')?.1, 16).ok()?;
        (fields.get(7)?.parse() == Ok(user)).then_some((port, *fields.get(3)? == LISTENS))
    });
    let (listening, others): (Vec<_>, Vec<_>) = rows.partition(|(_, listens)| *listens);
    let mut ports: BTreeSet<u16> = others.into_iter().map(|(port, _)| port).collect();
    for (port, _) in listening {
        ports.remove(&port);
    }
    ports
}

fn ip(line: &str) -> Result<()> {
    let output = Command::new("ip").args(line.split(' ')).output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`ip {line}`: {error}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ports_of_a_users_connections_are_found() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000   500        0 1 1
   1: 0100007F:1F90 0100007F:9C40 01 00000000:00000000 00:00000000 00000000   500        0 2 1
   2: 0100007F:9C41 0100007F:2328 01 00000000:00000000 00:00000000 00000000   500        0 3 1
   3: 0100007F:9C42 0100007F:2328 01 00000000:00000000 00:00000000 00000000     0        0 4 1";
        assert_eq!(client_ports(500, table), BTreeSet::from([0x9c41]));
    }
}
