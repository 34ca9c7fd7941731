//! Settings shared by all commands: the output, the folder, and the nodes to ask.

use crate::{
    failure::{Failure, Result},
    home::Home,
    nodes::{KnownNode, Selection, local_nodes, remedies::quoted_path},
    output::Output,
    testnet::{DEFAULT_DIR, LocalNode, Testnet},
};
use client::{Client, from_nodes_in_order};
use ledger::units::Height;
use node::config::NodeDir;
use std::path::Path;

/// Suggested commands that always mean the folder of the command that suggests them.
const SAME_FOLDER: [&str; 11] = [
    "diff", "doctor", "keys", "picture", "query", "remote", "snapshot", "status", "testnet", "tx",
    "verify",
];

#[derive(Clone, Debug)]
pub struct Context {
    pub out: Output,
    pub dir: Home,
    /// Whether `dir` was given by the user, or is the default.
    pub dir_given: bool,
    /// The nodes given with `--node`: names or URLs.
    pub nodes: Vec<String>,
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

    /// What a suggested command needs to use the same folder: ` --dir DIR`, or nothing.
    pub fn dir_option(&self) -> String {
        let implied = std::env::var_os("TINTYPE_DIR").unwrap_or_else(|| DEFAULT_DIR.into());
        match *self.dir == *Path::new(&implied) {
            true => String::new(),
            false => format!(" --dir {}", quoted_path(&self.dir)),
        }
    }

    /// How to get the movements from `height` on, if no node of this chain can have them because
    /// they begin before its restore.
    pub fn remedy_before_restore(&self, height: Height) -> Option<String> {
        let before = self.dir.genesis().ok()?.continues?;
        (height <= before.height).then(|| {
            format!(
                "the missing blocks begin before a restore, so mirror the old chain's backup or folder into a new \
                 database with `tintype mirror all.sqlite --once --from OLD --genesis OLD_GENESIS`, \
                 and then run `tintype mirror all.sqlite --once{}`",
                self.dir_option()
            )
        })
    }

    /// Adds [`Self::dir_option`] to the commands that a text has in backticks. Without it, the advice
    /// `tintype testnet` would create a second testnet.
    pub fn advice(&self, text: &str) -> String {
        self.with_dir(text, &SAME_FOLDER)
    }

    /// Like [`Self::advice`], for only these commands.
    pub(super) fn with_dir(&self, text: &str, commands: &[&str]) -> String {
        let option = self.dir_option();
        let parts = text.split('`').map(|part| {
            let command = part
                .strip_prefix("tintype ")
                .and_then(|rest| rest.split(' ').next());
            match command.is_some_and(|name| commands.contains(&name)) && !part.contains("--dir") {
                true => format!("{part}{option}"),
                false => part.to_owned(),
            }
        });
        Vec::from_iter(parts).join("`")
    }

    /// The default name of a node in `dir`.
    pub fn folder_name(&self) -> String {
        let name = self.dir.file_name();
        name.map_or("node".into(), |name| name.to_string_lossy().into_owned())
    }

    pub fn testnet(&self) -> Result<Testnet> {
        Testnet::open(&self.dir)
    }

    /// The nodes given with `--node`, or else those of the folder and its remotes.
    pub fn selection(&self) -> Result<Selection> {
        Selection::of(&self.dir, &self.nodes)
    }

    /// See [`Selection::best`].
    pub fn client(&self) -> Result<Client> {
        Ok(self.remembering(self.selection()?.best()?))
    }

    /// Lets the folder remember the newest block that is verified through this client.
    pub fn remembering(&self, client: Client) -> Client {
        if !self.dir.names_chain() {
            return client;
        }
        client.remembering_in(self.dir.files().newest_block_file())
    }

    /// Like [`Self::client`], for a command that decides by the state what to send. It compares the
    /// heights of all nodes first, as a read does.
    pub fn current_client(&self) -> Result<Client> {
        let selection = self.selection()?;
        let newest = selection.readers()?.next();
        Ok(self.remembering(newest.ok_or_else(|| selection.none_running())?))
    }

