//! `tintype testnet --unit`: approves a unit with the keys of a testnet that has just started.

use super::add::approve;
use crate::{
    failure::{Failure, Result},
    governance::{
        approvals::check_not_made,
        changes::{Change, ChangeState},
    },
    nodes::context::Context,
};
use clap::Args;
use ledger::{
    currency::Unit,
    protocol::{NEEDS_PROTOCOL_11, Rules},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct UnitArgs {
    /// Give amounts this unit, such as EUR. It is set once. In a new testnet, entries then cost no deposit
    #[arg(long, value_name = "SYMBOL", requires = "decimals")]
    unit: Option<String>,
    /// Decimal places of --unit. With 2, the amount 1250 is 12.50
    #[arg(long, value_name = "N", requires = "unit")]
    decimals: Option<u8>,
}

impl UnitArgs {
    pub fn checked(&self, protocol: Option<u32>) -> Result<Option<Unit>> {
        let Some((symbol, decimals)) = self.unit.as_ref().zip(self.decimals) else {
            return Ok(None);
        };
        match protocol.map(Rules::of) {
            Some(Ok(rules)) if !rules.has_references => {
                Err(Failure::usage(NEEDS_PROTOCOL_11).help("remove --protocol or --unit"))
            }
            _ => Ok(Some(Unit::new(symbol, decimals)?)),
        }
    }
}

/// Does nothing if the chain has this unit.
pub(super) fn ensure(context: &Context, unit: &Unit) -> Result {
    let (client, change) = (context.client()?, Change::Unit(unit.clone()));
    let state = ChangeState::of(context, &client, None)?;
    if state.unit.as_ref() == Some(unit) {
        return Ok(());
    }
    state.check_protocol(&change)?;
    check_not_made(&state, &change)?;
    approve(context, &client, &state, &change).map(drop)
}
