//! Submits transactions, and waits for their blocks if the client asks for that.
//!
//! Each submitted transaction gets its own answer, in the order of the request. `Submitter::submit`
//! verifies the signatures.

use super::{
    Api,
    body::{self, BodyMemory, DecodeResult, RequestTransactions},
    dry_run,
    error::{ApiError, Json},
    extract::{Query, SubmitQuery},
    guard::RequestDeadline,
    outcomes,
    sent::{self, SentTransaction},
    slots::Client,
    transactions::{self, in_wait_slots},
    types::{self, TransactionAnswer},
};
use crate::{
    handle::{Backend, Refusal, TransactionStatus},
    tasks,
};
use axum::{
    Extension,
    extract::{Request, State},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use ledger::transaction::IdentifiedTransaction;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use utoipa::openapi::{ArrayBuilder, Ref, RefOr, Schema, schema::AnyOfBuilder};

/// A waiting list counts as one waiting client for so many transactions. This bounds the memory of
/// all waiting requests at about 50,000 transactions.
const TRANSACTIONS_PER_WAIT_SLOT: usize = 100;

/// A transaction that was given to the mempool, or why it could not be decoded.
type Submitted = Result<SentTransaction, Refusal>;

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

#[utoipa::path(post, path = types::paths::TRANSACTIONS, tag = "transactions", summary = "Submit transactions, and wait until they are in blocks",
    request_body(
        description = "One transaction or an array of them. Each is a string with the canonical bytes in hex or base64, or an object with \
                       this string, such as the output of `tintype tx --sign-only --json`. As application/octet-stream: the canonical encoding of a list of byte strings.",
        content((SubmitBody = "application/json"), (types::Bytes = "application/octet-stream")),
    ),
    params(SubmitQuery),
    responses(
        (status = 200, description = "An array with an answer for each transaction. For a single transaction that was not in an array: its answer, which may be `failed` or `pending`. With `dry_run`: what it would do (`DryRun`)", body = SubmitAnswer),
        (status = "4XX", description = "The single transaction was refused, or the body is invalid. With `\"status\": \"unknown\"` it may still be committed. With `\"repeated\": true`, its operations were applied before", body = types::ErrorDocument),
        (status = 503, description = "The node does not follow the chain. Or, with the code `not_stored`, it has the single transaction and cannot write it to its disk: the transaction may still be committed", body = types::ErrorDocument),
    ))]
pub(super) async fn submit(
    State(api): State<Api>,
    client: Client,
    Query(query): Query<SubmitQuery>,
    Extension(deadline): Extension<RequestDeadline>,
    request: Request,
) -> Result<Response, ApiError> {
    let wait = query.wait.map(transactions::wait_time).transpose()?;
    if query.dry_run && (wait.is_some() || query.proof) {
        let message = "a dry run sends nothing, so there is no block to wait for or to prove";
        return Err(ApiError::bad_request(message, "remove `wait` and `proof`"));
    }
    let (submitted, memory) = body::read(&api, &client, request).await?;
    let (decoded, is_single) = match submitted {
        RequestTransactions::One(decoded) if query.dry_run => {
            let answer = dry_run::answer(&api, &client, *decoded).await?;
            return Ok(Json(answer).into_response());
        }
        RequestTransactions::One(decoded) => (vec![*decoded], true),
        RequestTransactions::Many(_) if query.dry_run => {
            let message = "a dry run takes a single transaction";
            let help = "send it without an array around it";
            return Err(ApiError::bad_request(message, help));
        }
        // Each proof can take a read of another block, and contain a page of receipts.
        RequestTransactions::Many(_) if query.proof => {
            let message = "`proof=true` takes a single transaction";
            let help = "remove it, and get each proof from /v1/transactions/ID?proof=true";
            return Err(ApiError::bad_request(message, help));
        }
        RequestTransactions::Many(decoded) => (decoded, false),
    };

    let started = Instant::now();
    let mut all = submit_all(&api, &client, decoded, memory).await;
    if let Some(time) = wait {
        deadline.extend(time);
        let time = time.saturating_sub(started.elapsed());
        wait_for_blocks(&api, &client, &mut all, time).await;
    }
    let all: Arc<[Submitted]> = all.into();
    let mut answers = answers_for(&api, &client, &all).await?;
    if wait.is_some() {
        for (sent, (_, answer)) in all.iter().zip(&mut answers) {
            if is_single && let Ok(sent) = sent {
                add_details(&api, &client, sent, answer).await;
            }
            // Only with `wait` does `code` equal `failure`: see docs/reference/http-api.md.
            answer.code = answer.facts.failure.clone().or(answer.code.take());
            answer.elapsed_ms = Some(transactions::elapsed_ms(started));
        }
    }

    if !is_single {
        let answers = answers.into_iter().map(|(_, answer)| answer);
        return Ok(Json(Vec::from_iter(answers)).into_response());
    }
    let missing = || ApiError::internal("the node gave no answer");
    let answer = match answers.pop().ok_or_else(missing)? {
        (StatusCode::OK, answer) if query.proof => {
            transactions::with_proof(&api, &client, answer).await?
        }
        (StatusCode::OK, answer) => answer,
        (status, answer) => return Err(ApiError::of_refused(status, answer)),
    };
    Ok(Json(answer).into_response())
}

