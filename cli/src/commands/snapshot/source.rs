//! Reads snapshots from a node, a file or an object store. Manifests and chunks are verified.

use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
};
use client::from_nodes_in_order;
use ledger::{light::HeaderPath, state::tree::Part, units::Height};
use recovery::{
    node_snapshot::{NodeSnapshot, SnapshotHeight},
    objects::BucketSnapshot,
    stored::StoredSnapshot,
    trust::{Trust, archive_failure},
};
use snapshot::{
    archive::ArchiveFile, chunk::VerifiedChunk, compare::ChunkSource, manifest::Manifest,
};

/// A snapshot whose chunks can be read in any order.
#[derive(Debug)]
pub enum SnapshotSource {
    Node(NodeSnapshot),
    File(String, ArchiveFile),
    Bucket(BucketSnapshot),
}

impl SnapshotSource {
    /// Opens a height on a node, a file or an S3 URL.
    pub fn open(context: &Context, text: &str, trust: &Trust) -> Result<Self> {
        if let Ok(height) = ledger::text::parse_number(text) {
            let snapshot = open_on_any_node(context, SnapshotHeight::At(Height(height)), trust)?;
            return Ok(Self::Node(snapshot));
        }
        Ok(match StoredSnapshot::open(text, trust)? {
            StoredSnapshot::Bucket(objects) => Self::Bucket(objects),
            StoredSnapshot::File(name, archive, _) => {
                let file = ArchiveFile::index(archive).map_err(|e| archive_failure(&name, &e))?;
                Self::File(name, file)
            }
        })
    }

    pub const fn manifest(&self) -> &Manifest {
        match self {
            Self::Node(snapshot) => &snapshot.manifest,
            Self::File(_, file) => file.manifest(),
            Self::Bucket(objects) => &objects.manifest,
        }
    }
}

/// Opens a snapshot on the first node that has it.
pub fn open_on_any_node(
    context: &Context,
    height: SnapshotHeight,
    trust: &Trust,
) -> Result<NodeSnapshot> {
    from_nodes_in_order(context.selection()?.readers()?, |client| {
        let mut nodes = context.clients()?;
        nodes.retain(|other| other.url() != client.url());
        nodes.insert(0, client.clone());
        let height = height.resolve(client)?;
        Ok(NodeSnapshot::open(
            nodes,
            height,
            trust,
            &HeaderPath::new(),
        )?)
    })
}

impl ChunkSource for SnapshotSource {
    type Error = Failure;

    fn load(&self, chunks: &[Part]) -> Result<Vec<VerifiedChunk>> {
        let all = chunks.iter();
        match self {
            Self::Node(snapshot) => all.map(|chunk| Ok(snapshot.fetch(chunk)?.0)).collect(),
            Self::File(name, file) => all
                .map(|chunk| {
                    file.load_chunk(chunk)
                        .map_err(|e| archive_failure(name, &e).into())
                })
                .collect(),
            Self::Bucket(objects) => {
                let fetched = objects.fetch(chunks).into_iter();
                fetched.map(|chunk| Ok(chunk?.chunk)).collect()
            }
        }
    }
}
