//! Runs `tintype testnet` in the foreground, as a user does in a terminal.

use crate::{
    process::ChildProcess,
    program::{Program, split_args, with_json},
    wait::eventually,
};
use rustix::process::Signal;
use serde_json::Value;
use std::{
    io::{BufRead, BufReader},
    process::Stdio,
    sync::{Arc, Mutex},
};

/// A running `tintype testnet --json`. It prints the status of the testnet again and again, one document per line.
pub struct Launcher {
    process: ChildProcess,
    last_printed: Arc<Mutex<Option<Value>>>,
}

impl Launcher {
    pub fn start(program: &Program, line: &str) -> Self {
        let mut command = program.command(&with_json(&split_args(line)));
        let mut process = ChildProcess::start(command.stdout(Stdio::piped()));
        let lines = BufReader::new(process.stdout()).lines();
        let last_printed = Arc::new(Mutex::new(None));
        let last = Arc::clone(&last_printed);
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                let document = serde_json::from_str(&line).unwrap_or(Value::String(line));
                *last.lock().unwrap() = Some(document);
            }
        });
        Self {
            process,
            last_printed,
        }
    }

    /// Waits until every node has a block. Returns the status that shows it.
    pub fn wait_for_first_block(&self) -> Value {
        eventually("the launcher shows a block on every node", || {
            let printed = self.last_printed.lock().unwrap();
            let last = printed.as_ref().ok_or("it has printed nothing")?;
            let nodes = last["nodes"].as_array().ok_or_else(|| last.to_string())?;
            let all = nodes.iter().all(|n| n["height"].as_u64() >= Some(1));
            all.then(|| last.clone()).ok_or_else(|| last.to_string())
        })
    }

    pub fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    /// Waits for the end of the launcher. Returns `None` if a signal ended it.
    pub fn exit_code(&mut self) -> Option<i32> {
        self.process.exit_code()
    }
}
