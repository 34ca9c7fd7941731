//! Reads snapshots from a node, a file or an object store. Manifests and chunks are verified.

use crate::{
    archives::{download::open_on_any_node, name::height_unless_file},
    failure::{Failure, Result},
    nodes::context::Context,
};
use ledger::{state::tree::Part, units::Height};
use recovery::{
    archive::stored::StoredSnapshot,
    fetch::node_snapshot::{NodeSnapshot, SnapshotHeight},
    layout::objects::BucketSnapshot,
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
    /// Opens a height or `latest` on a node, a file or an S3 URL. A number is always a height.
    pub fn open(context: &Context, text: &str, trust: &Trust) -> Result<Self> {
        let number = ledger::text::parse_number(text).ok();
        let height = number.map(|number| SnapshotHeight::At(Height(number)));
        if let Some(height) = height.or_else(|| height_unless_file(text)) {
            let snapshot = open_on_any_node(context, |node| height.resolve_state(node), trust)?;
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
