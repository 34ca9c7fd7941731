//! Repeats the survey, while nodes come and go and the folder gets a new chain.

use super::{
    NetworkStatus, NodeStatus,
    folders::FolderCache,
    survey::{OpenClients, Survey},
};
use crate::{
    failure::Result,
    home::Home,
    nodes::{
        Selection,
        agreement::{Certifier, ComparisonOptions},
        local_nodes,
    },
    testnet::Testnet,
};
use client::api::RemedyKind;
use ledger::hash::ChainId;
use std::time::{Duration, Instant};

/// The pause between two polls doubles, because most waits are short.
const PAUSE_FIRST: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Polls nodes over connections that stay open. Nodes may be added to the folder meanwhile.
#[derive(Debug)]
pub struct Poller {
    dir: Home,
    /// As in `--node`. `None` stands for the nodes whose folders are here, without remotes.
    given: Option<Vec<String>>,
    /// The nodes of the last poll.
    selection: Option<Selection>,
    chain: Option<ChainId>,
    certifier: Option<Certifier>,
    clients: OpenClients,
    folders: FolderCache,
    is_patient: bool,
    asks_found: bool,
    is_dir_given: bool,
}

impl Poller {
    /// For the nodes of a testnet.
    pub fn new(testnet: &Testnet) -> Result<Self> {
        let mut poller = Self::of(&Home::at(testnet.dir()), Vec::new());
        poller.given = None;
        poller.chain = Some(poller.dir.genesis()?.chain_id());
        Ok(poller)
    }

    /// For the nodes of a [`Selection`].
    pub fn of(dir: &Home, given: Vec<String>) -> Self {
        Self {
            dir: dir.clone(),
            given: Some(given),
            selection: None,
            chain: None,
            certifier: None,
            clients: OpenClients::new(),
            folders: FolderCache::default(),
            is_patient: false,
            asks_found: true,
            is_dir_given: false,
        }
    }

    /// See [`Selection::bound_to_genesis`].
    #[must_use]
    pub const fn bound_to_genesis(mut self, is_dir_given: bool) -> Self {
        self.is_dir_given = is_dir_given;
        self
    }

    /// See [`Survey::is_patient`]. The data of stopped nodes is then checked, too.
    #[must_use]
    pub const fn patient(mut self) -> Self {
        self.is_patient = true;
        self
    }

    /// For a probe, which must not fail for a node that nobody has named.
    #[must_use]
    pub const fn without_found(mut self) -> Self {
        self.asks_found = false;
        self
    }

    /// Requests the status of all nodes in parallel.
    pub fn poll(&mut self) -> Result<NetworkStatus> {
        // `--fresh` replaces the chain, and leaves no genesis for a moment.
        let selection = self.select().or_else(|e| self.selection.clone().ok_or(e))?;
        let survey = Survey {
            selection: &selection,
            chain: self.chain,
            injected: &self.dir.files().faults()?,
            roots: ComparisonOptions {
                certifier: self.certifier.as_ref(),
                adds_validators: self.asks_found && self.given.as_ref().is_some_and(Vec::is_empty),
                ..ComparisonOptions::default()
            },
            is_patient: self.is_patient,
        };
        let mut status = survey.run_with(&mut self.clients, |known, state| {
            self.folders.faults(known, state, self.is_patient)
        });
        if self.given.is_none() {
            excuse_launch(&mut status);
        }
        self.selection = Some(selection);
        Ok(status)
    }

    /// Polls until the status is as wanted or the time is up, and returns the last status.
    pub fn poll_until(
        &mut self,
        limit: Duration,
        is_wanted: &dyn Fn(&NetworkStatus) -> bool,
    ) -> Result<NetworkStatus> {
        let deadline = Instant::now() + limit;
        let mut pause = PAUSE_FIRST;
        loop {
            let status = self.poll()?;
            if is_wanted(&status) || Instant::now() >= deadline {
                return Ok(status);
            }
            std::thread::sleep(pause);
            pause = PAUSE_MAX.min(2 * pause);
        }
    }

    fn select(&mut self) -> Result<Selection> {
        let selection = match &self.given {
            Some(given) if self.asks_found => Selection::of(&self.dir, given)?,
            Some(given) => Selection::of(&self.dir, given)?.without_found(),
            None => Selection::only(&self.dir, local_nodes(&self.dir)?),
        };
        if selection.nodes.is_empty() && self.given.is_some() {
            return Err(selection.none_running());
        }
        self.follow_chain()?;
        Ok(selection.bound_to_genesis(self.is_dir_given))
    }

    fn follow_chain(&mut self) -> Result {
        let chain = self.dir.chain_id()?;
        if chain != self.chain || self.certifier.is_none() {
            self.certifier = Certifier::of_folder(&self.dir, None)?;
        }
        self.chain = chain;
        Ok(())
    }
}

/// The launcher shows its nodes while they start and sync, which needs no remedy.
fn excuse_launch(status: &mut NetworkStatus) {
    status.remedies.retain(|advice| {
        let is_launching =
            |node: &&NodeStatus| node.name == advice.node && node.problems.is_empty();
        match (status.nodes.iter().find(is_launching), advice.remedy.kind) {
            (Some(_), RemedyKind::Wait) => false,
            (Some(node), RemedyKind::Inspect) => node.http.is_some(),
            _ => true,
        }
    });
}
