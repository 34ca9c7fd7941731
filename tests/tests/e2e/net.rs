//! Testnets of real processes, controlled with `tintype` commands.
//!
//! Each testnet has its own temporary folder. When the test ends or panics, its processes are killed and its folder is deleted. At most
//! two tests run testnets at the same time, because more would compete for the processor.

use crate::{
    free_ports::free_ports,
    launcher::Launcher,
    program::{CommandOutput, Program, number, split_args, text},
    wait::eventually,
};
use node::config::RunInfo;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Condvar, Mutex, PoisonError},
};
use tempfile::TempDir;

/// Number of tests that run testnets now.
static SLOTS_USED: Mutex<usize> = Mutex::new(0);
static SLOT_RELEASED: Condvar = Condvar::new();
const SLOTS_MAX: usize = 2;

/// Limits how many testnets run at once.
struct TestnetSlot;

impl TestnetSlot {
    /// Waits until a slot is free, and takes it.
    fn acquire() -> Self {
        let used = SLOTS_USED.lock().unwrap_or_else(PoisonError::into_inner);
        let mut used = SLOT_RELEASED
            .wait_while(used, |used| *used >= SLOTS_MAX)
            .unwrap_or_else(PoisonError::into_inner);
        *used += 1;
        Self
    }
}

impl Drop for TestnetSlot {
    fn drop(&mut self) {
        *SLOTS_USED.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        SLOT_RELEASED.notify_one();
    }
}

/// A testnet in a temporary folder.
pub struct Testnet {
    program: Program,
    dir: PathBuf,
    temp_dir: TempDir,
    /// `None` for the second testnet of a test.
    _slot: Option<TestnetSlot>,
}

/// A committed transaction and its block, as `tintype` reports them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedTransaction {
    pub id: String,
    pub height: u64,
    pub block_hash: String,
}

impl CommittedTransaction {
    /// Reads the output of `tx` or `query tx`. Panics if the transaction is not committed.
    pub fn from_json(document: &Value) -> Self {
        assert_eq!(document["status"], "committed", "{document}");
        Self {
            id: text(document, "id").into(),
            height: number(document, "height"),
            block_hash: text(document, "block_hash").into(),
        }
    }
}

impl Testnet {
    /// Prepares a testnet without starting nodes.
    pub fn empty() -> Self {
        Self::with_slot(Some(TestnetSlot::acquire()))
    }

    /// Prepares a second testnet for the same test. It takes no slot, because two tests that each wait for a second slot would deadlock.
    pub fn second(&self) -> Self {
        Self::with_slot(None)
    }

