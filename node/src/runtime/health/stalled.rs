//! Describes why no block becomes final: what the current height waits for, with the validators' names.

use crate::replica::{ConsensusStep, WaitingFor};
use ledger::hash::Address;

/// Names that are listed. The others are only counted.
const NAMED_MAX: usize = 8;

/// What a height waits for, as part of a sentence. `name` returns a validator's name, if it has one.
pub fn text(waiting: &WaitingFor, name: impl Fn(&Address) -> Option<String>) -> String {
    let WaitingFor {
        round,
        step,
        missing,
        power_present,
        power_needed,
        ..
    } = waiting;
    let one = |validator: &Address| name(validator).unwrap_or_else(|| validator.to_bech32());
    let mut names = missing
        .iter()
        .take(NAMED_MAX)
        .map(one)
        .collect::<Vec<_>>()
        .join(", ");
    if missing.len() > NAMED_MAX {
        names.push_str(&format!(" and {} more", missing.len() - NAMED_MAX));
    }
    let what = match step {
        ConsensusStep::Proposal => format!("the block of {names}"),
        ConsensusStep::Prevotes | ConsensusStep::Precommits => {
            let votes = if *step == ConsensusStep::Prevotes {
                "prevotes"
            } else {
                "precommits"
            };
            format!(
                "{votes} of {names} (voting power so far: {power_present} of {power_needed} needed)"
            )
        }
    };
    format!("{what} in round {round}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::units::{Height, Power, Round};

    #[test]
    fn it_reads_as_a_sentence_and_stays_short() {
        let waiting = |step, missing: u8| WaitingFor {
            height: Height(7),
            round: Round(3),
            step,
            missing: (0..missing).map(|n| Address([n; 32])).collect(),
            power_present: Power(2),
            power_needed: Power(3),
        };
        let name = |a: &Address| match a.0[0] {
            0 => Some("node0".into()),
            1 => Some("node1".into()),
            _ => None,
        };
        assert_eq!(
            text(&waiting(ConsensusStep::Prevotes, 2), name),
            "prevotes of node0, node1 (voting power so far: 2 of 3 needed) in round 3"
        );
        assert_eq!(
            text(&waiting(ConsensusStep::Proposal, 1), name),
            "the block of node0 in round 3"
        );
        let many = text(&waiting(ConsensusStep::Precommits, 200), name);
        assert!(
            many.contains(&Address([2; 32]).to_bech32()) && many.contains("and 192 more"),
            "{many}"
        );
    }
}
