//! A validator that signs conflicting messages all the time, to fill the disks of nodes that keep the evidence.

use crate::{attack::Attack, scene::Scene, testnet::Node, validator::random_bytes};
use anyhow::Result;
use ledger::{
    certificate::VoteKind,
    codec,
    envelope::{Attestation, AttestedRoot},
    hash::{BlockHash, StateRoot},
};

/// Most evidence against one validator that a node may keep, in bytes: 16 files of about 4 KB, and some reserve.
const EVIDENCE_BYTES_MAX: u64 = 128 << 10;

pub fn run(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    let attack = Attack::on_each_block(&validator, |validator, head| {
        let height = head.next_height();
        for kind in [VoteKind::Prevote, VoteKind::Precommit] {
            for block in [None, Some(BlockHash(random_bytes()))] {
                validator.publish_vote(kind, height, 0, block);
            }
        }
        for root in [StateRoot(random_bytes()), head.state.root()] {
            let claim = AttestedRoot {
                height: head.state.height(),
                root,
            };
            let attestation = Attestation::new(&validator.key, &validator.chain, claim);
            let _ = validator.network.publish(codec::encode(&attestation));
        }
    });
    scene.measure_during();
    drop(attack);
    let kept: Vec<(u64, u64)> = scene.honest_nodes()?.iter().map(evidence_of).collect();
    let files: u64 = kept.iter().map(|(files, _)| files).sum();
    let most = kept.iter().map(|(_, bytes)| *bytes).max().unwrap_or(0);
    scene.note(format!(
        "{files} files of evidence, {} KiB at the most on one node",
        most >> 10
    ));
    scene.expect(files > 0, "no node has evidence against the validator");
    scene.expect(
        most <= EVIDENCE_BYTES_MAX,
        format!("a node has {} KiB of evidence", most >> 10),
    );
    scene.measure_after();
    Ok(())
}

/// Number and total size of the files in a node's evidence folder.
fn evidence_of(node: &Node) -> (u64, u64) {
    let entries = std::fs::read_dir(node.dir.evidence())
        .into_iter()
        .flatten()
        .flatten();
    let sizes = entries.filter_map(|entry| Some(entry.metadata().ok()?.len()));
    sizes.fold((0, 0), |(files, bytes), size| (files + 1, bytes + size))
}
