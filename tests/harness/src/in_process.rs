//! Real nodes on loopback, in the process of the test. That reaches parts which a process hides.

use crate::{free_ports::free_ports, wait::wait_for};
use ledger::{
    genesis::{Genesis, GenesisAccount, GenesisValidator, PROTOCOL_VERSION, Parameters},
    hash::Address,
    keys::PublicKey,
    units::{Amount, Power, TimestampMs},
};
use node::{
    config::{Config, NodeDir},
    runtime::{self, NodeError, RecoveredNode},
};
use serde_json::Value;
use std::{
    io::BufRead,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread::JoinHandle,
};
use tempfile::TempDir;
use tokio::sync::watch;

pub const ALICE: Address = Address([0xA1; 32]);

/// Creates the folders of several nodes with one genesis. Each node knows the addresses of the others.
pub fn folders(count: usize) -> (TempDir, Vec<NodeDir>, Vec<PublicKey>) {
    let root = tempfile::tempdir().unwrap();
    let dirs: Vec<NodeDir> = (0..count)
        .map(|i| NodeDir::new(root.path().join(format!("node{i}"))))
        .collect();
    let mut keys = Vec::new();
    for dir in &dirs {
        std::fs::create_dir(dir.path()).unwrap();
        keys.push(dir.create_identity().unwrap().public_key());
    }
    let validators = keys.iter().zip(0..).map(|(key, i)| GenesisValidator {
        name: format!("node{i}"),
        public_key: *key,
        power: Power(1),
    });
    let genesis = Genesis {
        protocol_version: PROTOCOL_VERSION,
        chain_name: "runtime".into(),
        time: TimestampMs(1_700_000_000_000),
        parameters: Parameters {
            snapshot_interval: 10,
            ..Parameters::default()
        },
        validators: validators.collect(),
        accounts: vec![GenesisAccount {
            name: "alice".into(),
            address: ALICE,
            balance: Amount(1_000),
        }],
        generated: None,
        continues: None,
        members: None,
    };
    let ports = free_ports(count);
    let address = |port: &u16| format!("/ip4/127.0.0.1/tcp/{port}");
    for (i, dir) in dirs.iter().enumerate() {
        let mut config = Config::named(format!("node{i}"));
        config.p2p.listen = vec![address(&ports[i])];
        config.p2p.peers = ports.iter().map(address).collect();
        config.p2p.peers.remove(i);
        config.timing.idle_block_interval_ms = 20;
        dir.write_config(&config).unwrap();
        let text = serde_json::to_vec(&genesis).unwrap();
        std::fs::write(dir.genesis_file(), text).unwrap();
    }
    (root, dirs, keys)
}

pub fn change_config(dir: &NodeDir, change: impl FnOnce(&mut Config)) {
    let mut config = dir.config().unwrap();
    change(&mut config);
    dir.write_config(&config).unwrap();
}

pub struct Net {
    nodes: Vec<JoinHandle<Result<(), NodeError>>>,
    stop: watch::Sender<bool>,
    urls: Vec<String>,
    /// How often nodes have opened their folders again, to start over.
    pub reopened: Arc<AtomicUsize>,
}

impl Net {
    pub fn start(dirs: &[NodeDir], prepare: impl Fn(usize, &mut RecoveredNode)) -> Self {
        runtime::allow_many_files();
        let (stop, stopping) = watch::channel(false);
        let mut nodes = Vec::new();
        let reopened = Arc::new(AtomicUsize::new(0));
        for (i, dir) in dirs.iter().enumerate() {
            // Remove the file of an earlier start, whose address is out of date.
            let _ = std::fs::remove_file(dir.path().join("run.json"));
            let mut recovered = runtime::recover(dir.clone()).unwrap();
            prepare(i, &mut recovered);
            let stopping = stopping.clone();
            let http = runtime::listen(&recovered.config).unwrap();
            let reopened = Arc::clone(&reopened);
            nodes.push(std::thread::spawn(move || {
                let count = |_: &mut Config| {
                    reopened.fetch_add(1, Ordering::Relaxed);
                };
                runtime::run_until(recovered, &http, count, &stopping)
            }));
        }
        let urls = dirs
            .iter()
            .map(|dir| wait_for("its address", || dir.run_info().map(|info| info.http)))
            .collect();
        Self {
            nodes,
            stop,
            urls,
            reopened,
        }
    }

