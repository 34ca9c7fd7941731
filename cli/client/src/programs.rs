//! Reads programs, their receipts and the answers to queries.

use crate::{Client, Error, ErrorKind, ProofChecker, Result, get_entries, get_transaction, paths};
use api_types::{ChainParameters, ProgramError, QueryResult, Receipt, Record};
use ledger::{
    hash::{Address, TxId},
    meaning::Reason,
    program::{Program, address_of},
    state::entries::{Key, Space},
    units::Height,
};

/// The code of an error that a program has caused. Its details have the `kind` and the `fuel`.
pub const PROGRAM_FAILED_CODE: &str = Reason::PROGRAM_ERROR_CODE;
/// The arguments of a query travel in the head of a request, with up to three bytes for each.
const QUERY_ARGUMENTS_BYTES_MAX: usize = 8 << 10;

/// Requests what the programs in a transaction did, and returns whether that is proven. `None` if
/// the transaction uses no program, or is in no block yet.
///
/// # Errors
/// [`ErrorKind::NotVerified`] if the block has another receipt.
pub fn get_receipt(
    checker: &ProofChecker<'_>,
    client: &Client,
    id: &TxId,
) -> Result<Option<(Receipt, bool)>> {
    let found = get_transaction(checker, client, &id.to_string())?;
    let answer = found.answer;
    if answer.height.is_some() && answer.content.is_none() && answer.facts.receipt.is_none() {
        checker.report_unproven("it has neither the transaction nor a receipt")?;
    }
    Ok(answer
        .facts
        .receipt
        .map(|receipt| (receipt, found.verified)))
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
