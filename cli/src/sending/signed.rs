//! Transactions that are signed in one place and sent from another.

use super::{args::SendArgs, review};
use crate::{
    failure::{Exit, Failure, Result},
    names::typed::TypedIdentities,
    nodes::context::Context,
    testnet::seeded,
};
use ledger::{
    hash::ChainId,
    keys::SecretKey,
    text::without_hex_prefix,
    transaction::{Operation, SignedTransaction, TRANSACTION_BYTES_MAX, Transaction},
    units::{Height, Nonce},
};
use serde::Deserialize;
use serde_json::json;

/// The largest transaction in hex and UTF-16, with room for the rest of its document.
pub const FILE_BYTES_MAX: u64 = 5 * TRANSACTION_BYTES_MAX as u64;

/// Signs with the nonce and the last valid height of the arguments, and asks no node.
pub fn sign_offline(
    context: &Context,
    args: &SendArgs,
    key: &SecretKey,
    operations: Vec<Operation>,
    typed: &TypedIdentities<'_>,
) -> Result {
    review::without_node(&operations, typed, args.consent(false))?;
    let chain = offline_chain(context, args)?;
    if context
        .dir
        .chain_id()
        .is_ok_and(|own| own.is_some_and(|own| own != chain))
    {
        // The folder's keys may be among the recipients.
        let in_folder = seeded::keys(context.dir.files());
        let mut keys = in_folder.iter().map(|(_, key)| key).chain([key]);
        if let Some(key) = keys.find(|key| client::is_seeded_key(key)) {
            return Err(
                seeded::refusal(key, "--chain-id names another chain than its testnet")
                    .help("sign with your own key, and with a --dir that has no key from a seed"),
            );
        }
    }
    let signed = Transaction {
        chain,
        sender: key.public_key(),
        nonce: Nonce(args.nonce.unwrap_or_default()),
        last_valid: Height(args.last_valid.unwrap_or_default()),
        operations,
    }
    .try_sign(key, None)?;
    // What `tx send` could not read must not look like a result.
    SignedTransaction::decode(&ledger::codec::encode(&signed)).map_err(|why| {
        Failure::new(
            Exit::Refused,
            "too_large",
            format!("the transaction is too large: {why}"),
        )
        .help("split it into smaller transactions")
    })?;
    print(context, &signed);
    Ok(())
}

/// The chain to sign for without a node.
pub fn offline_chain(context: &Context, args: &SendArgs) -> Result<ChainId> {
    let genesis = || Ok(context.dir.genesis()?.chain_id());
    args.chain_id
        .map_or_else(genesis, Ok)
        .map_err(|failure: Failure| {
            failure.help("set --dir to a folder with the chain's genesis.json, or give --chain-id")
        })
}

/// The error for `--sign-only` in a folder that is not that of one validator.
pub fn which_key() -> Failure {
    Failure::usage("--sign-only signs with the key of one validator")
        .help("choose it with --from or --key")
}

/// Prints a transaction for `--sign-only`.
pub fn print(context: &Context, signed: &SignedTransaction) {
    let encoded = hex::encode(ledger::codec::encode(signed));
    let document = json!({
        "id": signed.id(),
        "last_valid": signed.transaction.last_valid,
        "transaction": encoded,
    });
    context.out.result(&document, || encoded.clone());
}

/// Parses what `--sign-only` prints: the transaction in hex, or with `--json` a document that contains it.
pub fn parse_signed(text: &str) -> Result<SignedTransaction> {
    #[derive(Deserialize)]
    struct Document {
        transaction: String,
    }
    let wrong = |why: &dyn std::fmt::Display| {
        Failure::usage(format!("the file has no signed transaction: {why}"))
            .help("create one with `tintype tx ... --sign-only > FILE`")
    };
    let document: Option<Document> = serde_json::from_str(text).ok();
    let encoded = document.as_ref().map_or(text, |found| &found.transaction);
    // Mail and terminals break a long line.
    let digits: String = encoded.split_whitespace().collect();
    let bytes = hex::decode(without_hex_prefix(&digits)).map_err(|e| wrong(&e))?;
    let signed = SignedTransaction::decode(&bytes).map_err(|e| wrong(&e))?;
    Ok(signed.claim().clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::{codec, test_chain::key};

    #[test]
    fn a_signed_transaction_is_read_as_text_and_as_json() {
        let transaction = Transaction {
            chain: Default::default(),
            sender: key(1).public_key(),
            nonce: Default::default(),
            last_valid: Default::default(),
            operations: vec![Operation::TakeSnapshot],
        };
        let signed = transaction.sign(&key(1));
        let text = hex::encode(codec::encode(&signed));
        let document = format!(r#"{{"id": "1", "transaction": "{text}"}}"#);
        for given in [format!("{text}\n"), format!("0x{text}\r\n"), document] {
            assert_eq!(parse_signed(&given).unwrap(), signed);
        }
        assert_eq!(parse_signed("hello").unwrap_err().exit as u8, 2);
    }
}
