//! `tintype picture`: shows what waited in the whole network at a snapshot height.

mod check;
mod diff;
mod drawing;
mod list;
mod shown;

use crate::{
    archives::{completeness::CompletenessArgs, name::SnapshotName, trust::TrustArgs},
    failure::Result,
    files::write_output,
    names::{Names, short_address},
    nodes::{
        context::Context,
        reading::{ReadArgs, Reading},
        saved_proof::add_trust_path,
        strictness::StrictArgs,
    },
};
use clap::{Args, Subcommand};
use client::{
    Client, ProofChecker, WaitingProof, api, get_complete_picture, get_picture_transactions,
    get_pictures, waiting_by_prefix,
};
use ledger::{hash::Address, light::Checkpoint, picture::TxIdPrefix, units::Height};
use recovery::{
    archive::{loaded::no_picture, stored::StoredSnapshot},
    fetch::node_snapshot::SnapshotHeight,
};
use shown::ShownPicture;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

/// A node sends all transactions of a picture at once. Above this number, the text has only ids.
const FETCHED_MAX: usize = 20_000;

#[derive(Clone, Copy, Debug, Args)]
pub struct TrustedBlockArgs {
    /// Verify answers from this block, not from the genesis
    #[arg(long, value_name = "HEIGHT:HASH")]
    pub trust: Option<Checkpoint>,
    #[command(flatten)]
    pub reading: ReadArgs,
}

#[derive(Debug, Subcommand)]
pub enum PictureCommand {
    /// List all pictures, newest first
    List(list::ListArgs),
    /// Show which transactions waited where, and which were in flight
    Show {
        /// A snapshot's height, `latest`, or an exported file
        #[arg(
            value_name = "SNAPSHOT",
            default_value = "latest",
            allow_negative_numbers = true
        )]
        height: SnapshotName,
        /// Also draw the picture, and write the drawing to this file
        #[arg(long, value_name = "FILE")]
        svg: Option<PathBuf>,
        #[command(flatten)]
        trust: TrustedBlockArgs,
    },
    /// Show what became of the transactions that were pending at an earlier height
    Diff {
        /// A snapshot's height, `latest`, or an exported file
        #[arg(allow_negative_numbers = true)]
        from: SnapshotName,
        /// A later snapshot
        #[arg(allow_negative_numbers = true)]
        to: SnapshotName,
        #[command(flatten)]
        trust: TrustedBlockArgs,
    },
    /// Prove that a transaction was pending at a snapshot height
    ///
    /// Save the proof with --json. Anybody can verify it offline with `tintype verify answer FILE`,
    /// which needs only the genesis.
    Prove {
        /// The first 8 or more digits of the transaction's id
        #[arg(value_name = "TX")]
        transaction: String,
        /// A snapshot's height, `latest`, or an exported file
        #[arg(value_name = "SNAPSHOT", allow_negative_numbers = true)]
        height: SnapshotName,
        #[command(flatten)]
        trust: TrustedBlockArgs,
    },
    /// Check the picture in an archive offline, and show what its transactions will do
    Check {
        /// File written by `tintype snapshot export`, or a height or `latest` on a node
        #[arg(value_name = "SNAPSHOT")]
        file: String,
        #[command(flatten)]
        trust: TrustArgs,
        #[command(flatten)]
        completeness: CompletenessArgs,
        #[command(flatten)]
        strict: StrictArgs,
    },
}

pub fn run(context: &Context, command: &PictureCommand) -> Result {
    let read = |trust: &TrustedBlockArgs, show: &dyn Fn(&Client, &ProofChecker<'_>) -> Result| {
        Reading::new(context, trust.reading, trust.trust)?.run(None, show)
    };
    match command {
        PictureCommand::List(args) => read(&args.trust, &|client, checker| {
            list::run(context, client, checker, args.allow_incomplete)
        }),
        PictureCommand::Show {
            height: SnapshotName::Stored(location),
            svg,
            trust,
        } => {
            // With --trust, the file may be of another chain, whose unit is not known.
            let names = match trust.trust {
                Some(_) => Names::of(&context.dir),
                None => Names::of_chain(context),
            };
            let picture = stored_picture(context, location, *trust)?;
            print(context, &picture, svg.as_deref(), &names)
        }
        PictureCommand::Show { height, svg, trust } => read(trust, &|client, checker| {
            let height = height_of(context, checker, height, *trust)?;
            show(context, client, checker, height, svg.as_deref())
        }),
        PictureCommand::Diff { from, to, trust } => read(trust, &|client, checker| {
            let from = height_of(context, checker, from, *trust)?;
            let to = height_of(context, checker, to, *trust)?;
            diff::run(context, client, checker, [from.0, to.0])
        }),
        PictureCommand::Prove {
            transaction,
            height,
            trust,
        } => read(trust, &|client, checker| {
            let height = height_of(context, checker, height, *trust)?;
            let proof = WaitingProof::get(checker, client, transaction, height)?;
            let is_from_genesis = proof.verify(checker)? && trust.trust.is_none();
            let mut document = serde_json::json!(proof);
            if context.out.is_json() {
                add_trust_path(context.out, checker, &mut document, is_from_genesis)?;
            }
            context
                .out
                .result(&document, || proof_text(context, &proof, height));
            Ok(())
        }),
        PictureCommand::Check {
            file,
            trust,
            completeness,
            strict,
        } => check::run(context, file, trust, *completeness, *strict),
    }
}

