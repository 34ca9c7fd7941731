//! Tells the user of a new testnet which accounts can pay, how apps get in, and what to run next.

use crate::{
    failure::Result,
    names::Names,
    nodes::context::Context,
    testnet::{Testnet, create::FAUCET},
};
use ledger::genesis::GenesisAccount;

const ACCOUNTS_SHOWN_MAX: usize = 6;

pub(super) fn print(context: &Context, testnet: &Testnet, has_block: bool) -> Result {
    if context.out.is_json() {
        return Ok(());
    }
    // The unit comes from a node, which cannot prove it before the first block.
    let names = match has_block {
        true => Names::of_chain(context),
        false => Names::of(&context.dir),
    };
    let keys = names.client_keys()?;
    let genesis = testnet.genesis()?;
    if genesis.members.is_some() {
        context.out.note(&format!(
            "the chain is private, so an app needs a token: tintype token add app --scope send{}",
            context.dir_option()
        ));
    }
    let mut accounts = genesis.accounts;
    accounts.retain(|one| one.name != FAUCET && one.balance.0 > 0 && keys.contains(&one.name));
    let Some(payer) = accounts.first() else {
        return Ok(());
    };
    let payee = accounts.get(1).map_or(FAUCET, |account| &account.name);
    let groups = accounts.chunk_by(|a, b| a.balance == b.balance);
    let groups = Vec::from_iter(groups.map(|group| group_text(group, &names)));
    let amount = payer.balance.0.min(5);
    let amount = match names.shown_unit() {
        Some(unit) => unit.decimal(amount.into()) + unit.symbol(),
        None => amount.to_string(),
    };
    context.out.note(&format!(
        "funded accounts: {}\nnext, make a payment: tintype tx transfer {} {payee} {amount}{}",
        groups.join("; "),
        payer.name,
        context.dir_option()
    ));
    Ok(())
}

/// Lists accounts that have the same balance.
fn group_text(group: &[GenesisAccount], names: &Names) -> String {
    let shown = group.iter().take(ACCOUNTS_SHOWN_MAX);
    let mut text = Vec::from_iter(shown.map(|account| account.name.as_str())).join(", ");
    if group.len() > ACCOUNTS_SHOWN_MAX {
        text += &format!(" and {} more", group.len() - ACCOUNTS_SHOWN_MAX);
    }
    let each = if group.len() > 1 { " each" } else { "" };
    format!("{text} ({}{each})", names.show_amount(group[0].balance))
}
