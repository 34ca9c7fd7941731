//! `tintype verify roots`: compares the state roots of all nodes, and names those that it could not.

mod report;
mod unproven;

use crate::{
    failure::{Exit, Failure, Result},
    governance::changes::validator_names,
    names::Names,
    nodes::{
        KnownNode, OTHER_CHAIN_HELP, Selection,
        agreement::{Certifier, ComparisonOptions, NodeVerdict, RootVerdict, UnknownReason, text},
        context::Context,
        pinning::pinned_genesis,
        proofs::proof_checker,
        roots::{self, Roots},
        status::Survey,
        strictness::{StrictArgs, unchecked},
    },
    output::table::visible,
};
use client::paths;
use ledger::{hash::ChainId, light::Checkpoint, text::secrets::without_passwords, units::Height};
use report::report;
use std::time::Duration;
use unproven::{ADD_HEADERS, CATCH_UP};

/// How long the other nodes get for a block that one node has just committed, or for its attestation.
const NEW_BLOCK_DELAY: Duration = Duration::from_secs(2);
const VERIFY_CHAIN: &str = "check --trust, if you gave it, and run `tintype verify chain`, which shows a false header or both branches of a fork";

/// # Errors
/// Exit code 4 if nodes disagree or lack evidence, 5 if none answers.
pub fn run(
    context: &Context,
    height: Option<Height>,
    trust: Option<Checkpoint>,
    strict: StrictArgs,
) -> Result {
    let is_strict = strict.is_strict();
    // A trusted block replaces the folder's genesis.
    let selection = context
        .selection()?
        .bound_to_genesis(context.dir_given && trust.is_none());
    let certifier = certifier(context, &selection, trust)?;
    let chain = context.dir.chain_id()?;
    let mut options = ComparisonOptions {
        certifier: certifier.as_ref(),
        height,
        adds_validators: is_strict || !selection.is_given,
        attested_up_to: Height(if is_strict { u64::MAX } else { 0 }),
        ..ComparisonOptions::default()
    };
    let is_alone = |roots: &Roots| has_several(&selection, roots) && roots.distinct() < 2;
    let mut roots = compare_nodes(&selection, chain, options)?;
    let may_be_early =
        is_strict && roots.agree && roots.has_trust && !unproven::nodes(&roots).is_empty();
    if may_be_early || is_alone(&roots) && roots.nodes.len() > 1 {
        std::thread::sleep(NEW_BLOCK_DELAY);
        // On a busy chain, the attestations of a newer snapshot may be under way by now.
        options.attested_up_to = options.attested_up_to.min(roots.height);
        roots = compare_nodes(&selection, chain, options)?;
    }
    name_signers(context, &selection, &mut roots);
    let unproven = unproven::failure(context, &roots, height.is_some());
    let failure = match failure(&selection, &roots, is_alone(&roots)) {
        None => strict.check(unproven).err(),
        // --no-strict does not accept these, but `unproven` has the more exact remedies.
        Some(failure) if failure.code == "unchecked" || failure.exit == Exit::Unreachable => {
            unproven.filter(|_| is_strict).or(Some(failure))
        }
        fault => fault,
    };
    let Some(failure) = failure else {
        context.out.result(&roots, || report(&roots));
        // Only the nodes in --node were compared, so a diverged validator would go unnoticed.
        if let Some(dispute) = roots.reported_dispute.filter(|_| !options.adds_validators) {
            context.out.note(&format!("warning: {}", visible(&dispute)));
        }
        return Ok(());
    };
    context.out.text(&report(&roots));
    let has_compared = roots.distinct() > 1 || roots.certificate.is_some();
    roots.agree &= failure.exit == Exit::Unreachable && has_compared;
    Err(failure.with_details(&roots))
}

fn compare_nodes(
    selection: &Selection,
    chain: Option<ChainId>,
    options: ComparisonOptions<'_>,
) -> Result<Roots> {
    let survey = Survey {
        selection,
        chain,
        injected: &[],
        roots: ComparisonOptions {
            prefers_common_height: true,
            ..options
        },
        is_patient: true,
    };
    let status = survey.run(|_, _| Vec::new());
    roots::of_survey(&status, selection, options.height.is_some())
}

/// A folder whose remotes did not answer `remote add` has no genesis yet.
fn certifier(
    context: &Context,
    selection: &Selection,
    trust: Option<Checkpoint>,
) -> Result<Option<Certifier>> {
    let certifier = Certifier::of_folder(&context.dir, trust)?;
    if certifier.is_some() || selection.is_given {
        return Ok(certifier);
    }
    let Ok(node) = selection.best() else {
        return Ok(None);
    };
    Ok(Certifier::new(
        pinned_genesis(context, &node)?.as_ref(),
        None,
    ))
}

