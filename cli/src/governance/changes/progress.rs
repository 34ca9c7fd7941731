//! How far the approval of a change is, and from which height the change applies.

use super::{Change, ChangeState};
use crate::output::table::grouped;
use ledger::{
    hash::Address,
    units::{Height, Power},
    validators::ValidatorSet,
};
use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub struct ApprovalProgress {
    /// The validators whose approvals count, by name, or else by address.
    pub approved_by: Vec<String>,
    pub power: Power,
    pub power_needed: Power,
    pub total_power: Power,
    /// Whether the approvals are enough.
    pub quorum: bool,
    /// Known once a block has the last approval.
    pub applies_from_height: Option<Height>,
    /// What the other validators run. `None` if there is nothing left to approve.
    pub command: Option<String>,
    #[serde(skip)]
    pub description: String,
    /// Such as `2 (paris, rome); 3 of 4 needed`.
    #[serde(skip)]
    pub tally: String,
    #[serde(skip)]
    delay: &'static str,
}

impl ApprovalProgress {
    /// The approvals in `state`, and those of `more`.
    pub fn of(state: &ChangeState, change: &Change, more: &[Address]) -> Self {
        let voters = state.voters();
        let mut approvers = state.approvers(change);
        for validator in more {
            if voters.get(validator).is_some() && !approvers.contains(validator) {
                approvers.push(*validator);
            }
        }
        let powers = approvers.iter().filter_map(|a| voters.get(a));
        let power = Power(powers.map(|v| v.power.0).sum());
        let all: Vec<Power> = voters.iter().map(|v| v.power).collect();
        let name = |a: &Address| state.names.name_of(a).unwrap_or_else(|| a.to_string());
        let is_possible = state.is_possible(change);
        // Approvals are counted when one is added, and not when the validators change.
        let quorum = voters.is_quorum(power) && !more.is_empty();
        Self {
            approved_by: approvers.iter().map(name).collect(),
            power,
            power_needed: ValidatorSet::quorum_of(voters.total()),
            total_power: voters.total(),
            quorum,
            applies_from_height: None,
            command: (is_possible && !quorum).then(|| state.command(change)),
            description: change.describe(&state.parameters, &state.names),
            tally: quorum_text(power, &state.names.list(&approvers), &all),
            delay: match change {
                Change::Validator(_) => "two blocks after the last approval",
                Change::Parameters(_) | Change::Fees(_) | Change::Unit(_) | Change::Network(_) => {
                    "from the block after the last approval"
                }
            },
        }
    }

    /// Corrects what was expected with `after`, the state after the block with the approvals.
    #[must_use]
    pub fn confirmed(self, change: &Change, after: &ChangeState) -> Self {
        let Some(height) = after.applies_from(change) else {
            return Self::of(after, change, &[]);
        };
        Self {
            // The state forgets the approvals of a change that is made, also of those who were
            // faster than this command could see.
            tally: if self.quorum {
                self.tally
            } else {
                "a quorum".to_owned()
            },
            power: self.power.max(self.power_needed),
            quorum: true,
            applies_from_height: Some(height),
            command: None,
            ..self
        }
    }

    /// The lines for people. `label` names the one with the approvals.
    pub fn pairs(&self, label: &'static str) -> Vec<(&'static str, String)> {
        let from = |height: Height| format!("from height {}", grouped(height.0));
        let applies = self.applies_from_height.map(from);
        let mut pairs = vec![
            ("change", self.description.clone()),
            (label, self.tally.clone()),
            ("applies", applies.unwrap_or_else(|| self.delay.into())),
        ];
        pairs.extend(self.command.clone().map(|line| ("others run", line)));
        pairs
    }

    /// The lines for a change that is approved along with another. While that one `is_open`, its
    /// command approves both.
    pub fn second_pairs(&self, is_open: bool) -> Vec<(&'static str, String)> {
        let mut pairs = vec![("also", format!("{}: {}", self.description, self.tally))];
        let command = self.command.clone().filter(|_| !is_open);
        pairs.extend(command.map(|line| ("others run", line)));
        pairs
    }
}

/// Says who has approved and how many must. It counts validators if all have the same power.
pub fn quorum_text(approved: Power, who: &str, all: &[Power]) -> String {
    let total = Power(all.iter().fold(0, |sum, power| power.0.saturating_add(sum)));
    let needed = ValidatorSet::quorum_of(total);
    let (what, unit) = match all.first() {
        Some(first) if all.iter().all(|power| power == first) => ("", first.0.max(1)),
        _ => ("voting power ", 1),
    };
    let [approved, needed, total] = [approved, needed, total].map(|p| grouped(p.0.div_ceil(unit)));
    format!("{what}{approved} ({who}); {needed} of {total} needed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validators_are_counted_unless_their_powers_differ() {
        let text = |approved, all: [u64; 4]| quorum_text(Power(approved), "rome", &all.map(Power));
        assert_eq!(text(1, [1; 4]), "1 (rome); 3 of 4 needed");
        assert_eq!(text(10, [10; 4]), "1 (rome); 3 of 4 needed");
        assert_eq!(
            text(4, [1, 2, 3, 4]),
            "voting power 4 (rome); 7 of 10 needed"
        );
    }
}