    fn with_slot(slot: Option<TestnetSlot>) -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        // The space in the name checks that commands handle such paths.
        let dir = temp_dir.path().join("test net");
        Self {
            program: Program::new(&dir),
            dir,
            temp_dir,
            _slot: slot,
        }
    }

    /// Starts four validators in the background.
    pub fn up() -> Self {
        let net = Self::empty();
        net.ok("testnet --detach");
        net
    }

    /// Starts up to four validators on ports that no other testnet takes while a node is down.
    /// Tests that run `tintype node` need this, because only `testnet start` moves to other ports.
    pub fn up_on_own_ports(options: &str) -> Self {
        let net = Self::empty();
        let base = eventually("eight ports in a row are free", || {
            let ports = free_ports(8);
            (ports[7] == ports[0] + 7)
                .then_some(ports[0])
                .ok_or(format!("{ports:?}"))
        });
        net.ok(format!("testnet --detach --base-port {base} {options}").trim_end());
        net
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns a path outside the testnet's folder. It is deleted at the end of the test.
    pub fn temp_path(&self, name: &str) -> PathBuf {
        self.temp_dir.path().join(name)
    }

    /// Runs commands with this testnet as the default.
    pub fn program(&self) -> &Program {
        &self.program
    }

    /// Runs a command without `--json`.
    pub fn run(&self, line: &str) -> CommandOutput {
        self.program.run(&split_args(line))
    }

    /// Runs a command with `--json`. Asserts that it succeeds, and returns its output.
    pub fn ok(&self, line: &str) -> Value {
        self.program.json(&split_args(line), 0)
    }

    /// Runs a command with `--json`. Asserts that it fails with this exit code and error code, and returns its output.
    pub fn fails(&self, line: &str, exit_code: i32, error_code: &str) -> Value {
        let document = self.program.json(&split_args(line), exit_code);
        let error = &document["error"];
        assert_eq!(error["code"], error_code, "`{line}`: {document}");
        document
    }

    /// Sends a transfer, and waits until it is committed.
    pub fn transfer(&self, from: &str, to: &str, amount: u64) -> CommittedTransaction {
        let line = format!("tx transfer {from} {to} {amount}");
        CommittedTransaction::from_json(&self.ok(&line))
    }

    /// Starts the launcher in the foreground.
    pub fn launch(&self, line: &str) -> Launcher {
        Launcher::start(&self.program, line)
    }

    /// Kills a node with `SIGKILL`.
    pub fn kill(&self, node: &str) {
        let document = self.ok(&format!("testnet kill {node}"));
        assert_eq!(document["state"], "stopped", "{document}");
    }

    /// Kills all nodes at the same time with `SIGKILL`.
    pub fn kill_all(&self) {
        let processes = self.processes();
        for process in &processes {
            process.signal(Signal::KILL);
        }
        self.wait_for_exit(&processes);
    }

    /// Starts a stopped node.
    pub fn start(&self, node: &str) {
        let document = self.ok(&format!("testnet start {node}"));
        assert_eq!(document["state"], "running", "{document}");
    }

    pub fn status(&self) -> Value {
        self.ok("testnet status")
    }

    /// Returns the entry of one node in `testnet status`.
    pub fn node(&self, name: &str) -> Value {
        let status = self.status();
        let nodes = status["nodes"].as_array().unwrap();
        let node = nodes.iter().find(|node| node["name"] == name);
        node.unwrap_or_else(|| panic!("no node {name} in {status}"))
            .clone()
    }

    /// Heights of all nodes that answer.
    fn heights(&self) -> Vec<u64> {
        let status = self.status();
        let nodes = status["nodes"].as_array().unwrap();
        nodes.iter().filter_map(|n| n["height"].as_u64()).collect()
    }

    /// Waits until exactly `count` nodes have reached this height.
    fn wait_for_height(&self, height: u64, count: usize) {
        eventually(
            &format!("{count} nodes have reached height {height}"),
            || {
                let heights = self.heights();
                let reached = heights.iter().filter(|&&h| h >= height).count();
                (reached == count)
                    .then_some(())
                    .ok_or_else(|| format!("the heights are {heights:?}"))
            },
        );
    }

    /// Waits until `count` nodes have reached this height. Then asserts that their state roots at this height are equal.
    pub fn assert_agreement(&self, height: u64, count: usize) {
        self.wait_for_height(height, count);
        let roots = self.ok(&format!("verify roots --height {height}"));
        let nodes = roots["nodes"].as_array().unwrap();
        let equal = nodes.iter().filter(|n| n["root"] == roots["root"]).count();
        assert_eq!(
            (&roots["agree"], equal),
            (&Value::Bool(true), count),
            "{roots}"
        );
    }

    /// Commits transactions until the certificate of a block has this validator's signature.
    pub fn wait_for_vote_of(&self, node: &str) {
        let validators = self.ok("query validators");
        let list = validators["validators"].as_array().unwrap();
        let validator = list.iter().find(|v| v["name"] == node);
        let validator = validator.unwrap_or_else(|| panic!("no {node} in {validators}"));
        eventually(&format!("{node} has signed a block"), || {
            let height = self.transfer("alice", "bob", 1).height;
            let certificate = &self.ok(&format!("query block {height}"))["certificate"];
            let signatures = certificate["signatures"].as_array().unwrap();
            let signed = signatures
                .iter()
                .any(|s| s["validator"] == validator["address"]);
            signed.then_some(()).ok_or_else(|| certificate.to_string())
        });
    }

    /// Asserts that each acknowledged transaction is still in the same block.
    pub fn assert_still_committed(&self, acknowledged: &[CommittedTransaction]) {
        for expected in acknowledged {
            let found =
                CommittedTransaction::from_json(&self.ok(&format!("query tx {}", expected.id)));
            assert_eq!(&found, expected);
            let block = self.ok(&format!("query block {}", expected.height));
            assert_eq!(block["hash"], expected.block_hash, "{block}");
        }
    }

    /// Returns the processes of all running nodes.
    pub fn processes(&self) -> Vec<Process> {
        let Ok(entries) = fs::read_dir(&self.dir) else {
            return Vec::new();
        };
        let infos = entries.flatten().filter_map(|entry| {
            let text = fs::read_to_string(entry.path().join("run.json")).ok()?;
            serde_json::from_str::<RunInfo>(&text).ok()
        });
        infos.map(Process).filter(Process::is_alive).collect()
    }

    /// Waits until all of these processes have ended.
    pub fn wait_for_exit(&self, processes: &[Process]) {
        eventually("all nodes have exited", || {
            let left: Vec<u32> = processes
                .iter()
                .filter(|p| p.is_alive())
                .map(|p| p.0.pid)
                .collect();
            left.is_empty()
                .then_some(())
                .ok_or_else(|| format!("the processes {left:?} still run"))
        });
    }

    /// Waits until a line in a node's log contains `text`. Returns the last such line.
    pub fn wait_for_log_line(&self, node: &str, text: &str) -> String {
        let log = self.dir.join(node).join("node.log");
        eventually(&format!("{node} logs {text:?}"), || {
            let log = fs::read_to_string(&log).map_err(|e| e.to_string())?;
            let line = log.lines().rfind(|line| line.contains(text));
            line.map(str::to_owned).ok_or(log)
        })
    }

    /// Prints the last lines of each node's log.
    fn print_logs(&self) {
        for entry in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            let log = fs::read_to_string(entry.path().join("node.log")).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = lines.len().saturating_sub(15);
            if !lines.is_empty() {
                let name = entry.file_name();
                eprintln!("--- {}\n{}", name.display(), lines[last..].join("\n"));
            }
        }
    }
}

impl Drop for Testnet {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_logs();
        }
        // Cleaning up must not depend on the program under test.
        for process in self.processes() {
            process.signal(Signal::KILL);
        }
    }
}

/// A node's process. Its start time distinguishes it from a later process with the same PID.
#[derive(Debug)]
pub struct Process(RunInfo);

impl Process {
    pub fn is_alive(&self) -> bool {
        self.0.is_alive()
    }

    fn signal(&self, signal: Signal) {
        send_signal(self.0.pid, signal);
    }
}

/// Sends a signal to a process. Does nothing if the process has ended.
pub fn send_signal(pid: u32, signal: Signal) {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
    let _ = pid.map(|pid| kill_process(pid, signal));
}
