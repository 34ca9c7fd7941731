//! Submits transactions and looks them up.
//!
//! Each submitted transaction gets its own answer, in the order of the request. `Backend::submit` verifies the signatures.

use super::{
    Api, blocks,
    body::{self, BodyMemory, DecodeResult, RequestTransactions},
    codes::{self, ErrorCode},
    error::{ApiError, ApiResult},
    extract::{self, HASH_DIGITS, Path, Query, SubmitQuery, WaitQuery},
    outcomes::{self, Answer, in_block, pending, until},
    past, programs,
    slots::Client,
    types::{
        self, TransactionAnswer, TransactionContent, TransactionStatusKind, WithFailedOperation,
    },
};
use crate::handle::{BlockName, Inclusion, ReadError, Refusal, TransactionStatus};
use axum::{
    Json,
    extract::{Request, State},
    response::{IntoResponse, Response},
};
use ledger::{
    block::CommittedBlock,
    hash::TxId,
    program::{receipt::PROGRAM_FAILED, vm::trial},
    state::{FailedOperation, Preview},
    transaction::{Operation, TransactionError},
    units::Height,
};
use tokio::time::Instant;
use utoipa::openapi::{ArrayBuilder, Ref, RefOr, Schema, schema::AnyOfBuilder};

/// Longest time that a client can wait for a transaction.
const WAIT_SECONDS_MAX: u64 = 60;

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
            let answer = results.pop().ok_or_else(missing)?;
            Ok(Json(answer.map_err(|refused| refused.error(&api))?).into_response())
        }
        RequestTransactions::Many(decoded) => {
            let results = submit_all(&api, &client, decoded, memory).await;
            let answers = results
                .into_iter()
                .map(|result| result.unwrap_or_else(|refused| refused.answer(&api)));
            Ok(Json(answers.collect::<Vec<_>>()).into_response())
        }
    }
}

/// A transaction that this node has refused or dropped.
struct Refused {
    /// `None` if the bytes could not be decoded.
    id: Option<TxId>,
    why: Refusal,
    /// Its last valid height, if a node may have it all the same.
    open_until: Option<Height>,
}

impl Refused {
    fn new(id: Option<TxId>, why: Refusal, open_until: Option<Height>) -> Box<Self> {
        Box::new(Self {
            id,
            why,
            open_until,
        })
    }

    fn answer(&self, api: &Api) -> Answer {
        let ErrorCode { code, help, .. } = codes::refusal(&self.why);
        // An answer that it failed would invite the client to send a second one.
        let (status, help) = match (&self.why, self.open_until) {
            (Refusal::NonceUsedElsewhere { .. } | Refusal::NotStored(_), _) => {
                (TransactionStatusKind::Unknown, help)
            }
            (_, Some(_)) => (TransactionStatusKind::Unknown, codes::UNDECIDED),
            (_, None) => (TransactionStatusKind::Failed, help),
        };
        let answer = TransactionAnswer {
            id: self.id,
            status,
            code: Some(code.into()),
            message: self.why.to_string(),
            help: Some(help_after_restore(api, &self.why).unwrap_or_else(|| help.into())),
            replaced_by: self.why.nonce_taken_by(),
            ..pending(TxId::default())
        };
        match self.open_until {
            Some(last_valid) => until(answer, last_valid),
            None => answer.into(),
        }
    }

    /// The same for a single transaction, whose refusal is an error of the request.
    fn error(&self, api: &Api) -> ApiError {
        let ErrorCode { status, code, .. } = codes::refusal(&self.why);
        let answer = self.answer(api).answer;
        let error = ApiError::new(
            status,
            code,
            answer.message,
            answer.help.unwrap_or_default(),
        );
        match answer.status {
            TransactionStatusKind::Unknown => error
                .with_field("id", &self.id)
                .with_field("status", &answer.status)
                .with_field("last_valid", &self.open_until),
            _ => error,
        }
    }
}

