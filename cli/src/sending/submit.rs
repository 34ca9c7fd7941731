//! Sends a transaction and shows its outcome, or only shows it or what it would do.

use super::{
    args::SendArgs,
    owner,
    review::{Consent, Findings, Review},
    signed,
};
use crate::{
    failure::{Exit, Failure, Result},
    governance::approvals::deadline_of,
    names::{
        DEFAULT_SENDER, Names, Signer,
        typed::{TypedIdentities, is_secret},
    },
    nodes::{
        context::Context,
        proofs::{proof_checker, verification_text},
        sender::{notes_dir, sender},
    },
    output::table::{fields, table},
    text::{
        differences::summary,
        transaction::{movement_pairs, pairs, receipt_pairs, with_failed_facts},
    },
};
use client::{
    Client, NodePool, PROGRAM_FAILED_CODE,
    api::{DryRun, EntryChange, Movement, TransactionAnswer, TransactionFacts},
    first_valid_answer, get_receipt, paths,
    saved_proof::with_receipt_fields,
};
use ledger::{keys::SecretKey, meaning::use_programs, transaction::Operation};
use node::config::keys_in;
use serde_json::{Value, json};
use std::time::Duration;

/// The codes of a node that no longer has a transaction's block.
const LACKS_BLOCK: [&str; 2] = ["not_found", "pruned"];
const MOVEMENTS_TIMEOUT: Duration = Duration::from_secs(2);

/// What a command needs to send any transaction.
pub(crate) struct Submission<'a> {
    pub context: &'a Context,
    pub args: &'a SendArgs,
    pub consent: Consent,
    pub typed: &'a TypedIdentities<'a>,
}

impl<'a> Submission<'a> {
    pub(crate) fn new(
        context: &'a Context,
        args: &'a SendArgs,
        force: bool,
        typed: &'a TypedIdentities<'a>,
    ) -> Self {
        Self {
            context,
            args,
            consent: args.consent(force),
            typed,
        }
    }

    /// Adds whom the signer acts as, and the reference. No node is asked about a secret.
    pub(crate) fn complete(&self, signer: &Signer, own: Vec<Operation>) -> Result<Vec<Operation>> {
        let acts_as = signer.acts_as.map(|account| Operation::ActAs { account });
        let all = Vec::from_iter(
            acts_as
                .into_iter()
                .chain(own)
                .chain(self.args.reference.clone()),
        );
        refuse_secrets(&all, &signer.key, self.typed.names)?;
        Ok(all)
    }

    /// Chooses a node and reviews the operations. The client ends its requests at the timeout.
    pub(crate) fn review(&self, operations: &[Operation]) -> Result<(Client, Findings)> {
        let context = self.context;
        let consent = self.consent;
        let typed = self.typed;
        let deadline = deadline_of(self.args.options());
        let attempt = || {
            // Only a command that waits for its block can notice later that its node is behind.
            let client = if self.args.dry_run || self.args.sign_only || self.args.no_wait {
                context.current_client()?
            } else {
                context.client()?
            };
            let client = client.with_deadline(Some(deadline));
            let findings = Review {
                context,
                client: &client,
                typed,
                consent,
            }
            .run(operations)?;
            Ok::<_, Failure>((client, findings))
        };
        match attempt() {
            // The node has died since it was chosen.
            Err(failure) if failure.exit == Exit::Unreachable && context.nodes.len() != 1 => {
                attempt()
            }
            reviewed => reviewed,
        }
    }

    pub(crate) fn send(&self, key: &SecretKey, operations: Vec<Operation>) -> Result {
        self.send_named(key, operations.clone(), operations)
    }

    /// `name` identifies a repeat of the command, see [`client::Sender::naming_calls`].
    pub(crate) fn send_named(
        &self,
        key: &SecretKey,
        operations: Vec<Operation>,
        name: Vec<Operation>,
    ) -> Result {
        let Self { context, args, .. } = *self;
        if args.last_valid.is_some() {
            return signed::sign_offline(context, args, key, operations, self.typed);
        }
        let reviewed = self.review(&operations);
        let (client, findings) = reviewed.map_err(|failure| match failure.exit {
            Exit::Unreachable if args.sign_only => {
                failure.help("to sign without a node, give --nonce and --last-valid")
            }
            _ => failure,
        })?;
        let mut sender = sender(&client, context)?
            .noting_in(notes_dir(context).as_deref())
            .naming_calls(name);
        if args.again {
            sender = sender.again();
        }
        let options = args.options();
        if args.dry_run {
            if let Some(first) = sender.first_result(key.address(), &operations).transpose() {
                return self.show(sender.pool(), first, &operations, &findings);
            }
            let answer = sender.dry_run(key, &operations, options)?;
            return self.show_dry_run(answer, &operations, &findings);
        }
        if args.sign_only {
            signed::print(context, &sender.sign(key, &operations, options)?);
            return Ok(());
        }
        let sent = sender.send(key, &operations, options);
        let shown = self.show(sender.pool(), sent, &operations, &findings);
        if context.out.check_written().is_err() {
            sender.keep_last_note();
        }
        shown
    }

