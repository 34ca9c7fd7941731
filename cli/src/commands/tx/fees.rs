//! `tintype tx fees`: turns the arguments into a change of the chain's fees.

use crate::{
    failure::{Failure, Result},
    names::{amounts::TypedAmount, typed::TypedIdentities},
};
use clap::Args;
use ledger::{
    fees::{Fees, PRICE_MAX},
    hash::Address,
    units::Amount,
};

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub struct FeesArgs {
    /// Price of 1,024 bytes of any transaction
    #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true)]
    per_kib: Option<TypedAmount>,
    /// Price of a million units of fuel
    #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true)]
    per_million_fuel: Option<TypedAmount>,
    /// Account that gets the fees: a name or an address
    #[arg(long, value_name = "NAME")]
    collector: Option<String>,
}

impl FeesArgs {
    /// The fees to approve. What is not given stays as in force, so without a node all must be given.
    pub fn change(&self, in_force: Option<&Fees>, typed: &mut TypedIdentities<'_>) -> Result<Fees> {
        let collector = self.collector.as_ref().map(|name| typed.address(name));
        let collector = collector.transpose()?.or(in_force.map(|f| f.collector));
        let mut price = |given: &TypedAmount| match typed.amount(given)? {
            price @ Amount(..=PRICE_MAX) => Ok(price),
            _ => Err(Failure::usage(format!("the highest price is {PRICE_MAX}"))),
        };
        let [per_kib, for_fuel] = [&self.per_kib, &self.per_million_fuel]
            .map(|given| given.as_ref().map(&mut price).transpose());
        let per_kib = per_kib?.or(in_force.map(|f| f.per_kib));
        let for_fuel = for_fuel?.or(in_force.map(|f| f.per_million_fuel));
        let (Some(per_kib), Some(per_million_fuel), Some(collector)) =
            (per_kib, for_fuel, collector)
        else {
            return Err(Failure::usage(
                "without a node, give both prices and the collector",
            ));
        };
        let fees = Fees {
            per_kib,
            per_million_fuel,
            collector,
        };
        if collector == Address::default() && !fees.are_zero() {
            return Err(Failure::usage("nobody would get these fees")
                .help("name an account with --collector"));
        }
        Ok(fees)
    }
}
