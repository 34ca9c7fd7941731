//! Tests of the invariants of the state machine under random sequences of transactions, most of which fail for one reason or
//! another:
//! - Money is neither created nor lost.
//! - A failed transaction changes nothing but a nonce, and pays its fee.
//! - An inadmissible transaction changes nothing at all.
//! - A record version is never used twice.
//! - The number of entries that an account stores is correct.
//! - A block always has the same result.

mod steps;

use crate::samples::{header, key};
use ledger::{
    block::{Block, Header},
    codec,
    genesis::Parameters,
    hash::{Address, StateRoot, TransactionIdsHash, TransactionsRoot, ValidatorSetHash},
    program::{Program, limits::TRANSACTION_FUEL_MAX, vm::Compiled},
    state::{
        Code, Execution, Inadmissible, InvalidBlock, State,
        entries::{Account, Key, Record, Space},
        tree::Tree,
    },
    transaction::{Operation, VerifiedTransaction},
    units::{Height, Nonce},
};
use proptest::{collection::vec, prelude::*, strategy::ValueTree, test_runner::TestRunner};
use std::collections::{BTreeMap, BTreeSet};
use steps::{PROGRAMS, Step, first_state, history, signed, step, steps};

fn entries(tree: &Tree) -> BTreeMap<Key, Vec<u8>> {
    let read = |bytes: &[u8]| codec::decode(bytes, 1 << 16).expect("a key of the state");
    tree.iter()
        .map(|e| (read(e.key), e.value.to_vec()))
        .collect()
}

fn entry<T: for<'de> serde::Deserialize<'de> + serde::Serialize>(value: &[u8]) -> T {
    codec::decode(value, 1 << 20).expect("an entry of the state")
}

/// The sum of all balances and deposits.
fn supply(state: &State) -> u128 {
    let money = |(key, value): (Key, Vec<u8>)| match key {
        Key::Account(_) => {
            let account: Account = entry(&value);
            u128::from(account.balance.0) + u128::from(account.deposit.0)
        }
        Key::Space(_) => entry::<Space>(&value).deposit.0.into(),
        Key::Record { .. } => entry::<Record>(&value).deposit.0.into(),
        Key::Parameters
        | Key::Validators
        | Key::Approvals(_)
        | Key::OpenChanges(_)
        | Key::Pictures
        | Key::Impersonator => 0,
    };
    entries(state.tree()).into_iter().map(money).sum()
}

/// The spaces of the fees and of the code of programs have no entry, no owner and no versions.
fn is_unlisted(key: &Key) -> bool {
    matches!(key, Key::Record { space, .. } if space.is_empty() || space.starts_with("program/"))
}

/// Checks that each program has the code that its description names, and no further parts.
fn has_whole_programs(state: &State, all: &BTreeMap<Key, Vec<u8>>) -> Result<(), TestCaseError> {
    for name in PROGRAMS {
        let (own, description) = Program::record_name(name);
        let is_own = |key: &&Key| matches!(key, Key::Record { space, .. } if *space == own);
        let mut records = 0;
        if let Some(record) = state.record(&own, &description) {
            let program: Program = serde_json::from_slice(&record.value)?;
            let part = |(space, key): (String, Vec<u8>)| Some(state.record(&space, &key)?.value);
            let parts: Vec<_> = program.code_records(name).filter_map(part).collect();
            let found = Program::new(Address::default(), &parts.concat());
            prop_assert_eq!(found.code_hash, program.code_hash);
            records = 1 + parts.len();
        }
        prop_assert_eq!(all.keys().filter(is_own).count(), records);
    }
    Ok(())
}

