//! A validator whose blocks are invalid, expensive to execute, or too large.

use crate::{
    attack::Attack,
    pause::{pause, wait_until},
    scene::Scene,
    validator::{Head, Validator, random_bytes},
};
use anyhow::{Context, Result};
use ledger::{
    hash::{Address, TxId},
    transaction::{Operation, VerifiedTransaction},
    units::TimestampMs,
};
use node::replica::message::Message;
use std::time::Duration;

const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;
/// Size of the transactions in an expensive block, in bytes.
const COSTLY_BYTES: u64 = 1900 << 10;
/// Balance that the attacker needs: enough for the deposits of all records.
const COSTLY_BALANCE: u64 = 200_000;
/// How long the transfer of this balance may take.
const TRANSFER_LIMIT: Duration = Duration::from_secs(30);
/// Number of operations in each transaction of an expensive block.
const OPERATIONS: u32 = 64;
/// Expensive blocks are proposed for rounds below this one.
const ROUNDS_AHEAD: u32 = 11;
/// Number of transactions in a bulky block, and of records that each of them writes: 35 MB in total.
const BULKY_TRANSACTIONS: u64 = 140;
const BULKY_RECORDS: u8 = 4;
const BULKY_VALUE_BYTES: usize = 62 << 10;

/// The validator proposes blocks with a time one year in the future. It also claims a proof of lock that does not exist.
pub fn dated_ahead(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    validator.replace_messages(|validator, message| match message {
        Message::Proposal(signed, mut block) => {
            block.header.time = TimestampMs(block.header.time.0 + YEAR_MS);
            let round = signed.proposal.round.0;
            validator.publish(&validator.proposal(&block, round, Some(round + 5)));
            pause(Duration::from_millis(20));
            vec![validator.proposal(&block, round, None)]
        }
        other => vec![other],
    });
    scene.withstand_and_miss((), &validator)
}

/// For later rounds, the validator proposes blocks that are as expensive to execute as possible, and turn out invalid only at the end.
pub fn costly(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    // Each record costs a deposit. Without a balance, execution would fail early and cost little.
    let address = validator.key.address();
    let transfer = format!("tx transfer dave {address} {COSTLY_BALANCE}");
    scene.testnet.tintype(&transfer)?;
    let has_balance = || {
        let head = validator.head()?;
        let account = head.state.account(&address)?;
        (account.balance.0 >= COSTLY_BALANCE).then_some(head)
    };
    let head = wait_until("the attacker has a balance", TRANSFER_LIMIT, has_balance)?;
    let transactions = costly_transactions(&validator, &head);
    validator.serve(&transactions);
    // All transactions but the first are in every mempool. The first one creates the space, and nodes must request it.
    validator.send_transactions(&transactions[1..]);
    let ids: Vec<TxId> = transactions.iter().map(VerifiedTransaction::id).collect();
    let attack = Attack::on_each_block(&validator, move |validator, head| {
        for round in validator.own_rounds(head, ROUNDS_AHEAD) {
            for later_ms in 0..2 {
                let block = validator.block(head, ids.clone(), round, later_ms);
                validator.publish(&validator.proposal(&block, round, None));
            }
        }
    });
    scene.withstand(attack)
}

fn costly_transactions(validator: &Validator, head: &Head) -> Vec<VerifiedTransaction> {
    let nonce = validator.nonce(head);
    let space = "costly".to_owned();
    let writers = (0..64).map(|_| Address(random_bytes())).collect();
    let first = vec![Operation::CreateSpace {
        space: space.clone(),
        writers,
    }];
    let mut transactions = vec![validator.transaction(nonce, first)];
    let (mut bytes, mut records) = (0, 0..);
    while bytes < COSTLY_BYTES {
        let put = |record: u32| Operation::Put {
            space: space.clone(),
            key: record.to_be_bytes().to_vec(),
            value: Vec::new(),
            expected: None,
        };
        let operations = records
            .by_ref()
            .take(OPERATIONS as usize)
            .map(put)
            .collect();
        let next = validator.transaction(nonce + transactions.len() as u64, operations);
        bytes += next.encoded_bytes();
        transactions.push(next);
    }
    transactions
}

/// The chain may be arbitrarily slow while bulky blocks are proposed. They once crashed all nodes.
const BULKY_PACE_LEFT_MIN: f64 = 0.0;

/// The validator proposes a block with waiting transactions of 35 MB. The complete block is too large for a record of the log.
pub fn bulky(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    let head = validator.head().context("the attacker has no block")?;
    let nonce = validator.nonce(&head);
    let put = |key: u8| Operation::Put {
        space: "bulky".into(),
        key: vec![key],
        value: vec![key; BULKY_VALUE_BYTES],
        expected: None,
    };
    // These transactions are never executed, because the one with the nonce before them does not exist.
    let nonces = nonce + 1..=nonce + BULKY_TRANSACTIONS;
    let transactions: Vec<_> = nonces
        .map(|nonce| validator.transaction(nonce, (0..BULKY_RECORDS).map(put).collect()))
        .collect();
    validator.serve(&transactions);
    validator.send_transactions(&transactions);
    let ids: Vec<TxId> = transactions.iter().map(VerifiedTransaction::id).collect();
    let attack = Attack::on_each_block(&validator, move |validator, head| {
        for round in validator.own_rounds(head, 4) {
            let block = validator.block(head, ids.clone(), round, 0);
            validator.publish(&validator.proposal(&block, round, None));
        }
    });
    scene.measure_during_with_pace(BULKY_PACE_LEFT_MIN);
    drop(attack);
    scene.measure_after();
    Ok(())
}
