//! `tintype snapshot`: lists, takes, exports, imports, verifies and compares snapshots.

mod archive;
mod diff;
mod export;
mod source;
mod take;

use crate::{
    archives::{S3_HELP, completeness::CompletenessArgs, name::SnapshotName, trust::TrustArgs},
    failure::{Exit, Failure, Result},
    names::{DEFAULT_SENDER, Names},
    nodes::{
        context::Context,
        sender::{Options, sender},
    },
    output::table::{fields, grouped, or_dash, short, table},
    testnet::create::FAUCET,
};
use clap::Subcommand;
use client::{Client, api, light_block_or_later, paths};
use export::ExportArgs;
use ledger::{
    hash::{Hash, StateRoot},
    light::{Checkpoint, HeaderPath},
    state::tree::Part,
    transaction::Operation,
    units::Height,
};
use recovery::{
    archive::stored::StoredSnapshot,
    fetch::node_snapshot::SnapshotHeight,
    trust::{Trust, newer_snapshot},
};
use serde::Serialize;
use snapshot::{
    chunk::ChunkId,
    manifest::{ManifestError, UntrustedManifest},
};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use take::take_on_one_node;

/// How long the chain may take to commit the request for a snapshot.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Subcommand)]
pub enum SnapshotCommand {
    /// List the snapshots of a node, newest first
    List,
    /// Show a snapshot and its chunks
    Show {
        /// A height, `latest`, a file, or s3://BUCKET/PREFIX[@HEIGHT]
        #[arg(value_name = "SNAPSHOT", default_value = "latest")]
        height: SnapshotName,
        #[command(flatten)]
        trust: TrustArgs,
    },
    /// Take a snapshot on all nodes, at the same height
    Take {
        /// Name of the key that signs the request [default: faucet, or alice]
        #[arg(long, value_name = "NAME", conflicts_with = "local")]
        from: Option<String>,
        /// Take it on one node only, of its latest state. Works even if no blocks are produced [default without a key that has an account]
        #[arg(long)]
        local: bool,
        /// Send the API token in this file, which a node on another host needs for --local
        #[arg(long, value_name = "FILE", requires = "local")]
        token_file: Option<PathBuf>,
    },
    /// Export a snapshot from a node to a file or an object store
    #[command(after_help = S3_HELP)]
    Export(ExportArgs),
    /// Import a snapshot into a stopped node
    #[command(after_help = S3_HELP)]
    Import {
        /// A height, `latest`, a file, or s3://BUCKET/PREFIX[@HEIGHT]
        #[arg(value_name = "SNAPSHOT")]
        from: String,
        /// Name or folder of the node [default: the folder set with --dir]
        into: Option<String>,
        /// Trust this block, not the genesis, to verify the snapshot
        #[arg(long, value_name = "HEIGHT:HASH")]
        trust: Option<Checkpoint>,
    },
    /// Verify a snapshot and its picture. A file or an object store needs no node
    #[command(after_help = S3_HELP)]
    Verify {
        /// A height, `latest`, a file, or s3://BUCKET/PREFIX[@HEIGHT]
        #[arg(value_name = "SNAPSHOT")]
        from: String,
        #[command(flatten)]
        trust: TrustArgs,
        #[command(flatten)]
        completeness: CompletenessArgs,
    },
    /// Show the entries in which two snapshots differ
    #[command(after_help = S3_HELP)]
    Diff {
        /// Older snapshot: a height, `latest`, a file, or s3://BUCKET/PREFIX[@HEIGHT]
        left: String,
        /// Newer snapshot
        right: String,
        #[command(flatten)]
        trust: TrustArgs,
    },
}

pub fn run(context: &Context, command: &SnapshotCommand) -> Result {
    match command {
        SnapshotCommand::Export(args) => export::run(context, args),
        SnapshotCommand::Import { from, into, trust } => {
            archive::import(context, from, into.as_deref(), *trust)
        }
        SnapshotCommand::Verify {
            from,
            trust,
            completeness,
        } => archive::verify(context, from, trust, *completeness),
        SnapshotCommand::Diff { left, right, trust } => diff::run(context, left, right, trust),
        SnapshotCommand::Take {
            from,
            local,
            token_file,
        } => match from {
            _ if *local => take_locally(context, token_file.as_deref(), false),
            Some(from) => take_on_all_nodes(context, from),
            None => {
                take_with_default_key(context).unwrap_or_else(|| take_locally(context, None, true))
            }
        },
        SnapshotCommand::Show { height, trust } => match height {
            SnapshotName::OnNode(height) => {
                context.read(|client| show(context, client, *height, trust))
            }
            SnapshotName::Stored(location) => show_stored(context, location, trust),
        },
        SnapshotCommand::List => {
            let client = context.only_client("snapshot list")?;
            let (node, list) = (
                client.name(),
                client.get::<api::Snapshots>(paths::SNAPSHOTS)?,
            );
            let document = serde_json::json!({"node": node, "snapshots": list.snapshots});
            context.out.result(&document, || list_text(node, &list));
            Ok(())
        }
    }
}

