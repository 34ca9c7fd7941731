//! `tintype picture diff`: what became of the transactions that waited at one height until a later one.

use super::{complete_ids, missing_nodes, short_names};
use crate::{
    failure::Result,
    names::Names,
    nodes::context::Context,
    output::table::{counted, grouped},
};
use client::{Client, ProofChecker, api, get_picture, paths};
use ledger::{hash::TxId, units::Height};
use serde::Serialize;
use std::collections::BTreeSet;

#[derive(Debug, Serialize)]
struct Changes {
    from: Height,
    to: Height,
    /// In a block between the two heights.
    committed: Vec<TxId>,
    /// In no block, and no longer waiting.
    dropped: Vec<TxId>,
    /// In no block. Whether they still wait is not known, because a validator has not reported.
    unknown: Vec<TxId>,
    /// Still waiting at the later height.
    waiting: Vec<TxId>,
    /// The nodes without a report at one of the heights.
    missing: BTreeSet<String>,
    /// Whether all nodes have reported at both heights.
    complete: bool,
    verified: bool,
}

pub(super) fn run(
    context: &Context,
    client: &Client,
    checker: &ProofChecker<'_>,
    [one, other]: [u64; 2],
) -> Result {
    let (from, to) = (Height(one.min(other)), Height(one.max(other)));
    let (mut before, before_verified) = get_picture(checker, client, from)?;
    let (mut after, after_verified) = get_picture(checker, client, to)?;
    complete_ids(client, &mut before)?;
    complete_ids(client, &mut after)?;
    let mut verified = before_verified && after_verified;
    let mut in_blocks = BTreeSet::new();
    for height in from.0 + 1..=to.0 {
        let name = height.to_string();
        let block: api::Block = client.get(&paths::block(&name))?;
        verified &= checker.verify_block(&block, &name)?;
        in_blocks.extend(block.transactions);
    }
    let names = Names::of(&context.dir);
    let [lacked, lacks] = [&before, &after].map(|picture| missing_nodes(&names, picture));
    let still_waiting: BTreeSet<TxId> = after.waiting.into_iter().collect();
    let (committed, others): (Vec<TxId>, Vec<TxId>) = before
        .waiting
        .into_iter()
        .partition(|id| in_blocks.contains(id));
    let (waiting, gone): (Vec<TxId>, Vec<TxId>) = others
        .into_iter()
        .partition(|id| still_waiting.contains(id));
    let (dropped, unknown) = match lacks.is_empty() {
        true => (gone, Vec::new()),
        false => (Vec::new(), gone),
    };
    let changes = Changes {
        from,
        to,
        committed,
        dropped,
        unknown,
        waiting,
        complete: lacked.is_empty() && lacks.is_empty(),
        missing: lacked.into_iter().chain(lacks).collect(),
        verified,
    };
    context.out.result(&changes, || changes.text());
    Ok(())
}

impl Changes {
    fn text(&self) -> String {
        let count = |ids: &Vec<TxId>| grouped(ids.len() as u64);
        let missing = self.dropped.len() + self.unknown.len();
        let all = self.committed.len() + missing + self.waiting.len();
        let mut text = format!(
            "{} waited at height {}. At height {}, {} of them were committed, {} were dropped, and {} were still waiting.\n",
            counted(all as u64, "transaction"),
            self.from,
            self.to,
            count(&self.committed),
            count(&self.dropped),
            count(&self.waiting)
        );
        if !self.missing.is_empty() {
            let nodes = short_names(&self.missing);
            text.push_str(&format!(
                "The pictures are incomplete: a report of {nodes} is missing.\n"
            ));
        }
        for (what, ids) in [("dropped", &self.dropped), ("unknown", &self.unknown)] {
            for id in ids {
                text.push_str(&format!("{what}  {id}\n"));
            }
        }
        text
    }
}
