//! A testnet of real processes in a temporary folder. It stops when this program ends for any reason: the kernel then signals the launcher,
//! and the nodes stop with their launcher.

use crate::pause::wait_until;
use anyhow::{Context, Result, bail};
use cli::testnet;
use client::Client;
use harness::{
    launcher::Launcher,
    program::{Program, split_args, with_json},
};
use ledger::{genesis::Genesis, keys::SecretKey};
use node::config::{NodeDir, RunInfo};
use serde_json::Value;
use std::{fs, path::Path, process::Command, time::Duration};

/// If this environment variable is set, this process runs the `tintype` program.
const IS_TINTYPE: &str = "HOSTILE_RUNS_TINTYPE";
/// How long the first block, or the start of a node, may take on a busy machine.
const START_LIMIT: Duration = Duration::from_secs(60);

/// Unit of processor times in `/proc`, on all common systems.
const TICKS_PER_SECOND: f64 = 100.0;

/// Whether this process runs the `tintype` program.
pub fn is_tintype() -> bool {
    std::env::var_os(IS_TINTYPE).is_some()
}

/// If this process is the launcher of a testnet, makes the kernel stop it when its parent ends. Does nothing in other processes.
pub fn end_launcher_with_parent() {
    #[cfg(target_os = "linux")]
    if std::env::args().skip(1).take(2).eq(["testnet", "up"]) {
        let _ =
            rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::TERM));
    }
}

pub struct Testnet {
    // Dropped first, so that the launcher has ended when the folder is deleted.
    _launcher: Launcher,
    net: harness::testnet::Testnet,
}

/// A node and what its folder says about it.
#[derive(Clone)]
pub struct Node {
    pub name: String,
    pub key: SecretKey,
    pub dir: NodeDir,
    /// A client of its HTTP API.
    pub client: Client,
    pub http_port: u16,
    /// The port on which it listens for peers.
    pub p2p_port: u16,
}

impl Testnet {
    /// Starts four validators and waits until all have the first block.
    pub fn start(keep: bool) -> Result<Self> {
        let itself = std::env::current_exe()?;
        let program = |dir: &Path| Program::new(itself, dir).with_variable(IS_TINTYPE, "1");
        let mut net = harness::testnet::Testnet::new(program);
        if keep {
            net.keep_folder();
            eprintln!("the testnet's folder: {}", net.dir().display());
        }
        let testnet = Self {
            _launcher: net.launch("testnet up"),
            net,
        };
        wait_until("all validators have the first block", START_LIMIT, || {
            let nodes = testnet.nodes().ok()?;
            // Before a node is running, another testnet may use its port and answer instead.
            let has_block = |node: &Node| {
                node.pid().is_some() && node.height().is_some_and(|height| height >= 1)
            };
            (nodes.len() == 4 && nodes.iter().all(has_block)).then_some(())
        })?;
        Ok(testnet)
    }

    pub fn genesis(&self) -> Result<Genesis> {
        Ok(testnet::Testnet::at(self.dir()).genesis()?)
    }

    pub fn dir(&self) -> &Path {
        self.net.dir()
    }

    /// All nodes that have a folder, ordered by name.
    pub fn nodes(&self) -> Result<Vec<Node>> {
        let nodes = testnet::Testnet::at(self.dir()).nodes()?;
        nodes.iter().map(read).collect()
    }

    pub fn node(&self, name: &str) -> Result<Node> {
        let mut nodes = self.nodes()?;
        nodes.retain(|node| node.name == name);
        nodes
            .pop()
            .with_context(|| format!("the testnet has no {name}"))
    }

    /// The key of a client with an account.
    pub fn client_key(&self, name: &str) -> Result<SecretKey> {
        let file = testnet::Testnet::at(self.dir()).keys_dir().join(name);
        Ok(node::config::read_key(&file)?)
    }

    /// Runs a command of the `tintype` program on this testnet and returns its JSON output.
    pub fn tintype(&self, arguments: &str) -> Result<Value> {
        let output = self.command(&with_json(&split_args(arguments))).output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() {
            bail!("`tintype {arguments}`: {text}");
        }
        serde_json::from_str(&text).with_context(|| format!("`tintype {arguments}`: {text}"))
    }

    /// Prepares a command of the `tintype` program on this testnet.
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.net.program().command(arguments)
    }
}

impl Node {
    /// Id of its process, if it is running.
    pub fn pid(&self) -> Option<u32> {
        let info = self.dir.run_info().filter(RunInfo::is_alive)?;
        Some(info.pid)
    }

    /// Height of its latest block, and the addresses of the validators that signed it.
    pub fn newest_block(&self) -> Option<(u64, Vec<String>)> {
        let limit = Duration::from_secs(1);
        let block: Value = self.client.get_within("/v1/blocks/latest", limit).ok()?;
        let signatures = block["certificate"]["signatures"].as_array()?;
        let signer = |signature: &Value| Some(signature["validator"].as_str()?.to_owned());
        let signers = signatures.iter().filter_map(signer).collect();
        Some((block["height"].as_u64()?, signers))
    }

    /// Its last committed height, if it answers within a second.
    pub fn height(&self) -> Option<u64> {
        Some(self.client.status(Duration::from_secs(1)).ok()?.height.0)
    }

    pub fn peers(&self) -> Option<u64> {
        Some(self.client.status(Duration::from_secs(5)).ok()?.peers)
    }

    /// Memory of its process, in bytes.
    pub fn memory(&self) -> Option<u64> {
        let text = fs::read_to_string(format!("/proc/{}/status", self.pid()?)).ok()?;
        let line = text.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
        Some(kib << 10)
    }

    /// Processor time that its process has used, in seconds.
    pub fn cpu_seconds(&self) -> Option<f64> {
        let text = fs::read_to_string(format!("/proc/{}/stat", self.pid()?)).ok()?;
        // The program's name in parentheses can contain spaces. Fields 12 and 13 after it are the times in user and kernel mode.
        let (_, fields) = text.rsplit_once(')')?;
        let times = fields.split_whitespace().skip(11).take(2);
        let ticks: f64 = times.filter_map(|ticks| ticks.parse::<f64>().ok()).sum();
        Some(ticks / TICKS_PER_SECOND)
    }

    pub fn log_bytes(&self) -> u64 {
        fs::metadata(self.dir.log_file()).map_or(0, |file| file.len())
    }
}

fn read(node: &testnet::LocalNode) -> Result<Node> {
    let config = node.dir.config()?;
    let http = config.http.address;
    let listen = config.p2p.listen.first().context("it listens nowhere")?;
    Ok(Node {
        name: node.name.clone(),
        key: node.dir.key()?,
        dir: node.dir.clone(),
        client: Client::new(node.name.clone(), &format!("http://{http}")),
        http_port: http.port(),
        p2p_port: testnet::network_config::tcp_port(listen).context("it has no port")?,
    })
}
