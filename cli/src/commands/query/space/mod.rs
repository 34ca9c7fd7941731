//! `tintype query space`: shows a space, or lists its records.

mod list;

use super::{Query, QueryArgs, typed::key_bytes};
use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
    output::table::grouped,
};
use clap::Args;
use client::{api, paths, saved_proof::AbsentEntry};
use ledger::state::key_order::KeyRange;
use serde_json::json;

#[derive(Clone, Debug, Args)]
pub struct SpaceArgs {
    /// Name of the space
    space: String,
    /// Read the whole space, which proves that no record is missing
    #[arg(long)]
    all: bool,
    /// Only keys that begin with this text
    #[arg(long, value_name = "TEXT", allow_negative_numbers = true)]
    prefix: Option<String>,
    /// Only this key and higher ones. Keys are compared byte by byte
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    from_key: Option<String>,
    /// Only this key and lower ones
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    to_key: Option<String>,
    /// Begin with the highest key
    #[arg(long)]
    reverse: bool,
    /// Number of records to show [default: 100, or all with --all or --csv]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    limit: Option<u64>,
    /// Read the prefix and the keys as hex
    #[arg(long)]
    hex: bool,
}

impl SpaceArgs {
    pub(crate) const fn lists_records(&self) -> bool {
        let has_keys = self.prefix.is_some() || self.from_key.is_some() || self.to_key.is_some();
        has_keys || self.all || self.reverse || self.limit.is_some()
    }

    fn range(&self) -> Result<KeyRange> {
        let bytes = |text: &String| key_bytes(text, self.hex);
        let [prefix, from, to] = [&self.prefix, &self.from_key, &self.to_key]
            .map(|text| text.as_ref().map(bytes).transpose());
        let (prefix, from, to) = (prefix?.unwrap_or_default(), from?, to?);
        if from
            .as_ref()
            .zip(to.as_ref())
            .is_some_and(|(from, to)| from > to)
        {
            return Err(Failure::usage("--from-key is higher than --to-key")
                .help("swap them: --from-key is the lowest key, also with --reverse"));
        }
        let reverse = self.reverse;
        Ok(KeyRange {
            prefix,
            from,
            to,
            reverse,
        })
    }
}

pub(super) fn run(context: &Context, space: &SpaceArgs, args: &QueryArgs) -> Result {
    if !space.lists_records() {
        return args.read(context, &|query| show_space(query, &space.space));
    }
    let range = space.range()?;
    args.read(context, &|query| list::run(query, space, &range))
}

fn show_space(query: &Query<'_>, name: &str) -> Result {
    let found = query.get::<api::Space>(&paths::space(name), name);
    let (space, verified) = query.or_absent(found, &AbsentEntry::Space { space: name.into() })?;
    let (summary, names) = (&space.summary, query.names());
    // The proof of the space does not cover its records, see `--all`.
    let document = json!({
        "space": name, "owner": summary.owner, "writers": summary.writers,
        "changes": summary.changes, "deposit": space.deposit,
        "node_says": {
            "records": summary.records, "bytes": space.bytes, "records_root": space.records_root,
        },
    });
    let writers: Vec<String> = summary.writers.iter().map(|w| names.show(w)).collect();
    let pairs = [
        ("space", name.to_owned()),
        ("owner", names.show(&summary.owner)),
        ("writers", writers.join(", ")),
        ("changes", grouped(summary.changes)),
        ("deposit", query.names.show_amount(space.deposit)),
    ];
    query.print_entry((&space.state_proof, verified), document, &pairs)
}

/// The options that select the keys of a range. They are in hex unless a shell passes all as they are.
fn options_for(range: &KeyRange, wants_hex: bool) -> String {
    let prefix = Some(&range.prefix).filter(|prefix| !prefix.is_empty());
    let keys = [
        ("prefix", prefix),
        ("from-key", range.from.as_ref()),
        ("to-key", range.to.as_ref()),
    ];
    let keys = keys.iter().filter_map(|(name, key)| Some((name, (*key)?)));
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"/._-:@+,".contains(byte);
    let is_hex = wants_hex || !keys.clone().all(|(_, key)| key.iter().all(is_plain));
    let options = keys.map(|(name, key)| match is_hex {
        true => format!("--{name}={}", hex::encode(key)),
        false => format!("--{name}={}", String::from_utf8_lossy(key)),
    });
    let options: Vec<String> = options.chain(is_hex.then(|| "--hex".into())).collect();
    options.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_to_continue_name_the_whole_range_in_one_form() {
        let range = KeyRange {
            prefix: b"k".into(),
            ..KeyRange::default()
        };
        let at = |next: &[u8]| options_for(&range.clone().continued_at(next.into()), false);
        assert_eq!(at(b"k/1"), "--prefix=k --from-key=k/1");
        assert_eq!(at(b"k\x02"), "--prefix=6b --from-key=6b02 --hex");
        assert_eq!(at(b"k$"), "--prefix=6b --from-key=6b24 --hex");
    }
}