    fn show_dry_run(
        &self,
        mut answer: DryRun,
        operations: &[Operation],
        findings: &Findings,
    ) -> Result {
        let facts = &mut answer.facts;
        if facts.receipt.as_ref().is_some_and(|r| r.error.is_some()) {
            answer.code = Some(PROGRAM_FAILED_CODE.into());
        }
        facts.describe(operations, None);
        facts.failure.clone_from(&answer.code);
        let movements = facts.movements.take();
        facts.set_movements(movements);
        let facts = &answer.facts;
        let document = with_receipt_fields(json!(findings.beside(&answer)));
        self.context.out.result(&document, || {
            let mut head = vec![("status", dry_run_status(&answer, self.typed.names))];
            head.extend(
                facts
                    .receipt
                    .iter()
                    .flat_map(|one| receipt_pairs(one, self.typed.names)),
            );
            head.extend(movement_pairs(facts.movements.as_deref(), self.typed.names));
            fields(&head) + &changes_text(&answer.changes, self.typed.names)
        });
        match answer.code {
            None => Ok(()),
            Some(_) => Err(Failure::silent(Exit::Refused)),
        }
    }

    /// Shows the outcome of a transaction that was sent, with its receipt if it has one.
    pub(crate) fn show(
        &self,
        nodes: &NodePool,
        sent: client::Result<TransactionAnswer>,
        operations: &[Operation],
        findings: &Findings,
    ) -> Result {
        let node = nodes.node().clone().with_deadline(None);
        let names = self.typed.names.clone().asking(&node);
        let mut answer = sent.map_err(|error| with_failed_facts(error.into(), operations))?;
        let mut lines = pairs(&answer);
        // A receipt is shown only after the check below.
        let mut facts = TransactionFacts {
            receipt: None,
            ..answer.facts.clone()
        };
        facts.describe(operations, None);
        lines.extend(facts.reference.clone().map(|text| ("reference", text)));
        lines.extend(facts.memo.clone().map(|text| ("memo", text)));
        let is_repeat = answer.repeated == Some(true);
        lines.extend(is_repeat.then(|| {
            (
                "repeated",
                "yes: this is the first result, and nothing was applied twice".into(),
            )
        }));
        facts.set_movements(movements(nodes, &answer));
        lines.extend(movement_pairs(facts.movements.as_deref(), &names));
        let receipt = (use_programs(operations) && answer.height.is_some())
            .then(|| self.receipt(nodes, &answer));
        if is_repeat && matches!(&receipt, Some(Err(why)) if LACKS_BLOCK.contains(&&*why.code)) {
            self.context.out.note(
                "warning: no node has its block any more, so the program's result is not known",
            );
        } else if let Some(receipt) = receipt {
            let (receipt, verified, verdict) = receipt.map_err(|failure| {
                let id = answer.id.unwrap_or_default();
                let message = format!(
                    "transaction {id} is committed, but its result is not known: {failure}"
                );
                let help =
                    format!("do not send it again; see the result with `tintype query tx {id}`");
                Failure { message, ..failure }
                    .help(help)
                    .with_details(&answer)
            })?;
            answer.verified = Some(verified);
            lines.extend(receipt_pairs(&receipt, &names));
            lines.push(("verified", verdict));
            facts.receipt = Some(receipt);
        }
        answer.facts = facts;
        let document = with_receipt_fields(json!(findings.beside(&answer)));
        self.context.out.result(&document, || fields(&lines));
        Ok(())
    }

