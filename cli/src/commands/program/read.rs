//! `tintype program query` and `show`.

use crate::{
    api,
    commands::query::client_at,
    context::Context,
    failure::Result,
    names::Names,
    proofs::{proof_checker, verification_text},
    table::{fields, grouped},
    transaction_text::event_pairs,
};
use client::{ProofChecker, get_program, paths, query_program};
use ledger::{
    program::{Program, address_of, vm::Compiled},
    units::Height,
};
use serde_json::json;

pub(super) fn query(
    context: &Context,
    method: (&str, &str),
    arguments: &str,
    caller: Option<&str>,
    min_height: Option<u64>,
) -> Result {
    let caller = caller.map(|name| Names::of(&context.dir).address(name));
    let caller = caller.transpose()?;
    let client = match min_height {
        Some(height) => client_at(context, Height(height))?,
        None => context.client()?,
    };
    let answer = query_program(&client, method, arguments, caller)?;
    let document = json!({
        "result": answer.result, "fuel": answer.fuel, "events": answer.events,
        "height": answer.height, "state_root": answer.state_root, "verified": false,
    });
    context.out.result(&document, || {
        let mut pairs = vec![("result", answer.result.to_string())];
        pairs.extend(event_pairs(&answer.events));
        pairs.extend([
            ("fuel", grouped(answer.fuel)),
            ("height", grouped(answer.height.0)),
            (
                "verified",
                format!("no: this is the word of {}", client.name()),
            ),
        ]);
        fields(&pairs)
    });
    Ok(())
}

pub(super) fn show(context: &Context, name: &str) -> Result {
    let client = context.client()?;
    let checker = proof_checker(&context.dir, &client)?;
    let (program, is_proven) = get_program(&checker, name)?;
    let address = address_of(name);
    let path = paths::account(&address) + "?proof=true";
    let (account, has_proof) = checker.get_verified::<api::Account>(&path, &address)?;
    let (balance, verified) = (account.account.balance, is_proven && has_proof);
    let compiled = get_code(&checker, name, &program)?;
    let methods = compiled.methods();
    let document = json!({
        "name": name, "address": address, "owner": program.owner, "balance": balance,
        "code_hash": program.code_hash, "code_bytes": program.code_bytes, "methods": methods,
        "verified": verified,
    });
    context.out.result(&document, || {
        let owner = program.owner.map(|a| Names::of(&context.dir).show(&a));
        fields(&[
            ("name", name.to_owned()),
            ("address", address.to_bech32()),
            (
                "owner",
                owner.unwrap_or_else(|| "none: the code is final".into()),
            ),
            ("balance", grouped(balance.0)),
            ("methods", methods.join(", ")),
            (
                "code",
                format!("{} bytes", grouped(program.code_bytes as u64)),
            ),
            ("SHA-256", program.code_hash.to_string()),
            ("verified", verification_text(&checker, verified)),
        ])
    });
    Ok(())
}

fn get_code(checker: &ProofChecker<'_>, name: &str, program: &Program) -> Result<Compiled> {
    let mut code = Vec::new();
    for record in program.code_records(name) {
        let path = paths::record(&record.0, &String::from_utf8_lossy(&record.1)) + "?proof=true";
        let (part, _) = checker.get_verified::<api::Record>(&path, &record)?;
        code.extend(hex::decode(part.record.value_hex).unwrap_or_default());
    }
    let is_same = Program::new(Default::default(), &code).code_hash == program.code_hash;
    let compiled = is_same.then(|| Compiled::new(&code).ok()).flatten();
    let why = "the code does not match its hash, perhaps because it has just been replaced";
    compiled.ok_or_else(|| checker.invalid_answer(why).into())
}
