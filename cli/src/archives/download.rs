//! Gets snapshots from running nodes. A command that reads archives gets a temporary one, so a
//! height passes the same checks as a file.

use super::{name::height_unless_file, trust::TrustArgs};
use crate::{
    failure::{Failure, Result},
    files::temp_dir_on_disk,
    home::Home,
    nodes::context::Context,
    output::interrupt::{self, UnfinishedWork},
    testnet::DEFAULT_DIR,
};
use client::{Client, NodePool, from_nodes_in_order};
use ledger::{light::HeaderPath, units::Height};
use recovery::{
    archive::export::{Destination, Exporter},
    fetch::node_snapshot::NodeSnapshot,
    trust::Trust,
};
use std::{fs::Permissions, os::unix::fs::PermissionsExt, path::PathBuf};
use tempfile::TempDir;

/// The name of this work for [`interrupt::set_unfinished`].
const WORK: &str = "download";

/// Opens a snapshot on the first node that has it. `choose` gives its height on a node.
pub fn open_on_any_node(
    context: &Context,
    choose: impl Fn(&Client) -> client::Result<Height>,
    trust: &Trust,
) -> Result<NodeSnapshot> {
    from_nodes_in_order(context.selection()?.readers()?, |client| {
        let pool = NodePool::new(client.clone(), context.clients()?);
        Ok(NodeSnapshot::open(
            pool.in_order().cloned().collect(),
            choose(client)?,
            trust,
            &HeaderPath::new(),
        )?)
    })
}

/// The archive that an argument names. A downloaded one is deleted when this is dropped.
pub struct NamedArchive {
    /// The file or URL to read.
    pub location: String,
    /// For a download, its origin and its folder.
    download: Option<(String, TempDir)>,
}

impl NamedArchive {
    /// Downloads the snapshot if `text` is a height or `latest`. Only then is `trust` called.
    pub fn get(
        context: &Context,
        text: &str,
        trust: impl FnOnce() -> Result<Trust>,
    ) -> Result<Self> {
        let Some(height) = height_unless_file(text) else {
            return Ok(Self {
                location: text.to_owned(),
                download: None,
            });
        };
        let mut snapshot = open_on_any_node(context, |node| height.resolve(node), &trust()?)?;
        let height = snapshot.manifest.height();
        let (folder, file) = temporary_file(height)?;
        let exporter = Exporter {
            to: Destination::File(file.clone()),
            force: false,
            observer: &context.out,
            // The command judges the archive when it reads it.
            judge: &|_| Ok(true),
        };
        exporter.export(&mut snapshot)?;
        let origin = format!("snapshot {height} of {}", snapshot.nodes[0].name());
        Ok(Self {
            location: file.to_string_lossy().into_owned(),
            download: Some((origin, folder)),
        })
    }

    /// For a command whose `--dir` is a new network. A height refers to the default testnet.
    pub fn for_new_network(context: &Context, text: &str) -> Result<Self> {
        let old = Context {
            out: context.out,
            dir: Home::at(DEFAULT_DIR),
            dir_given: false,
            nodes: Vec::new(),
        };
        let archive = Self::get(&old, text, || TrustArgs::default().resolve(&old)).map_err(|why| {
            let message = format!("there is no file {text}, and {DEFAULT_DIR} cannot provide that snapshot: {why}");
            Failure::failed("io", message).help(match &*why.code {
                "not_found" => why.help,
                _ => "name the folder of the old testnet or node, or a file from `tintype snapshot export`".into(),
            })
        })?;
        if let Some(origin) = archive.origin() {
            context
                .out
                .note(&format!("using {origin} in {DEFAULT_DIR}"));
        }
        Ok(archive)
    }

    /// Where a download is from, such as `snapshot 15 of node0`.
    pub fn origin(&self) -> Option<&str> {
        self.download.as_ref().map(|(origin, _)| origin.as_str())
    }
}

/// A path in a folder that other users cannot read. Ctrl-C removes the file.
fn temporary_file(height: Height) -> Result<(TempDir, PathBuf)> {
    let parent = temp_dir_on_disk();
    let folder = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(&parent)
        .map_err(|error| {
            Failure::io("cannot write to", &parent, &error).help("name another folder in TMPDIR")
        })?;
    let file = folder.path().join(format!("{height}.tintype"));
    let work = UnfinishedWork {
        partial_file: Some(file.clone()),
        ..UnfinishedWork::default()
    };
    interrupt::set_unfinished(WORK, work);
    Ok((folder, file))
}