/// Checks the invariants of a single state.
fn is_sound(state: &State) -> Result<(), TestCaseError> {
    let mut owned: BTreeMap<Address, u64> = BTreeMap::new();
    let mut all = entries(state.tree());
    has_whole_programs(state, &all)?;
    all.retain(|key, _| !is_unlisted(key));
    for key in all.keys() {
        let space = match key {
            Key::Space(space) | Key::Record { space, .. } => state.space(space),
            _ => continue,
        };
        let space = space.ok_or_else(|| TestCaseError::fail(format!("{key:?} has no space")))?;
        *owned.entry(space.owner).or_default() += 1;
    }
    for (key, value) in &all {
        prop_assert_eq!(
            key.place(),
            state.tree().get(&key.place()).expect("listed").place
        );
        match key {
            Key::Account(address) => {
                let counted = owned.get(address).copied().unwrap_or_default();
                prop_assert_eq!(entry::<Account>(value).entries, counted, "{}", address);
            }
            Key::Space(name) => {
                let space: Space = entry(value);
                prop_assert!(
                    space.writers.is_sorted_by(|a, b| a < b),
                    "writers of {}",
                    name
                );
            }
            Key::Record { space, .. } => {
                let record: Record = entry(value);
                let changes = state.space(space).expect("seen above").changes;
                prop_assert!((1..=changes).contains(&record.version.0), "{:?}", record);
                prop_assert!(record.written_at <= state.height());
            }
            Key::Parameters => prop_assert_eq!(&entry::<Parameters>(value), state.parameters()),
            Key::Validators
            | Key::Approvals(_)
            | Key::OpenChanges(_)
            | Key::Pictures
            | Key::Impersonator => {}
        }
    }
    prop_assert!(
        state.parameters().check().is_ok(),
        "{:?}",
        state.parameters()
    );
    let again = State::from_parts(
        state.protocol_version(),
        state.height(),
        Tree::build(state.tree().iter()).expect("in order"),
    );
    let again = again.map_err(|e| TestCaseError::fail(e.to_string()))?;
    prop_assert_eq!(again.root(), state.root());
    prop_assert_eq!(again.parameters(), state.parameters());
    prop_assert_eq!(again.validators(), state.validators());
    Ok(())
}

/// Checks every state of a history: each version belongs to one record value for ever.
#[derive(Default)]
struct Versions(BTreeMap<(String, u64), (Vec<u8>, Vec<u8>)>);

impl Versions {
    fn see(&mut self, state: &State) -> Result<(), TestCaseError> {
        let mut here = BTreeSet::new();
        let all = entries(state.tree()).into_iter();
        for (key, value) in all.filter(|(key, _)| !is_unlisted(key)) {
            let Key::Record { space, key } = key else {
                continue;
            };
            let version = (space, entry::<Record>(&value).version.0);
            prop_assert!(
                here.insert(version.clone()),
                "{:?} twice in one state",
                version
            );
            let record = (key, value);
            let first = self
                .0
                .entry(version.clone())
                .or_insert_with(|| record.clone());
            prop_assert_eq!(&*first, &record, "version {:?} was used before", version);
        }
        Ok(())
    }
}

#[allow(clippy::needless_pass_by_value, reason = "a function for `map_err`")]
fn violation(why: impl ToString) -> TestCaseError {
    TestCaseError::fail(why.to_string())
}

/// Starts the block after `parent`, at the time that `block_of` gives it.
fn begin(parent: &State) -> Execution<'_> {
    Execution::new(parent).at(header().time)
}

/// What a transaction in the block after `parent` costs if it uses this fuel, by the manual.
fn fee(parent: &State, transaction: &VerifiedTransaction, fuel: u64) -> u64 {
    let governs = |operation: &Operation| {
        matches!(operation, Operation::Approve { .. }) || operation.approved_fees().is_some()
    };
    let is_validator = parent
        .next_validators()
        .get(&transaction.sender())
        .is_some();
    if is_validator && transaction.operations.iter().all(governs) {
        return 0;
    }
    let fees = parent.fees();
    (transaction.encoded_bytes() * fees.per_kib.0).div_ceil(1024)
        + (fuel * fees.per_million_fuel.0).div_ceil(1_000_000)
}

/// The entries of `before` after a failed transaction: its nonce is used, and its fee is paid.
fn after_failure(
    before: &State,
    [sender, collector]: [Address; 2],
    fee: u64,
) -> BTreeMap<Key, Vec<u8>> {
    let mut all = entries(before.tree());
    let mut change = |address, change: &dyn Fn(&mut Account)| {
        let value = all.get_mut(&Key::Account(address)).expect("an account");
        let mut account = entry(value);
        change(&mut account);
        *value = codec::encode(&account);
    };
    change(sender, &|account| account.nonce = account.nonce.next());
    if fee > 0 {
        change(sender, &|account| account.balance.0 -= fee);
        change(collector, &|account| account.balance.0 += fee);
    }
    all
}

