//! `tintype query space`: shows a space, or lists all of its records.

use super::QueryArgs;
use crate::{
    api,
    context::Context,
    failure::Result,
    names::Names,
    operation_text::key_text,
    proofs::verification_text,
    table::{fields, grouped, table},
};
use client::{ProofChecker, SpaceRecords, get_records, paths, query};
use ledger::{hash::Address, units::Height};
use serde_json::json;

pub(super) fn show_space(context: &Context, name: &str, args: &QueryArgs) -> Result {
    let client = args.client(context)?;
    let checker = args.checker(context, &client)?;
    let (space, verified) = get_space(&checker, name, args.height)?;
    let summary = &space.summary;
    // The proof of the space does not cover its records, see `--all`.
    let mut document = json!({
        "space": name,
        "owner": summary.owner,
        "writers": summary.writers,
        "changes": summary.changes,
        "deposit": space.deposit,
        "height": space.state_proof.height,
        "state_root": space.state_proof.state_root,
        "verified": verified,
        "node_says": {
            "records": summary.records,
            "bytes": space.bytes,
            "records_root": space.records_root,
        },
    });
    args.keep_proof(&mut document, &space.state_proof);
    let names = Names::of(&context.dir);
    let name_or_address = |address: &Address| names.show(address);
    context.out.result(&document, || {
        let writers: Vec<String> = summary.writers.iter().map(name_or_address).collect();
        fields(&[
            ("space", name.to_owned()),
            ("owner", name_or_address(&summary.owner)),
            ("writers", writers.join(", ")),
            ("changes", grouped(summary.changes)),
            ("deposit", grouped(space.deposit.0)),
            ("height", grouped(space.state_proof.height.0)),
            ("state root", space.state_proof.state_root.to_string()),
            ("verified", verification_text(&checker, verified)),
        ])
    });
    Ok(())
}

/// Requests a space. Returns it and whether it was verified.
fn get_space(
    checker: &ProofChecker<'_>,
    name: &str,
    height: Option<u64>,
) -> Result<(api::Space, bool)> {
    let path = paths::space(name) + &query(height, &["proof=true"]);
    Ok(checker.get_verified::<api::Space>(&path, name)?)
}

/// Lists all records of a space at one height.
pub(super) fn list_records(context: &Context, name: &str, args: &QueryArgs) -> Result {
    let client = args.client(context)?;
    let checker = args.checker(context, &client)?;
    let SpaceRecords {
        records,
        state_proof,
        verified,
    } = get_records(&checker, &client, name, args.height.map(Height))?;
    let document = json!({
        "space": name,
        "records": records,
        "height": state_proof.height,
        "state_root": state_proof.state_root,
        "verified": verified,
        "complete": verified,
    });
    context.out.result(&document, || {
        let complete = if verified {
            "yes: proven that no record is missing"
        } else {
            "not proven"
        };
        let summary = fields(&[
            ("space", name.to_owned()),
            ("records", grouped(records.len() as u64)),
            ("height", grouped(state_proof.height.0)),
            ("state root", state_proof.state_root.to_string()),
            ("verified", verification_text(&checker, verified)),
            ("complete", complete.into()),
        ]);
        format!("{summary}{}", record_table(&records))
    });
    Ok(())
}

fn record_table(records: &[api::SpaceRecord]) -> String {
    let row = |r: &api::SpaceRecord| {
        let value = r.value.clone();
        vec![
            key_text(&r.key, &r.key_hex),
            value.unwrap_or_else(|| format!("0x{}", r.value_hex)),
            r.version.to_string(),
            grouped(r.written_at.0),
        ]
    };
    let rows: Vec<Vec<String>> = records.iter().map(row).collect();
    table(&["KEY", "VALUE", "VERSION", "WRITTEN-AT"], &rows)
}
