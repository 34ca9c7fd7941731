//! Runs the `tintype` program with the S3 server in its environment.

use crate::server::{KEY, SECRET, Server};
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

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
    pub fn start(&self, line: &str) -> Child {
        let credentials = match self.profile {
            Some(name) => vec![("AWS_PROFILE", name)],
            None => vec![
                ("AWS_ACCESS_KEY_ID", KEY),
                ("AWS_SECRET_ACCESS_KEY", self.secret),
            ],
        };
        Command::new(env!("CARGO_BIN_EXE_tintype-with-s3"))
            // Inherited variables, such as `AWS_ENDPOINT_URL` or a proxy, could lead to a real
            // server. Without keys, the program would ask a cloud's metadata address for some.
            .env_clear()
            .args(line.split(' '))
            .arg("--json")
            .env("TINTYPE_DIR", &self.dir)
            .env("AWS_ENDPOINT", &self.endpoint)
            .env("AWS_ALLOW_HTTP", u8::from(self.is_http_allowed).to_string())
            .env("AWS_METADATA_ENDPOINT", &self.endpoint)
            .env("HOME", &self.dir)
            .envs(credentials)
            .env("TMPDIR", std::env::temp_dir())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap()
    }

    /// Runs a command, checks its exit code, and returns its JSON output.
    pub fn json(&self, line: &str, exit: i32) -> Value {
        let output = self.start(line).wait_with_output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(exit), "`{line}`: {text}");
        serde_json::from_str(&text).unwrap_or_else(|e| panic!("`{line}`: {e}: {text}"))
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
            let _ = self.start("testnet down").wait();
        }
    }
}

/// The value of a numeric field.
pub fn number(document: &Value, field: &str) -> u64 {
    let value = &document[field];
    value
        .as_u64()
        .unwrap_or_else(|| panic!("{field} is {value} in {document}"))
}