/// The balances that are not 0, after some movements.
fn balances(state: &State, movements: &[ledger::movement::Movement]) -> BTreeMap<Address, i128> {
    let mut all = BTreeMap::new();
    for entry in state.tree().iter() {
        if let Ok(Key::Account(address)) = codec::decode(entry.key, entry.key.len()) {
            all.insert(
                address,
                i128::from(state.account(&address).unwrap().balance.0),
            );
        }
    }
    for one in movements {
        for (account, sign) in [(one.from, -1), (one.to, 1)] {
            if let Some(at) = account {
                *all.entry(at).or_default() += sign * i128::from(one.amount.0);
            }
        }
    }
    all.retain(|_, balance| *balance != 0);
    all
}

/// The block with these transactions and their receipts, and the header that matches its execution.
fn block_of(parent: &State, mut transactions: Vec<VerifiedTransaction>) -> Block {
    let mut header = Header {
        protocol_version: parent.protocol_version(),
        height: parent.height().next(),
        ..header()
    };
    let mut execution = begin(parent);
    for transaction in &transactions {
        execution.apply(transaction).expect("admissible before");
    }
    let executed = execution.finish();
    let sets = executed.state.validators();
    header.transaction_ids = executed.transaction_ids();
    header.transactions_root = executed.transactions_root();
    header.state_root = executed.state.root();
    header.validators = sets.current.hash();
    header.next_validators = sets.next.hash();
    transactions.extend(executed.pages);
    Block {
        header,
        transactions,
        parent_certificate: None,
    }
}

/// The tests below are worthless if the sequences do not reach every case: every outcome, every reason to refuse a transaction,
/// and changes that take effect.
#[test]
fn sequences_reach_every_outcome() {
    let mut runner = TestRunner::deterministic();
    let (mut outcomes, mut refusals) = (BTreeMap::new(), BTreeMap::new());
    let mut adopted = 0;
    for _ in 0..300 {
        let steps = steps(40, false).new_tree(&mut runner).unwrap().current();
        let first = first_state(false);
        let mut state = first.clone();
        for step in &steps {
            let account = state.account(&key(step.actor).address());
            let nonce = account.map_or(Nonce(0), |account| account.nonce);
            let transaction = signed(step, nonce, state.height().next());
            let mut execution = Execution::new(&state);
            match execution.apply(&transaction) {
                Ok(outcome) => *outcomes.entry(outcome.code as u16).or_insert(0) += 1,
                Err(why) => {
                    let name = format!("{why:?}");
                    let name = name.split([' ', '(']).next().unwrap_or_default().to_owned();
                    *refusals.entry(name).or_insert(0) += 1;
                }
            }
            let next = execution.finish().state;
            state = next;
        }
        let is_changed = state.validators() != first.validators();
        adopted += u32::from(is_changed || state.parameters() != first.parameters());
    }
    // These two cannot happen here. A genesis whose balances together overflow is refused, so no balance can overflow. And a
    // validator opens too few changes to reach that limit.
    let unreachable = [Code::BalanceOverflow, Code::TooManyChanges].map(|code| code as u16);
    let reachable = (0..15).filter(|code| !unreachable.contains(code));
    let seen: Vec<u16> = outcomes.keys().copied().collect();
    assert_eq!(seen, reachable.collect::<Vec<_>>(), "{outcomes:?}");
    assert_eq!(refusals.len(), 5, "{refusals:?}");
    let counts = format!("{outcomes:?}, {refusals:?}, {adopted} adopted");
    assert!(outcomes[&0] > 500 && adopted > 30, "{counts}");
    println!("{counts}");
}