/// Signs the request with the first default key that is here and has an account; `None` if there is
/// none. The faucet seldom has transactions of its own, whose nonces the request could take.
fn take_with_default_key(context: &Context) -> Option<Result> {
    let names = Names::of(&context.dir);
    [FAUCET, DEFAULT_SENDER]
        .into_iter()
        .filter(|name| names.file_of(name).is_ok())
        .map(|name| take_on_all_nodes(context, name))
        .find(|taken| !taken.as_ref().is_err_and(|e| e.code == "unknown_account"))
}

/// Asks the chain for a snapshot, and shows it when the node has written it.
fn take_on_all_nodes(context: &Context, from: &str) -> Result {
    let key = Names::of(&context.dir).secret(from)?;
    let client = context.client()?;
    let options = Options::waiting(Some(REQUEST_TIMEOUT));
    let sender = sender(&client, context)?;
    let sent = sender.send(&key, &[Operation::TakeSnapshot], options);
    let answer = sent.map_err(|error| match &*error.code {
        // The chain may stand still.
        "timeout" => {
            error.help("with --local, a single node takes a snapshot even if the chain is stalled")
        }
        _ => error,
    })?;
    let requested_at = answer.height.unwrap_or_default();
    let taken = crate::nodes::snapshot_wait::wait_for_snapshot(context, &client, requested_at)?;
    context.out.result(&taken, || text(&taken));
    Ok(())
}

fn show(context: &Context, client: &Client, height: SnapshotHeight, trust: &TrustArgs) -> Result {
    let height = height.resolve_state(client)?;
    let answer: api::SnapshotDetail = client.get(&paths::snapshot(&height))?;
    let trust = trust.given()?.or_else(|| trust.resolve(context).ok());
    let report = CheckedSnapshot::of(trust, client, &answer)?;
    context.out.result(&report, || report.text("new bytes"));
    Ok(())
}

fn show_stored(context: &Context, location: &str, trust: &TrustArgs) -> Result {
    let mut stored = StoredSnapshot::open(location, &trust.resolve(context)?)?;
    let stored_bytes = stored.for_each_chunk(&mut |_| Ok(()))?;
    let manifest = stored.manifest();
    let report = CheckedSnapshot {
        height: manifest.height(),
        root: manifest.root(),
        manifest: manifest.id().0,
        entries: manifest.totals().entries,
        chunks: manifest.chunks().iter().map(Chunk::of).collect(),
        bytes: manifest.totals().bytes,
        new_bytes: stored_bytes,
        verified: true,
    };
    context.out.result(&report, || report.text("stored bytes"));
    Ok(())
}

/// `lacks_key` says that the user has not asked for this.
fn take_locally(context: &Context, token_file: Option<&Path>, lacks_key: bool) -> Result {
    let client = context.only_client("snapshot take --local")?;
    if lacks_key {
        let message = format!(
            "only {} takes a snapshot, without the waiting transactions, because neither {FAUCET} nor {DEFAULT_SENDER} has both a key here and an account; to ask all nodes, name another key with --from",
            client.name()
        );
        context.out.note(&message);
    }
    let taken = take_on_one_node(context, client, token_file)?;
    context.out.result(&taken, || text(&taken));
    Ok(())
}

#[derive(Serialize)]
struct CheckedSnapshot {
    height: Height,
    root: StateRoot,
    manifest: Hash,
    entries: u64,
    chunks: Vec<Chunk>,
    bytes: u64,
    new_bytes: u64,
    /// Whether the certificate and the list of chunks were verified from the local genesis.
    verified: bool,
}

#[derive(Serialize)]
struct Chunk {
    hash: Hash,
    /// `None` if the manifest could not be verified.
    entries: Option<u64>,
    bytes: Option<u64>,
}

