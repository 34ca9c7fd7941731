//! `tintype tx validator`, `network`, `member`, `parameter` and `fees`: checks a change against the chain, and
//! approves it, shows what that would do, or only signs.

use super::{
    TxArgs, TxCommand,
    closing::{Closing, check_closing},
    still_admitted,
    validator::MembershipArgs,
};
use crate::{
    failure::{Exit, Failure, Result},
    governance::{
        approvals::{
            Approving, WithApproval, check_not_made, deadline_of, no_validator_key, not_a_validator,
        },
        changes::{ApprovalProgress, Change, ChangeState},
    },
    names::{Names, typed::TypedIdentities},
    nodes::{
        context::Context,
        sender::{Options, sender},
    },
    output::table::fields,
    sending::{
        review::{Findings, Review},
        signed,
        submit::dry_run_status,
    },
};
use client::{Client, api::TransactionAnswer};
use ledger::{
    keys::SecretKey,
    members::NetworkChange,
    state::entries::APPROVAL_BLOCKS,
    transaction::{Operation, SignedTransaction},
};
use serde::Serialize;

#[derive(Serialize)]
struct ApprovalDocument<'a> {
    #[serde(flatten)]
    result: &'a WithApproval<TransactionAnswer>,
    #[serde(flatten)]
    closing: Option<Closing>,
    #[serde(flatten)]
    admitted: still_admitted::StillAdmitted,
}

/// Approves with the key `named`, or else with that of the node's folder, or those of the testnet.
pub fn run(context: &Context, args: &TxArgs, named: Option<SecretKey>) -> Result {
    if let TxCommand::Parameter(parameter) = &args.command {
        parameter.check()?;
    }
    let local = Names::of(&context.dir);
    let is_named = named.is_some();
    let key = named.map_or_else(|| local.own_key(), |key| Ok(Some(key)))?;
    if args.last_valid.is_some() {
        let mut typed = TypedIdentities::new(&local);
        let change = change(context, args, None, &mut typed)?;
        let mut operations = vec![change.operation()];
        operations.extend(member_removal(&change).filter(|_| membership(args).remove_member));
        let key = key.ok_or_else(signed::which_key)?;
        return signed::sign_offline(context, args, &key, operations, &typed);
    }
    let (options, deadline) = (args.options(), deadline_of(args.options()));
    let client = context.current_client()?.with_deadline(Some(deadline));
    let state = &latest_state(context, args, &client)?;
    let mut typed = TypedIdentities::new(&state.names);
    let meant = &change_to_make(context, args, state, &mut typed)?;
    // An earlier approval of this validator may have left the membership out.
    let has_approved = |change: &Change| {
        let approvers = state.approvers(change);
        key.as_ref()
            .is_some_and(|key| approvers.contains(&key.address()))
    };
    let rest = state.member_removal(meant);
    let rest = rest.filter(|removal| has_approved(meant) && !has_approved(removal));
    let change = rest.as_ref().unwrap_or(meant);
    let is_stranger = |key: &SecretKey| state.latest().get(&key.address()).is_none();
    let has_vote = |key: &SecretKey| state.voters().get(&key.address()).is_some();
    if !is_named
        && key
            .as_ref()
            .is_some_and(|key| is_stranger(key) && !has_vote(key))
    {
        return Err(no_validator_key(context));
    }
    let review = Review {
        context,
        client: &client,
        typed: &typed,
        consent: args.consent(args.force),
    };
    let closing = check_network((context, &client), state, change, args.force)?;
    let admitted = still_admitted::check(context, &client, state, meant);
    review.run(&[change.operation()])?;
    let approving = Approving {
        context,
        client: &client,
        state,
        change,
        options,
    };
    if args.dry_run || args.sign_only {
        let keys = key.map_or_else(|| approving.local_keys(), |key| Ok(vec![key]))?;
        return match args.dry_run {
            true => dry_run(&approving, &keys),
            false => sign(&approving, &keys),
        };
    }
    let result = match key {
        Some(key) => approving.by(&key)?,
        None => approving.by_all()?,
    };
    let document = ApprovalDocument {
        result: &result,
        closing,
        admitted,
    };
    context.out.result(&document, || result.text());
    Ok(())
}