/// The same for programs and fees: every error, every effect, and failures that cost a fee.
#[test]
fn sequences_reach_every_result_of_programs_and_fees() {
    let mut runner = TestRunner::deterministic();
    let mut seen: BTreeMap<String, u32> = BTreeMap::new();
    let mut count = |what: &str, is_so| *seen.entry(what.into()).or_default() += u32::from(is_so);
    for _ in 0..150 {
        let mut state = first_state(true);
        for step in steps(40, true).new_tree(&mut runner).unwrap().current() {
            let account = state.account(&key(step.actor).address());
            let nonce = account.unwrap_or_default().nonce;
            let mut execution = begin(&state);
            let verdict = execution.apply(&signed(&step, nonce, state.height().next()));
            count(
                "unaffordable",
                matches!(verdict, Err(Inadmissible::Fee { .. })),
            );
            let executed = execution.finish();
            for receipt in &executed.receipts {
                let kind = receipt.error.as_ref().map(|error| error.kind);
                count(&format!("{kind:?}"), true);
                count("paid for a failure", kind.is_some() && receipt.fee.0 > 0);
                for call in &receipt.calls {
                    count("paid out", !call.paid.is_empty());
                    count("wrote", !call.written.is_empty());
                }
            }
            state = executed.state;
        }
    }
    // Seven errors, their absence, and the four that are named above.
    assert_eq!(seen.len(), 12, "{seen:?}");
    assert!(seen.values().all(|count| *count >= 10), "{seen:?}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn the_invariants_hold_under_any_sequence((has_programs, steps) in history(40)) {
        let mut parent = first_state(has_programs);
        let money = supply(&parent);
        let mut versions = Versions::default();
        let mut taken = Vec::new();
        for step in &steps {
            // The state after the earlier transactions of the block. Each transaction is checked after the one before.
            let before = block_of(&parent, taken.clone());
            let before = Execution::run(&parent, &before).map_err(violation)?.state;
            let address = key(step.actor).address();
            let account = before.account(&address);
            let nonce = account.map_or(Nonce(0), |a| a.nonce);
            let transaction = signed(step, nonce, before.height());
            let mut execution = begin(&parent);
            for transaction in &taken {
                execution.apply(transaction).map_err(violation)?;
            }
            let verdict = execution.apply(&transaction);
            let is_full = !execution.has_room_for_programs();
            let receipt = execution.last_receipt().filter(|_| transaction.uses_programs()).cloned();
            let executed = execution.finish();
            let code = verdict.as_ref().ok().map(|outcome| outcome.code);
            let index = u32::try_from(taken.len()).unwrap();
            let moved = code.map(|code| executed.movements.of(index, transaction.signed(), code));
            let after = executed.state;
            prop_assert_eq!(balances(&before, &moved.unwrap_or_default()), balances(&after, &[]));
            versions.see(&after)?;
            is_sound(&after)?;
            prop_assert_eq!(supply(&after), money);
            match verdict {
                Err(why) => {
                    prop_assert_eq!(after.root(), before.root(), "inadmissible ({}), and changed", why);
                    let count = step.operations.len();
                    let limit = parent.parameters().operations_max as usize;
                    let expected = match why {
                        Inadmissible::Limits(_) => count == 0 || count > limit,
                        Inadmissible::UnknownSender(_) => account.is_none(),
                        Inadmissible::StaleNonce { .. } => step.nonce_off < 0,
                        Inadmissible::FutureNonce { .. } => step.nonce_off > 0,
                        Inadmissible::Expired { .. } => step.expired,
                        Inadmissible::Fee { .. } => {
                            let fuel = TRANSACTION_FUEL_MAX * u64::from(transaction.uses_programs());
                            account.is_some_and(|a| a.balance.0 < fee(&parent, &transaction, fuel))
                        }
                        Inadmissible::Report(_) | Inadmissible::Unreadable(_) => false,
                    };
                    prop_assert!(expected, "{}: {:?}", why, step);
                }
                Ok(outcome) => {
                    let fee = fee(&parent, &transaction, receipt.as_ref().map_or(0, |r| r.fuel));
                    prop_assert!(receipt.as_ref().is_none_or(|r| r.fee.0 == fee), "{:?}", receipt);
                    taken.push(transaction);
                    let account = account.ok_or_else(|| violation("nobody's transaction was taken"))?;
                    let counted = after.account(&address).ok_or_else(|| violation("the account went"))?;
                    prop_assert_eq!(counted.nonce, account.nonce.next());
                    if outcome.code != Code::Applied {
                        let expected = after_failure(&before, [address, parent.fees().collector], fee);
                        let is_right = entries(after.tree()) == expected;
                        prop_assert!(is_right, "{:?} changed more than the nonce and the fee", outcome);
                        prop_assert!(receipt.is_none_or(|r| r.calls.is_empty()));
                    }
                }
            }
            if step.last || is_full {
                let block = block_of(&parent, std::mem::take(&mut taken));
                parent = Execution::run(&parent, &block).map_err(violation)?.state;
            }
        }
    }

    /// Executes the block again, from a parent that was rebuilt from its entries, with inadmissible transactions tried in
    /// between. The root is the same, and any other header is refused.
    #[test]
    fn a_block_has_one_result((has_programs, steps) in history(20), expired_steps in vec(step(true), 5)) {
        // Fees apply from the block after their approval.
        let mut parent = first_state(has_programs);
        let (earlier, steps) = steps.split_at(if has_programs { steps.len().min(6) } else { 0 });
        for step in earlier {
            let nonce = parent.account(&key(step.actor).address()).unwrap_or_default().nonce;
            let mut execution = begin(&parent);
            let _ = execution.apply(&signed(step, nonce, parent.height().next()));
            parent = execution.finish().state;
        }
        let height = parent.height().next();
        let mut taken = Vec::new();
        let mut nonces: BTreeMap<u8, u64> = BTreeMap::new();
        let mut interrupted = begin(&parent);
        for (n, step) in steps.iter().enumerate() {
            let account = parent.account(&key(step.actor).address()).unwrap_or_default();
            let nonce = nonces.entry(step.actor).or_insert(account.nonce.0);
            let transaction = signed(step, Nonce(*nonce), height);
            let has_room = interrupted.has_room_for_programs() || !transaction.uses_programs();
            if has_room && interrupted.apply(&transaction).is_ok() {
                *nonce += 1;
                taken.push(transaction);
            }
            let expired = Step { expired: true, ..expired_steps[n % expired_steps.len()].clone() };
            prop_assert!(interrupted.apply(&signed(&expired, Nonce(0), height)).is_err());
        }
        let block = block_of(&parent, taken);
        let interrupted = interrupted.finish();
        prop_assert_eq!(interrupted.state.root(), block.header.state_root);
        prop_assert_eq!(interrupted.transactions_root(), block.header.transactions_root);
        let tree = Tree::build(parent.tree().iter()).map_err(violation)?;
        let rebuilt = State::from_parts(parent.protocol_version(), parent.height(), tree).map_err(violation)?;
        Compiled::forget_all();
        let run = Execution::run(&rebuilt, &block).map_err(violation)?;
        prop_assert_eq!(run.outcomes, interrupted.outcomes);
        prop_assert_eq!(run.receipts, interrupted.receipts);
        if !run.pages.is_empty() {
            let mut block = block.clone();
            block.transactions.pop();
            prop_assert_eq!(Execution::run(&parent, &block).err(), Some(InvalidBlock::Receipts));
        }

        let lies: [fn(&mut Header); 6] = [
            |header| header.state_root = StateRoot([1; 32]),
            |header| header.transaction_ids = TransactionIdsHash([1; 32]),
            |header| header.transactions_root = TransactionsRoot([1; 32]),
            |header| header.validators = ValidatorSetHash([1; 32]),
            |header| header.next_validators = ValidatorSetHash([1; 32]),
            |header| header.height = Height(70),
        ];
        for lie in lies {
            let mut block = block.clone();
            lie(&mut block.header);
            let refused = Execution::run(&parent, &block);
            let expected = matches!(
                refused,
                Err(InvalidBlock::Mismatch { .. } | InvalidBlock::Height { .. })
            );
            prop_assert!(expected, "{:?}", block.header);
        }
    }
}
