//! Reads programs, their receipts and the answers to queries.

use crate::{Client, Error, ErrorKind, Explained, ProofChecker, Result, get_entries, paths};
use api_types::{
    Block, ChainParameters, ProgramError, QueryResult, Receipt, Record, TransactionAnswer,
};
use ledger::{
    hash::{Address, TxId},
    meaning::Reason,
    program::{Program, address_of, receipt},
    state::entries::{Key, Space},
    units::Height,
};

/// The code of an error that a program has caused. Its details have the `kind` and the `fuel`.
pub const PROGRAM_FAILED_CODE: &str = Reason::PROGRAM_ERROR_CODE;
/// The arguments of a query travel in the head of a request, with up to three bytes for each.
const QUERY_ARGUMENTS_BYTES_MAX: usize = 8 << 10;

/// Requests what the programs in a transaction did, and returns whether its block proves this. `None`
/// if the transaction uses no program, or is in no block yet.
///
/// # Errors
/// [`ErrorKind::NotVerified`] if the block has another receipt.
pub fn get_receipt(
    checker: &ProofChecker<'_>,
    client: &Client,
    id: &TxId,
) -> Result<Option<(Receipt, bool)>> {
    let answer: Explained<TransactionAnswer> = client.get(&paths::transaction(id))?;
    let Some(height) = answer.height else {
        return Ok(None);
    };
    let content = answer
        .content
        .as_ref()
        .filter(|content| content.belongs_to(id));
    let signed = content.and_then(|content| content.signed());
    if signed.is_some_and(|signed| !signed.transaction.uses_programs()) {
        return Ok(None);
    }
    let name = height.to_string();
    let block: Block = client.get(&paths::block(&name))?;
    let verified = checker.verify_block(&block, &name)?;
    let (receipt, page) = receipt_in(checker, client, &block, &answer)?;
    match answer.id == Some(*id) {
        true => Ok(Some((Receipt::new(*id, &receipt, Some(page)), verified))),
        false => Err(checker.invalid_answer("it is for another transaction than requested")),
    }
}

/// The receipt that `block` has for the transaction of an answer, and the id of its page.
pub(crate) fn receipt_in(
    checker: &ProofChecker<'_>,
    client: &Client,
    block: &Block,
    answer: &Explained<TransactionAnswer>,
) -> Result<(receipt::Receipt, TxId)> {
    let invalid =
        || checker.invalid_answer("it names no receipt that is in the transaction's block");
    let page = answer.receipt.as_ref().and_then(|receipt| receipt.page);
    let page = page.filter(|page| block.transactions.contains(page));
    let page = page.ok_or_else(invalid)?;
    let found: TransactionAnswer = client.get(&paths::transaction(&page))?;
    let signed = found.content.and_then(|content| content.signed());
    let signed = signed.filter(|signed| signed.id() == page);
    let receipts = signed.and_then(|signed| signed.transaction.receipts());
    let is_its = |r: &receipt::Receipt| {
        answer.id.is_some() && block.transactions.get(r.index as usize) == answer.id.as_ref()
    };
    let receipt = receipts.into_iter().flatten().find(is_its);
    Ok((receipt.ok_or_else(invalid)?, page))
}

/// Requests the owner and the hash of a program's code, and returns whether they are proven.
///
/// # Errors
/// `not_found` if there is no such program.
pub fn get_program(checker: &ProofChecker<'_>, name: &str) -> Result<(Program, bool)> {
    let (program, _, verified) = get_program_at(checker, name, None)?;
    Ok((program, verified))
}

/// Like [`get_program`], at this height or else the latest one. Also returns that height.
///
/// # Errors
/// `not_found` if there is no such program.
pub fn get_program_at(
    checker: &ProofChecker<'_>,
    name: &str,
    height: Option<Height>,
) -> Result<(Program, Height, bool)> {
    let record = Program::record_name(name);
    let path =
        paths::record(&record.0, "program") + &paths::query(height.map(|h| h.0), &["proof=true"]);
    let found = checker.get_verified::<Record>(&path, &record);
    let (found, verified) = found.map_err(|error| match &*error.code {
        "not_found" => Error {
            message: format!("there is no program {name}"),
            ..error.help("check the name; `tintype program list` shows all programs")
        },
        _ => error,
    })?;
    let program = serde_json::from_str(found.record.value.as_deref().unwrap_or_default());
    let program = program.map_err(|why| checker.invalid_answer(&why.to_string()))?;
    Ok((program, found.state_proof.height, verified))
}

