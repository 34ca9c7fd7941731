//! Submits transactions, or says what one would do.
//!
//! Each submitted transaction gets its own answer, in the order of the request. `Submitter::submit`
//! verifies the signatures.

use super::{
    Api,
    body::{self, BodyMemory, DecodeResult, RequestTransactions},
    codes::{self, ErrorCode},
    error::{ApiError, Json},
    extract::{Query, SubmitQuery},
    outcomes::{self, in_block, pending, refused},
    programs,
    slots::Client,
    types::{self, DryRun, TransactionAnswer, TransactionFacts, TransactionStatusKind},
};
use crate::{
    handle::{Refusal, TransactionStatus},
    tasks,
};
use axum::{
    extract::{Request, State},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use ledger::{
    hash::TxId,
    meaning::Reason,
    program::vm::trial,
    state::Preview,
    transaction::{IdentifiedTransaction, Operation},
    units::Height,
};

use utoipa::openapi::{ArrayBuilder, Ref, RefOr, Schema, schema::AnyOfBuilder};

/// The schema of one thing or an array of them.
fn one_or_many(name: &str) -> AnyOfBuilder {
    let one = Ref::from_schema_name(name);
    let many = ArrayBuilder::new().items(one.clone());
    AnyOfBuilder::new().item(one).item(many)
}

/// Describes the body of [`submit`].
struct SubmitBody;

impl utoipa::ToSchema for SubmitBody {}

impl utoipa::PartialSchema for SubmitBody {
    fn schema() -> RefOr<Schema> {
        one_or_many("Submission").into()
    }
}

/// Describes the answers of [`submit`].
struct SubmitAnswer;

impl utoipa::ToSchema for SubmitAnswer {}

impl utoipa::PartialSchema for SubmitAnswer {
    fn schema() -> RefOr<Schema> {
        let answers = one_or_many("TransactionAnswer");
        answers.item(Ref::from_schema_name("DryRun")).into()
    }
}

#[utoipa::path(post, path = types::paths::TRANSACTIONS, tag = "transactions", summary = "Submit transactions",
    request_body(
        description = "One transaction or an array of them. Each is a string with the canonical bytes in hex or base64, or an object with \
                       this string. As application/octet-stream: the canonical encoding of a list of byte strings.",
        content((SubmitBody = "application/json"), (types::Bytes = "application/octet-stream")),
    ),
    params(SubmitQuery),
    responses(
        (status = 200, description = "An array with an answer for each transaction. For a single transaction that was not in an array: its answer. With `dry_run`: what it would do (`DryRun`)", body = SubmitAnswer),
        (status = "4XX", description = "The single transaction was refused, or the body is invalid. With `\"status\": \"unknown\"` it may still be committed", body = types::ErrorDocument),
        (status = 503, description = "The node does not follow the chain. Or, with the code `not_stored`, it has the single transaction and cannot write it to its disk: the transaction may still be committed", body = types::ErrorDocument),
    ))]
pub(super) async fn submit(
    State(api): State<Api>,
    client: Client,
    Query(SubmitQuery { dry_run }): Query<SubmitQuery>,
    request: Request,
) -> Result<Response, ApiError> {
    let (submitted, memory) = body::read(&api, &client, request).await?;
    if dry_run {
        return preview(&api, &client, submitted).await;
    }
    match submitted {
        RequestTransactions::One(decoded) => {
            let mut results = submit_all(&api, &client, vec![*decoded], memory).await;
            let missing = || ApiError::internal("the node gave no answer");
            match results.pop().ok_or_else(missing)? {
                (StatusCode::OK, answer) => Ok(Json(answer).into_response()),
                (status, answer) => Err(as_error(status, answer)),
            }
        }
        RequestTransactions::Many(decoded) => {
            let results = submit_all(&api, &client, decoded, memory).await;
            let answers = results.into_iter().map(|(_, answer)| answer);
            Ok(Json(answers.collect::<Vec<_>>()).into_response())
        }
    }
}

/// The refusal of a single transaction is an error of the request.
fn as_error(status: StatusCode, answer: TransactionAnswer) -> ApiError {
    let code = answer.code.unwrap_or_default();
    let help = answer.help.unwrap_or_default();
    let error = ApiError::new(status, &code, answer.message, help);
    match answer.status {
        TransactionStatusKind::Unknown => error.with_undecided(answer.id, answer.facts.last_valid),
        _ => error,
    }
}