fn membership(args: &TxArgs) -> MembershipArgs {
    match &args.command {
        TxCommand::Validator(command) => command.membership(),
        TxCommand::Send { keep_member, .. } => MembershipArgs {
            keep_member: *keep_member,
            remove_member: false,
        },
        _ => MembershipArgs::default(),
    }
}

/// The approval that takes the key of a leaving validator out of the members, if it is one.
pub fn member_removal(change: &Change) -> Option<Operation> {
    Some(Change::remove_member(change.leaving()?).operation())
}

/// The change that the arguments mean. If its validator has left and is still a member, the removal
/// of that member, so that a repeated command finishes the job.
fn change_to_make(
    context: &Context,
    args: &TxArgs,
    state: &ChangeState,
    typed: &mut TypedIdentities<'_>,
) -> Result<Change> {
    let meant = change(context, args, Some(state), typed).and_then(|change| {
        state.check_protocol(&change)?;
        check_not_made(state, &change).map(|()| change)
    });
    if let (Err(failure), TxCommand::Validator(command)) = (&meant, &args.command)
        && failure.code == "nothing_to_change"
        && !state.keeps_member
        && let Some(key) = command.former_member(state, typed)
    {
        return Ok(Change::remove_member(key));
    }
    meant
}

/// Checks a change that can cut nodes off, or let anybody in.
fn check_network(
    asked: (&Context, &Client),
    state: &ChangeState,
    change: &Change,
    force: bool,
) -> Result<Option<Closing>> {
    if *change == Change::Network(NetworkChange::Open) && !force {
        refuse_free_storage(state)?;
    }
    let after = match change {
        Change::Network(NetworkChange::AddMember(_)) => None,
        Change::Network(change) => state.members.after(*change),
        _ => None,
    };
    let check = |after| check_closing(asked, (&after, &state.sets), state.members.private, force);
    after.map_or(Ok(None), check)
}

/// On an open network, only a deposit or a fee keeps an account from filling every node's disk.
fn refuse_free_storage(state: &ChangeState) -> Result {
    if state.parameters.entry_deposit.0 > 0 || state.fees.per_kib.0 > 0 {
        return Ok(());
    }
    let message = "storage is free on this chain, so on an open network any account could fill the disks of all nodes";
    Err(Failure::new(Exit::Refused, "free_storage", message).help(
        "first approve a deposit with `tintype tx parameter entry_deposit 1 --raw`, or add --force",
    ))
}

/// The answers of another chain do not verify, and the sender says why.
fn latest_state(context: &Context, args: &TxArgs, client: &Client) -> Result<ChangeState> {
    let mut state = ChangeState::of(context, client, None).map_err(|failure| {
        match sender(client, context) {
            Err(other) if other.code == "wrong_chain" => other,
            _ => failure,
        }
    })?;
    state.keeps_member = membership(args).keep_member;
    Ok(state)
}

/// The change that the arguments mean. There is no state without a node.
fn change(
    context: &Context,
    args: &TxArgs,
    state: Option<&ChangeState>,
    typed: &mut TypedIdentities<'_>,
) -> Result<Change> {
    Ok(match (&args.command, state) {
        (TxCommand::Validator(command), Some(state)) => {
            Change::Validator(command.change(state, typed, context.out)?)
        }
        (TxCommand::Validator(command), None) => Change::Validator(command.change_offline(typed)?),
        (TxCommand::Parameter(parameter), state) => {
            Change::Parameters(parameter.change(state.map(|state| &state.parameters), typed)?)
        }
        (TxCommand::Fees(fees), state) => {
            Change::Fees(fees.change(state.map(|state| &state.fees), typed)?)
        }
        (TxCommand::Unit { symbol, decimals }, _) => {
            Change::Unit(ledger::currency::Unit::new(symbol, *decimals)?)
        }
        (TxCommand::Network(command), _) => Change::Network(command.change()),
        (TxCommand::Member(command), _) => Change::Network(command.change(typed)?),
        _ => return Err(Failure::usage("this command approves no change")),
    })
}

