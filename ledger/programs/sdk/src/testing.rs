//! A chain for unit tests, without a network.
//!
//! It compiles the package to WebAssembly once, and executes signed transactions with the code that
//! nodes run, with the same limits and fuel. Each transaction gets a block, one second after the last.
//! Unlike a new testnet, it takes no deposits, so balances change only by what is paid.
//! Its JSON values keep every digit, so compare a `u128` with `json!(number)`.
//!
//! The chain runs in the installed `tintype` if this SDK is of its version. Otherwise the first test
//! compiles the package `engine` beside the SDK, which does the same.
//!
//! ```no_run
//! use tintype_sdk::{json, testing::Chain};
//!
//! let mut chain = Chain::new();
//! assert_eq!(chain.call("bob", "add", json!({"by": 2})).unwrap().result, 2);
//! assert_eq!(chain.query("count", ()), Ok(json!(2)));
//! ```

use crate::{Address, Value, cargo, json};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    env, fs,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{Mutex, OnceLock},
};

/// The folder with the SDK and the engine.
const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// `tintype` fails with these arguments unless the folder has its own SDK.
const ENGINE_ARGUMENTS: [&str; 3] = ["program", "engine", FOLDER];

/// The name under which the program is deployed.
pub const PROGRAM: &str = "program";
/// The accounts. The first one owns the program.
pub const ACCOUNTS: [&str; 4] = ["alice", "bob", "carol", "dave"];
/// What each account has at first.
pub const BALANCE: u64 = 1_000_000;

/// What a call did.
#[derive(Clone, Debug, PartialEq)]
pub struct Called {
    pub result: Value,
    /// The name and the data of each event.
    pub events: Vec<(String, Value)>,
    pub fuel: u64,
}

/// Methods return the message of a failed transaction as their error, and panic for an unknown account.
pub struct Chain(Mutex<Child>);

impl Drop for Chain {
    fn drop(&mut self) {
        // Waiting closes the engine's input, which ends it.
        let _ = self.0.get_mut().map(Child::wait);
    }
}

impl Default for Chain {
    fn default() -> Self {
        Self::new()
    }
}

impl Chain {
    /// A chain on which alice has deployed the package under test, at height 1.
    pub fn new() -> Self {
        static BUILT: OnceLock<(Vec<u8>, PathBuf)> = OnceLock::new();
        let (code, engine) = BUILT.get_or_init(|| (build(), find_engine()));
        let mut engine = Command::new(engine);
        engine.args(ENGINE_ARGUMENTS).stdin(Stdio::piped());
        let engine = engine.stdout(Stdio::piped()).spawn();
        let chain = Self(Mutex::new(engine.expect("the engine starts")));
        let deployed = chain.send(json!({"Deploy": code}));
        deployed.expect("the program can be deployed");
        chain
    }

    /// Calls a method. Give `()` if it takes no arguments.
    pub fn call(
        &mut self,
        caller: &str,
        method: &str,
        arguments: impl Serialize,
    ) -> Result<Called, String> {
        self.call_with(caller, 0, method, arguments)
    }

    /// Calls a method, and pays an amount with the call.
    pub fn call_with(
        &mut self,
        caller: &str,
        amount: u64,
        method: &str,
        arguments: impl Serialize,
    ) -> Result<Called, String> {
        self.send(json!({"Call": [seed(caller), amount, method, text(arguments)]}))
    }

    /// Runs a method that only reads, with alice as its caller.
    pub fn query(&self, method: &str, arguments: impl Serialize) -> Result<Value, String> {
        Ok(self
            .send(json!({"Query": [method, text(arguments)]}))?
            .result)
    }

    /// Has alice give up the right to replace the program.
    pub fn renounce(&mut self) {
        self.send(json!("Renounce"))
            .expect("alice owns the program");
    }

    /// Has alice write a record in a space of her own, for the program to read.
    pub fn put(&mut self, space: &str, key: &str, value: impl AsRef<[u8]>) {
        let written = self.send(json!({"Put": [space, key, value.as_ref()]}));
        written.expect("alice may write");
    }

    /// A record of the program's space.
    pub fn record(&self, key: &str) -> Option<Value> {
        let record: Option<String> = self.ask(json!({"Record": key})).expect("it has no error");
        record.as_deref().map(value)
    }

