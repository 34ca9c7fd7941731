//! `tintype query upgrade`: the protocol version in force, who runs what, and who has approved.
//!
//! A certified header proves the version. The rest is in no block, so it is the nodes' word.

use super::QueryArgs;
use crate::{
    failure::{Failure, Result},
    governance::upgrade::{add_versions, best_informed, has_approved, name, tally},
    nodes::{context::Context, proofs::verification_text, reading::Reading},
    output::table::{fields, grouped, or_dash, table},
};
use client::{
    api::{ChainParameters, Upgrade, UpgradeApproval, UpgradeValidator},
    paths, query,
};
use ledger::units::Height;
use serde_json::json;

pub fn show_upgrade(context: &Context, args: &QueryArgs) -> Result {
    if args.height.is_some() {
        return Err(Failure::usage(
            "--height has no effect: nodes know only the present approvals",
        )
        .help("remove --height"));
    }
    let (mut client, mut upgrade) = best_informed(context)?;
    if let Some(height) = args.min_height.filter(|height| upgrade.height.0 < *height) {
        let mut readers = context.selection()?.readers_at(Height(height))?;
        client = readers.next().unwrap_or(client);
        let nodes = vec![client.url().to_owned()];
        let (_, mut later) = best_informed(&Context {
            nodes,
            ..context.clone()
        })?;
        add_versions(&mut later, &upgrade);
        upgrade = later;
    }
    let client = client.with_min_height(args.min_height.map(Height));
    let reading = Reading::new(context, args.reading, args.trust)?;
    let client = reading.client(client);
    // A chain can be stalled because its validators lack a version, which this shows.
    let checker = reading.checker(&client)?.any_age();
    // Any proven answer comes with the newest header.
    let path = paths::PARAMETERS.to_owned() + &query(None, &["proof=true"]);
    let (answer, is_proven) = checker.get_verified::<ChainParameters>(&path, &())?;
    let header = answer.state_proof.header;
    if let Some(header) = &header {
        (upgrade.height, upgrade.protocol) = (header.height, header.protocol_version);
    }
    let verified = is_proven && header.is_some();
    let mut document = json!(upgrade);
    document["verified"] = verified.into();
    context.out.result(&document, || {
        let verdict = match verified {
            true => "the protocol; the rest is the word of the nodes that answered".into(),
            false => verification_text(&checker, false),
        };
        let head = fields(&[
            ("protocol", upgrade.protocol.to_string()),
            ("height", grouped(upgrade.height.0)),
            ("upgrade", progress(&upgrade)),
            ("verified", verdict),
        ]);
        let rows: Vec<_> = upgrade.validators.iter().map(row).collect();
        let heads = ["VALIDATOR", "POWER", "PROGRAM", "SUPPORTS", "APPROVED"];
        head + "\n" + &table(&heads, &rows) + unknown_text(&upgrade)
    });
    Ok(())
}

fn unknown_text(upgrade: &Upgrade) -> &'static str {
    match upgrade.validators.iter().all(|v| v.supports.is_some()) {
        true => "",
        false => {
            "\nunknown: the validator is stopped, or neither it nor one of its peers was asked. Ask it or its sentry with --node\n"
        }
    }
}

fn progress(upgrade: &Upgrade) -> String {
    let approvals = upgrade.validators.iter().flat_map(|v| &v.approvals);
    let wanted = approvals.map(|approval| approval.protocol).max();
    match wanted.unwrap_or(upgrade.supports) {
        version if version <= upgrade.protocol => "none; the node supports no newer version".into(),
        version => format!(
            "to {version}: approved by {}",
            tally(upgrade, |validator| has_approved(validator, version))
        ),
    }
}

fn row(validator: &UpgradeValidator) -> Vec<String> {
    let text =
        |a: &UpgradeApproval| format!("{} (until height {})", a.protocol, grouped(a.last_valid.0));
    let approvals: Vec<_> = validator.approvals.iter().map(text).collect();
    vec![
        name(validator),
        validator.power.to_string(),
        validator
            .version
            .clone()
            .unwrap_or_else(|| "unknown".into()),
        or_dash(validator.supports),
        or_dash(validator.approved.then(|| approvals.join(", "))),
    ]
}
