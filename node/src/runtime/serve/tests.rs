//! Puts a commit, a pruning or a backfill between any two reads of an HTTP request. The answer must
//! equal that of a node at rest, either before or after the change.

use super::OpenNode;
use crate::{
    api::{self, ApiConfig},
    config::{Config, NodeDir},
    handle::ReadError,
    replica::{Committed, Journal, mempool::MempoolChange},
    runtime::{
        lock,
        services::Services,
        storage::{journal::DiskJournal, recovery::recover},
    },
};
use ledger::{
    block::{Block, CommittedBlock},
    codec,
    state::{Execution, entries::Key},
    store::{BlockRecord, SegmentLimits},
    transaction::SignedTransaction,
    units::Height,
    untrusted::Untrusted,
};
use node_folder::test_chain::Chain;
use p2p::Network;
use serde_json::Value;
use std::{
    sync::{Arc, LazyLock, Mutex},
    time::Instant,
};
use tokio::net::TcpListener;

/// The height at which a node starts. Its log has several segments.
const START: usize = 12;
/// The history covers this many blocks that its thread has not indexed yet.
const COMMITS_MAX: usize = 60;

static CHAIN: LazyLock<Chain> = LazyLock::new(|| Chain::new((START + COMMITS_MAX) as u64));

/// `OLD` is a block that gets pruned, and `NEXT` the block after the tip.
const PATHS: &[&str] = &[
    "/v1/status",
    "/metrics",
    "/v1/past",
    "/v1/upgrade",
    "/v1/members",
    "/v1/validators?proof=true",
    "/v1/parameters?proof=true&height=NEXT",
    "/v1/accounts?proof=true",
    "/v1/accounts/SENDER?proof=true",
    "/v1/accounts/SENDER/transactions?limit=100&before=4-0",
    "/v1/accounts/SENDER/transactions?limit=2",
    "/v1/accounts/SENDER/movements?until=3",
    "/v1/accounts/SENDER/movements?since=TIP",
    "/v1/spaces?proof=true",
    "/v1/spaces/none/records/none?proof=true",
    "/v1/spaces/none/transactions?failed=true",
    "/v1/pictures?proof=true",
    "/v1/states/NEXT/parts?bits=0",
    "/v1/blocks/latest?details=true",
    "/v1/blocks/OLD?details=true",
    "/v1/blocks/OLD_HASH",
    "/v1/blocks/NEXT",
    "/v1/blocks/NEXT_HASH",
    "/v1/light/latest",
    "/v1/light/OLD?or_later=true",
    "/v1/light/OLD_HASH",
    "/v1/roots/OLD",
    "/v1/roots/NEXT",
    "/v1/log/TIP",
    "/v1/transactions/OLD_ID",
    "/v1/transactions/OLD_PREFIX",
    "/v1/transactions/OLD_PREFIX?wait=0",
    "/v1/transactions/NEXT_ID",
    "/v1/transactions/NEXT_PREFIX",
    "/v1/events?from=1000",
];

fn block(height: Height) -> &'static CommittedBlock {
    &CHAIN.blocks[usize::try_from(height.0 - 1).unwrap()]
}

/// A node's real owners and its API. The test takes the place of the threads that change the chain.
struct TestNode {
    services: Arc<Services>,
    journal: Mutex<DiskJournal>,
    url: String,
    agent: ureq::Agent,
}

fn with_node(test: impl FnOnce(&Arc<TestNode>)) {
    let folder = tempfile::tempdir().unwrap();
    let dir = NodeDir::new(folder.path());
    let key = dir.create_identity().unwrap();
    dir.write_config(&Config::named("own")).unwrap();
    Chain::new(START as u64).write(&dir, 1);
    let mut recovered = recover(dir).unwrap();
    // The chain must not count as stalled on a slow machine.
    recovered.config.timing.idle_block_interval_ms = 3_600_000;

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let mut config = p2p::Config::new(key, recovered.genesis.chain_id());
    config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
    let (network, _events) = runtime.block_on(Network::start(config)).unwrap();
    let peers = (&network, Default::default());
    let (
        OpenNode {
            services, journal, ..
        },
        ..,
    ) = OpenNode::open(recovered, peers, None, None).unwrap();
    services.replica.set_running();
    services.chain.wait_for_history();

    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let never = std::future::pending();
    runtime.spawn(api::serve(
        services.clone(),
        listener,
        ApiConfig::default(),
        never,
    ));
    let agent = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .proxy(None);
    test(&Arc::new(TestNode {
        services,
        journal: Mutex::new(journal),
        url,
        agent: agent.build().into(),
    }));
}

impl TestNode {
    fn accept_next_transaction(&self) {
        let next = block(self.services.chain.latest().next());
        let added = MempoolChange::Added(next.block.transactions[0].id());
        self.services
            .intake
            .transactions
            .apply(vec![added], Instant::now());
    }

    fn commit(&self) {
        let chain = &self.services.chain;
        let parent = chain.newest_state().unwrap();
        let height = parent.height().next();
        let next = block(height);
        let verify = |signed: &SignedTransaction| {
            let claim = Untrusted::new(signed.clone());
            claim.verify(&self.services.id.chain_id).unwrap()
        };
        let transactions = Vec::from_iter(next.block.transactions.iter().map(verify));
        let mut execution = Execution::new(&parent);
        for transaction in &transactions {
            execution.apply(transaction).unwrap();
        }
        let committed = Committed {
            executed: execution.finish(),
            block: Arc::new(Block {
                header: next.block.header.clone(),
                transactions: transactions.clone(),
                parent_certificate: next.block.parent_certificate.clone(),
            }),
            certificate: next.certificate.clone(),
            waiting: Vec::new(),
        };
        lock(&self.journal).commit(next).unwrap();
        chain.publish(chain.stage(Arc::new(committed)));
        self.services
            .intake
            .transactions
            .record_block(height, &transactions);
    }

