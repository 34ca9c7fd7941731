//! Says what a transaction would do in the next block, without sending it.

use super::{
    Api,
    body::DecodeResult,
    codes::{self, ErrorCode},
    error::ApiError,
    outcomes, programs,
    repeats::SentReference,
    slots::Client,
    types::{self, DryRun, TransactionFacts},
};
use crate::handle::Refusal;
use ledger::{hash::TxId, program::vm::trial, state::Preview, transaction::Operation};

pub(super) async fn answer(
    api: &Api,
    client: &Client,
    decoded: DecodeResult,
) -> Result<DryRun, ApiError> {
    let transaction = decoded.map_err(|why| ApiError::from(&Refusal::Invalid(why)))?;
    let id = transaction.claim().id();
    let _permits = api.limits.begin_request(client.address).await;
    let turn = if transaction.claim().transaction.uses_programs() {
        programs::take_turn(api).await
    } else {
        None
    };
    // Only now, since the limit on bodies does not count a copy.
    let operations = transaction.claim().transaction.operations.clone();
    let reference = SentReference::of(&transaction.claim().transaction);
    let preview = api.blocking(move |node| {
        let preview = || node.submitter()?.preview(transaction);
        match turn {
            Some(_turn) => Ok(trial(preview)?),
            None => Ok(preview()),
        }
    });
    let mut answer = match preview.await? {
        Ok(preview) => describe(id, &preview, &operations),
        Err(refusal @ Refusal::Inadmissible(_)) => {
            let ErrorCode { code, help, .. } = codes::refusal(&refusal);
            let mut facts = TransactionFacts::default();
            facts.describe(&operations, None);
            facts.failure = Some(code.into());
            DryRun {
                id,
                status: "would_fail".into(),
                code: Some(code.into()),
                message: refusal.to_string(),
                help: Some(help.into()),
                changes: Vec::new(),
                repeated: None,
                first: None,
                facts,
            }
        }
        Err(refusal) => return Err(ApiError::from(&refusal)),
    };
    if let Some(reference) = reference.filter(|_| answer.code.is_some())
        && let Some(used) = api.read(move |node| Ok(reference.first_use(node))).await?
    {
        (answer.repeated, answer.first) = (Some(used.is_repeat), Some(used.first));
        answer.help = Some(used.help().into());
    }
    Ok(answer)
}

fn describe(id: TxId, preview: &Preview, operations: &[Operation]) -> DryRun {
    let why = codes::outcome(preview.outcome);
    let failed = preview.failed_operation;
    let (message, position) = outcomes::explain(&preview.outcome, failed, operations);
    let lacking = preview.shortfall.map(|shortfall| shortfall.to_string());
    let message = lacking.map_or(message, |text| outcomes::at_operation(failed, text));
    let receipt = preview
        .receipt
        .as_ref()
        .map(|r| types::Receipt::new(id, r, None));
    let of_program = receipt
        .as_ref()
        .and_then(|r| outcomes::explain_receipt(r, failed));
    let (message, help) = match of_program {
        Some((message, help)) => (message, Some(help)),
        None => (message, why.map(|(_, help)| help.into())),
    };
    let mut facts = TransactionFacts {
        failed_operation: position,
        receipt,
        ..TransactionFacts::default()
    };
    facts.describe(operations, Some(preview.outcome.code));
    let movements = preview.movements.iter().map(|one| (*one).into());
    facts.set_movements(Some(movements.collect()));
    DryRun {
        id,
        status: why.map_or("would_commit", |_| "would_fail").into(),
        code: facts.failure.clone(),
        message,
        help,
        changes: preview
            .changes
            .iter()
            .map(types::EntryChange::from)
            .collect(),
        repeated: None,
        first: None,
        facts,
    }
}