    /// Stops all nodes, and returns when their folders are free.
    pub fn stop(self) {
        self.stop.send_replace(true);
        for node in self.nodes {
            wait_for("a node's end", || node.is_finished().then_some(()));
            node.join().unwrap().unwrap();
        }
    }

    /// Waits until a node has committed a height.
    pub fn reach(&self, node: usize, height: u64) {
        wait_for("a height", || {
            (self.status(node)?["height"].as_u64()? >= height).then_some(())
        });
    }

    pub fn text(&self, node: usize, path: &str) -> Option<String> {
        let url = format!("{}{path}", self.urls[node]);
        ureq::get(url).call().ok()?.body_mut().read_to_string().ok()
    }

    /// A node's answer, even if it is an error.
    pub fn any_text(&self, node: usize, path: &str) -> String {
        let url = format!("{}{path}", self.urls[node]);
        let asked = ureq::get(url).config().http_status_as_error(false).build();
        asked.call().unwrap().body_mut().read_to_string().unwrap()
    }

    pub fn document(&self, node: usize, path: &str) -> Value {
        serde_json::from_str(&self.any_text(node, path)).unwrap()
    }

    /// Waits until a problem has these words. Returns the status.
    pub fn wait_for_problem(&self, node: usize, words: &str) -> Value {
        let has_words = |status: &Value| status["problems"].to_string().contains(words);
        wait_for(words, || self.status(node).filter(has_words))
    }

    pub fn metric(&self, node: usize, name: &str) -> u64 {
        let text = self.any_text(node, "/metrics");
        let start = format!("tintype_{name} ");
        let value = text.lines().find_map(|line| line.strip_prefix(&start));
        value.unwrap().parse().unwrap()
    }

    /// Takes a snapshot now, as the node's operator. Returns its height.
    pub fn take_snapshot(&self, node: usize, dir: &NodeDir) -> u64 {
        let url = format!("{}/v1/snapshots", self.urls[node]);
        let bearer = format!("Bearer {}", dir.token().unwrap());
        let answer = ureq::post(url).header("authorization", bearer).send_empty();
        let text = answer.unwrap().body_mut().read_to_string().unwrap();
        let info: Value = serde_json::from_str(&text).unwrap();
        info["height"].as_u64().unwrap()
    }

    /// Sends a JSON document, and returns the node's answer.
    pub fn post(&self, node: usize, path: &str, body: &Value) -> Option<Value> {
        let url = format!("{}{path}", self.urls[node]);
        let answer = ureq::post(url)
            .header("content-type", "application/json")
            .send(body.to_string());
        let text = answer.ok()?.body_mut().read_to_string().ok()?;
        serde_json::from_str(&text).ok()
    }

    pub fn status(&self, node: usize) -> Option<Value> {
        serde_json::from_str(&self.text(node, "/v1/status")?).ok()
    }

    /// Subscribes to a node's alarms from now on.
    pub fn alarm_event(&self, node: usize) -> std::sync::mpsc::Receiver<Value> {
        self.events(node, "alarm")
    }

    /// Subscribes to a node's events of one kind from now on.
    pub fn events(&self, node: usize, kind: &'static str) -> std::sync::mpsc::Receiver<Value> {
        let url = format!("{}/v1/events", self.urls[node]);
        let (sender, events) = std::sync::mpsc::channel();
        let answer = ureq::get(url).call().unwrap();
        std::thread::spawn(move || {
            let lines = std::io::BufReader::new(answer.into_body().into_reader()).lines();
            for line in lines.map_while(Result::ok) {
                let Some(data) = line.strip_prefix("data:") else {
                    continue;
                };
                let event: Value = serde_json::from_str(data).unwrap();
                if event["event"] == kind {
                    let _ = sender.send(event);
                }
            }
        });
        events
    }
}
