//! Names the nodes that are not known to have a certified root, and says how to get the evidence.

use crate::{
    failure::Failure,
    names::{DEFAULT_SENDER, Names},
    nodes::{
        KnownNode,
        agreement::{RootVerdict, UnknownReason, text, text::NamedVerdict},
        context::Context,
        local_nodes,
        roots::Roots,
        strictness::unchecked,
    },
    testnet::{
        create::FAUCET,
        process::{ProcessState, process_state},
    },
};
use std::collections::BTreeSet;

/// With more nodes, the help has one command for all.
const COMMANDS_MAX: usize = 3;
pub(super) const CATCH_UP: &str = "wait until the nodes run and have caught up; `tintype status` shows their heights, and what holds them back";
pub(super) const ADD_HEADERS: &str =
    "add a node that has the headers with --node, or pass a recent block with --trust HEIGHT:HASH";

/// Why a node lacks evidence, in the order of the remedies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    /// It is a node of the testnet in `--dir`.
    Stopped,
    Paused,
    DownOrBehind,
    NoAttestation,
    NoCertificate,
    OtherHeight,
}

/// The selected nodes and the validators that do not agree with a certificate. Each validator has a
/// verdict, unless no block is certified.
pub(super) fn nodes(roots: &Roots) -> Vec<NamedVerdict<'_>> {
    let selected = roots.nodes.iter().map(|node| (&*node.name, &node.verdict));
    let left_out = (roots.left_out.iter()).map(|node| (&*node.name, &node.verdict));
    let validators = roots.others.iter().filter(|node| node.validator);
    selected
        .chain(left_out)
        .chain(validators.map(|node| (&*node.name, &node.verdict)))
        .filter(|(_, verdict)| !verdict.agrees_with_certificate())
        .collect()
}

/// `None` if all is proven.
pub(super) fn failure(context: &Context, roots: &Roots, is_height_given: bool) -> Option<Failure> {
    if !roots.has_trust {
        let remedy = "set --dir to the folder with the chain's genesis.json, or pass --trust";
        return Some(unchecked("no certificate was checked", remedy));
    }
    let unproven = nodes(roots);
    if unproven.is_empty() {
        return None;
    }
    let reasons = text::reasons(unproven.iter().map(|(name, verdict)| {
        let why = verdict.why.as_deref();
        (
            *name,
            why.unwrap_or("no node has a certificate for its height"),
        )
    }));
    let local = local_nodes(&context.dir).unwrap_or_default();
    let causes = unproven
        .iter()
        .map(|node| (node.0, cause(roots, &local, node, is_height_given)));
    let causes = Vec::from_iter(causes);
    let remedies = BTreeSet::from_iter(causes.iter().map(|(_, cause)| *cause))
        .into_iter()
        .map(|cause| {
            let names = causes.iter().filter(|(_, own)| *own == cause);
            let names = Vec::from_iter(names.map(|(name, _)| *name));
            remedy(context, roots, cause, &names)
        });
    Some(unchecked(
        format!("not checked: {reasons}"),
        context.advice(&Vec::from_iter(remedies).join("; ")),
    ))
}

fn cause(
    roots: &Roots,
    local: &[KnownNode],
    &(name, verdict): &NamedVerdict<'_>,
    is_height_given: bool,
) -> Cause {
    let state = local.iter().find_map(|node| match node {
        KnownNode::OfTestnet(member) if member.name == name => Some(process_state(member)),
        _ => None,
    });
    let is_hidden = (roots.others.iter()).any(|other| other.name == name && other.height.is_none());
    let reason = match (state, verdict.result) {
        (Some(ProcessState::Stopped), _) => return Cause::Stopped,
        (Some(ProcessState::Paused), _) => return Cause::Paused,
        (_, RootVerdict::Unknown { reason }) => reason,
        _ => UnknownReason::NoCertificate,
    };
    match reason {
        UnknownReason::NoCertificate => Cause::NoCertificate,
        _ if roots.missing.iter().any(|missing| missing == name) => Cause::DownOrBehind,
        _ if is_height_given => Cause::OtherHeight,
        UnknownReason::NoRoot | UnknownReason::Absent if is_hidden => Cause::NoAttestation,
        _ => Cause::DownOrBehind,
    }
}

fn remedy(context: &Context, roots: &Roots, cause: Cause, names: &[&str]) -> String {
    let for_each = |verb: &str| {
        if names.len() > COMMANDS_MAX {
            return format!(
                "run `tintype testnet {verb} NAME` for {}",
                text::names(names)
            );
        }
        let commands = names
            .iter()
            .map(|name| format!("`tintype testnet {verb} {name}`"));
        format!("run {}", Vec::from_iter(commands).join(" and "))
    };
    match cause {
        Cause::Stopped => for_each("start"),
        Cause::Paused => for_each("resume"),
        Cause::DownOrBehind => CATCH_UP.into(),
        Cause::NoAttestation => format!(
            "validators whose APIs are hidden sign their roots at each snapshot: start those that \
             are down, and then wait for the next snapshot, or run {}",
            take_snapshot(context, roots)
        ),
        Cause::NoCertificate => ADD_HEADERS.into(),
        Cause::OtherHeight => "leave out --height, or give it a recent height from `tintype picture list`, at which all validators have signed their roots".into(),
    }
}

/// Without a key, `snapshot take` asks only one node, and no validator signs its root.
fn take_snapshot(context: &Context, roots: &Roots) -> String {
    let given = roots.nodes.first().filter(|_| !context.nodes.is_empty());
    let node = given.map(|node| format!(" --node {}", node.name));
    let node = node.unwrap_or_default();
    let names = Names::of(&context.dir);
    if [FAUCET, DEFAULT_SENDER]
        .iter()
        .any(|name| names.file_of(name).is_ok())
    {
        return format!("`tintype snapshot take{node}`");
    }
    format!("`tintype snapshot take --from NAME{node}` with the key of any account")
}
