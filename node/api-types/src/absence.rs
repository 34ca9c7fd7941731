//! JSON documents about validators that do not vote.

use ledger::{
    hash::Address,
    keys::PublicKey,
    units::{Height, Power, TimestampMs},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};

/// Who is absent, and what else may fail. Both fields are null if the node does not know.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Absence {
    /// The validators that do not vote, ordered by address; null if the node does not know.
    #[serde(default)]
    pub absent_validators: Option<Vec<AbsentValidator>>,
    /// How much more may fail before the chain stalls; null if the node does not know.
    #[serde(default)]
    pub fault_tolerance: Option<FaultTolerance>,
}

/// A validator whose votes do not arrive, not even late.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AbsentValidator {
    /// The validator's name, if it has one.
    pub name: Option<String>,
    pub address: Address,
    pub public_key: PublicKey,
    pub power: Power,
    /// The height of its last vote; null if none was seen since the reporting node started.
    pub last_vote_height: Option<Height>,
    /// The first height at which its vote was missed.
    pub absent_since_height: Height,
    /// When its vote was first missed, in milliseconds since the Unix epoch.
    pub absent_since: TimestampMs,
}

/// How much more may fail before the chain stalls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct FaultTolerance {
    /// The voting power of all validators.
    pub total_power: Power,
    /// The voting power of the absent ones.
    pub absent_power: Power,
    /// How much more power may fail. Negative if so much is absent that the chain is stalled.
    pub spare_power: i64,
    /// How many more validators may fail, whichever they are.
    pub spare_validators: u64,
    /// `votes` if this node has watched the votes, `reports` if validators have told it.
    #[cfg_attr(feature = "schema", schema(example = "votes"))]
    pub source: String,
}

impl FaultTolerance {
    /// The figure by voting power alone, whatever the links between the validators.
    pub fn of(set: &ValidatorSet, is_absent: impl Fn(&Address) -> bool, source: &str) -> Self {
        let present = set.iter().filter(|one| !is_absent(&one.address));
        let mut powers: Vec<u64> = present.map(|validator| validator.power.0).collect();
        let present_power: u64 = powers.iter().sum();
        // In the worst case, the strongest fail first.
        powers.sort();
        let mut left = present_power;
        let may_fail = powers.iter().rev().take_while(|power| {
            left -= **power;
            set.is_quorum(Power(left))
        });
        let quorum = ValidatorSet::quorum_of(set.total());
        Self {
            total_power: set.total(),
            absent_power: Power(set.total().0 - present_power),
            spare_power: present_power.cast_signed() - quorum.0.cast_signed(),
            spare_validators: may_fail.count() as u64,
            source: source.into(),
        }
    }
}

/// The outages that a node has observed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Outages {
    /// Newest first, at most 1,000.
    pub outages: Vec<Outage>,
}

/// A time in which a validator was absent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Outage {
    /// The validator's name, if it has one.
    pub name: Option<String>,
    pub address: Address,
    pub public_key: PublicKey,
    /// The first height at which its vote was missed.
    pub from_height: Height,
    /// The height at which it was seen to be back or removed; null while the outage lasts.
    pub to_height: Option<Height>,
    /// The beginning, in milliseconds since the Unix epoch.
    pub from: TimestampMs,
    /// The end, in milliseconds since the Unix epoch; null while the outage lasts.
    pub to: Option<TimestampMs>,
}
