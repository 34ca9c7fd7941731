//! The honest part of a malicious validator: the project's replica in its own thread, with timers but without a disk.

use super::{Head, Validator};
use anyhow::Result;
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    genesis::Genesis,
    state::State,
    units::Height,
};
use node::replica::{
    Config, Effect, Input, Journal, JournalError, MissingPart, NetworkCommand, Now, Replica, Start,
    Timeouts, Timer, VotingStart, mempool,
};
use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};
use tokio::{runtime::Handle, task::JoinHandle};

/// How often the thread checks whether it should stop.
const CHECK_STOP_EVERY: Duration = Duration::from_millis(200);

/// The replica is never restarted, so nothing has to be durable.
struct NoDisk;

impl Journal for NoDisk {
    fn append(&mut self, _: Height, _: &[u8]) -> Result<(), JournalError> {
        Ok(())
    }

    fn sync(&mut self) -> Result<(), JournalError> {
        Ok(())
    }

    fn allow_voting_from(&mut self, _: Height) -> Result<(), JournalError> {
        Ok(())
    }

    fn commit(&mut self, _: &CommittedBlock) -> Result<(), JournalError> {
        Ok(())
    }
}

pub fn now() -> Now {
    let unix = cli::testnet::create::now();
    Now { unix }
}

pub struct ReplicaThread {
    validator: Arc<Validator>,
    replica: Replica,
    timers: BinaryHeap<Reverse<(Instant, Timer)>>,
    tokio: Handle,
    /// The open request for blocks.
    fetching: Option<JoinHandle<()>>,
}

impl ReplicaThread {
    /// Starts a replica from the genesis. It does not vote below `votes_from`.
    pub fn start(
        validator: Arc<Validator>,
        genesis: &Genesis,
        votes_from: Height,
        inputs: Receiver<Input>,
        tokio: &Handle,
    ) -> Result<()> {
        let config = Config {
            key: validator.key.clone(),
            chain: validator.chain,
            genesis_time: genesis.time,
            signer: None,
            asks_peers_first: false,
            protocol_max: ledger::protocol::NEWEST,
            timeouts: Timeouts::default(),
            idle: Duration::from_secs(1),
            mempool: mempool::Limits::default(),
            signatures: node::replica::signature_cache::SignatureCache::new(validator.chain),
        };
        let start = Start {
            state: State::genesis(genesis)?,
            head: None,
            wal: Vec::new(),
            voting: VotingStart::From(votes_from),
            restored: Vec::new(),
        };
        let (replica, effects) = Replica::start(config, start, now(), &mut NoDisk)?;
        let mut thread = Self {
            validator,
            replica,
            timers: BinaryHeap::new(),
            tokio: tokio.clone(),
            fetching: None,
        };
        std::thread::spawn(move || {
            thread.apply(effects);
            thread.run(&inputs);
        });
        Ok(())
    }

    fn run(&mut self, inputs: &Receiver<Input>) {
        while !self.validator.is_stopped() {
            let next = self.timers.peek().map(|Reverse((at, _))| *at);
            let wait = next.map_or(CHECK_STOP_EVERY, |at| {
                at.saturating_duration_since(Instant::now())
            });
            let input = if wait.is_zero() {
                self.timers
                    .pop()
                    .map(|Reverse((_, timer))| Input::Timer(timer))
            } else {
                match inputs.recv_timeout(wait.min(CHECK_STOP_EVERY)) {
                    Ok(input) => Some(input),
                    Err(RecvTimeoutError::Timeout) => None,
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            };
            let Some(input) = input else { continue };
            match self.replica.step(input, now(), &mut NoDisk) {
                Ok(effects) => self.apply(effects),
                Err(error) => {
                    eprintln!("the malicious validator's replica has stopped: {error}");
                    return;
                }
            }
        }
    }

    fn send(&mut self, command: NetworkCommand) {
        let validator = || Arc::clone(&self.validator);
        match command {
            NetworkCommand::Broadcast(message) => self.validator.publish_replaced(message),
            NetworkCommand::FetchProposed(all) => {
                for missing in all {
                    if let (MissingPart::Bodies(ids), Some(from)) =
                        (missing.part, missing.holders.first())
                    {
                        self.tokio
                            .spawn(super::peers::fetch_bodies(validator(), *from, ids));
                    }
                }
            }
            NetworkCommand::FetchBlocks(missing)
                if self.fetching.as_ref().is_none_or(JoinHandle::is_finished) =>
            {
                let fetch =
                    super::peers::fetch_blocks(validator(), missing.holders[0], missing.from);
                self.fetching = Some(self.tokio.spawn(fetch));
            }
            _ => {}
        }
    }

    fn apply(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Network(command) => self.send(command),
                Effect::SetTimer(timer, after) => {
                    self.timers.push(Reverse((Instant::now() + after, timer)));
                }
                Effect::Committed(committed) => {
                    self.validator.set_head(Head {
                        certified: CertifiedHeader {
                            header: committed.block.header.clone(),
                            certificate: committed.certificate.clone(),
                        },
                        state: committed.executed.state.clone(),
                    });
                }
                // It has no clients and keeps no evidence.
                _ => {}
            }
        }
    }
}