/// What a client should do that still uses the chain id from before a restore. `None` for all other refusals.
fn help_after_restore(api: &Api, refusal: &Refusal) -> Option<String> {
    let Refusal::Invalid(TransactionError::WrongChain { found, .. }) = refusal else {
        return None;
    };
    let before = api.node.genesis().continues.as_ref();
    let before = before.filter(|before| before.chain_id == *found)?;
    Some(format!(
        "this chain continues that one after height {}, and may have applied the transaction already. Look at the account first: only if its \
         nonce is not above the transaction's, sign it again, with the `chain_id` from /v1/status",
        before.height
    ))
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
    let turn = match transaction.claim().transaction.uses_programs() {
        true => programs::take_turn(api).await,
        false => None,
    };
    // Only now, since the limit on bodies does not count a copy.
    let operations = transaction.claim().transaction.operations.clone();
    let preview = api
        .read(move |node| match turn {
            Some(_turn) => Ok(trial(|| node.preview(transaction))?),
            None => Ok(node.preview(transaction)),
        })
        .await?;
    let answer = match preview {
        Ok(preview) => dry_run(id, &preview, &operations),
        Err(refusal @ Refusal::Inadmissible(_)) => {
            let ErrorCode { code, help, .. } = codes::refusal(&refusal);
            types::DryRun {
                id,
                status: "would_fail".into(),
                code: Some(code.into()),
                message: refusal.to_string(),
                help: Some(help.into()),
                changes: Vec::new(),
            }
            .into()
        }
        Err(refusal) => return Err(ApiError::from(&refusal)),
    };
    Ok(Json(answer).into_response())
}

fn dry_run(
    id: TxId,
    preview: &Preview,
    operations: &[Operation],
) -> WithFailedOperation<types::DryRun> {
    let (why, failed) = (
        codes::outcome(preview.outcome.code),
        preview.failed_operation,
    );
    let (message, position) = outcomes::explain(&preview.outcome, failed, operations);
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
    let answer = types::DryRun {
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
    };
    let mut answer = WithFailedOperation::new(answer, position);
    answer.receipt = receipt;
    answer
}

type SubmitResult = Result<Answer, Box<Refused>>;

/// Submits all transactions that could be decoded. Returns a result for each, in order.
async fn submit_all(
    api: &Api,
    client: &Client,
    transactions: Vec<DecodeResult>,
    memory: BodyMemory,
) -> Vec<SubmitResult> {
    let mut submitted = Vec::with_capacity(transactions.len());
    let ids: Vec<Result<(TxId, Height, bool), Refusal>> = transactions
        .into_iter()
        .map(|decoded| {
            let untrusted = decoded?;
            let signed = untrusted.claim();
            let (id, uses_programs) = (signed.id(), signed.transaction.uses_programs());
            let last_valid = signed.transaction.last_valid;
            submitted.push(untrusted);
            Ok((id, last_valid, uses_programs))
        })
        .collect();
    let (task_api, address) = (api.clone(), client.address);
    // Continues if the client disconnects: it can look up its transactions later.
    let task = tokio::spawn(async move {
        let _permits = task_api.limits.begin_request(address).await;
        let statuses = task_api.node.submit(submitted).await;
        drop(memory);
        statuses
    });
    let mut statuses = task.await.unwrap_or_default().into_iter();
    ids.into_iter()
        .map(|id| {
            let (id, last_valid, uses_programs) =
                id.map_err(|why| Refused::new(None, why, None))?;
            let undecided = |why| Err(Refused::new(Some(id), why, Some(last_valid)));
            match statuses.next() {
                Some(TransactionStatus::Pending) => Ok(until(pending(id), last_valid)),
                Some(TransactionStatus::Committed(committed)) => {
                    let failed = outcomes::remembered(api, &committed);
                    let mut found = in_block(id, &committed, failed, &[]);
                    if uses_programs && committed.outcome.code == PROGRAM_FAILED {
                        found.answer.message = "a program has failed".into();
                        found.answer.help = Some("the transaction's receipt says why".into());
                    }
                    Ok(found)
                }
                Some(
                    TransactionStatus::Undecided { why, .. }
                    | TransactionStatus::Dropped(why @ Refusal::NotStored(_)),
                ) => undecided(why),
                Some(TransactionStatus::Dropped(why)) => Err(Refused::new(Some(id), why, None)),
                // The mempool may have got it before.
                Some(TransactionStatus::Unknown) | None => {
                    undecided(Refusal::NotReady("it is stopping".into()))
                }
            }
        })
        .collect()
}

