//! The validators and members that the node of a folder has found, see [`node::directory`].
//!
//! Requests to them prove the folder's node key. A proof names its receiver, and goes only to an
//! address of that node's signed record, or to the one from which the node has connected. A name is
//! not enough: a remote may still have the URL of a host whose name has passed to another.

use crate::failure::{Failure, Result};
use client::{
    Client,
    api::{ListedNode, Status},
};
use ledger::keys::{PublicKey, SecretKey};
use node::{
    config::{NodeDir, Remote, read_remotes},
    directory::{SavedDirectory, with_key},
};
use std::{net::SocketAddr, path::Path};

#[derive(Clone, Debug)]
pub struct FoundNode {
    pub name: String,
    pub listed: ListedNode,
    client: Option<Client>,
}

impl FoundNode {
    pub fn client(&self) -> Result<Client> {
        self.client.clone().ok_or_else(|| match self.listed.missing {
            true => Failure::unreachable(format!("{} is not connected, and does not vote", self.name))
                .help("start it, and check its `p2p.peers` and the firewall"),
            false => Failure::unreachable(format!("{} has announced no API for other hosts", self.name))
                .help("add it with `tintype remote add NAME URL`; or update tintype on its host, and set `http.address` or `http.advertise` there"),
        })
    }

    /// Behind a tunnel or NAT, another node may answer at its address.
    pub fn check_identity(&self, answer: &Status) -> Result {
        let message = || format!("another node answers at the address of {}", self.name);
        let is_itself = answer.node_key() == self.listed.node_key;
        is_itself
            .then_some(())
            .ok_or_else(|| Failure::unreachable(message()))
    }
}

pub struct FoundNodes {
    saved: SavedDirectory,
    own_name: String,
    remotes: Vec<Remote>,
    /// `None` if it is another user's.
    key: Option<SecretKey>,
}

impl FoundNodes {
    /// `None` unless `dir` is the folder of a node that has run with discovery.
    pub fn read(dir: &Path) -> Option<Self> {
        let dir = NodeDir::new(dir);
        let saved = SavedDirectory::read(&dir)?;
        // It may be a copy of a testnet, whose commands must never reach the original.
        let may_be_copy = dir.testnet_file().exists() && dir.running().is_none();
        let (config, key) = (dir.config().ok()?, dir.key().ok());
        (config.p2p.discovery && !may_be_copy).then_some(Self {
            saved,
            own_name: config.name,
            remotes: read_remotes(dir.path()).unwrap_or_default(),
            key,
        })
    }

    /// With the folder's own node.
    pub fn all(&self) -> &[ListedNode] {
        &self.saved.nodes
    }

    pub fn others(&self) -> impl Iterator<Item = FoundNode> {
        let others = self
            .all()
            .iter()
            .filter(|one| one.node_key != self.saved.node_key);
        others.map(|listed| {
            let name = listed
                .name
                .clone()
                .unwrap_or_else(|| listed.node_key.to_bech32());
            // The folder's node may have another name on the chain than in its settings.
            let name = if name == self.own_name {
                with_key(&name, &listed.node_key)
            } else {
                name
            };
            let client = listed
                .http
                .as_ref()
                .map(|url| Client::new(&name, url).at_learned_address());
            FoundNode {
                client: client.map(|client| self.prove_to(listed, client)),
                listed: listed.clone(),
                name,
            }
        })
    }

    pub fn name_of(&self, key: &PublicKey) -> Option<String> {
        self.all()
            .iter()
            .find(|one| one.node_key == *key)?
            .name
            .clone()
    }

    /// The node whose record has this URL, or the same port at another of its addresses.
    pub fn at(&self, url: &str) -> Option<&ListedNode> {
        let socket = |url: &str| url.split_once("://")?.1.parse::<SocketAddr>().ok();
        let is_there = |node: &&ListedNode| {
            let own = node
                .http
                .as_deref()
                .unwrap_or_default()
                .trim_end_matches('/');
            let has_host = |(asked, own): (SocketAddr, SocketAddr)| {
                let host = format!("/{}/", asked.ip());
                asked.port() == own.port() && node.p2p.iter().any(|one| one.contains(&host))
            };
            own == url || socket(url).zip(socket(own)).is_some_and(has_host)
        };
        // Two nodes may announce one URL.
        let stored = self
            .remotes
            .iter()
            .find(|one| one.url == url)
            .and_then(|one| one.public_key);
        self.all().iter().filter(is_there).min_by_key(|node| {
            (
                stored != node.validator.or(Some(node.node_key)),
                !node.connected,
            )
        })
    }

    /// Lets a client prove the folder's key, if a node has announced its URL.
    pub fn prove(&self, client: Client) -> Client {
        match self.at(client.url()) {
            Some(receiver) => self.prove_to(receiver, client),
            None => client,
        }
    }

    fn prove_to(&self, receiver: &ListedNode, client: Client) -> Client {
        match self.key.clone() {
            Some(key) => client.with_node_key(key, self.saved.chain_id, receiver.node_key),
            None => client,
        }
    }
}
