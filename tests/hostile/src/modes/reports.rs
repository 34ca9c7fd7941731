//! A validator that reports waiting transactions which do not exist.

use crate::{
    attack::Attack,
    scene::Scene,
    validator::{Validator, random_bytes},
};
use anyhow::Result;
use ledger::{
    hash::TxId,
    picture::{REPORT_PAGES_MAX, WaitingReport},
    transaction::Operation,
    units::Height,
};

/// The ids that fit into a page. Its transaction needs the remaining bytes.
const IDS_PER_PAGE: usize = 8000;

/// At each snapshot height, a validator lists as many invented transactions as a report may have.
pub fn invented(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    let attack = Attack::on_each_block(&validator, |validator, head| {
        let height = head.state.height();
        if height
            .0
            .is_multiple_of(head.state.parameters().snapshot_interval)
        {
            report(validator, height);
        }
    });
    scene.measure_during();
    drop(attack);
    expect_complete_reports(scene)?;
    scene.measure_after();
    Ok(())
}

fn report(validator: &Validator, height: Height) {
    for page in 0..REPORT_PAGES_MAX {
        let mut from_clients: Vec<TxId> = (0..IDS_PER_PAGE).map(|_| TxId(random_bytes())).collect();
        from_clients.sort_unstable();
        let report = WaitingReport {
            height,
            page: u32::try_from(page).unwrap_or(u32::MAX),
            is_last: page + 1 == REPORT_PAGES_MAX,
            from_clients,
            ..WaitingReport::default()
        };
        let transaction = validator.transaction(0, vec![Operation::ReportWaiting(report)]);
        validator.send_transactions(&[transaction]);
    }
}

/// The pictures must have the reports of all honest validators.
fn expect_complete_reports(scene: &mut Scene) -> Result<()> {
    let list = scene.testnet.tintype("picture list")?;
    let heights = list["pictures"].as_array().into_iter().flatten();
    // Reports for the newest one may still be on their way.
    let closed: Vec<String> = heights.skip(1).map(|p| p["height"].to_string()).collect();
    scene.expect(!closed.is_empty(), "no picture was taken");
    let honest: Vec<String> = scene.honest_nodes()?.into_iter().map(|n| n.name).collect();
    let mut listed_max = 0;
    for height in closed {
        let picture = scene.testnet.tintype(&format!("picture show {height}"))?;
        let parts = picture["parts"].as_array().into_iter().flatten();
        let listed = parts.filter_map(|part| part["waiting"].as_u64()).max();
        listed_max = listed_max.max(listed.unwrap_or(0));
        let missing = picture["missing"].as_array().into_iter().flatten();
        for name in missing.filter_map(|name| name.as_str()) {
            scene.expect(
                !honest.iter().any(|honest| honest == name),
                format!("the picture of height {height} lacks the report of {name}"),
            );
        }
    }
    scene.note(format!(
        "the longest report lists {listed_max} transactions"
    ));
    scene.expect(
        listed_max >= IDS_PER_PAGE as u64,
        "no invented report arrived",
    );
    Ok(())
}