    /// The indexes keep their entries, as they do until a whole partition can go.
    fn prune(&self) {
        let limits = SegmentLimits {
            bytes: u64::MAX,
            blocks: u64::MAX,
        };
        let mut pruner = lock(&self.journal).pruner(limits);
        pruner.remove_below(Height(START as u64)).unwrap();
        assert!(self.services.chain.first_block() > Some(Height(3)));
    }

    fn backfill(&self) {
        let first = self.services.chain.first_block().unwrap();
        let record = |height| BlockRecord {
            height,
            block_hash: block(height).block.header.hash().into(),
            payload: codec::encode(block(height)),
        };
        let records = Vec::from_iter((1..first.0).map(Height).map(record));
        lock(&self.journal).prepender().prepend(&records).unwrap();
    }

    fn fill_in(&self, template: &str) -> String {
        let tip = self.services.chain.latest();
        let sender = CHAIN.genesis.accounts[0].address;
        let mut path = template
            .replace("SENDER", &sender.to_string())
            .replace("TIP", &tip.to_string());
        for (name, height) in [("OLD", Height(2)), ("NEXT", tip.next())] {
            let block = &block(height).block;
            let id = block.transactions[0].id().to_string();
            path = path
                .replace(&format!("{name}_HASH"), &block.header.hash().to_string())
                .replace(&format!("{name}_ID"), &id)
                .replace(&format!("{name}_PREFIX"), &id[..12])
                .replace(name, &height.to_string());
        }
        path
    }

    /// The answer, without what depends on the clock.
    fn get(&self, path: &str) -> String {
        let mut response = self
            .agent
            .get(format!("{}{path}", self.url))
            .call()
            .unwrap();
        let body = response.body_mut().read_to_vec().unwrap();
        let text = String::from_utf8_lossy(&body);
        let status = response.status().as_u16();
        assert!([200, 404, 410].contains(&status), "{path}: {status} {text}");
        if path == "/metrics" {
            let is_of_chain = |line: &&str| {
                ["height", "earliest", "transactions"]
                    .iter()
                    .any(|word| line.contains(word))
            };
            return text.lines().filter(is_of_chain).collect();
        }
        let Ok(Value::Object(mut fields)) = serde_json::from_slice(&body) else {
            return hex::encode(&body);
        };
        for name in ["clock", "elapsed_ms", "problems", "remedies"] {
            fields.remove(name);
        }
        Value::Object(fields).to_string()
    }

    /// Requests a path once for each of its reads, with `change` before that read. Returns the
    /// first answer that mixes two moments.
    fn find_mixed_answer(
        self: &Arc<Self>,
        template: &str,
        prepare: fn(&Self),
        change: fn(&Self),
    ) -> Option<String> {
        let interruption = &self.services.chain.interruption;
        for reads in 0..usize::MAX {
            prepare(self);
            let path = self.fill_in(template);
            let before = self.get(&path);
            let node = Arc::clone(self);
            interruption.plan(reads, move || change(&node));
            let during = self.get(&path);
            if interruption.cancel() {
                assert!(reads > 0, "{path} does not read the chain");
                break;
            }
            let after = self.get(&path);
            if during != before && during != after {
                return Some(format!(
                    "{template}, after {reads} reads:\n before {before}\n during {during}\n after  {after}"
                ));
            }
        }
        None
    }
}

#[test]
fn no_answer_mixes_the_heights_around_a_commit() {
    let mut mixed = Vec::new();
    // Each read costs a block, so a node serves only a few paths.
    for paths in PATHS.chunks(2) {
        with_node(|node| {
            for path in paths {
                let prepare = TestNode::accept_next_transaction;
                mixed.extend(node.find_mixed_answer(path, prepare, TestNode::commit));
            }
        });
    }
    assert!(mixed.is_empty(), "{}", mixed.join("\n"));
}

fn assert_one_range(prepare: fn(&TestNode), change: fn(&TestNode)) {
    with_node(|node| {
        let paths = PATHS.iter().chain(&["/v1/log/OLD"]);
        let mixed = paths.filter_map(|path| node.find_mixed_answer(path, prepare, change));
        let mixed = Vec::from_iter(mixed);
        assert!(mixed.is_empty(), "{}", mixed.join("\n"));
    });
}

#[test]
fn no_answer_mixes_the_ranges_around_a_pruning() {
    assert_one_range(TestNode::backfill, TestNode::prune);
}

#[test]
fn no_answer_mixes_the_ranges_around_a_backfill() {
    assert_one_range(TestNode::prune, TestNode::backfill);
}

#[test]
fn a_view_that_loses_its_blocks_says_pruned_and_a_new_one_names_its_range() {
    with_node(|node| {
        let chain = &node.services.chain;
        let hash = block(Height(2)).block.header.hash().to_string();
        let old = chain.pin();
        node.prune();
        let earliest = chain.first_block().unwrap();
        let pruned = Some(ReadError::Pruned { earliest });
        assert_eq!(old.block(Height(2)).err(), pruned);
        assert_eq!(old.block_height(&hash).err(), pruned);
        assert!(old.is_outdated());

        let new = chain.pin();
        let sender = Key::Account(CHAIN.genesis.accounts[0].address);
        assert_eq!(new.searched_from(), Ok(earliest));
        assert_eq!(new.history(&sender, None, 1).unwrap().from, earliest);
        assert!(!new.is_outdated());
    });
}
