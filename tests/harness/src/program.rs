//! Runs `tintype` commands and reads their output. Commands that do not end in time fail the test.

use crate::process::ChildProcess;
use serde_json::Value;
use std::{
    ffi::OsString,
    io::{BufRead, BufReader, Read},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread::JoinHandle,
};

/// Runs an executable with `TINTYPE_DIR` set to one folder.
#[derive(Clone, Debug)]
pub struct Program {
    executable: PathBuf,
    variables: Vec<(&'static str, OsString)>,
}

/// The exit code and output of a finished command.
#[derive(Debug)]
pub struct CommandOutput {
    /// `None` if a signal ended the command.
    pub exit_code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

/// A command that has been started. Threads read its output, so that it never blocks on a full pipe.
pub struct RunningCommand {
    pub process: ChildProcess,
    stdout: JoinHandle<String>,
    stderr: JoinHandle<String>,
}

impl Program {
    pub fn new(executable: impl Into<PathBuf>, dir: &Path) -> Self {
        Self {
            executable: executable.into(),
            variables: vec![("TINTYPE_DIR", dir.into())],
        }
    }

    /// Sets a variable of the environment for all commands.
    pub fn with_variable(mut self, name: &'static str, value: &str) -> Self {
        self.variables.push((name, value.into()));
        self
    }

    /// Prepares a command without starting it. Its standard input is empty.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.executable);
        command
            .args(args)
            .envs(self.variables.iter().cloned())
            .stdin(Stdio::null());
        command
    }

    /// Prepares a command that inherits no variables. Those such as `AWS_ENDPOINT_URL` or a proxy
    /// could lead it to a real server.
    pub fn isolated_command(&self, args: &[&str]) -> Command {
        let mut command = self.command(args);
        command.env_clear().envs(self.variables.iter().cloned());
        command
    }

    pub fn start(&self, args: &[&str]) -> RunningCommand {
        RunningCommand::start(&mut self.command(args))
    }

    /// Runs a command to its end.
    pub fn run(&self, args: &[&str]) -> CommandOutput {
        self.start(args).finish()
    }

    /// Runs a command with `--json`. Asserts its exit code, and returns the document that it prints.
    pub fn json(&self, args: &[&str], exit_code: i32) -> Value {
        self.start(&with_json(args)).finish_json(exit_code)
    }

    /// Runs a command with `--json`. Asserts that it succeeds, and returns its output.
    pub fn ok(&self, line: &str) -> Value {
        self.json(&split_args(line), 0)
    }

    /// Runs a command with `--json`. Asserts that it fails with this exit code and error code, and
    /// returns its output.
    pub fn fails(&self, line: &str, exit_code: i32, error_code: &str) -> Value {
        self.fails_with(&split_args(line), exit_code, error_code)
    }

    /// Like [`Self::fails`], for arguments that may have spaces.
    pub fn fails_with(&self, args: &[&str], exit_code: i32, error_code: &str) -> Value {
        let document = self.json(args, exit_code);
        assert_eq!(
            document["error"]["code"], error_code,
            "{args:?}: {document}"
        );
        document
    }

    /// Reads one line of a command's output and closes the pipe, as `| head -1` does. Returns the exit code.
    pub fn pipe_to_head(&self, args: &[&str]) -> Option<i32> {
        let mut process = ChildProcess::start(self.command(args).stdout(Stdio::piped()));
        BufReader::new(process.stdout())
            .read_line(&mut String::new())
            .unwrap();
        process.exit_code()
    }
}

impl RunningCommand {
    pub fn start(command: &mut Command) -> Self {
        let mut process =
            ChildProcess::start(command.stdout(Stdio::piped()).stderr(Stdio::piped()));
        Self {
            stdout: read_all(process.stdout()),
            stderr: read_all(process.child.stderr.take().unwrap()),
            process,
        }
    }

    /// Waits for the end of the command.
    pub fn finish(mut self) -> CommandOutput {
        CommandOutput {
            exit_code: self.process.exit_code(),
            stdout: self.stdout.join().unwrap(),
            stderr: self.stderr.join().unwrap(),
        }
    }

    /// Waits for the end of the command. Asserts its exit code, and parses its output as one JSON document.
    pub fn finish_json(self, exit_code: i32) -> Value {
        let line = self.process.line.clone();
        let output = self.finish();
        assert_eq!(output.exit_code, Some(exit_code), "`{line}`: {output:?}");
        serde_json::from_str(&output.stdout).unwrap_or_else(|e| panic!("`{line}`: {e}: {output:?}"))
    }
}

pub fn with_json<'a>(args: &[&'a str]) -> Vec<&'a str> {
    args.iter().copied().chain(["--json"]).collect()
}

/// Splits a command line at its spaces. It knows no quotes.
pub fn split_args(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Returns a string field. Panics if the document does not have it.
pub fn text<'a>(document: &'a Value, field: &str) -> &'a str {
    let value = &document[field];
    value
        .as_str()
        .unwrap_or_else(|| panic!("{field} is {value} in {document}"))
}

/// Returns a number field. Panics if the document does not have it.
pub fn number(document: &Value, field: &str) -> u64 {
    let value = &document[field];
    value
        .as_u64()
        .unwrap_or_else(|| panic!("{field} is {value} in {document}"))
}

/// Asserts that the document has these fields. Spaces separate their names. The values can be `null`.
pub fn assert_fields(document: &Value, fields: &str) {
    let object = document.as_object();
    for field in fields.split(' ') {
        let has = object.is_some_and(|object| object.contains_key(field));
        assert!(has, "{field} is missing in {document}");
    }
}

/// Asserts that the document has the values of all fields of `expected`.
#[track_caller]
pub fn assert_has(document: &Value, expected: &Value) {
    for (field, value) in expected.as_object().unwrap() {
        assert_eq!(document[field], *value, "{field} in {document}");
    }
}

/// Returns a list field. Panics if the document does not have it.
pub fn array<'a>(document: &'a Value, field: &str) -> &'a [Value] {
    let list = document[field].as_array();
    list.unwrap_or_else(|| panic!("{field} is no list in {document}"))
}

fn read_all(mut from: impl Read + Send + 'static) -> JoinHandle<String> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes).unwrap();
        String::from_utf8(bytes).unwrap()
    })
}