/// Says what a single transaction would do in the next block.
async fn preview(
    api: &Api,
    client: &Client,
    submitted: RequestTransactions,
) -> Result<Response, ApiError> {
    let RequestTransactions::One(decoded) = submitted else {
        let message = "a dry run takes a single transaction";
        return Err(ApiError::bad_request(
            message,
            "send it without an array around it",
        ));
    };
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
    let preview = api.blocking(move |node| {
        let preview = || node.submitter()?.preview(transaction);
        match turn {
            Some(_turn) => Ok(trial(preview)?),
            None => Ok(preview()),
        }
    });
    let answer = match preview.await? {
        Ok(preview) => dry_run(id, &preview, &operations),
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
                facts,
            }
        }
        Err(refusal) => return Err(ApiError::from(&refusal)),
    };
    Ok(Json(answer).into_response())
}

fn dry_run(id: TxId, preview: &Preview, operations: &[Operation]) -> DryRun {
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
        code: why.map(|(code, _)| code.into()),
        message,
        help,
        changes: preview
            .changes
            .iter()
            .map(types::EntryChange::from)
            .collect(),
        facts,
    }
}

/// What an answer needs of a transaction that the node has taken over.
struct SentTransaction {
    id: TxId,
    last_valid: Height,
    uses_programs: bool,
    has_reference: bool,
}

/// Submits all transactions that could be decoded. Returns an answer for each, in order, and the
/// HTTP status that it would have alone.
async fn submit_all(
    api: &Api,
    client: &Client,
    transactions: Vec<DecodeResult>,
    memory: BodyMemory,
) -> Vec<(StatusCode, TransactionAnswer)> {
    let mut decoded = Vec::with_capacity(transactions.len());
    let mut positions = Vec::with_capacity(transactions.len());
    for result in transactions {
        positions.push(result.map(|transaction| {
            decoded.push(transaction);
            decoded.len() - 1
        }));
    }
    let submitted = IdentifiedTransaction::all(decoded);
    let all: Vec<Result<SentTransaction, Refusal>> = positions
        .into_iter()
        .map(|position| {
            let identified = &submitted[position?];
            let claim = &identified.claim().transaction;
            Ok(SentTransaction {
                id: identified.id(),
                last_valid: claim.last_valid,
                uses_programs: claim.uses_programs(),
                has_reference: ledger::reference::text_in(&claim.operations).is_some(),
            })
        })
        .collect();
    let task_api = api.clone();
    let address = client.address;
    // Continues if the client disconnects: it can look up its transactions later.
    let task = tasks::spawn(async move {
        let _permits = task_api.limits.begin_request(address).await;
        let statuses = match task_api.node.submitter() {
            Ok(submitter) => submitter.submit(submitted).await,
            Err(why) => vec![TransactionStatus::Dropped(why); submitted.len()],
        };
        drop(memory);
        statuses
    });
    let mut statuses = task.await.unwrap_or_default().into_iter();
    let refuse = |id, why: Refusal, open_until| {
        (
            codes::refusal(&why).status,
            refused(&*api.node, id, &why, open_until),
        )
    };
    all.into_iter()
        .map(|decoded| {
            let sent = match decoded {
                Ok(known) => known,
                Err(why) => return refuse(None, why, None),
            };
            let SentTransaction { id, last_valid, .. } = sent;
            let undecided = |why| refuse(Some(id), why, Some(last_valid));
            match statuses.next() {
                Some(TransactionStatus::Pending) => (StatusCode::OK, pending(id).until(last_valid)),
                Some(TransactionStatus::Committed(committed)) => {
                    let mut found = sent_again(api, &sent, &committed);
                    found.word_as_past();
                    (StatusCode::OK, found)
                }
                Some(
                    TransactionStatus::Undecided { why, .. }
                    | TransactionStatus::Dropped(why @ Refusal::NotStored(_)),
                ) => undecided(why),
                Some(TransactionStatus::Dropped(why)) => refuse(Some(id), why, None),
                // The mempool may have got it before.
                Some(TransactionStatus::Unknown) | None => {
                    undecided(Refusal::NotReady("it is stopping".into()))
                }
            }
        })
        .collect()
}

/// The answer about a transaction that a block has already. The block itself is not read.
fn sent_again(
    api: &Api,
    sent: &SentTransaction,
    committed: &crate::handle::Inclusion,
) -> TransactionAnswer {
    let mut found = in_block(
        sent.id,
        committed,
        outcomes::remembered(&*api.node, committed),
        &[],
    );
    let (reason, message, help) = match committed.outcome.code {
        code if sent.uses_programs && code == Reason::Program.code() => (
            Reason::Program,
            "a program has failed",
            "the transaction's receipt says why",
        ),
        code if sent.has_reference && code == Reason::ReferenceUsed.code() => (
            Reason::ReferenceUsed,
            "the reference was used",
            outcomes::REFERENCE_USED_HELP,
        ),
        _ => return found,
    };
    found.facts.failure = Some(reason.name());
    (found.message, found.help) = (message.into(), Some(help.into()));
    found
}