    /// Asks one node after the other, since the one that has committed the transaction may be gone.
    fn receipt(
        &self,
        nodes: &NodePool,
        answer: &TransactionAnswer,
    ) -> Result<(client::api::Receipt, bool, String)> {
        let ask = |node: &Client| {
            let node = node
                .clone()
                .with_deadline(None)
                .with_min_height(answer.height);
            let checker = proof_checker(&self.context.dir, &node)?;
            let found = get_receipt(&checker, &node, &answer.id.unwrap_or_default())?;
            let (receipt, verified) =
                found.ok_or_else(|| checker.invalid_answer("it has no receipt"))?;
            Ok((receipt, verified, verification_text(&checker, verified)))
        };
        let mut absence = None;
        let found = first_valid_answer(nodes.in_order(), |node| {
            ask(node).inspect_err(|error: &client::Error| {
                if LACKS_BLOCK.contains(&&*error.code) {
                    absence = Some(error.clone());
                }
            })
        });
        // A remote that is down must not hide that the running nodes have pruned the block.
        found.map_err(|error| match absence {
            Some(absence) if error.code == "unreachable" => absence.into(),
            _ => error.into(),
        })
    }
}

/// The transaction is committed, so the command does not fail or wait long for its movements.
fn movements(nodes: &NodePool, answer: &TransactionAnswer) -> Option<Vec<Movement>> {
    let (id, height) = answer.id.zip(answer.height)?;
    let ask = |node: &Client| {
        let node = node
            .clone()
            .with_deadline(None)
            .with_min_height(Some(height));
        node.get_within::<TransactionAnswer>(&paths::transaction(&id), MOVEMENTS_TIMEOUT)
    };
    first_valid_answer(nodes.in_order().take(2), ask)
        .ok()?
        .facts
        .movements
}

pub(crate) fn dry_run_status(answer: &DryRun, names: &Names) -> String {
    match &answer.code {
        None => "would be committed".to_owned(),
        Some(code) => format!(
            "would fail ({code}): {}",
            names.show_failure(Some(code), &answer.message)
        ),
    }
}

/// What a transaction would change, as a table after an empty line.
fn changes_text(changes: &[EntryChange], names: &Names) -> String {
    let value = |value: &Value| match value {
        Value::Object(fields) => summary(fields),
        _ => "-".to_owned(),
    };
    let name = |key: &String| names.name_of(&key.parse().ok()?);
    let row = |change: &EntryChange| {
        vec![
            change.kind.clone(),
            name(&change.key).unwrap_or_else(|| change.key.clone()),
            value(&change.before),
            value(&change.after),
        ]
    };
    let rows: Vec<Vec<String>> = changes.iter().map(row).collect();
    match rows.as_slice() {
        [] => String::new(),
        rows => format!("\n{}", table(&["KIND", "KEY", "NOW", "THEN"], rows)),
    }
}

/// Refuses operations that would publish the signer's key, or another one of this folder.
pub fn refuse_secrets(operations: &[Operation], signer: &SecretKey, names: &Names) -> Result {
    let candidates = operations.iter().flat_map(|operation| match operation {
        Operation::Transfer { to, .. } if Some(to.0) == signer.try_seed() => vec![signer.clone()],
        Operation::Put { key, value, .. } => [key, value]
            .into_iter()
            .flat_map(|bytes| keys_in(bytes))
            .collect(),
        _ => Vec::new(),
    });
    for key in candidates {
        names.refuse_secret(&key)?;
        if key.public_key() == signer.public_key() {
            return Err(is_secret("the sender"));
        }
    }
    Ok(())
}

/// Signs and sends one operation as `tx` would, for other commands.
pub fn submit_one(context: &Context, args: &SendArgs, operation: Operation) -> Result {
    let names = args.names(context);
    let typed = TypedIdentities::new(&names);
    let submission = Submission::new(context, args, false, &typed);
    submit(&submission, &named_signer(args, &names)?, vec![operation])
}

/// Gives a program to the account that the user has typed.
pub fn give_program(context: &Context, args: &SendArgs, name: &str, account: &str) -> Result {
    let names = args.names(context);
    let mut typed = TypedIdentities::new(&names);
    let operation = owner::owned_by(name, typed.address(account)?, true)?;
    let submission = Submission::new(context, args, false, &typed);
    submit(&submission, &named_signer(args, &names)?, vec![operation])
}

pub fn submit(submission: &Submission<'_>, signer: &Signer, operations: Vec<Operation>) -> Result {
    submission.send(&signer.key, submission.complete(signer, operations)?)
}

pub fn named_signer(args: &SendArgs, names: &Names) -> Result<Signer> {
    match (&args.key, &args.from) {
        (Some(file), _) => Ok(Signer::own(names.open_key(file)?)),
        (None, Some(from)) => names.signer(from),
        // Only a testnet has this key from the start.
        (None, None) => names.signer(DEFAULT_SENDER).map_err(|failure| {
            let help = format!("name the key that signs with --from; {}", failure.help);
            failure.help(help)
        }),
    }
}