impl CheckedSnapshot {
    /// Verifies the manifest in a node's answer if there is anything to trust.
    fn of(trust: Option<Trust>, client: &Client, answer: &api::SnapshotDetail) -> Result<Self> {
        let invalid_manifest = |why: &dyn std::fmt::Display| {
            let message = format!("the manifest from {} is invalid: {why}", client.name());
            Failure::new(Exit::Disagreement, "verification_failed", message)
                .help("try another --node, and compare the nodes with `tintype verify roots`")
        };
        let bytes = hex::decode(&answer.manifest_hex).map_err(|e| invalid_manifest(&e))?;
        let claimed = UntrustedManifest::decode(&bytes).map_err(|error| match error {
            ManifestError::Newer(found) => {
                newer_snapshot(&format!("of {}", client.name()), found).into()
            }
            _ => invalid_manifest(&error),
        })?;
        let manifest = claimed.id().0;
        let unproven = |id: ChunkId| Chunk {
            hash: id.0,
            entries: None,
            bytes: None,
        };
        let mut chunks: Vec<Chunk> = claimed.chunk_ids().map(unproven).collect();
        let mut verified = false;
        if let Some(trust) = trust {
            let (what, mut lacks_header) = (format!("from {}", client.name()), false);
            let path = trust.prove(
                &what,
                &claimed.light_block(),
                &HeaderPath::new(),
                &mut |height| {
                    let block = light_block_or_later(client, height);
                    lacks_header |= !block.as_ref().is_ok_and(|b| b.header.height == height);
                    block
                },
            );
            match path.and_then(|path| trust.verify(&what, claimed, &path)) {
                Ok(proven) => {
                    let root = proven.certified().header.state_root;
                    if root != answer.snapshot.root {
                        return Err(invalid_manifest(&format!("it has the state root {root}")));
                    }
                    verified = true;
                    chunks = proven.chunks().iter().map(Chunk::of).collect();
                }
                // The manifest may be valid, but cannot be verified.
                Err(_) if lacks_header => {}
                Err(failure) => return Err(failure.into()),
            }
        }
        let listed = &answer.snapshot;
        Ok(Self {
            height: listed.height,
            root: listed.root,
            manifest,
            entries: listed.entries,
            chunks,
            bytes: listed.bytes,
            new_bytes: listed.new_bytes,
            verified,
        })
    }

    /// `size_label` names `new_bytes`. A file shares no chunks with an earlier snapshot.
    fn text(&self, size_label: &str) -> String {
        let figure = |known: Option<u64>| or_dash(known.map(grouped));
        let row = |c: &Chunk| vec![c.hash.to_string(), figure(c.entries), figure(c.bytes)];
        let rows: Vec<Vec<String>> = self.chunks.iter().map(row).collect();
        let verified = if self.verified {
            recovery::archive::report::VALID
        } else {
            "no: cannot be verified with the local genesis"
        };
        let head = fields(&[
            ("height", grouped(self.height.0)),
            ("root", self.root.to_string()),
            ("manifest", self.manifest.to_string()),
            ("entries", grouped(self.entries)),
            ("chunks", grouped(self.chunks.len() as u64)),
            ("bytes", grouped(self.bytes)),
            (size_label, grouped(self.new_bytes)),
            ("verified", verified.into()),
        ]);
        format!("{head}{}", table(&["CHUNK", "ENTRIES", "BYTES"], &rows))
    }
}

impl Chunk {
    fn of(listed: &Part) -> Self {
        Self {
            hash: listed.hash,
            entries: Some(listed.totals.entries),
            bytes: Some(listed.totals.bytes),
        }
    }
}

fn list_text(node: &str, list: &api::Snapshots) -> String {
    if list.snapshots.is_empty() {
        return format!("no snapshots yet on {node}");
    }
    let row = |s: &api::Snapshot| {
        let mut row = vec![grouped(s.height.0), short(&s.root)];
        row.extend([s.entries, s.chunks, s.bytes, s.new_bytes].map(grouped));
        row
    };
    let rows: Vec<Vec<String>> = list.snapshots.iter().map(row).collect();
    let headers = ["HEIGHT", "ROOT", "ENTRIES", "CHUNKS", "BYTES", "NEW-BYTES"];
    format!("snapshots on {node}\n{}", table(&headers, &rows))
}

fn text(snapshot: &api::Snapshot) -> String {
    fields(&[
        ("height", grouped(snapshot.height.0)),
        ("root", snapshot.root.to_string()),
        ("entries", grouped(snapshot.entries)),
        ("chunks", grouped(snapshot.chunks)),
        ("bytes", grouped(snapshot.bytes)),
        ("new bytes", grouped(snapshot.new_bytes)),
    ])
}
