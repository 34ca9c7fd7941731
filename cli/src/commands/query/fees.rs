//! `tintype query fees`: shows the prices of bytes and fuel.

use super::{Node, QueryArgs};
use crate::{
    commands::changes::ChangeState,
    context::Context,
    failure::Result,
    table::{fields, grouped, or_dash},
};
use serde_json::json;

pub(super) fn show_fees(
    context: &Context,
    (checker, client): Node<'_>,
    args: &QueryArgs,
) -> Result {
    let state = ChangeState::checked(context, client, checker, args.height)?;
    let fees = state.fees;
    let collector = Some(fees.collector).filter(|address| *address != Default::default());
    let document = json!({
        "per_kib": fees.per_kib, "per_million_fuel": fees.per_million_fuel, "collector": collector,
        "height": state.proof.height, "state_root": state.proof.state_root, "verified": state.verified,
    });
    context.out.result(&document, || {
        fields(&[
            ("per KiB", grouped(fees.per_kib.0)),
            ("per million fuel", grouped(fees.per_million_fuel.0)),
            (
                "collector",
                or_dash(collector.map(|a| state.names.show(&a))),
            ),
            ("height", grouped(state.proof.height.0)),
            ("verified", state.verdict.clone()),
        ])
    });
    Ok(())
}