/// Submits all transactions that could be decoded.
async fn submit_all(
    api: &Api,
    client: &Client,
    transactions: Vec<DecodeResult>,
    memory: BodyMemory,
) -> Vec<Submitted> {
    let mut decoded = Vec::with_capacity(transactions.len());
    let mut positions = Vec::with_capacity(transactions.len());
    for result in transactions {
        positions.push(result.map(|transaction| {
            decoded.push(transaction);
            decoded.len() - 1
        }));
    }
    let submitted = IdentifiedTransaction::all(decoded);
    let mut all: Vec<Submitted> = positions
        .into_iter()
        .map(|position| Ok(SentTransaction::new(&submitted[position?])))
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
    let statuses = task.await.unwrap_or_default();
    for (sent, status) in all.iter_mut().flatten().zip(statuses) {
        sent.set_submitted(status);
    }
    all
}

/// Updates the pending transactions, and returns when none is left or `time` has passed. It returns
/// early if too many clients wait or the node stops. That is no error, because an error would
/// suggest that nothing was sent.
async fn wait_for_blocks(api: &Api, client: &Client, all: &mut [Submitted], time: Duration) {
    if pending_in(all).is_empty() {
        return;
    }
    let slots = all.len().div_ceil(TRANSACTIONS_PER_WAIT_SLOT) as u64;
    let each_in_turn = timeout(time, async {
        for sent in pending_in(all) {
            sent.update(api.node.wait_for(sent.id, time).await);
        }
    });
    if let Ok(Some(Ok(()))) = in_wait_slots(api, client, slots, each_in_turn).await {
        return;
    }
    // Transactions behind the one that was awaited last may be in blocks already.
    let ids = Vec::from_iter(pending_in(all).iter().map(|sent| sent.id));
    let _permits = api.limits.begin_request(client.address).await;
    let read = api.read(move |node| Ok(Vec::from_iter(ids.iter().map(|id| node.transaction(id)))));
    let statuses = read.await.unwrap_or_default();
    for (sent, status) in pending_in(all).into_iter().zip(statuses) {
        sent.update(status);
    }
}

fn pending_in(all: &mut [Submitted]) -> Vec<&mut SentTransaction> {
    let sent = all.iter_mut().flatten();
    sent.filter(|sent| sent.is_pending()).collect()
}

/// An answer for each transaction, in order, and the HTTP status that it would have alone.
async fn answers_for(
    api: &Api,
    client: &Client,
    all: &Arc<[Submitted]>,
) -> Result<Vec<(StatusCode, TransactionAnswer)>, ApiError> {
    let answer = |node: &dyn Backend, submitted: &Submitted| match submitted {
        Ok(sent) => sent.answer(node),
        Err(why) => sent::refusal(node, None, why, None),
    };
    let has_repeat = |one: &Submitted| {
        one.as_ref()
            .is_ok_and(|sent| sent.possibly_used_reference().is_some())
    };
    if !all.iter().any(has_repeat) {
        return Ok(all.iter().map(|one| answer(&*api.node, one)).collect());
    }
    let _permits = api.limits.begin_request(client.address).await;
    let all = Arc::clone(all);
    let read = api.read(move |node| {
        let with_first_use = |one: &Submitted| {
            let (status, mut found) = answer(node.backend(), one);
            if let Ok(sent) = one {
                sent.add_first_use(node, &mut found);
            }
            (status, found)
        };
        Ok(all.iter().map(with_first_use).collect())
    });
    read.await
}

/// Adds what only its block says about a failure, such as the receipt of a program.
async fn add_details(
    api: &Api,
    client: &Client,
    sent: &SentTransaction,
    answer: &mut TransactionAnswer,
) {
    if let Some(committed) = sent.inclusion().filter(|_| answer.first.is_none()) {
        let detailed = outcomes::look_up(api, client, sent.id, &committed).await;
        // Only an answer that was made from the block has a role.
        if detailed.facts.role.is_some() {
            *answer = detailed;
            sent.word_if_resent(answer);
        }
    }
}
