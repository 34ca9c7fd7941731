//! `tintype query reference`: proves that a reference was applied, or that it was not up to a height.

use super::QueryArgs;
use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::context::Context,
    output::table::{fields, grouped},
};
use client::{
    get_reference,
    saved_proof::{AbsentEntry, SavedHeader},
};
use ledger::{reference, units::Height};
use serde_json::json;

pub(super) fn run(context: &Context, args: &QueryArgs, account: &str, text: &str) -> Result {
    reference::operation(text).map_err(|why| Failure::usage(why.to_string()))?;
    let account = Names::of_chain(context).address(account)?;
    args.read(context, &|query| {
        let entry = AbsentEntry::Reference {
            account,
            reference: text.into(),
        };
        let found = get_reference(query.checker, &account, text, args.height.map(Height));
        let (mut found, verified) = query.or_absent(found.map_err(Into::into), &entry)?;
        let mut document = json!({
            "account": account, "reference": text, "id": found.id, "height": found.height,
            "paid": found.paid, "operations_hash": found.operations_hash, "verified": verified,
        });
        if args.proof {
            found.record.state_proof.verified = verified;
            document["record"] = json!(found.record);
            if let Some(block) = SavedHeader::get(query.checker, query.client, found.height)? {
                document["applied_in"] = json!(block);
            }
        }
        context.out.result(&query.with_trust_path(document)?, || {
            fields(&[
                ("account", query.names.show(&account)),
                ("reference", text.to_owned()),
                ("id", found.id.to_string()),
                ("height", grouped(found.height.0)),
                ("paid", query.names.show_amount(found.paid)),
                ("verified", query.verdict(verified)),
            ])
        });
        Ok(())
    })
}
