//! Runs the `tintype` program with the S3 server in its environment.

use crate::server::{KEY, SECRET, Server};
use harness::program::{RunningCommand, split_args, with_json};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// The program and the folder for its commands. Dropping this stops a testnet in that folder.
pub struct Program {
    dir: PathBuf,
    endpoint: String,
    pub secret: &'static str,
    pub is_http_allowed: bool,
    /// The profile to use in place of the variables for the keys.
    pub profile: Option<&'static str>,
}

impl Program {
    pub fn new(dir: &Path, server: &Server) -> Self {
        Self {
            dir: dir.to_owned(),
            endpoint: server.url.clone(),
            secret: SECRET,
            is_http_allowed: true,
            profile: None,
        }
    }

    /// Like [`Program::new`], but with an address where no server listens.
    pub fn without_server(dir: &Path) -> Self {
        // The port is free again once the listener is dropped.
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        Self {
            dir: dir.to_owned(),
            endpoint: format!("http://{}", listener.local_addr().unwrap()),
            secret: SECRET,
            is_http_allowed: true,
            profile: None,
        }
    }

    /// Starts a command with `--json`. The arguments are separated by spaces.
    pub fn start(&self, line: &str) -> RunningCommand {
        let credentials = match self.profile {
            Some(name) => vec![("AWS_PROFILE", name)],
            None => vec![
                ("AWS_ACCESS_KEY_ID", KEY),
                ("AWS_SECRET_ACCESS_KEY", self.secret),
            ],
        };
        let binary = std::env::var("TINTYPE_S3").expect("TINTYPE_S3 names a program with `s3`");
        let program = harness::program::Program::new(binary, &self.dir);
        let mut command = program.isolated_command(&with_json(&split_args(line)));
        command
            .env("AWS_ENDPOINT", &self.endpoint)
            .env("AWS_ALLOW_HTTP", u8::from(self.is_http_allowed).to_string())
            // Without keys, the program would ask a cloud's metadata address for some.
            .env("AWS_METADATA_ENDPOINT", &self.endpoint)
            .env("HOME", &self.dir)
            .envs(credentials)
            .env("TMPDIR", std::env::temp_dir());
        RunningCommand::start(&mut command)
    }

    /// Runs a command, checks its exit code, and returns its JSON output.
    pub fn json(&self, line: &str, exit: i32) -> Value {
        self.start(line).finish_json(exit)
    }

    pub fn ok(&self, line: &str) -> Value {
        self.json(line, 0)
    }

    /// Runs a command that must fail with this exit code and error code. Returns the error message.
    pub fn fails(&self, line: &str, exit: i32, code: &str) -> String {
        let document = self.json(line, exit);
        assert_eq!(document["error"]["code"], code, "`{line}`: {document}");
        document["error"]["message"].as_str().unwrap().to_owned()
    }

    /// A path in the testnet's folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if self.dir.join("testnet.toml").exists() || self.dir.join("genesis.json").exists() {
            self.start("testnet down").finish();
        }
    }
}
