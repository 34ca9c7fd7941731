//! `tintype picture`: shows what waited in the whole network at a snapshot height.

mod check;
mod diff;
mod drawing;
mod list;

use crate::{
    archives::{completeness::CompletenessArgs, trust::TrustArgs},
    failure::Result,
    files::write_output,
    names::{Names, short_address},
    nodes::{context::Context, proofs::trusting_checker, saved_proof::add_trust_path},
    output::table::{counted, fields, grouped, table},
};
use clap::{Args, Subcommand};
use client::{
    Client, ProofChecker, WaitingProof, api, get_complete_picture, get_picture_transactions,
    get_pictures, waiting_by_prefix,
};
use ledger::{
    hash::{Address, StateRoot},
    light::Checkpoint,
    picture::{InFlight, TxIdPrefix},
    units::Height,
};
use serde::Serialize;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

/// The most nodes that a line names as sources of transactions in flight.
const SOURCES_MAX: usize = 3;
/// The most waiting transactions that the text lists.
const IDS_MAX: usize = 10;

#[derive(Clone, Copy, Debug, Args)]
pub struct TrustedBlockArgs {
    /// Verify answers from this block, not from the genesis
    #[arg(long, value_name = "HEIGHT:HASH")]
    pub trust: Option<Checkpoint>,
}

#[derive(Debug, Subcommand)]
pub enum PictureCommand {
    /// List all pictures, newest first
    List(TrustedBlockArgs),
    /// Show which transactions waited where, and which were in flight
    Show {
        /// A snapshot height [default: the newest picture]
        height: Option<u64>,
        /// Also draw the picture, and write the drawing to this file
        #[arg(long, value_name = "FILE")]
        svg: Option<PathBuf>,
        #[command(flatten)]
        trust: TrustedBlockArgs,
    },
    /// Show what became of the transactions that were pending at an earlier height
    Diff {
        /// A snapshot height
        from: u64,
        /// A later snapshot height
        to: u64,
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
        /// A snapshot height
        height: u64,
        #[command(flatten)]
        trust: TrustedBlockArgs,
    },
    /// Check the picture in an archive offline, and show what its transactions will do
    Check {
        /// File written by `tintype snapshot export`
        file: String,
        #[command(flatten)]
        trust: TrustArgs,
        #[command(flatten)]
        completeness: CompletenessArgs,
    },
}

pub fn run(context: &Context, command: &PictureCommand) -> Result {
    let read = |trust: &TrustedBlockArgs, show: &dyn Fn(&Client, &ProofChecker<'_>) -> Result| {
        context.read(|client| {
            show(
                client,
                &trusting_checker(&context.dir, client, trust.trust)?,
            )
        })
    };
    match command {
        PictureCommand::List(trust) => read(trust, &|client, checker| {
            list::run(context, client, checker)
        }),
        PictureCommand::Show { height, svg, trust } => read(trust, &|client, checker| {
            show(context, client, checker, *height, svg.as_deref())
        }),
        PictureCommand::Diff { from, to, trust } => read(trust, &|client, checker| {
            diff::run(context, client, checker, [*from, *to])
        }),
        PictureCommand::Prove {
            transaction,
            height,
            trust,
        } => read(trust, &|client, checker| {
            let proof = WaitingProof::get(checker, client, transaction, Height(*height))?;
            let is_from_genesis = proof.verify(checker)? && trust.trust.is_none();
            let mut document = serde_json::json!(proof);
            if context.out.is_json() {
                add_trust_path(context.out, checker, &mut document, is_from_genesis)?;
            }
            context
                .out
                .result(&document, || proof_text(context, &proof, *height));
            Ok(())
        }),
        PictureCommand::Check {
            file,
            trust,
            completeness,
        } => check::run(context, file, trust, *completeness),
    }
}