/// The node executes the approval of the first key. Those of the others would end alike.
fn dry_run(approving: &Approving<'_>, keys: &[SecretKey]) -> Result {
    let Approving {
        context, change, ..
    } = *approving;
    let first = keys.first().ok_or_else(|| no_validator_key(context))?;
    let sender = sender(approving.client, context)?;
    let operations = approving.operations(first.address(), &[]);
    let mut answer = sender.dry_run(first, &operations, approving.options)?;
    let is_refused = answer.code.is_some();
    let signers = keys.iter().filter(|_| !is_refused).map(SecretKey::address);
    let signers = Vec::from_iter(signers);
    let progress = ApprovalProgress::of(approving.state, change, &signers);
    let member_removal = approving.removal_progress(&signers);
    let mut lines = vec![("status", dry_run_status(&answer, &Names::of_chain(context)))];
    lines.extend(progress.pairs("then approved by"));
    lines.extend(
        member_removal
            .iter()
            .flat_map(|removal| removal.second_pairs(!progress.quorum)),
    );
    let approval = Some(progress);
    answer.facts.describe(&operations, None);
    answer.facts.failure.clone_from(&answer.code);
    context.out.result(
        &WithApproval {
            answer,
            approval,
            member_removal,
        },
        || fields(&lines),
    );
    match is_refused {
        true => Err(Failure::silent(Exit::Refused)),
        false => Ok(()),
    }
}

fn sign(approving: &Approving<'_>, keys: &[SecretKey]) -> Result {
    let Approving {
        context, change, ..
    } = *approving;
    let [key] = keys else {
        return Err(signed::which_key());
    };
    if approving.state.voters().get(&key.address()).is_none() {
        return Err(not_a_validator(key));
    }
    // People carry it to another host, and the usual validity can end in minutes.
    let options = Options {
        valid_for: approving.options.valid_for.or(Some(APPROVAL_BLOCKS)),
        ..approving.options
    };
    let operations = approving.operations(key.address(), &[]);
    let signed = sender(approving.client, context)?.sign(key, &operations, options)?;
    let progress = ApprovalProgress::of(approving.state, change, &[key.address()]);
    let mut lines = progress.pairs("then approved by");
    if let Some(removal) = approving.removal_progress(&[key.address()]) {
        lines.extend(removal.second_pairs(!progress.quorum));
    }
    context.out.note(fields(&lines).trim_end());
    signed::print(context, &signed);
    Ok(())
}

/// Sends an approval of `--sign-only`, after its review.
pub fn send_signed(
    context: &Context,
    args: &TxArgs,
    (client, findings): (&Client, &Findings),
    change: &Change,
    signed: &SignedTransaction,
) -> Result {
    let mut state = latest_state(context, args, client)?;
    let has_removal = signed.transaction.own_operations().len() > 1;
    state.keeps_member &= !has_removal;
    let state = &state;
    state.check_protocol(change)?;
    check_network((context, client), state, change, args.force)?;
    let admitted = still_admitted::check(context, client, state, change);
    let signer = signed.transaction.sender.address();
    let approving = Approving {
        context,
        client,
        state,
        change,
        options: args.options(),
    };
    let is_new = !state.approvers(change).contains(&signer) && state.is_possible(change);
    if is_new && !has_removal && approving.operations(signer, &[]).len() > 1 {
        let message = "the old key is a member, and this approval would leave it one";
        return Err(Failure::new(Exit::Refused, "still_member", message)
            .help("sign again with --remove-member, or send this one with --keep-member"));
    }
    let answer = sender(client, context)?.send_signed(signed, args.options().wait);
    let answer = answer.map_err(|error| approving.explain(error.into()))?;
    let result = approving.finish(answer, &[signer])?;
    let document = ApprovalDocument {
        result: &result,
        closing: None,
        admitted,
    };
    context
        .out
        .result(&findings.beside(document), || result.text());
    Ok(())
}