fn name_signers(context: &Context, selection: &Selection, roots: &mut Roots) {
    let Some(certificate) = &mut roots.certificate else {
        return;
    };
    let names_on_chain = || {
        let healthy = roots.nodes.iter().find(|node| node.verdict.agrees())?;
        let is_it = |node: &&KnownNode| without_passwords(node.name()) == healthy.name;
        let client = selection.nodes.iter().find(is_it)?.client().ok()?;
        let checker = proof_checker(&context.dir, &client).ok()?;
        let answer = client
            .get(&format!("{}?proof=true", paths::VALIDATORS))
            .ok()?;
        validator_names(context, &client, &checker, &answer).ok()
    };
    let mut names = Names::of(&context.dir);
    if let Some(given) = names_on_chain() {
        names = names.with_validators(given);
    }
    let addresses = certificate.signer_addresses.iter();
    certificate.signers = addresses
        .map(|address| names.name_or_prefix(address))
        .collect();
    certificate.signers.sort();
}

/// Whether more than one node is expected to have the whole state.
fn has_several(selection: &Selection, roots: &Roots) -> bool {
    let follows_chain = |node: &&KnownNode| {
        let config = node.local().and_then(|member| member.dir.config().ok());
        let is_hidden = roots.others.iter().any(|other| other.name == node.name());
        !is_hidden && config.is_none_or(|config| config.sync.spaces.is_empty())
    };
    selection.nodes.iter().filter(follows_chain).count() > 1
}

/// The errors that `--no-strict` does not accept. A testnet's nodes may be stopped then.
fn failure(selection: &Selection, roots: &Roots, is_alone: bool) -> Option<Failure> {
    let height = roots.height;
    let reasons = text::reasons(roots.left_out.iter().map(|node| (&*node.name, &*node.why)));
    if !roots.agree {
        let help = help_for_difference(selection, roots);
        let message = text::causes(&roots.verdicts());
        return Some(Failure::new(Exit::Disagreement, "roots_differ", message).help(help));
    }
    let has_unknown = roots
        .verdicts()
        .iter()
        .any(|(_, verdict)| !verdict.agrees());
    if let Some(dispute) = roots.reported_dispute.clone().filter(|_| has_unknown) {
        let help = "run `tintype status` on the host of that validator";
        return Some(Failure::new(Exit::Disagreement, "roots_differ", dispute).help(help));
    }
    if roots.left_out.iter().any(|node| node.has_other_chain) {
        let message = format!("not compared: {reasons}");
        return Some(
            Failure::new(Exit::Disagreement, "other_chain", message).help(OTHER_CHAIN_HELP),
        );
    }
    if let Some(failure) = not_compared(roots) {
        return Some(failure);
    }
    // A validator that was found and does not answer is no reason to report a disagreement.
    let lacks_answers =
        !reasons.is_empty() && selection.nodes.iter().any(|node| node.found().is_some());
    if is_alone && !lacks_answers {
        let mut message = format!("nothing was compared: only one node has height {height}");
        message.extend((!reasons.is_empty()).then(|| format!("; {reasons}")));
        return Some(unchecked(message, CATCH_UP));
    }
    let has_compared = roots.distinct() > 1
        || roots.certificate.is_some()
        || roots.others.iter().any(|other| other.agrees.is_some());
    if !has_compared && !lacks_answers && roots.others.iter().any(|other| other.validator) {
        let message = format!(
            "nothing was compared: no other node answers, and no certificate of height {height} can be verified"
        );
        let remedy = "see `tintype status`, or name other nodes with --node";
        return Some(unchecked(message, remedy));
    }
    let is_needed = |node: &KnownNode| {
        let may_stop = matches!(node, KnownNode::OfTestnet(_)) && !selection.is_given;
        !may_stop && roots.missing.iter().any(|name| name == node.name())
    };
    selection.nodes.iter().any(is_needed).then(|| {
        let (answering, all) = (roots.nodes.len(), selection.nodes.len());
        let message = format!("only {answering} of {all} nodes have answered; {reasons}");
        Failure::unreachable(message).help("start the node, or name the others with --node")
    })
}

