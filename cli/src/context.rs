//! Settings shared by all commands: the output, the testnet's folder, and the node to ask.

use crate::{
    failure::{Exit, Failure, Result},
    output::Output,
    testnet::{Member, Testnet, not_running, process},
};
use client::{Client, Readiness, is_node_address};
use node::config::NodeDir;
use std::{path::PathBuf, time::Duration};

const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Clone, Debug)]
pub struct Context {
    pub out: Output,
    pub dir: PathBuf,
    /// Whether `dir` was given by the user, or is the default.
    pub dir_given: bool,
    /// The node given with `--node`: a name or a URL.
    pub node: Option<String>,
}

impl Context {
    /// Checks that `--dir` is not a file. Otherwise each command would report a different missing file.
    ///
    /// # Errors
    /// `not_a_testnet` if it is a file.
    pub fn check_dir(&self) -> Result {
        if self.dir.is_dir() || !self.dir.exists() {
            return Ok(());
        }
        let message = format!("{} is a file, not a folder", self.dir.display());
        Err(Failure::failed("not_a_testnet", message)
            .help("set --dir or TINTYPE_DIR to the folder of a testnet or a node"))
    }

    pub fn testnet(&self) -> Result<Testnet> {
        Testnet::open(&self.dir)
    }

    /// The node given with `--node`, or else the first running node that is synced. If none is synced, the best of the others.
    ///
    /// # Errors
    /// Exit code 5 if none answers.
    pub fn client(&self) -> Result<Client> {
        match &self.node {
            Some(node) => self.client_for(node),
            None => best_client(self.clients()?).ok_or_else(|| self.unreachable()),
        }
    }

    /// [`Self::client`], and then the other running nodes.
    pub fn clients_best_first(&self) -> Result<Vec<Client>> {
        let (best, mut all) = (self.client()?, self.clients()?);
        all.retain(|other| other.url() != best.url());
        all.insert(0, best);
        Ok(all)
    }

    /// The node with this URL, or with this name in the testnet.
    ///
    /// # Errors
    /// `not_found` if there is no such node, exit code 5 if it is not running.
    pub fn client_for(&self, node: &str) -> Result<Client> {
        if is_node_address(node) {
            return Ok(Client::new(node, node));
        }
        let member = self.testnet()?.member(node)?;
        running_client(&member).ok_or_else(|| {
            let stopped = not_running(node);
            Failure {
                exit: Exit::Unreachable,
                ..stopped
            }
        })
    }

    /// All running nodes of the testnet, or only the one given with `--node`.
    ///
    /// # Errors
    /// Exit code 5 if no node is running.
    pub fn clients(&self) -> Result<Vec<Client>> {
        if let Some(node) = &self.node {
            return Ok(vec![self.client_for(node)?]);
        }
        let clients: Vec<Client> = self.members()?.iter().filter_map(running_client).collect();
        if clients.is_empty() {
            return Err(self.unreachable());
        }
        Ok(clients)
    }

    /// The nodes of the testnet. If `--dir` is the folder of a single node, only that one.
    ///
    /// # Errors
    /// If `--dir` is neither a testnet nor a node.
    pub fn members(&self) -> Result<Vec<Member>> {
        // A node that was started with `tintype node` is reached through its own folder.
        let single = NodeDir::new(&self.dir);
        if single.config_file().is_file() {
            let name = single.config()?.name;
            return Ok(vec![Member { name, dir: single }]);
        }
        self.testnet()?.members()
    }

    fn unreachable(&self) -> Failure {
        let help = match Testnet::at(&self.dir).genesis() {
            // Its nodes cannot start, for example before a migration.
            Err(failure) if failure.code == "genesis_malformed" => failure.message,
            _ => "start the testnet with `tintype testnet`, or check it with `tintype testnet status`".into(),
        };
        let message = format!("no node in {} is responding", self.dir.display());
        Failure::new(Exit::Unreachable, "unreachable", message).help(help)
    }
}

/// The first client whose node is synced. If none is, the best of the others; `None` if no node answers.
pub fn best_client(clients: Vec<Client>) -> Option<Client> {
    let mut best: Option<(Readiness, Client)> = None;
    for client in clients {
        let Some(readiness) = client.readiness(PROBE_TIMEOUT) else {
            continue;
        };
        if readiness == Readiness::Synced {
            return Some(client);
        }
        if best.as_ref().is_none_or(|(other, _)| readiness < *other) {
            best = Some((readiness, client));
        }
    }
    best.map(|(_, client)| client)
}

/// A client for the node's API, if the node is running.
pub fn running_client(member: &Member) -> Option<Client> {
    process::running_process(member)
        .map(|info| Client::new(&member.name, &info.http).with_token(member.dir.token()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_node::{node, status};

    fn client(name: &'static str, ready: bool, spaces: &'static [&'static str]) -> Client {
        node(name, move |_| Some(status(name, 9, ready, spaces)))
    }

    /// The order of the clients does not matter.
    #[test]
    fn a_synced_node_is_preferred() {
        let follower = client("flw", true, &["notes"]);
        let behind = client("behind", false, &[]);
        let full = client("node0", true, &[]);
        let stopped = Client::new("stopped", "http://127.0.0.1:1");
        let chosen = |clients: &[&Client]| {
            let clients = clients.iter().map(|client| (*client).clone()).collect();
            best_client(clients).map(|client| client.name().to_owned())
        };
        let named = |name: &str| Some(name.to_owned());
        assert_eq!(
            chosen(&[&stopped, &follower, &behind, &full]),
            named("node0")
        );
        assert_eq!(chosen(&[&full, &behind, &follower]), named("node0"));
        assert_eq!(chosen(&[&follower, &behind]), named("behind"));
        assert_eq!(chosen(&[&follower, &stopped]), named("flw"));
        assert_eq!(chosen(&[&stopped]), None);
    }
}