    /// The address of an account, or of [`PROGRAM`].
    pub fn address(&self, name: &str) -> Address {
        self.account(name).0
    }

    /// The balance of an account, or of [`PROGRAM`].
    pub fn balance(&self, name: &str) -> u64 {
        self.account(name).1
    }

    /// The height of the last block. The next call or query sees the one after it.
    pub fn height(&self) -> u64 {
        self.skip(0, 0).0
    }

    /// The time that the next call or query sees, in milliseconds.
    pub fn time(&self) -> u64 {
        self.skip(0, 0).1
    }

    /// Makes empty blocks.
    pub fn skip_blocks(&mut self, count: u64) {
        self.skip(count, 0);
    }

    /// Moves the clock on without a block.
    pub fn skip_time(&mut self, ms: u64) {
        self.skip(0, ms);
    }

    fn account(&self, name: &str) -> (Address, u64) {
        let seed = (name != PROGRAM).then(|| seed(name));
        self.ask(json!({"Account": seed})).expect("it has no error")
    }

    /// Returns the height and the time afterwards.
    fn skip(&self, blocks: u64, ms: u64) -> (u64, u64) {
        self.ask(json!({"Skip": [blocks, ms]}))
            .expect("it has no error")
    }

    fn send(&self, request: Value) -> Result<Called, String> {
        let (result, events, fuel): (Option<String>, Vec<(String, String)>, _) =
            self.ask(request)?;
        let events = events.into_iter().map(|(name, data)| (name, value(&data)));
        Ok(Called {
            result: result.as_deref().map(value).unwrap_or_default(),
            events: events.collect(),
            fuel,
        })
    }

    fn ask<T: DeserializeOwned>(&self, request: Value) -> Result<T, String> {
        let mut engine = self.0.lock().expect("the engine runs");
        let input = engine.stdin.as_mut().expect("it is a pipe");
        let written = input.write_all(format!("{request}\n").as_bytes());
        // Nothing follows the one line, so the buffer loses nothing.
        let mut output = BufReader::new(engine.stdout.as_mut().expect("it is a pipe"));
        let mut line = String::new();
        let read = written.and_then(|()| output.read_line(&mut line));
        read.expect("the engine runs");
        serde_json::from_str(&line).expect("the engine answers")
    }
}

fn seed(name: &str) -> usize {
    let found = ACCOUNTS.iter().position(|known| *known == name);
    1 + found.unwrap_or_else(|| panic!("the accounts are {ACCOUNTS:?}, and not {name:?}"))
}

fn text(arguments: impl Serialize) -> String {
    let json = serde_json::to_string(&arguments).expect("the arguments can be written as JSON");
    if json == "null" { String::new() } else { json }
}

fn value(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}

/// Cargo runs tests in the folder of their package.
fn build() -> Vec<u8> {
    let code = cargo::build(Path::new(".")).and_then(|(_, file)| fs::read(file));
    code.unwrap_or_else(|why| {
        let target = cargo::TARGET;
        panic!("cannot build the program: {why}. It needs `rustup target add {target}`")
    })
}

fn find_engine() -> PathBuf {
    let fits = |program: &&str| {
        let ended = Command::new(program).args(ENGINE_ARGUMENTS).output();
        ended.is_ok_and(|ended| ended.status.success())
    };
    // `tintype program new` and `build` note their own path there.
    let noted = fs::read_to_string(format!("{FOLDER}/tintype-path")).unwrap_or_default();
    if let Some(program) = [&noted, "tintype"].into_iter().find(fits) {
        return program.into();
    }
    // A test is in TARGET/debug/build, or with an older Cargo in TARGET/debug/deps.
    let test = env::current_exe().expect("the test has a path");
    let is_cargos = |folder: &&Path| folder.ends_with("build") || folder.ends_with("deps");
    let folder = test.ancestors().find(is_cargos);
    let target = folder.and_then(|folder| folder.ancestors().nth(2));
    let target = target.expect("Cargo has built the test");
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--target-dir"]).arg(target);
    let ended = cargo.current_dir(format!("{FOLDER}/engine")).status();
    assert!(ended.is_ok_and(|e| e.success()), "cannot build the engine");
    target.join("debug/tintype-engine")
}