fn proof_text(context: &Context, proof: &WaitingProof, height: u64) -> String {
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
    height: Option<u64>,
    svg: Option<&Path>,
) -> Result {
    let height = match height {
        Some(height) => Height(height),
        None => get_pictures(checker)?.0.pictures.newest.height,
    };
    let (mut picture, verified, open_until) = get_complete_picture(checker, client, height)?;
    let prefixes = complete_ids(client, &mut picture)?;
    let root = checker.certified_root(height);
    let mut shown = ShownPicture::new(&picture, root, verified, &Names::of(&context.dir));
    shown.open_until = open_until;
    shown
        .waiting
        .extend(prefixes.iter().map(ToString::to_string));
    if let Some(file) = svg {
        write_output(file, drawing::draw(&shown).as_bytes())?;
    }
    context.out.result(&shown, || shown.text());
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

/// A picture with names instead of addresses.
#[derive(Debug, Serialize)]
struct ShownPicture {
    height: Height,
    /// The certified state root of the height. `None` if the node has no header for it.
    root: Option<StateRoot>,
    complete: bool,
    /// The last height whose block may contain the missing reports. `None` if the picture is closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    open_until: Option<Height>,
    missing: Vec<String>,
    waiting: Vec<String>,
    parts: Vec<ShownPart>,
    in_flight: Vec<ShownFlight>,
    verified: bool,
}

#[derive(Debug, Serialize)]
struct ShownPart {
    node: String,
    waiting: u64,
    /// Those that its own clients had submitted.
    from_clients: u64,
}

#[derive(Debug, Serialize)]
struct ShownFlight {
    from: String,
    to: String,
    transactions: Vec<String>,
}

impl ShownPicture {
    fn new(picture: &api::Picture, root: Option<StateRoot>, verified: bool, names: &Names) -> Self {
        let name = |address: &Address| name(names, address);
        let ids = |ids: &[ledger::hash::TxId]| ids.iter().map(ToString::to_string).collect();
        let part = |part: &api::NodePart| ShownPart {
            node: name(&part.node),
            waiting: part.waiting,
            from_clients: part.from_clients,
        };
        let flight = |flight: &InFlight| ShownFlight {
            from: name(&flight.from),
            to: name(&flight.to),
            transactions: ids(&flight.transactions),
        };
        let mut parts: Vec<ShownPart> = picture.parts.iter().map(part).collect();
        parts.sort_by(|a, b| a.node.cmp(&b.node));
        let mut in_flight: Vec<ShownFlight> = picture.in_flight.iter().map(flight).collect();
        in_flight.sort_by(|a, b| (&a.from, &a.to).cmp(&(&b.from, &b.to)));
        Self {
            height: picture.height,
            root,
            complete: picture.complete,
            open_until: None,
            missing: picture.missing.iter().map(name).collect(),
            waiting: ids(&picture.waiting),
            parts,
            in_flight,
            verified,
        }
    }

    fn text(&self) -> String {
        let complete = match self.missing.as_slice() {
            [] => "yes: all nodes have reported".to_owned(),
            missing => {
                let missing = short_names(missing);
                match self.open_until {
                    Some(height) => format!(
                        "not yet: no report of {missing}, which can still come before the next snapshot, up to height {height} at the latest"
                    ),
                    None => format!("no, without {missing}"),
                }
            }
        };
        let root = self
            .root
            .map_or("unknown".to_owned(), |root| root.to_string());
        let mut text = fields(&[
            ("height", grouped(self.height.0)),
            ("state root", root),
            ("complete", complete),
            ("waiting", counted(self.waiting.len() as u64, "transaction")),
            ("verified", if self.verified { "yes" } else { "no" }.into()),
        ]);
        let row = |part: &ShownPart| {
            vec![
                short_name(&part.node),
                grouped(part.waiting),
                grouped(part.from_clients),
                self.arriving_text(&part.node),
            ]
        };
        let missing = |node: &String| {
            let unknown = || "?".to_owned();
            vec![short_name(node), unknown(), unknown(), unknown()]
        };
        let rows = self.parts.iter().map(row);
        let rows: Vec<Vec<String>> = rows.chain(self.missing.iter().map(missing)).collect();
        text.push('\n');
        text += &table(&["NODE", "WAITING", "FROM-CLIENTS", "ARRIVING"], &rows);
        if !self.waiting.is_empty() {
            text.push_str("\nWAITING-TRANSACTION\n");
        }
        for id in self.waiting.iter().take(IDS_MAX) {
            text.push_str(&format!("{id}\n"));
        }
        if self.waiting.len() > IDS_MAX {
            let more = grouped((self.waiting.len() - IDS_MAX) as u64);
            text.push_str(&format!("and {more} more: use --json to see all\n"));
        }
        text
    }

    /// What was in flight to a node, and from where. Many sources are only counted, so that the line fits a terminal.
    fn arriving_text(&self, node: &str) -> String {
        let arriving = self.in_flight.iter().filter(|flight| flight.to == node);
        let arriving: Vec<&ShownFlight> = arriving.collect();
        let count = |flight: &ShownFlight| flight.transactions.len() as u64;
        if arriving.len() > SOURCES_MAX {
            let total = arriving.iter().map(|flight| count(flight)).sum();
            return format!("{} from {} nodes", grouped(total), arriving.len());
        }
        let one = |flight: &&ShownFlight| {
            format!(
                "{} from {}",
                grouped(count(flight)),
                short_name(&flight.from)
            )
        };
        arriving.iter().map(one).collect::<Vec<_>>().join(", ")
    }
}