/// The error for nodes that answer, and still are not known to agree with the others.
fn not_compared(roots: &Roots) -> Option<Failure> {
    if let Some(fault) = &roots.certificate_fault {
        return Some(
            Failure::new(Exit::Disagreement, "not_compared", fault.clone()).help(VERIFY_CHAIN),
        );
    }
    let nodes = Vec::from_iter(
        roots
            .nodes
            .iter()
            .filter(|node| roots.not_compared.contains(&node.name)),
    );
    let help = match nodes.first()?.verdict.result {
        RootVerdict::Unknown {
            reason: UnknownReason::NoCertificate,
        } => ADD_HEADERS,
        _ => CATCH_UP,
    };
    let reasons = text::reasons(nodes.iter().map(|node| {
        let why = node.verdict.why.as_deref();
        (
            &*node.name,
            why.unwrap_or("no height in common with the other nodes"),
        )
    }));
    Some(unchecked(format!("not checked: {reasons}"), help))
}

fn help_for_difference(selection: &Selection, roots: &Roots) -> String {
    if roots.certificate_fault.is_some() {
        return VERIFY_CHAIN.into();
    }
    let verdicts = roots.verdicts();
    // With a genesis, a certificate is missing only if the nodes have pruned it.
    let is_wrong = |verdict: &NodeVerdict| {
        let is_outvoted = verdict
            .result
            .difference()
            .is_some_and(|own| own.expected_root.is_some());
        verdict.has_diverged() || roots.has_trust && is_outvoted
    };
    let Some(&(wrong, _)) = verdicts.iter().find(|(_, verdict)| is_wrong(verdict)) else {
        return "only a certificate shows who is right: set --dir to the folder with the chain's genesis.json, or pass --trust".into();
    };
    let repair = selection.repair_advice(wrong);
    let answers = roots.nodes.iter().any(|node| node.name == wrong);
    match roots
        .nodes
        .iter()
        .find(|node| node.verdict.agrees() && node.root.is_some())
    {
        Some(healthy) if answers => {
            format!(
                "list the differences with `tintype diff {} {wrong}`, and then {repair}",
                healthy.name
            )
        }
        _ => repair,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::home::Home;
    use crate::nodes::fake_node::{node, status};
    use client::Client;
    use serde_json::json;

    /// A node that calls itself `own_name`, and has every root up to `height`.
    fn at(name: &str, own_name: &'static str, height: u64, chain: &str) -> Client {
        let mut status = status(own_name, height, true, &[]);
        status["chain_id"] = chain.repeat(32).into();
        node(name, move |path| match path.strip_prefix("/v1/roots/") {
            Some(asked) => {
                let asked = asked.parse().ok().filter(|asked: &u64| *asked <= height)?;
                Some(json!({"name": own_name, "height": asked, "root": "00".repeat(32)}))
            }
            None => Some(status.clone()),
        })
    }

    /// The text and the error code for paris and these nodes.
    fn outcome(others: &[&Client]) -> (String, Option<String>) {
        let folder = tempfile::tempdir().unwrap();
        let paris = at("paris", "paris", 100, "00");
        let mut selection =
            Selection::of(&Home::at(folder.path()), &[paris.url().to_owned()]).unwrap();
        let all = std::iter::once(&paris).chain(others.iter().copied());
        selection.nodes = all.cloned().map(KnownNode::Remote).collect();
        let roots = compare_nodes(&selection, None, ComparisonOptions::default()).unwrap();
        let is_alone = has_several(&selection, &roots) && roots.distinct() < 2;
        let failure = failure(&selection, &roots, is_alone);
        (report(&roots), failure.map(|f| f.code.into_owned()))
    }

    #[test]
    fn only_nodes_that_were_compared_count_as_agreeing() {
        let rome = at("rome", "rome", 100, "00");
        let dead = node("bern", |_| None);
        let twin = at("proxy", "paris", 100, "00");
        let stranger = at("lima", "lima", 100, "cd");
        let slow = at("oslo", "oslo", 40, "00");
        for (others, part, code) in [
            (&[][..], "only one node was asked", None),
            (
                &[&rome],
                "all nodes agree; no certificate was checked",
                None,
            ),
            (&[&rome, &slow], "60 blocks behind", None),
            (
                &[&rome, &dead],
                "the state of bern is unknown; 2 of 3 nodes agree",
                Some("unreachable"),
            ),
            (&[&dead], "no other node has height 100", Some("unchecked")),
            (&[&twin], "the same node as paris", Some("unchecked")),
            (&[&rome, &stranger], "runs chain cdcd", Some("other_chain")),
        ] {
            let (text, found) = outcome(others);
            assert!(text.contains(part), "{text}");
            assert_eq!(found.as_deref(), code, "{text}");
        }
    }
}