    /// See [`Selection::usable`].
    pub fn clients(&self) -> Result<Vec<Client>> {
        self.selection()?.usable()
    }

    /// Like [`Self::clients`], with the best node first.
    pub fn clients_best_first(&self) -> Result<Vec<Client>> {
        let selection = self.selection()?;
        let mut all = selection.usable()?;
        // Only with remotes have they been probed and sorted.
        if !selection.has_remotes() {
            let best = selection.best()?;
            all.sort_by_key(|node| node.url() != best.url());
        }
        Ok(all)
    }

    /// Runs a command that only reads with the first node that has the data, see
    /// [`Selection::readers`] and [`from_nodes_in_order`]. It must print after its last request.
    pub fn read(&self, mut show: impl FnMut(&Client) -> Result) -> Result {
        self.read_from(None, &mut show)
    }

    /// Like [`Self::read`], but only from nodes that have reached `min_height`.
    pub fn read_from(
        &self,
        min_height: Option<Height>,
        show: &mut dyn FnMut(&Client) -> Result,
    ) -> Result {
        let selection = self.selection()?;
        let nodes = match min_height {
            Some(height) => selection.readers_at(height)?,
            None => selection.readers()?,
        };
        from_nodes_in_order(nodes.map(|node| node.with_min_height(min_height)), show)?;
        self.out.check_written()
    }

    /// The nodes that may have what `client` lacks. They are probed when the first one is needed.
    pub fn others(&self, client: &Client) -> impl Iterator<Item = Client> {
        let all = std::iter::once_with(|| self.selection()?.readers());
        let all = all.flatten().flatten();
        all.filter(|other| other.url() != client.url())
    }

    /// The node with this name or URL.
    ///
    /// # Errors
    /// `not_found` if there is no such node, exit code 5 if it is not running.
    pub fn client_for(&self, node: &str) -> Result<Client> {
        Selection::of(&self.dir, &[node.to_owned()])?.best()
    }

    /// The node for a `command` about what one node has. In a node's folder, no remote stands in
    /// for that node.
    ///
    /// # Errors
    /// Exit code 2 if `--node` names several.
    pub fn only_client(&self, command: &str) -> Result<Client> {
        let mut selection = self.selection()?;
        if selection.is_given && selection.nodes.len() > 1 {
            let count = selection.nodes.len();
            let message = format!("`{command}` takes one node, but --node names {count}");
            return Err(Failure::usage(message).help("run it once for each node"));
        }
        if matches!(selection.nodes.first(), Some(KnownNode::Own(_))) {
            selection.nodes.truncate(1);
        }
        selection.best()
    }

    /// The nodes whose folders are here, see [`local_nodes`].
    pub fn local_nodes(&self) -> Result<Vec<LocalNode>> {
        let nodes = local_nodes(&self.dir)?;
        Ok(nodes.iter().filter_map(KnownNode::local).cloned().collect())
    }

    /// The folder of the node with this path or name. Without one, the folder set with `--dir`.
    ///
    /// # Errors
    /// Exit code 2 if the folder is on another host, or none is named.
    pub fn node_dir(&self, node: Option<&str>) -> Result<NodeDir> {
        let dir = NodeDir::new(node.map_or(&*self.dir, Path::new));
        if dir.config_file().is_file() {
            return Ok(dir);
        }
        let Some(node) = node else {
            let message = format!(
                "no node is named, and {} is not the folder of a node",
                self.dir.display()
            );
            return Err(Failure::usage(message).help("add the name or the folder of a node"));
        };
        let named = Selection::of(&self.dir, &[node.to_owned()])?.nodes;
        let member = named.iter().find_map(KnownNode::local);
        member.map(|member| member.dir.clone()).ok_or_else(|| {
            Failure::usage(format!("the folder of {node} is not here"))
                .help("this command reads the node's files: run it on the node's host, with --dir")
        })
    }
}
