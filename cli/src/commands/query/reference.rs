//! `tintype query reference`: proves that a reference was applied, or that it was not up to a height.

use super::QueryArgs;
use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::context::Context,
    output::table::{fields, grouped},
};
use client::get_reference;
use ledger::{reference, units::Height};
use serde_json::json;

pub(super) fn run(context: &Context, args: &QueryArgs, account: &str, text: &str) -> Result {
    reference::operation(text).map_err(|why| Failure::usage(why.to_string()))?;
    let account = Names::of_chain(context).address(account)?;
    args.read(context, &|query| {
        let (found, verified) =
            get_reference(query.checker, &account, text, args.height.map(Height))?;
        let document = json!({
            "account": account, "reference": text, "id": found.id, "height": found.height,
            "paid": found.paid, "operations_hash": found.operations_hash, "verified": verified,
        });
        context.out.result(&document, || {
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