fn height_of(
    context: &Context,
    checker: &ProofChecker<'_>,
    name: &SnapshotName,
    trust: TrustedBlockArgs,
) -> Result<Height> {
    Ok(match name {
        SnapshotName::OnNode(SnapshotHeight::At(height)) => *height,
        SnapshotName::OnNode(SnapshotHeight::Latest) => {
            get_pictures(checker)?.0.pictures.newest.height
        }
        SnapshotName::Stored(location) => {
            open_stored(context, location, trust)?.manifest().height()
        }
    })
}

fn open_stored(
    context: &Context,
    location: &str,
    trust: TrustedBlockArgs,
) -> Result<StoredSnapshot> {
    let trust = TrustArgs {
        trust: Vec::from_iter(trust.trust),
        genesis: None,
    };
    let trust = trust.resolve(context).map_err(|failure| {
        failure.help("set --dir to the folder with the chain's genesis.json, or --trust to a block")
    })?;
    Ok(StoredSnapshot::open(location, &trust)?)
}

fn stored_picture(
    context: &Context,
    location: &str,
    trust: TrustedBlockArgs,
) -> Result<ShownPicture> {
    let mut stored = open_stored(context, location, trust)?;
    // The picture follows the chunks.
    stored.for_each_chunk(&mut |_| Ok(()))?;
    let verified = stored
        .supplement()?
        .ok_or_else(|| no_picture(location))?
        .picture;
    let mut picture = api::Picture::new(verified.picture, &verified.parts, Vec::new());
    picture
        .waiting
        .extend(verified.transactions.iter().map(|one| one.id()));
    picture.waiting.sort_unstable();
    picture.waiting.dedup();
    let root = Some(stored.manifest().root());
    let mut shown = ShownPicture::new(&picture, root, true, &Names::of(&context.dir));
    shown
        .waiting
        .extend(verified.unknown_prefixes.iter().map(ToString::to_string));
    shown.add_transactions(verified.transactions.iter().map(|one| one.signed()));
    Ok(shown)
}

fn proof_text(context: &Context, proof: &WaitingProof, height: Height) -> String {
    let names = Names::of(&context.dir);
    let nodes: Vec<String> = proof.waited_with.iter().map(|n| name(&names, n)).collect();
    let (id, nodes) = (proof.transaction, nodes.join(", "));
    format!(
        "At height {height}, transaction {id} was waiting at {nodes}.\nSave the proof with --json, and verify it with `tintype verify answer FILE`.\n"
    )
}

fn show(
    context: &Context,
    client: &Client,
    checker: &ProofChecker<'_>,
    height: Height,
    svg: Option<&Path>,
) -> Result {
    let (mut picture, verified, open_until) = get_complete_picture(checker, client, height)?;
    let prefixes = complete_ids(client, &mut picture)?;
    let root = checker.certified_root(height);
    let mut shown = ShownPicture::new(&picture, root, verified, &Names::of(&context.dir));
    shown.open_until = open_until;
    shown
        .waiting
        .extend(prefixes.iter().map(ToString::to_string));
    if !context.out.is_json() && (1..=FETCHED_MAX).contains(&shown.waiting.len()) {
        shown.add_transactions(&get_picture_transactions(client, height).unwrap_or_default());
    }
    print(
        context,
        &shown,
        svg,
        &Names::of_chain(context).asking(client),
    )
}

fn print(context: &Context, shown: &ShownPicture, svg: Option<&Path>, names: &Names) -> Result {
    if let Some(file) = svg {
        write_output(file, drawing::draw(shown).as_bytes())?;
    }
    context.out.result(shown, || shown.text(names));
    Ok(())
}

/// Adds the transactions that reports list only by prefix. Returns the prefixes of those that the
/// node does not send.
fn complete_ids(client: &Client, picture: &mut api::Picture) -> Result<BTreeSet<TxIdPrefix>> {
    let mut prefixes = waiting_by_prefix(picture)?;
    if !prefixes.is_empty()
        && let Ok(all) = get_picture_transactions(client, picture.height)
    {
        picture.waiting.extend(
            all.iter()
                .map(|signed| signed.id())
                .filter(|id| prefixes.remove(&id.into())),
        );
        picture.waiting.sort_unstable();
    }
    Ok(prefixes)
}

fn name(names: &Names, address: &Address) -> String {
    let name = names.name_of(address);
    name.unwrap_or_else(|| address.to_string())
}

/// The nodes without which a picture is incomplete. The chain expects a follower for 128 pictures
/// after its last report, so one that is known to have left does not count.
fn missing_nodes(names: &Names, picture: &api::Picture) -> Vec<String> {
    let silent = picture.certified.absent_others();
    let is_expected = |node: &&Address| !silent.contains(node) || !names.dir().has_left(node);
    let missing = picture.missing.iter().filter(is_expected);
    missing.map(|node| name(names, node)).collect()
}

/// A node's name, or the first digits of its address if it has no name here.
fn short_name(name: &str) -> String {
    match name.parse::<Address>() {
        Ok(address) => short_address(&address),
        Err(_) => name.to_owned(),
    }
}

fn short_names<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    let names = names.into_iter().map(|name| short_name(name));
    names.collect::<Vec<_>>().join(", ")
}
