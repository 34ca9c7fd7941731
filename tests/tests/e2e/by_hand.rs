//! Starts what runs until it is stopped: nodes without the testnet launcher, and other commands.

use crate::{
    process::ChildProcess,
    program::{Program, text},
    wait::eventually,
};
use rustix::process::Signal;
use serde_json::Value;
use std::{path::PathBuf, process::Command};

/// A running `tintype node`. It is killed when the test ends.
pub struct StandaloneNode {
    child: ChildProcess,
    folder: String,
}

impl StandaloneNode {
    /// Starts a node from its folder, with additional arguments.
    pub fn start(program: &Program, folder: &str, more_args: &[&str]) -> Self {
        let log = std::fs::File::create(format!("{folder}/node.log")).unwrap();
        let mut command = program.command(&[&["node", "--dir", folder], more_args].concat());
        let child = ChildProcess::start(command.stderr(log));
        let folder = folder.to_owned();
        Self { child, folder }
    }

    /// Waits until the node has started. Returns the URL of its HTTP API.
    pub fn url(&self) -> String {
        eventually("the node has written its URL to `run.json`", || {
            let path = format!("{}/run.json", self.folder);
            let info = std::fs::read(path).map_err(|e| e.to_string())?;
            let info: Value = serde_json::from_slice(&info).unwrap();
            Ok(text(&info, "http").to_owned())
        })
    }

    pub fn signal(&self, signal: Signal) {
        self.child.signal(signal);
    }

    /// Stops the node with `SIGTERM`. Returns its exit code.
    pub fn stop(&mut self) -> Option<i32> {
        self.signal(Signal::TERM);
        self.child.exit_code()
    }
}

/// A command that prints into a file. It is killed when the test ends.
pub struct Background {
    pub child: ChildProcess,
    file: PathBuf,
}

impl Background {
    pub fn start(command: &mut Command, file: PathBuf) -> Self {
        let output = std::fs::File::create(&file).unwrap();
        command.stdout(output.try_clone().unwrap()).stderr(output);
        let child = ChildProcess::start(command);
        Self { child, file }
    }

    pub fn wait_for(&self, wanted: &str) {
        eventually(&format!("it prints {wanted:?}"), || {
            let printed = std::fs::read_to_string(&self.file).unwrap();
            printed.contains(wanted).then_some(()).ok_or(printed)
        });
    }
}
