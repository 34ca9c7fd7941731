//! Turns a block into the rows of the history's tables.

use super::tables::{Field, TableRow};
use crate::spreadsheet::iso_time;
use client::api;
use ledger::{
    block::CommittedBlock,
    meaning::{FieldValue, Reason},
    movement::{BlockMovements, Movement, MovementKind, transfers, with_memos},
    program::receipt::BlockReceipts,
    reference,
    state::legacy::transaction_id,
    transaction::Operation,
};
use serde_json::json;

/// The rows of each table of [`HISTORY`](super::tables::HISTORY).
#[derive(Default)]
pub(super) struct HistoryRows {
    pub tables: [Vec<TableRow>; 5],
    bytes: usize,
}

/// Rows are written or compared once they have so many bytes.
const BYTES_MAX: usize = 8 << 20;

impl HistoryRows {
    /// Without `known`, the block has only its transfers as movements, and no fees.
    pub fn add(&mut self, committed: &CommittedBlock, known: Option<&BlockMovements>) {
        let (header, all) = (&committed.block.header, &committed.block.transactions);
        let before = self.tables.each_ref().map(Vec::len);
        let [blocks, transactions, operations, movements, events] = &mut self.tables;
        let time = Field::Text(iso_time(header.time.0));
        blocks.push(block_row(committed, time.clone()));
        let receipts = BlockReceipts::of(all);
        for (index, (signed, outcome)) in (0..).zip(all.iter().zip(&committed.outcomes)) {
            let (transaction, receipt) = (&signed.transaction, receipts.get(index));
            let (sender, role) = (transaction.account(), transaction.role());
            let its: Vec<Movement> = match known {
                Some(known) => known.of(index, signed, outcome.code),
                None => transfers(sender, &transaction.operations, outcome.code).collect(),
            };
            let fee = its.iter().rfind(|one| one.kind == MovementKind::Fee);
            let has_error = receipt.map(|receipt| receipt.error.is_some());
            let reason = Reason::of(outcome.code, &transaction.operations, has_error);
            let reference = optional(reference::text_in(&transaction.operations));
            let place = [header.height.0, index.into()].map(Field::Number);
            let fields = [
                time.clone(),
                Field::hex(transaction_id(header.protocol_version, signed)),
                word_of(&json!(role)),
                Field::hex(sender),
                Field::Number(transaction.nonce.0),
                reason.map_or(Field::Null, |reason| Field::Text(reason.name())),
                known.map_or(Field::Null, |_| {
                    Field::Number(fee.map_or(0, |fee| fee.amount.0))
                }),
                reference.clone(),
            ];
            transactions.push(place.clone().into_iter().chain(fields).collect());
            if !transaction.is_made_by_node() {
                let all = transaction.operations.iter().map(operation_fields);
                operations.extend(numbered(&place, all));
            }
            let fields = |(one, memo): (Movement, _)| {
                let [from, to] =
                    [one.from, one.to].map(|side| side.map_or(Field::Null, Field::hex));
                let (kind, amount) = (Field::word(one.kind.name()), Field::Number(one.amount.0));
                [
                    time.clone(),
                    kind,
                    from,
                    to,
                    amount,
                    optional(memo),
                    reference.clone(),
                ]
            };
            let its = with_memos(its, &transaction.operations);
            movements.extend(numbered(&place, its.map(fields)));
            let calls = receipt.iter().flat_map(|receipt| &receipt.calls);
            let emitted = calls.flat_map(|call| {
                call.events.iter().map(|event| {
                    let texts = [&call.program, &event.name, &event.data];
                    let [program, name, data] = texts.map(|text| Field::lossy(text.as_bytes()));
                    [time.clone(), program, name, data]
                })
            });
            events.extend(numbered(&place, emitted));
        }
        let tables = self.tables.iter().zip(before);
        let added = tables.flat_map(|(rows, before)| &rows[before..]).flatten();
        self.bytes += added
            .map(|field| size_of::<Field>() + field.bytes().map_or(0, <[u8]>::len))
            .sum::<usize>();
    }

    pub const fn is_full(&self) -> bool {
        self.bytes >= BYTES_MAX
    }
}

fn block_row(committed: &CommittedBlock, time: Field) -> TableRow {
    let (header, all) = (&committed.block.header, &committed.block.transactions);
    let sent = all.iter().filter(|one| !one.transaction.is_made_by_node());
    vec![
        Field::Number(header.height.0),
        time,
        Field::hex(header.hash()),
        Field::hex(header.chain),
        Field::Number(header.protocol_version.into()),
        Field::hex(header.proposer),
        Field::hex(header.state_root),
        Field::Number(sent.count() as u64),
    ]
}

/// Rows that begin with the height and the index of their transaction, and their own number.
fn numbered(
    place: &[Field; 2],
    all: impl Iterator<Item = impl IntoIterator<Item = Field>>,
) -> impl Iterator<Item = TableRow> {
    (0..).zip(all).map(|(number, fields)| {
        let key = place.clone().into_iter().chain([Field::Number(number)]);
        key.chain(fields).collect()
    })
}

fn optional(text: Option<&str>) -> Field {
    text.map_or(Field::Null, |text| Field::lossy(text.as_bytes()))
}

fn word_of(json: &serde_json::Value) -> Field {
    Field::word(json.as_str().unwrap_or_default())
}

/// The cells from `kind` to `raw_value`.
fn operation_fields(operation: &Operation) -> [Field; 7] {
    let meaning = operation.meaning();
    let description = meaning.description();
    let [mut recipient, mut amount, mut space, mut key] = [const { Field::Null }; 4];
    let mut content = [Field::Null, Field::Null];
    // Payments, records and calls fit the columns. The others have the JSON of the HTTP API as their value.
    let has_item = description
        .values()
        .any(|value| matches!(value, FieldValue::Item(_)));
    let fits = has_item || meaning.payment().is_some();
    for value in description.values() {
        match value {
            FieldValue::Space(name) => space = Field::lossy(name.as_bytes()),
            FieldValue::Item(bytes) => key = Field::lossy(bytes),
            FieldValue::Content(bytes) => content = Field::value(bytes),
            FieldValue::Recipient(to) if fits => recipient = Field::hex(to),
            FieldValue::Amount(its) if fits => amount = Field::Number(its.0),
            _ => {}
        }
    }
    let (kind, [mut value, raw_value]) = (Field::word(description.kind), content);
    if !fits {
        let plain = || json!(api::Operation::from(operation));
        let json = api::TypedAction::of(&meaning).map_or_else(plain, |action| json!(action));
        value = Field::Text(json.to_string());
    }
    [kind, recipient, amount, space, key, value, raw_value]
}
