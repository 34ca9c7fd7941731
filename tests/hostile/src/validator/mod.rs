//! A malicious validator: a real key of the testnet, and the project's own replica without a disk.
//!
//! It follows the chain, votes and proposes like an honest validator, so that only the attack itself makes a difference. A mode can replace
//! the messages of the replica ([`Validator::replace_messages`]) and publish additional ones ([`Validator::publish`]).

mod forge;
mod peers;
mod replica_thread;

pub use forge::{random_bytes, random_number, sign};

use crate::{
    direct,
    pause::wait_until,
    testnet::{Node, Testnet},
};
use anyhow::{Context, Result};
use ledger::{
    block::CertifiedHeader,
    codec,
    hash::{ChainId, TxId},
    keys::SecretKey,
    state::State,
    transaction::VerifiedTransaction,
    units::Height,
};
use node::{
    config::Config,
    replica::{Input, message::Message},
};
use p2p::{Network, Peer, Response, Status};
use replica_thread::ReplicaThread;
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc::Sender,
    },
    time::Duration,
};
use tokio::runtime::Runtime;

/// How long the validator may take to catch up with the chain.
const FOLLOW_LIMIT: Duration = Duration::from_secs(60);
/// The node that used the key before may have voted up to this many heights above the highest block. The new one does not sign there.
const HEIGHTS_SKIPPED: u64 = 4;

/// Returns the messages to publish instead of a message of the replica.
type ReplaceMessage = Box<dyn FnMut(&Validator, Message) -> Vec<Message> + Send>;

/// The last block and the state after it.
#[derive(Clone)]
pub struct Head {
    pub certified: CertifiedHeader,
    pub state: State,
}

impl Head {
    pub fn next_height(&self) -> Height {
        self.state.height().next()
    }
}

/// A validator that a mode controls.
pub struct Validator {
    pub key: SecretKey,
    pub chain: ChainId,
    pub network: Network,
    head: Mutex<Option<Head>>,
    new_head: Condvar,
    replace_message: Mutex<ReplaceMessage>,
    /// Transactions that it sends to peers on request.
    served: ServedTransactions,
    /// The status that it reports instead of its true one.
    claimed_status: Mutex<Option<Status>>,
    /// Number of envelopes sent.
    envelopes: AtomicU64,
    /// The last probe that each peer has acknowledged.
    acknowledged: Mutex<BTreeMap<Peer, u64>>,
    inputs: Sender<Input>,
    stop: AtomicBool,
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Validator {
    /// Takes over the key of a stopped node. Returns when the validator follows the chain.
    pub fn start(testnet: &Testnet, name: &str, runtime: &Runtime) -> Result<Arc<Self>> {
        let node = testnet.node(name)?;
        let genesis = testnet.genesis()?;
        let chain = genesis.chain_id();
        let others = testnet.nodes()?;
        let newest = others
            .iter()
            .filter_map(Node::height)
            .max()
            .context("no node answers")?;
        let network_config = network_config(&node, chain)?;
        let (network, events) = runtime.block_on(Network::start(network_config))?;
        let (inputs, receiver) = std::sync::mpsc::channel();
        let validator = Arc::new(Self {
            key: node.key,
            chain,
            network,
            head: Mutex::default(),
            new_head: Condvar::new(),
            replace_message: Mutex::new(Box::new(|_, message| vec![message])),
            served: ServedTransactions::default(),
            claimed_status: Mutex::default(),
            envelopes: AtomicU64::new(0),
            acknowledged: Mutex::default(),
            inputs,
            stop: AtomicBool::new(false),
        });
        let votes_from = Height(newest + HEIGHTS_SKIPPED);
        ReplicaThread::start(
            Arc::clone(&validator),
            &genesis,
            votes_from,
            receiver,
            runtime.handle(),
        )?;
        runtime.spawn(peers::serve(Arc::clone(&validator), events));
        wait_until(
            "the malicious validator follows the chain",
            FOLLOW_LIMIT,
            || {
                let own = validator.head()?.state.height();
                let newest = others.iter().filter_map(Node::height).max()?;
                (own > votes_from && own.0 + 2 >= newest).then_some(())
            },
        )?;
        Ok(validator)
    }

    /// The last block that it knows.
    pub fn head(&self) -> Option<Head> {
        lock(&self.head).clone()
    }

    /// Waits up to 200 ms for a block above this height.
    pub fn head_after(&self, height: Height) -> Option<Head> {
        let is_old = |head: &mut Option<Head>| {
            head.as_ref()
                .is_none_or(|head| head.state.height() <= height)
        };
        let wait = Duration::from_millis(200);
        let waited = self
            .new_head
            .wait_timeout_while(lock(&self.head), wait, is_old);
        let (head, timeout) = waited.unwrap_or_else(PoisonError::into_inner);
        head.clone().filter(|_| !timeout.timed_out())
    }

    /// From now on publishes what `replace` returns instead of the messages of the honest replica.
    pub fn replace_messages(
        &self,
        replace: impl FnMut(&Self, Message) -> Vec<Message> + Send + 'static,
    ) {
        *lock(&self.replace_message) = Box::new(replace);
    }

    /// From now on publishes the messages of the honest replica unchanged.
    pub fn behave_honestly(&self) {
        self.replace_messages(|_, message| vec![message]);
    }

    /// Sends a message to all its peers.
    pub fn publish(&self, message: &Message) {
        direct::send_message(&self.network, message);
    }

    /// From now on also sends these transactions to peers on request.
    pub fn serve(&self, transactions: &[VerifiedTransaction]) {
        self.served.add(transactions);
    }

    /// From now on reports this status, or its true one if `None`.
    pub fn claim_status(&self, status: Option<Status>) {
        *lock(&self.claimed_status) = status;
    }

    fn publish_replaced(&self, message: Message) {
        let messages = lock(&self.replace_message)(self, message);
        for message in messages {
            self.publish(&message);
        }
    }

    fn set_head(&self, head: Head) {
        *lock(&self.head) = Some(head);
        self.new_head.notify_all();
    }

    /// Stops its replica.
    pub fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// Transactions that are sent to peers on request.
#[derive(Clone, Default)]
pub struct ServedTransactions(Arc<Mutex<BTreeMap<TxId, VerifiedTransaction>>>);

impl ServedTransactions {
    pub fn add(&self, transactions: &[VerifiedTransaction]) {
        let by_id = transactions
            .iter()
            .map(|transaction| (transaction.id(), transaction.clone()));
        lock(&self.0).extend(by_id);
    }

    /// The response to a request for these transactions.
    pub fn answer(&self, ids: &[TxId]) -> Response {
        let served = lock(&self.0);
        let found = ids.iter().filter_map(|id| served.get(id));
        Response::Bodies(
            found
                .map(|transaction| codec::encode(transaction.signed()).into())
                .collect(),
        )
    }
}

fn network_config(node: &Node, chain: ChainId) -> Result<p2p::Config> {
    let Config { p2p, .. } = node.dir.config()?;
    let parse = |addresses: &[String]| -> Result<Vec<p2p::Multiaddr>> {
        addresses
            .iter()
            .map(|address| Ok(address.parse()?))
            .collect()
    };
    let mut config = p2p::Config::new(node.key.clone(), chain);
    config.listen = parse(&p2p.listen)?;
    config.peers = parse(&p2p.peers)?;
    Ok(config)
}
