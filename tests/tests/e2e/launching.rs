//! `tintype testnet` stops its nodes however it ends itself, even by `SIGKILL`. The next start continues the same chain. Invalid options
//! and folders are rejected with a clear error.

use crate::{net::Testnet, program::text, wait::wait_for};
use harness::testnet::Process;
use rustix::process::Signal;
use serde_json::Value;
use std::{fs, net::TcpListener, os::unix::fs::symlink};

/// Returns the processes of the two nodes. Asserts that all of them run.
fn running_nodes(net: &Testnet) -> Vec<Process> {
    let processes = net.processes();
    assert_eq!(processes.len(), 2, "{processes:?}");
    processes
}

#[test]
fn ctrl_c_stops_all_nodes() {
    let net = Testnet::empty();
    let mut launcher = net.launch("testnet --validators 2");
    launcher.wait_for_first_block();
    running_nodes(&net);
    let second = net.fails("testnet", 1, "already_running");
    assert!(
        text(&second["error"], "help").contains("testnet down"),
        "{second}"
    );
    net.fails("testnet --detach", 1, "already_running");
    launcher.signal(Signal::INT);
    assert_eq!(launcher.exit_code(), Some(130));
    let left = net.processes();
    assert!(
        left.is_empty(),
        "these nodes outlived the launcher: {left:?}"
    );
}

#[test]
fn testnet_down_stops_a_launcher_in_another_terminal() {
    let net = Testnet::empty();
    let mut launcher = net.launch("testnet --validators 1");
    launcher.wait_for_first_block();
    assert_eq!(
        net.ok("testnet down")["stopped"],
        Value::from(vec!["node0"])
    );
    assert_eq!(launcher.exit_code(), Some(0));
    let left = net.processes();
    assert!(left.is_empty(), "these nodes still run: {left:?}");
}

#[test]
fn nodes_exit_when_their_launcher_is_killed_and_the_chain_can_continue() {
    let net = Testnet::empty();
    let mut launcher = net.launch("testnet --validators 2");
    let first = launcher.wait_for_first_block();
    let processes = running_nodes(&net);
    let sent = net.transfer("alice", "bob", 5);
    // A paused node cannot notice that the launcher is gone. It must end nevertheless.
    net.ok("testnet pause node1");
    launcher.signal(Signal::KILL);
    assert_eq!(launcher.exit_code(), None);
    net.wait_for_exit(&processes);

    let again = net.ok("testnet --detach");
    assert_eq!(again["chain_id"], first["chain_id"]);
    net.assert_agreement(sent.height, 2);
    net.assert_still_committed(&[sent]);
}

#[test]
fn a_testnet_can_restart_while_the_nodes_of_a_killed_launcher_still_exit() {
    let net = Testnet::empty();
    let mut launcher = net.launch("testnet --validators 2");
    let first = launcher.wait_for_first_block();
    launcher.signal(Signal::KILL);
    launcher.exit_code();
    let mut second = net.launch("testnet");
    let again = second.wait_for_first_block();
    assert_eq!(again["chain_id"], first["chain_id"]);
    second.signal(Signal::TERM);
    assert_eq!(second.exit_code(), Some(0));
}

#[test]
fn invalid_options_are_rejected_before_anything_starts() {
    let net = Testnet::empty();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let taken = net.fails(
        &format!("testnet --detach --base-port {port}"),
        1,
        "port_taken",
    );
    let message = text(&taken["error"], "message");
    assert!(message.contains(&port.to_string()), "{message}");

    net.ok("testnet --detach --validators 1");
    net.ok("testnet down");
    net.fails("testnet --detach --validators 3", 1, "other_testnet");
    let genesis = net.dir().join("node0/genesis.json");
    let text = fs::read_to_string(&genesis).unwrap();
    fs::write(&genesis, text.replace("\"time\": ", "\"time\": 1")).unwrap();
    net.fails("testnet --detach", 1, "other_chain");
    let started = net.processes();
    assert!(started.is_empty(), "these nodes were started: {started:?}");
    net.ok("testnet --detach --fresh --validators 1");

    let file = net.temp_path("file");
    fs::write(&file, "x").unwrap();
    let folder = net.temp_path("thesis");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("chapter1"), "x").unwrap();
    let link = net.temp_path("link");
    symlink("nowhere", &link).unwrap();
    for (dir, code) in [
        (file.clone(), "not_a_testnet"),
        (file.join("below"), "not_writable"),
        (link.join("below"), "not_writable"),
        (folder, "not_a_testnet"),
    ] {
        let args = ["testnet", "--detach", "--dir", dir.to_str().unwrap()];
        let document = net.fails_with(&args, 1, code);
        let help = document["error"]["help"].as_str().unwrap();
        assert!(help.contains("--dir"), "{document}");
    }
}

#[test]
fn a_resumed_testnet_answers_as_soon_as_its_command_returns() {
    let net = Testnet::up_with("--validators 2");
    // Nodes look through the transactions that they accepted before they start.
    net.ok("bench --seconds 1");
    net.ok("testnet down");
    let up = net.ok("testnet --detach");
    let nodes = up["nodes"].as_array().unwrap();
    assert!(nodes.iter().any(|node| node["ready"] == true), "{up}");
    net.transfer("alice", "bob", 1);
}

#[test]
fn followers_start_with_a_new_testnet() {
    let options = "--validators 1 --followers 2 --private";
    let net = Testnet::up_with(options);
    for name in ["node1", "node2"] {
        let node = net.node(name);
        assert!(
            node["ready"] == true && node["validator"] == false,
            "{node}"
        );
        // A follower needs an account to report its pending transactions.
        net.ok(&format!("query account {name}"));
        // A request to a private node would need a token.
        wait_for("connections to both others", || {
            (net.node(name)["peers"] == 2).then_some(())
        });
    }
    net.ok("testnet down");
    let other = net.fails("testnet --followers 3", 1, "other_testnet");
    let message = text(&other["error"], "message");
    assert!(message.ends_with("has 2 followers, not 3"), "{message}");
    assert_eq!(
        net.run("testnet --fresh --followers 101").exit_code,
        Some(2)
    );
    net.ok(&format!("testnet up --detach {options}"));
    assert_eq!(net.processes().len(), 3);
}
