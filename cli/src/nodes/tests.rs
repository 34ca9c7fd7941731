//! Checks which nodes a command uses.

use super::*;
use crate::nodes::fake_node::{node, status};
use node::config::{Config, write_remotes};
use serde_json::json;
use tempfile::TempDir;

fn client(name: &'static str, ready: bool, spaces: &'static [&'static str]) -> Client {
    node(name, move |_| Some(status(name, 9, ready, spaces)))
}

fn of_other_chain(name: &'static str) -> Client {
    let mut status = status(name, 9, true, &[]);
    status["chain_id"] = "cd".repeat(32).into();
    node(name, move |_| Some(status.clone()))
}

/// A folder whose remotes ran the chain of the fake nodes when they were added.
fn with_remotes(clients: &[&Client]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let remote = |client: &&Client| Remote {
        name: client.name().to_owned(),
        url: client.url().to_owned(),
        chain_id: Some(ChainId([0; 32])),
        public_key: None,
    };
    write_remotes(folder.path(), clients.iter().map(remote).collect()).unwrap();
    folder
}

fn select(folder: &TempDir, given: &[&str]) -> Result<Selection> {
    let given: Vec<String> = given.iter().map(|&text| text.to_owned()).collect();
    Selection::of(&Home::at(folder.path()), &given)
}

/// The order of the clients does not matter.
#[test]
fn a_synced_node_is_preferred() {
    let follower = client("flw", true, &["notes"]);
    let behind = client("behind", false, &[]);
    let full = client("node0", true, &[]);
    let stopped = node("stopped", |_| None);
    for (clients, best) in [
        (&[&stopped, &follower, &behind, &full][..], Some("node0")),
        (&[&full, &behind, &follower], Some("node0")),
        (&[&follower, &behind], Some("behind")),
        (&[&follower, &stopped], Some("flw")),
        (&[&stopped], None),
    ] {
        let local = best_client(clients.iter().copied().cloned().collect());
        let remote = select(&with_remotes(clients), &[]).unwrap().best().ok();
        for chosen in [local, remote] {
            assert_eq!(chosen.as_ref().map(Client::name), best);
        }
    }
}

#[test]
fn a_read_begins_with_a_newer_node_only_if_the_first_stays_behind() {
    let at =
        |name: &'static str, height| node(name, move |_| Some(status(name, height, true, &[])));
    let order = |clients: &[&Client]| -> Vec<String> {
        let readers = select(&with_remotes(clients), &[]).unwrap().readers();
        readers.unwrap().map(|c| c.name().to_owned()).collect()
    };
    let (stuck, paris, rome) = (at("stuck", 5), at("paris", 9), at("rome", 9));
    let (stranger, silent) = (of_other_chain("lima"), node("bern", |_| None));
    assert_eq!(
        order(&[&stranger, &silent, &stuck, &paris]),
        ["paris", "stuck"]
    );
    assert_eq!(order(&[&rome, &paris]), ["rome", "paris"]);
}

#[test]
fn a_node_of_another_chain_is_never_chosen() {
    let (stranger, rome) = (of_other_chain("lima"), client("rome", false, &[]));
    let silent = node("bern", |_| None);
    let folder = with_remotes(&[&stranger, &silent, &rome]);
    let all = select(&folder, &[]).unwrap();
    assert_eq!(all.best().unwrap().name(), "rome");
    let usable = all.usable().unwrap();
    let names: Vec<&str> = usable.iter().map(Client::name).collect();
    assert_eq!(names, ["rome"]);
    let failure = select(&with_remotes(&[&stranger]), &[]).unwrap().best();
    let failure = failure.unwrap_err();
    assert!(
        failure.message.contains("lima runs chain cdcd"),
        "{failure}"
    );
    // An empty folder does not say which chain is meant.
    let empty = tempfile::tempdir().unwrap();
    let mixed = select(&empty, &[stranger.url(), rome.url()]).unwrap();
    assert_eq!(mixed.best().unwrap_err().code, "other_chain");
}

#[test]
fn names_mean_the_own_node_or_a_remote_and_count_once() {
    let (paris, rome) = (client("paris", true, &[]), client("rome", true, &[]));
    let folder = with_remotes(&[&rome, &paris]);
    let own = NodeDir::new(folder.path());
    own.write_config(&Config::named("paris")).unwrap();
    let by_name = rome.url().replace("127.0.0.1", "localhost");
    for given in [&[][..], &["paris", "rome", "paris", &by_name]] {
        let nodes = select(&folder, given).unwrap().nodes;
        assert!(
            matches!(nodes[..], [KnownNode::Own(_), KnownNode::Remote(_)]),
            "{nodes:?}"
        );
    }
    assert_eq!(select(&folder, &[]).unwrap().best().unwrap().name(), "rome");
    let stopped = select(&folder, &["paris"]).unwrap().best().unwrap_err();
    assert!(stopped.help.contains("tintype node --dir"), "{stopped:?}");
    let unknown = select(&folder, &["oslo"]).unwrap_err();
    assert!(unknown.help.contains("paris, rome"), "{unknown:?}");
}

#[test]
fn the_figure_of_absence_is_that_of_a_validator_that_gets_blocks() {
    let reporting = |name: &'static str, source: &str, stands_still: Option<u64>| {
        let mut status = status(name, 9, true, &[]);
        status["stands_still_seconds"] = json!(stands_still);
        status["absent_validators"] = json!([]);
        status["fault_tolerance"] = json!({
            "total_power": 4, "absent_power": 0, "spare_power": 1, "spare_validators": 1,
            "source": source,
        });
        node(name, move |_| Some(status.clone()))
    };
    let poll = |clients: &[&Client]| {
        let folder = with_remotes(clients);
        let mut poller = status::Poller::of(&Home::at(folder.path()), Vec::new());
        json!(poller.poll().unwrap())
    };
    let old = client("old", true, &[]);
    let cut_off = reporting("cut-off", "votes", Some(30));
    let follower = reporting("follower", "reports", None);
    let all = poll(&[&old, &cut_off, &follower, &reporting("rome", "votes", None)]);
    assert_eq!(all["reported_by"], "rome", "{all}");
    assert_eq!(all["fault_tolerance"]["spare_validators"], 1, "{all}");
    let unknown = poll(&[&old]);
    assert!(unknown["absent_validators"].is_null() && unknown["fault_tolerance"].is_null());
}

#[test]
fn a_node_that_lacks_the_height_is_not_said_to_agree() {
    let at = |name: &'static str, height| {
        node(name, move |path| {
            (path == "/v1/status").then(|| status(name, height, true, &[]))
        })
    };
    let folder = with_remotes(&[&at("stuck", 5), &at("paris", 900), &at("rome", 900)]);
    let status = status::Poller::of(&Home::at(folder.path()), Vec::new())
        .poll()
        .unwrap();
    let compared: Vec<bool> = status.nodes.iter().map(|node| node.compared).collect();
    assert_eq!(compared, [false, true, true]);
    assert_eq!(
        status.agreement.map(|a| (a.height.0, a.nodes)),
        Some((900, 2))
    );
}