#[utoipa::path(get, path = types::paths::TRANSACTION, tag = "transactions", summary = "Look up a transaction, or wait until it is in a block",
    params(("id" = String, Path, description = "The id of the transaction, or its first 8 or more digits", pattern = "^(0[xX])?[0-9a-fA-F]{8,64}$"), WaitQuery),
    responses(
        (status = 200, description = "The status of the transaction", body = TransactionAnswer),
        (status = "4XX", description = "The request is invalid, or the transaction is unknown", body = types::ErrorDocument),
    ))]
pub(super) async fn lookup(
    State(api): State<Api>,
    client: Client,
    Path(name): Path,
    Query(WaitQuery { wait }): Query<WaitQuery>,
) -> ApiResult<Answer> {
    let started = Instant::now();
    if wait.is_some_and(|seconds| seconds > WAIT_SECONDS_MAX) {
        return Err(ApiError::bad_request(
            format!("cannot wait longer than {WAIT_SECONDS_MAX} seconds"),
            "wait for a shorter time, and ask again",
        ));
    }
    let name = extract::hex_prefix(&name)?;
    if let Some(answer) = in_past(&api, &name).await? {
        return Ok(Json(answer));
    }
    let id = whole_id(&api, name).await?;
    let status = match wait {
        None => api.read(move |node| Ok(node.transaction(&id))).await?,
        Some(seconds) => {
            let mut slot = api.limits.waits.acquire(client.address);
            let mut closing = api.closing.clone();
            tokio::select! {
                status = api.node.wait_for(id, super::proxied::wait_time(seconds)) => status,
                // Too many clients wait: answer this one early, it can ask again.
                () = slot.evicted() => api.node.transaction(&id),
                _ = closing.wait_for(|closing| *closing) => {
                    return Err(ApiError::not_ready("this node is stopping"));
                }
            }
        }
    };
    let mut found = match status {
        TransactionStatus::Committed(committed) if wait.is_none() => {
            let failed = outcomes::remembered(&api, &committed);
            let _permits = api.limits.begin_request(client.address).await;
            let found = api.read(move |node| {
                Ok(match node.block(&BlockName::Height(committed.height)) {
                    Ok(block) => with_content(id, &committed, failed, &block),
                    Err(_) => in_block(id, &committed, failed, &[]),
                })
            });
            return Ok(Json(found.await?));
        }
        TransactionStatus::Unknown => {
            let message = format!("no transaction {id} is known here");
            return Err(unknown(&api, &message).await);
        }
        TransactionStatus::Pending => still_pending(&api, &client, id).await,
        TransactionStatus::Committed(committed) => {
            outcomes::look_up(&api, &client, id, &committed).await
        }
        // The transaction may be committed. An answer that it failed would invite the client to send a second one.
        TransactionStatus::Dropped(uncertain @ Refusal::NonceUsedElsewhere { .. }) => {
            return Err(unknown(&api, &uncertain.to_string()).await);
        }
        TransactionStatus::Dropped(why) => Refused::new(Some(id), why, None).answer(&api),
        TransactionStatus::Undecided { why, last_valid } => {
            Refused::new(Some(id), why, Some(last_valid)).answer(&api)
        }
    };
    if wait.is_some() {
        let waited = started.elapsed().as_millis();
        found.answer.elapsed_ms = Some(u64::try_from(waited).unwrap_or(u64::MAX));
        found.answer.content = None;
    }
    Ok(Json(found))
}

