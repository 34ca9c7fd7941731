//! Lists the records of a space at one height, in memory that does not grow with their number.
//!
//! A whole space arrives in the order of its keys' hashes, and any page may turn out to be false.
//! So the records wait in a [`Sorter`], and nothing is printed until all pages are verified.

use super::{SpaceArgs, options_for};
use crate::{
    commands::query::Query,
    failure::{Failure, Result},
    files::temp_dir_on_disk,
    output::table::{Columns, fields, grouped},
};
use books::sorter::{SortedTexts, Sorter};
use client::{ListEnd, api::SpaceRecord, get_first_records, visit_range, visit_records};
use ledger::{state::key_order::KeyRange, text::shown::key_text, units::Height};
use serde_json::{Value, json};
use std::io::{self, Write};

/// The records in a list without --limit, --all and --csv.
const LIMIT_DEFAULT: usize = 100;
/// Up to this --limit, --all keeps only the first records, and so needs no disk for the others.
const SMALL_LIMIT_MAX: usize = 1000;
const HEADERS: [&str; 4] = ["KEY", "VALUE", "VERSION", "WRITTEN-AT"];

/// The records that have arrived, each as JSON.
struct Collected {
    sorter: Sorter,
    count: usize,
    /// `None` unless the output is a table.
    columns: Option<Columns>,
}

impl Collected {
    fn add<'a>(&mut self, records: impl IntoIterator<Item = &'a SpaceRecord>) -> Result {
        for record in records {
            let json = serde_json::to_string(record).map_err(io::Error::from);
            json.and_then(|json| self.sorter.push(&key_of(record), &json))
                .map_err(sorter_failure)?;
            self.count += 1;
            if let Some(columns) = &mut self.columns {
                columns.fit(&row(record));
            }
        }
        Ok(())
    }
}

pub(super) fn run(query: &Query<'_>, space: &SpaceArgs, range: &KeyRange) -> Result {
    let out = query.context.out;
    let is_export = space.all || out.csv().is_some();
    let limit = space.limit.and_then(|limit| usize::try_from(limit).ok());
    let limit = limit.unwrap_or(if is_export { usize::MAX } else { LIMIT_DEFAULT });
    let mut all = Collected {
        sorter: Sorter::new().map_err(sorter_failure)?,
        count: 0,
        columns: (!out.is_json() && out.csv().is_none()).then(|| Columns::new(&HEADERS)),
    };
    let end = collect(query, space, range, limit, &mut all)?;
    let sorted = all.sorter.sort(range.reverse).map_err(sorter_failure)?;
    let count = all.count.min(limit);
    let next = match all.count > limit {
        true => sorted.key_after(limit).map_err(sorter_failure)?,
        false => end.next,
    };
    let (state, is_complete) = ((&end.state_proof, end.verified), end.verified && space.all);
    let more = next.clone().map(|next| {
        let options = options_for(&range.clone().continued_at(next), space.hex);
        let height = end.state_proof.height;
        format!("There are more. Give these options to continue: --height={height} {options}")
    });

    if let Some(list) = out.csv() {
        list.print_rows(out, end.verified, &mut |writer| {
            sorted.read(count, |json| writer.json_row(json))
        });
        if let Some(more) = more {
            out.note(&more);
        }
    } else if let Some(columns) = all.columns {
        let mut pairs = vec![
            ("space", space.space.clone()),
            ("records", grouped(count as u64)),
        ];
        pairs.extend(query.state_pairs(state));
        pairs.push(("complete", completeness(is_complete, end.verified).into()));
        out.stream(&mut |to| {
            write!(to, "{}{}", fields(&pairs), columns.line(&HEADERS))?;
            sorted.read(count, |json| {
                let line = columns.line(&row(&serde_json::from_str(json)?));
                to.write_all(line.as_bytes())
            })?;
            more.iter().try_for_each(|more| writeln!(to, "\n{more}"))
        });
    } else {
        let document = json!({
            "space": space.space,
            "next": next.as_deref().map(String::from_utf8_lossy),
            "next_hex": next.as_ref().map(hex::encode),
            "complete": is_complete,
        });
        let document = query.with_state(state, document);
        out.stream(&mut |to| write_document(to, &sorted, count, &document));
    }
    Ok(())
}

/// Adds at least the first `limit` records of the range, if it has so many.
fn collect(
    query: &Query<'_>,
    space: &SpaceArgs,
    range: &KeyRange,
    limit: usize,
    all: &mut Collected,
) -> Result<ListEnd> {
    let (checker, client, height) = (query.checker, query.client, query.args.height.map(Height));
    let name = space.space.as_str();
    if !space.all {
        let add = |page: Vec<SpaceRecord>| Ok(all.add(&page)?);
        return Ok(visit_range(
            checker,
            client,
            (name, range),
            limit,
            height,
            add,
        )?);
    }
    if limit > SMALL_LIMIT_MAX {
        let is_wanted = |record: &&SpaceRecord| range.contains(&key_of(record));
        let add = |page: Vec<SpaceRecord>| Ok(all.add(page.iter().filter(is_wanted))?);
        return Ok(visit_records(checker, client, name, height, add)?);
    }
    let first = get_first_records(checker, client, (name, range), limit + 1, height)?;
    all.add(first.records.iter().take(limit))?;
    Ok(ListEnd {
        next: first.records.get(limit).map(key_of),
        state_proof: first.state_proof,
        verified: first.verified,
    })
}

/// Writes the fields of `document`, after the field `records`.
fn write_document(
    to: &mut dyn Write,
    sorted: &SortedTexts,
    count: usize,
    document: &Value,
) -> io::Result<()> {
    write!(to, r#"{{"records":["#)?;
    let mut separator = "";
    sorted.read(count, |json| {
        write!(to, "{}{json}", std::mem::replace(&mut separator, ","))
    })?;
    writeln!(to, "],{}", document.to_string().trim_start_matches('{'))
}

const fn completeness(is_complete: bool, verified: bool) -> &'static str {
    match (is_complete, verified) {
        (true, _) => "yes: proven that no record is missing",
        (false, true) => "not proven: the node may have left records out; --all proves it",
        (false, false) => "not proven",
    }
}

fn key_of(record: &SpaceRecord) -> Vec<u8> {
    ledger::text::from_hex(&record.key_hex).unwrap_or_default()
}

fn row(record: &SpaceRecord) -> [String; 4] {
    let value = record.value.clone();
    [
        key_text(&record.key, &record.key_hex),
        value.unwrap_or_else(|| format!("0x{}", record.value_hex)),
        record.version.to_string(),
        grouped(record.written_at.0),
    ]
}

#[expect(clippy::needless_pass_by_value, reason = "it is for `map_err`")]
fn sorter_failure(error: io::Error) -> Failure {
    Failure::io("cannot sort the records in", &temp_dir_on_disk(), &error)
        .help("set TMPDIR to a folder with room for the output")
}
