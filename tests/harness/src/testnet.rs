//! A testnet of real processes in a temporary folder.
//!
//! When the test ends or panics, the processes are killed and the folder is deleted.

use crate::{
    free_ports::free_ports,
    launcher::Launcher,
    process::send_signal,
    program::{CommandOutput, Program, split_args},
    wait::{eventually, poll},
};
use node::config::RunInfo;
use rustix::process::Signal;
use std::{
    fs,
    ops::Deref,
    path::{Path, PathBuf},
    time::Duration,
};
use tempfile::TempDir;

/// A node takes two ports, and `testnet add` takes those that follow.
const PORTS: usize = 32;
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Testnet {
    program: Program,
    dir: PathBuf,
    temp_dir: TempDir,
}

impl Testnet {
    /// Prepares a testnet without starting nodes. `program` gets its folder.
    pub fn new(program: impl FnOnce(&Path) -> Program) -> Self {
        let temp_dir = TempDir::with_prefix("tintype-").unwrap();
        // The space in the name checks that commands handle such paths.
        let dir = temp_dir.path().join("test net");
        Self {
            program: program(&dir),
            dir,
            temp_dir,
        }
    }

    /// Starts the nodes in the background, on ports of their own. Testnets that choose their ports
    /// themselves take those of each other's stopped nodes.
    pub fn create(&self, options: &str) {
        let base = eventually("enough ports in a row are free", || {
            let ports = free_ports(PORTS);
            let is_row = ports.windows(2).all(|pair| pair[1] == pair[0] + 1);
            is_row.then_some(ports[0]).ok_or(format!("{ports:?}"))
        });
        self.ok(format!("testnet --detach --base-port {base} {options}").trim_end());
    }

    /// Leaves the folder behind at the end.
    pub fn keep_folder(&mut self) {
        self.temp_dir.disable_cleanup(true);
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

    pub fn launch(&self, line: &str) -> Launcher {
        Launcher::start(&self.program, line)
    }

    /// Kills all nodes at the same time with `SIGKILL`.
    pub fn kill_all(&self) {
        self.wait_for_exit(&self.kill_processes());
    }

    fn kill_processes(&self) -> Vec<Process> {
        let processes = self.processes();
        for process in &processes {
            send_signal(process.0.pid, Signal::KILL);
        }
        processes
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
        eventually("all nodes have exited", || have_ended(processes));
    }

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

impl Deref for Testnet {
    type Target = Program;

    fn deref(&self) -> &Program {
        &self.program
    }
}

impl Drop for Testnet {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_logs();
        }
        // Cleaning up must not depend on the program under test.
        let processes = self.kill_processes();
        // A node that still writes would keep the folder from being deleted.
        let _ = poll(KILL_TIMEOUT, || have_ended(&processes));
    }
}

/// A node's process. Its start time distinguishes it from a later process with the same PID.
#[derive(Debug)]
pub struct Process(RunInfo);

impl Process {
    pub fn is_alive(&self) -> bool {
        self.0.is_alive()
    }
}

fn have_ended(processes: &[Process]) -> Result<(), String> {
    let alive = processes.iter().filter(|p| p.is_alive());
    let left: Vec<u32> = alive.map(|p| p.0.pid).collect();
    left.is_empty()
        .then_some(())
        .ok_or_else(|| format!("the processes {left:?} still run"))
}

/// Deletes everything in the folder of a stopped node except its key.
pub fn wipe(folder: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            fs::remove_dir_all(path)?;
        } else if !path.ends_with("key") {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}
