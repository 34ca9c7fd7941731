//! `tintype program query`, `list` and `show`.

use crate::{
    failure::Result,
    names::Names,
    nodes::{context::Context, proofs::verification_text, reading::Reading},
    output::table::{fields, grouped, table},
    text::transaction::event_pairs,
};
use client::{Client, ProofChecker, api, get_program_at, get_programs, paths, query_program};
use ledger::{
    program::{Program, address_of, vm::Compiled},
    units::Height,
};
use serde_json::json;

pub(super) fn query(
    (context, reading): (&Context, &Reading<'_>),
    method: (&str, &str),
    arguments: &str,
    caller: Option<&str>,
    min_height: Option<u64>,
) -> Result {
    let caller = caller.map(|name| Names::of_chain(context).address(name));
    let caller = caller.transpose()?;
    reading.run(min_height.map(Height), &|client, checker| {
        let answer = query_program(checker, client, method, arguments, caller)?;
        print_result(context, client, &answer);
        Ok(())
    })
}

fn print_result(context: &Context, client: &Client, answer: &api::QueryResult) {
    let mut document = json!({
        "result": answer.result, "fuel": answer.fuel, "events": answer.events,
        "height": answer.height, "state_root": answer.state_root, "verified": false,
    });
    if let Some(exact) = &answer.exact {
        document["exact"] = json!(exact);
    }
    context.out.result(&document, || {
        let mut pairs = vec![("result", answer.result_json())];
        pairs.extend(event_pairs(&answer.events, |at| answer.event_json(at)));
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
}

pub(super) fn list(context: &Context, client: &Client, checker: &ProofChecker<'_>) -> Result {
    let (programs, height, verified) = get_programs(checker, client)?;
    let item = |(name, program): &(String, Program)| {
        json!({
            "name": name, "address": address_of(name), "owner": program.owner,
            "code_hash": program.code_hash, "code_bytes": program.code_bytes,
        })
    };
    let items: Vec<_> = programs.iter().map(item).collect();
    let document = json!({"programs": items, "height": height, "verified": verified});
    context.out.result(&document, || {
        let names = Names::of(&context.dir);
        let row = |(name, program): &(String, Program)| {
            let owner = program.owner.map(|owner| names.show(&owner));
            vec![
                name.clone(),
                owner.unwrap_or_else(|| "none (final)".into()),
                grouped(program.code_bytes as u64),
                program.code_hash.to_string(),
            ]
        };
        let rows: Vec<_> = programs.iter().map(row).collect();
        let list = match rows.is_empty() {
            true => "no programs\n".to_owned(),
            false => table(&["NAME", "OWNER", "BYTES", "SHA-256"], &rows),
        };
        let verdict = verification_text(checker, verified);
        format!("height {height}, verified: {verdict}\n{list}")
    });
    Ok(())
}

pub(super) fn show(
    context: &Context,
    client: &Client,
    checker: &ProofChecker<'_>,
    name: &str,
) -> Result {
    let (program, height, is_proven) = get_program_at(checker, name, None)?;
    let at_height = paths::query(Some(height.0), &["proof=true"]);
    let address = address_of(name);
    let path = paths::account(&address) + &at_height;
    let (account, has_proof) = checker.get_verified::<api::Account>(&path, &address)?;
    let (balance, verified) = (account.account.balance, is_proven && has_proof);
    let compiled = get_code(checker, name, &program, &at_height)?;
    let methods = compiled.methods();
    let document = json!({
        "name": name, "address": address, "owner": program.owner, "balance": balance,
        "code_hash": program.code_hash, "code_bytes": program.code_bytes, "methods": methods,
        "height": height, "verified": verified,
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
            (
                "balance",
                Names::of_chain(context).asking(client).show_amount(balance),
            ),
            ("methods", methods.join(", ")),
            (
                "code",
                format!("{} bytes", grouped(program.code_bytes as u64)),
            ),
            ("SHA-256", program.code_hash.to_string()),
            ("height", grouped(height.0)),
            ("verified", verification_text(checker, verified)),
        ])
    });
    Ok(())
}

fn get_code(
    checker: &ProofChecker<'_>,
    name: &str,
    program: &Program,
    at_height: &str,
) -> Result<Compiled> {
    let mut code = Vec::new();
    for record in program.code_records(name) {
        let path = paths::record(&record.0, &String::from_utf8_lossy(&record.1)) + at_height;
        let (part, _) = checker.get_verified::<api::Record>(&path, &record)?;
        code.extend(hex::decode(part.record.value_hex).unwrap_or_default());
    }
    let is_same = Program::new(Default::default(), &code).code_hash == program.code_hash;
    let compiled = is_same.then(|| Compiled::new(&code).ok()).flatten();
    let why = "the code does not match its hash";
    compiled.ok_or_else(|| checker.invalid_answer(why).into())
}