/// The answer about a pending transaction, with what the mempool has of it.
async fn still_pending(api: &Api, client: &Client, id: TxId) -> Answer {
    let _permits = api.limits.begin_request(client.address).await;
    let Some(signed) = api.node.pending_transactions(vec![id]).await.pop() else {
        return pending(id).into();
    };
    let mut found = until(pending(id), signed.transaction.last_valid);
    found.answer.content = Some(TransactionContent::from(&signed));
    found
}

/// The id that begins with these digits.
async fn whole_id(api: &Api, digits: String) -> Result<TxId, ApiError> {
    if digits.len() == HASH_DIGITS {
        let wrong = |_| ApiError::bad_request("invalid transaction id", "give 64 hex digits");
        return digits.parse().map_err(wrong);
    }
    match api
        .read(move |node| Ok(node.transaction_id(&digits)))
        .await?
    {
        Err(why @ ReadError::Unknown(_)) => Err(unknown(api, &why.to_string()).await),
        found => Ok(found?),
    }
}

/// The answer for a transaction from before a restore.
async fn in_past(api: &Api, digits: &str) -> Result<Option<Answer>, ApiError> {
    if api.node.past().is_none() {
        return Ok(None);
    }
    let digits = digits.to_owned();
    let found = api.read(
        move |node| match digits.parse().map(|id| node.transaction(&id)) {
            Ok(TransactionStatus::Pending | TransactionStatus::Committed(_)) => Ok(None),
            _ => Ok(past::transaction(node, &digits)?),
        },
    );
    Ok(found.await?.and_then(|(committed, index)| {
        let (header, detail) = (&committed.block.header, blocks::detail(&committed, index)?);
        let outcome = *committed.outcomes.get(index as usize)?;
        let inclusion = Inclusion {
            height: header.height,
            block: header.hash(),
            state_root: header.state_root,
            index,
            outcome,
        };
        Some(with_content(detail.id, &inclusion, None, &committed))
    }))
}

/// The answer about a transaction in a block, with what it does.
fn with_content(
    id: TxId,
    at: &Inclusion,
    failed: Option<FailedOperation>,
    block: &CommittedBlock,
) -> Answer {
    let mut found = outcomes::with_block(id, at, failed, block);
    found.answer.content = blocks::detail(block, at.index).map(|detail| detail.content);
    found
}

/// The error for an unknown transaction, which names the first height searched. Call this after the
/// search: pruning only raises that height, so the answer never claims too much.
async fn unknown(api: &Api, message: &str) -> ApiError {
    let status = match api.read(|node| Ok(node.status())).await {
        Ok(status) => status,
        Err(error) => return error,
    };
    let first = status.earliest_block.unwrap_or(status.height.next());
    let before = api.node.genesis().continues.as_ref();
    // Such a chain begins with a snapshot of the next height. The nodes have the blocks after it.
    let (first, why, help) = match before.filter(|before| first <= before.height.after(2)) {
        Some(before) => {
            let past = api.node.past().and_then(|past| past.ranges().last());
            let first = past.map_or(first, |heights| first.min(*heights.start()));
            let why = format!(
                "this chain continues another one after height {}, and the blocks from height {first} on were searched",
                before.height
            );
            let help = "check the id; if the transaction is older, ask a node of the other chain, or see restore.json, the report of `tintype restore`";
            (first, why, help)
        }
        None if first.0 <= 1 => (
            first,
            "all blocks from height 1 on were searched".into(),
            "check the id, or ask the node that it was sent to",
        ),
        None => (
            first,
            format!("this node's blocks begin at height {first}"),
            "an earlier block may have it, so do not sign it again; check the id, or ask another node whose `earliest_block` in /v1/status is lower",
        ),
    };
    ApiError::not_found(format!("{message}: {why}"), help).with_first_height_searched(first)
}
