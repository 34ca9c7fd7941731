//! The keeper: a process that removes a temporary testnet if its runner is killed.
//!
//! The keeper has a session of its own, so a signal to the runner's group misses it. It creates the
//! folder itself: no folder exists without a keeper, and a keeper deletes no other folder.
//!
//! | pipe | content |
//! |---|---|
//! | to the runner | one line of JSON: the folder, or why there is none |
//! | to the keeper | a line with the command's pid, and an empty one after its exit |
//!
//! The kernel closes the second pipe when the runner exits for any reason, and the keeper then
//! cleans up. A runner that lives does so first, because only it can report a failure.

use crate::{
    failure::{Failure, Result},
    output::{Output, interrupt::StopSignals},
    testnet::{
        Testnet,
        process::{Session, background, own_binary},
    },
};
use node::platform::{ListedProcess, Process, list_processes};
use rustix::process::{Signal, WaitOptions, getpgrp};
use serde::{Deserialize, Serialize};
use std::{
    fs,
    io::{self, BufRead, BufReader, ErrorKind, Write},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{Child, Stdio},
    time::{Duration, Instant},
};

/// How long the command's processes have between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(3);
/// How long killed processes may wait for the disk.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The runner's handle of its keeper.
pub struct Keeper {
    child: Child,
    remains: Remains,
}

impl Keeper {
    pub fn start() -> Result<Self> {
        let program = own_binary()?;
        let parent = Some(std::env::temp_dir()).filter(|dir| !dir.as_os_str().is_empty());
        let parent = parent.unwrap_or_else(|| "/tmp".into());
        let unwritable = |why: &dyn std::fmt::Display| {
            let message = format!("cannot create a folder in {}: {why}", parent.display());
            Failure::failed("not_writable", message)
                .help("set TMPDIR to a folder that you can write to")
        };
        let real_parent = parent.canonicalize().map_err(|e| unwritable(&e))?;
        let group = getpgrp().as_raw_pid().unsigned_abs();
        let mut child = background(&program, Session::Own)
            .args([
                "testnet",
                "run",
                "--keep-for",
                &group.to_string(),
                "--",
                "keeper",
            ])
            .env("TMPDIR", real_parent)
            .env_remove("TINTYPE_DIR")
            .env_remove("TINTYPE_CA_FILE")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|e| Failure::io("cannot start", &program, &e))?;
        let line = child
            .stdout
            .take()
            .and_then(|out| BufReader::new(out).lines().next()?.ok());
        let created = serde_json::from_str(&line.unwrap_or_default());
        match created.unwrap_or_else(|_| Created::Failed("the keeper has exited".into())) {
            Created::Folder(dir) => {
                let remains = Remains {
                    dir,
                    group,
                    command: None,
                };
                Ok(Self { child, remains })
            }
            Created::Failed(why) => {
                let _ = child.wait();
                Err(unwritable(&why))
            }
        }
    }

    pub fn dir(&self) -> &Path {
        &self.remains.dir
    }

    /// Names the command while it runs. It may leave the group, or clear its environment.
    pub fn watch(&mut self, command: Option<u32>) {
        let pid = command.map(|pid| pid.to_string()).unwrap_or_default();
        if let Some(pipe) = &mut self.child.stdin {
            // Without a keeper, the runner still cleans up.
            let _ = writeln!(pipe, "{pid}");
        }
    }

    /// Removes the testnet, and waits until the keeper has exited.
    pub fn finish(mut self) -> Result {
        let removed = self.remains.remove();
        // This closes the pipe first.
        let _ = self.child.wait();
        // The first process of a container may never reap the nodes.
        while let Ok(Some(_)) = rustix::process::wait(WaitOptions::NOHANG) {}
        removed
    }
}

#[derive(Serialize, Deserialize)]
enum Created {
    Folder(PathBuf),
    Failed(String),
}

/// The keeper's work, for a runner in the process group `group`.
pub fn serve(out: Output, group: u32) -> Result {
    // A supervisor may send SIGTERM to all processes, and kill the runner later.
    StopSignals::listen()?;
    let created = tempfile::Builder::new()
        .prefix("tintype-run-")
        .permissions(fs::Permissions::from_mode(0o700))
        .tempdir();
    let dir = match created {
        Ok(dir) if dir.path().to_str().is_some() => dir.keep(),
        failed => {
            let why = failed.map_or_else(|e| e.kind().to_string(), |_| "it is not UTF-8".into());
            out.document(&Created::Failed(why));
            return Ok(());
        }
    };
    out.document(&Created::Folder(dir.clone()));
    let mut command = None;
    for line in io::stdin().lines().map_while(io::Result::ok) {
        command = line.parse().ok().map(Process::with_id);
    }
    Remains {
        dir,
        group,
        command,
    }
    .remove()
}

/// What a run may leave behind.
struct Remains {
    dir: PathBuf,
    /// The process group of the runner.
    group: u32,
    command: Option<Process>,
}

impl Remains {
    /// Repeats its steps until nothing is left, because a process may start another one meanwhile.
    fn remove(&self) -> Result {
        let (begun, mut asked) = (Instant::now(), Vec::new());
        loop {
            let listed = list_processes();
            let mut left = self.of_command(&listed);
            if !left.is_empty() && begun.elapsed() < GRACE {
                // The nodes stay, so that these processes can finish their requests.
                for process in left {
                    if !asked.contains(&process) {
                        let _ = process.signal(Signal::TERM);
                        asked.push(process);
                    }
                }
            } else {
                // Nobody needs the nodes' data, so a graceful stop would only take time.
                left.extend(self.nodes(&listed));
                let mut problem = format!("{} processes are still running", left.len());
                if left.is_empty() {
                    match fs::remove_dir_all(&self.dir) {
                        Err(e) if e.kind() != ErrorKind::NotFound => problem = e.to_string(),
                        _ => return Ok(()),
                    }
                }
                if begun.elapsed() > REMOVE_TIMEOUT {
                    let message = format!("cannot remove {}: {problem}", self.dir.display());
                    return Err(Failure::failed("io", message).help("delete the folder yourself"));
                }
                for process in &left {
                    let _ = process.signal(Signal::KILL);
                }
                while left.iter().any(|one| one.is_alive()) && begun.elapsed() < REMOVE_TIMEOUT {
                    std::thread::sleep(POLL_INTERVAL);
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// The command, and what it has started in the runner's group. The group may also contain the
    /// runner's caller, which the variable tells apart. A daemon has left the group, and stays.
    fn of_command(&self, listed: &[ListedProcess]) -> Vec<Process> {
        let variable = format!(" TINTYPE_DIR={}", self.dir.display());
        let started = listed
            .iter()
            .filter(|one| one.group == self.group && one.words.contains(&variable));
        let command = self.command.filter(|command| command.is_alive());
        started.map(|one| one.process).chain(command).collect()
    }

    /// A node that is just starting has no lock in its folder yet, but its arguments name it.
    fn nodes(&self, listed: &[ListedProcess]) -> Vec<Process> {
        let arguments = format!(" node --dir {}/", self.dir.display());
        let starting = listed.iter().filter(|one| {
            // The launcher makes each node the leader of a group.
            one.group == one.process.pid && one.words.contains(&arguments)
        });
        let nodes = Testnet::at(&self.dir).nodes().unwrap_or_default();
        let running = nodes.iter().filter_map(|node| node.dir.process());
        starting.map(|one| one.process).chain(running).collect()
    }
}