/// Requests all programs at one height, in the order of their names. Also returns that height, and
/// whether it is proven that these are all of them.
///
/// # Errors
/// [`ErrorKind::NotVerified`] if the node leaves one out.
#[expect(
    clippy::type_complexity,
    reason = "it has the shape of `get_program`'s result"
)]
pub fn get_programs(
    checker: &ProofChecker<'_>,
    client: &Client,
) -> Result<(Vec<(String, Program)>, Height, bool)> {
    // This answer determines the height and the verified state root.
    let path = format!("{}?proof=true", paths::PARAMETERS);
    let (answer, mut verified) = checker.get_verified::<ChainParameters>(&path, &())?;
    let state = answer.state_proof;
    let mut programs: Vec<(String, Program)> = Vec::new();
    for (key, space) in get_entries::<Space>(checker, client, &state, Key::spaces_subtree())? {
        // Nobody has the key of this address, so only a deployment creates such a space.
        if let Key::Space(name) = key
            && space.owner == address_of(&name)
        {
            let (program, height, is_proven) = get_program_at(checker, &name, Some(state.height))?;
            if height != state.height {
                return Err(checker.invalid_answer("it is for another height than requested"));
            }
            verified &= is_proven;
            programs.push((name, program));
        }
    }
    programs.sort_unstable_by(|a, b| a.0.cmp(&b.0));
    Ok((programs, state.height, verified))
}

/// Has the node run a method on its latest state, without changing anything. The result is the node's
/// word, and `checker` verifies only that the node is current. `arguments` are JSON, or empty.
///
/// # Errors
/// [`PROGRAM_FAILED_CODE`] if the method fails.
pub fn query_program(
    checker: &ProofChecker<'_>,
    client: &Client,
    (program, method): (&str, &str),
    arguments: &str,
    caller: Option<Address>,
) -> Result<QueryResult> {
    if arguments.len() > QUERY_ARGUMENTS_BYTES_MAX {
        let message = format!("a query may have {QUERY_ARGUMENTS_BYTES_MAX} bytes of arguments");
        return Err(
            Error::new(ErrorKind::Refused, "too_large", message).help("make a dry run of the call")
        );
    }
    let path = paths::program_query(program, method);
    let mut path = format!("{path}?arguments={}", paths::encoded(arguments));
    path.extend(caller.map(|caller| format!("&caller={caller}")));
    let min_height = checker.current_height()?.max(client.min_height());
    let answer: QueryResult = client.clone().with_min_height(min_height).get(&path)?;
    match &answer.error {
        Some(error) => Err(program_failure(error, answer.fuel)),
        None => Ok(answer),
    }
}

/// The error for a program that has failed.
pub fn program_failure(error: &ProgramError, fuel: u64) -> Error {
    let help = match error.kind.as_str() {
        "refused" => "this is the program's own message; all of the transaction was undone",
        "out_of_fuel" => "do less in one transaction",
        "limit" => "docs/reference/programs.md lists the limits",
        "not_found" => "check the names; `tintype program show NAME` lists the methods",
        "invalid_code" => "build it with `tintype program build`",
        "not_the_owner" => {
            "deploy under another name; `tintype program show NAME` names the owner, if there is one"
        }
        _ => "this is a fault of the program; all of the transaction was undone",
    };
    let message = format!("{} (fuel used: {fuel})", error.message);
    Error::new(ErrorKind::Refused, PROGRAM_FAILED_CODE, message)
        .help(help)
        .with_details(&serde_json::json!({"kind": error.kind, "fuel": fuel}))
}
