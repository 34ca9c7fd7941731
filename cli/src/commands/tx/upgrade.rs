//! `tintype tx upgrade`: approves a newer protocol version. If that completes a quorum, it waits
//! until the new rules apply.

use super::TxArgs;
use crate::{
    failure::{Exit, Failure, Result},
    governance::{
        approvals::{no_validator_key, not_a_validator},
        support::check_support,
        switch::first_block_of,
        upgrade::{ask, best_informed, has_approved, power_of, tally, unsupported},
    },
    names::Names,
    nodes::{context::Context, sender::sender},
    output::table::{fields, grouped},
    sending::signed,
};
use client::{
    Client,
    api::{Upgrade, UpgradeValidator},
    paths,
};
use ledger::{
    codec,
    hash::Address,
    keys::SecretKey,
    protocol::Rules,
    state::entries::APPROVAL_BLOCKS,
    transaction::SignedTransaction,
    units::{Height, Power},
    upgrade::approval,
};
use serde::Serialize;
use serde_json::json;
use std::{
    ops::Range,
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long to wait for a node that has just started to connect, or for one to get a block.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(5);
const WHEN: &str = "the new rules apply from the block after the last approval";
const CLIENTS_FIRST: &str = "update the client libraries of all apps first: older ones cannot verify blocks of the new protocol";

#[derive(Serialize)]
struct UpgradeReport {
    /// `committed`, `pending`, or with `--dry-run` `would_commit` or `would_wait`.
    status: &'static str,
    protocol: u32,
    /// The first block of the new version.
    height: Option<Height>,
    /// The voting power that has approved, that must approve, and that there is.
    power: Power,
    power_needed: Power,
    total_power: Power,
    message: String,
    help: &'static str,
}

/// Approves with the key `approver`, or with every local validator key if that is `None`.
pub fn run(context: &Context, args: &TxArgs, version: u32, approver: Option<SecretKey>) -> Result {
    if let Some(last_valid) = args.last_valid {
        return sign_offline(context, args, version, Height(last_valid), approver);
    }
    if args.nonce.is_some() {
        return Err(Failure::usage("an approval uses no nonce").help("remove --nonce"));
    }
    let end = Instant::now() + Duration::from_secs(args.timeout);
    let deadline = end.min(Instant::now() + SETTLE_TIMEOUT);
    let (client, before) = loop {
        let (client, upgrade) = best_informed(context)?;
        check_version(&upgrade, version)?;
        let knows_all = upgrade.validators.iter().all(|v| v.supports.is_some());
        if args.force || knows_all || Instant::now() >= deadline {
            break (client.with_deadline(Some(end)), upgrade);
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    let chain = sender(&client, context)?.chain();
    let keys = validator_keys(context, &before, approver)?;
    if !args.force {
        check_support(context, &before, version)?;
    }
    let last_valid = before
        .height
        .after(args.valid_for.unwrap_or(APPROVAL_BLOCKS));
    let approvals: Vec<_> = keys
        .iter()
        .map(|key| approval(chain, version, last_valid, key).try_sign(key, None))
        .collect::<std::result::Result<_, _>>()?;
    if args.sign_only || !context.out.is_json() {
        context.out.note(CLIENTS_FIRST);
    }
    match approvals.as_slice() {
        [only] if args.sign_only => signed::print(context, only),
        _ if args.sign_only => return Err(signed::which_key()),
        _ if args.dry_run => dry_run(&before, version, &keys).print(context),
        _ => send(context, args, (&client, &before), version, &approvals)?.print(context),
    }
    Ok(())
}

/// Asks no node, so nothing checks which programs the validators run.
fn sign_offline(
    context: &Context,
    args: &TxArgs,
    version: u32,
    last_valid: Height,
    approver: Option<SecretKey>,
) -> Result {
    if args.nonce != Some(0) {
        return Err(Failure::usage("an approval uses no nonce").help("give --nonce 0"));
    }
    check_known(version)?;
    let key = approver.map_or_else(|| Names::of(&context.dir).own_key(), |key| Ok(Some(key)))?;
    let (key, chain) = (
        key.ok_or_else(signed::which_key)?,
        signed::offline_chain(context, args)?,
    );
    context.out.note(CLIENTS_FIRST);
    let signed = approval(chain, version, last_valid, &key).try_sign(&key, None)?;
    signed::print(context, &signed);
    Ok(())
}

/// Sends an approval of `--sign-only`. The validators' programs were checked when it was signed.
pub fn send_signed(
    context: &Context,
    args: &TxArgs,
    version: u32,
    approval: SignedTransaction,
) -> Result {
    let (client, before) = best_informed(context)?;
    check_version(&before, version)?;
    send(context, args, (&client, &before), version, &[approval])?.print(context);
    Ok(())
}

fn check_version(upgrade: &Upgrade, version: u32) -> Result {
    if version <= upgrade.protocol {
        let message = format!("the chain already uses protocol {}", upgrade.protocol);
        return Err(Failure::new(Exit::Refused, "nothing_to_change", message)
            .help("only a higher version can be approved"));
    }
    check_known(version)
}

/// Also with --force: nobody can know what they approve.
fn check_known(version: u32) -> Result {
    Rules::of(version).map(drop).map_err(|error| {
        unsupported(format!("you asked for {error}"))
            .help("`tintype --version` lists the protocol versions that a binary supports")
    })
}

fn validator_keys(
    context: &Context,
    upgrade: &Upgrade,
    approver: Option<SecretKey>,
) -> Result<Vec<SecretKey>> {
    let is_validator = |key: &SecretKey| {
        upgrade
            .validators
            .iter()
            .any(|v| v.address == key.address())
    };
    match approver {
        Some(key) if is_validator(&key) => Ok(vec![key]),
        Some(key) => Err(not_a_validator(&key)),
        None => {
            let mut keys = Vec::new();
            for node in context.local_nodes()? {
                keys.extend(Some(node.dir.key()?).filter(is_validator));
            }
            if keys.is_empty() {
                return Err(no_validator_key(context));
            }
            Ok(keys)
        }
    }
}

fn dry_run(upgrade: &Upgrade, version: u32, keys: &[SecretKey]) -> UpgradeReport {
    let signers: Vec<Address> = keys.iter().map(SecretKey::address).collect();
    let report = UpgradeReport::new(upgrade, version, &signers);
    let status = match report.power >= report.power_needed {
        true => "would_commit",
        false => "would_wait",
    };
    let message = format!("would be {}; {WHEN}", report.message);
    UpgradeReport {
        status,
        message,
        ..report
    }
}

fn send(
    context: &Context,
    args: &TxArgs,
    (client, before): (&Client, &Upgrade),
    version: u32,
    approvals: &[SignedTransaction],
) -> Result<UpgradeReport> {
    let timeout = Duration::from_secs(args.timeout);
    let deadline = client
        .deadline()
        .unwrap_or_else(|| Instant::now() + timeout);
    let mut now = before.clone();
    for approval in approvals {
        warn_if_outlasted(context, before, version, approval);
        now = match client.post(
            paths::UPGRADE,
            &hex::encode(codec::encode(approval)),
            timeout,
        ) {
            // The approvals before this one were enough.
            Err(error) if error.code == "nothing_to_change" => ask(client)?,
            answer => answer?,
        };
    }
    let has_quorum = power_of(&now, &|v| has_approved(v, version)) >= now.power_needed;
    while now.protocol < version {
        let report = UpgradeReport::new(&now, version, &[]);
        let message = format!(
            "{}; the chain still uses protocol {}",
            report.message, now.protocol
        );
        if args.no_wait || !has_quorum {
            let message = format!("{message}; {WHEN}");
            return Ok(UpgradeReport { message, ..report });
        }
        if Instant::now() >= deadline {
            return Err(Failure::failed("timeout", format!("timed out: {message}")).help(
                "the chain switches when more than 2/3 of the voting power runs the new binary, unless the approvals expire first; see `tintype query upgrade`",
            ));
        }
        std::thread::sleep(POLL_INTERVAL);
        now = ask(client)?;
    }
    let height = proven_switch(context, version, &(before.height..now.height), deadline)?;
    wait_for_local_nodes(context, version)?;
    // A node drops the approvals at the switch.
    let signers = approvals.iter().map(|a| a.transaction.sender.address());
    let report = UpgradeReport::new(before, version, &Vec::from_iter(signers));
    let rules = format!("the new rules apply from height {}", grouped(height.0));
    Ok(UpgradeReport {
        status: "committed",
        height: Some(height),
        message: match report.power >= report.power_needed {
            true => format!("{}; {rules}", report.message),
            false => rules,
        },
        power: report.power.max(report.power_needed),
        ..report
    })
}

fn warn_if_outlasted(
    context: &Context,
    upgrade: &Upgrade,
    version: u32,
    approval: &SignedTransaction,
) {
    let new = &approval.transaction;
    let own = upgrade
        .validators
        .iter()
        .filter(|v| v.address == new.sender.address());
    let mut earlier = own.flat_map(|validator| &validator.approvals);
    if let Some(longer) = earlier.find(|a| a.protocol == version && a.last_valid > new.last_valid) {
        let until = grouped(longer.last_valid.0);
        context.out.note(&format!(
            "warning: an earlier approval counts until height {until}, and cannot be shortened"
        ));
    }
}

/// Asks all nodes until one proves the switch that a node has reported.
fn proven_switch(
    context: &Context,
    version: u32,
    heights: &Range<Height>,
    deadline: Instant,
) -> Result<Height> {
    let mut why = Failure::unreachable("no node is running");
    loop {
        for client in context.clients()? {
            let client = client.within(SETTLE_TIMEOUT);
            match first_block_of(context, &client, version, heights.clone()) {
                Ok(height) => return Ok(height),
                Err(failure) => why = failure,
            }
        }
        if Instant::now() >= deadline {
            let message = format!(
                "timed out: a node reports protocol {version}, but none has proven it: {why}"
            );
            return Err(Failure::failed("timeout", message)
                .help("run the command again with another --node; an approval counts only once")
                .with_details(&json!({"status": "unknown", "protocol": version})));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Lets the other nodes of a testnet get the block, since the next command may ask any of them.
fn wait_for_local_nodes(context: &Context, version: u32) -> Result {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    let lags = |upgrade: Upgrade| upgrade.protocol < version && version <= upgrade.supports;
    for client in context.clients()? {
        while Instant::now() < deadline && ask(&client).is_ok_and(lags) {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    Ok(())
}

impl UpgradeReport {
    /// A pending upgrade with the approvals that the node knows, and those of `signers`.
    fn new(upgrade: &Upgrade, protocol: u32, signers: &[Address]) -> Self {
        let approves =
            |v: &UpgradeValidator| has_approved(v, protocol) || signers.contains(&v.address);
        Self {
            status: "pending",
            protocol,
            height: None,
            power: power_of(upgrade, &approves),
            power_needed: upgrade.power_needed,
            total_power: power_of(upgrade, &|_| true),
            message: format!("approved by {}", tally(upgrade, approves)),
            help: CLIENTS_FIRST,
        }
    }

    fn print(&self, context: &Context) {
        let status = format!("{}: {}", self.status.replace('_', " "), self.message);
        let lines = [("protocol", self.protocol.to_string()), ("status", status)];
        context.out.result(self, || fields(&lines));
    }
}
