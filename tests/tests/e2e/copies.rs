//! Copied and moved folders, and restarts right after `kill -9`.
//!
//! The gate runs these tests again on the portable path of `node::platform`, which needs `ps`.

use crate::{
    by_hand::Background,
    free_ports::free_ports,
    net::Testnet,
    process::send_signal,
    program::{number, split_args, text},
    wait::eventually,
};
use node::{config::NodeDir, platform::PORTABLE};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::{fs, path::Path, process::Command};

/// Runs commands on one folder.
struct User<'a> {
    net: &'a Testnet,
}

impl User<'_> {
    fn command(&self, line: &str) -> Command {
        let mut command = self.net.command(&split_args(line));
        command.arg("--json");
        command.envs(std::env::var_os(PORTABLE).map(|value| (PORTABLE, value)));
        command
    }

    /// Returns the document and the notes.
    fn run(&self, line: &str) -> (Value, String) {
        let output = self.command(line).output().unwrap();
        let notes = String::from_utf8(output.stderr).unwrap();
        (serde_json::from_slice(&output.stdout).unwrap(), notes)
    }

    fn ok(&self, line: &str) -> Value {
        let (document, _) = self.run(line);
        assert!(document["error"].is_null(), "`{line}`: {document}");
        document
    }

    fn fails(&self, line: &str, code: &str) {
        let (document, _) = self.run(line);
        assert_eq!(document["error"]["code"], code, "`{line}`: {document}");
    }

    /// One field of all nodes.
    fn nodes(&self, field: &str) -> Vec<Value> {
        let status = self.ok("testnet status");
        let nodes = status["nodes"].as_array().unwrap();
        nodes.iter().map(|node| node[field].clone()).collect()
    }

    fn kill_from_outside(&self) {
        let pid = number(&self.ok("testnet status")["nodes"][0], "pid");
        send_signal(pid.try_into().unwrap(), Signal::KILL);
    }

    fn start_in_background(&self, line: &str) -> Background {
        Background::start(&mut self.command(line), self.net.temp_path(line))
    }
}

pub fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-r").args([from, to]).status();
    assert!(copied.unwrap().success());
}

#[test]
fn a_copy_neither_controls_nor_joins_its_original() {
    let net = Testnet::up_with("--validators 1");
    let second = Testnet::empty();
    let original = User { net: &net };
    let copied = User { net: &second };
    original.ok("testnet add");
    original.ok("testnet stop node1");
    // Its files stand still while they are copied.
    original.ok("testnet pause node0");
    assert_eq!(original.nodes("state"), ["paused", "stopped"]);
    copy(net.dir(), second.dir());
    original.ok("testnet resume node0");
    let pids = original.nodes("pid");
    assert_eq!(copied.nodes("state"), ["stopped", "stopped"]);
    assert_eq!(copied.ok("testnet down")["stopped"], json!([]));
    for verb in ["kill", "stop", "pause", "resume"] {
        copied.fails(&format!("testnet {verb} node0"), "not_running");
    }
    copied.fails("tx transfer alice bob 1", "unreachable");

    // A peer outside the copy could connect the two.
    let node1 = NodeDir::new(second.dir().join("node1"));
    let config = node1.config().unwrap();
    let mut bridged = config.clone();
    let outside = format!("/ip4/127.0.0.1/tcp/{}", free_ports(1)[0]);
    bridged.p2p.peers.push(outside);
    node1.write_config(&bridged).unwrap();
    copied.fails("testnet start node1", "copy_running");
    node1.write_config(&config).unwrap();

    // The ports of node1 are free, but the original dials them.
    let (started, notes) = copied.run("testnet start node1");
    assert_eq!(started["state"], "running", "{started}");
    assert!(notes.contains("separate network"), "{notes}");
    let moved = node1.config().unwrap();
    assert_ne!(moved.p2p.listen, config.p2p.listen);
    assert_ne!(moved.p2p.peers, config.p2p.peers);
    copied.ok("testnet down");
    copied.ok("testnet --detach");
    copied.ok("tx transfer alice bob 7");
    assert_eq!(original.ok("query account bob")["balance"], 1_000_000);
    assert_eq!(original.nodes("peers"), [0, 0]);
    assert_eq!(original.nodes("pid"), pids);
}

#[test]
fn nodes_belong_to_their_folder_when_it_moves() {
    let net = Testnet::up_with("--validators 1");
    let moved = Testnet::empty();
    let processes = net.processes();
    fs::rename(net.dir(), moved.dir()).unwrap();
    let problems = moved.node("node0")["problems"].to_string();
    assert!(problems.contains("its folder was moved"), "{problems}");
    moved.ok("testnet stop node0");
    moved.wait_for_exit(&processes);

    moved.start("node0");
    // A node that still starts would stop earlier, at the first file that it misses.
    moved.transfer("alice", "bob", 1);
    let processes = moved.processes();
    fs::rename(moved.dir(), net.dir()).unwrap();
    fs::create_dir_all(moved.dir().join("node0")).unwrap();
    net.wait_for_exit(&processes);
    net.wait_for_log_line("node0", "another folder has taken the place");
}

#[test]
fn nodes_exit_when_their_folder_is_deleted() {
    let net = Testnet::up_with("--validators 2");
    let processes = net.processes();
    // A node may create a file while its folder is being deleted.
    eventually("the folder is gone", || {
        fs::remove_dir_all(net.dir()).map_err(|error| error.to_string())
    });
    net.wait_for_exit(&processes);
}

#[test]
fn a_node_starts_right_after_an_outside_kill() {
    let net = Testnet::up_with("--validators 1");
    let dir = NodeDir::new(net.dir().join("node0"));
    let http = dir.running().unwrap().http;
    let user = User { net: &net };
    for line in ["testnet start node0", "testnet --detach"] {
        user.kill_from_outside();
        user.ok(line);
    }
    let old = dir.process().unwrap();
    let mut command = user.command("node");
    command.env("TINTYPE_DIR", dir.path());
    old.signal(Signal::KILL).unwrap();
    let by_hand = Background::start(&mut command, dir.log_file());
    by_hand.wait_for("running http");
    assert_eq!(dir.running().unwrap().pid, by_hand.child.id());
    assert_eq!(user.ok("testnet down")["stopped"], json!(["node0"]));
    user.ok("testnet start node0");
    assert_eq!(dir.running().unwrap().http, http);
    net.fails("testnet start node0", 1, "already_running");
}

#[test]
fn watchers_follow_a_testnet_that_is_loaded_or_replaced() {
    let net = Testnet::up_with("--validators 1");
    let user = User { net: &net };
    let status = user.start_in_background("testnet status --watch");
    let log = user.start_in_background("testnet logs node0 --follow");
    status.wait_for("running");
    log.wait_for("running http");
    user.ok("testnet save before");
    user.ok("testnet load before");
    log.wait_for("the chain went back");
    status.wait_for(&format!(
        "\"pid\":{},\"state\":\"running\"",
        user.nodes("pid")[0]
    ));

    user.ok("testnet down");
    let fresh = user.ok("testnet --detach --fresh --validators 1");
    let chain = text(&fresh, "chain_id");
    status.wait_for(chain);
    log.wait_for(chain);
}
