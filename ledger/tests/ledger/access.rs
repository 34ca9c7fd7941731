//! Tests of members, replaced keys and new owners.

use crate::samples::{CHAIN, address, genesis, key, next_block};
use ledger::{
    genesis::Genesis,
    keys::SecretKey,
    meaning::Meaning,
    members::NetworkChange,
    protocol::NEEDS_PROTOCOL_10,
    state::{Code, Execution, State, access::LaterAccess},
    transaction::{Operation, Transaction, VerifiedTransaction},
    units::{Amount, Height, Nonce},
    untrusted::Untrusted,
};

const WRONG_KEY: &str = "its key does not sign for the account";

/// The validators are 1 to 4. The accounts 20 and 21 have money.
pub fn start(protocol_version: u32) -> State {
    let mut genesis = Genesis {
        protocol_version,
        ..genesis()
    };
    genesis.accounts.truncate(1);
    genesis.accounts[0].address = address(20);
    let state = State::genesis(&genesis).unwrap();
    next_block(&state, &[(20, pay(21, 100))]).0
}

pub fn pay(to: u8, amount: u64) -> Operation {
    let (to, amount) = (address(to), Amount(amount));
    Operation::Transfer { to, amount }
}

pub fn signed(key: &SecretKey, nonce: u64, operations: &[Operation]) -> VerifiedTransaction {
    let transaction = Transaction {
        chain: CHAIN,
        sender: key.public_key(),
        nonce: Nonce(nonce),
        last_valid: Height(1000),
        operations: operations.to_vec(),
    };
    Untrusted::new(transaction.sign(key))
        .verify(&CHAIN)
        .unwrap()
}

pub fn replace(by: u8) -> Operation {
    Meaning::ReplaceKey(key(by).public_key()).operation()
}

fn approve(state: &State, approvers: &[u8], change: NetworkChange) -> (State, Vec<Code>) {
    let operation = Meaning::ApproveNetwork(change).operation();
    let sent: Vec<_> = approvers.iter().map(|n| (*n, operation.clone())).collect();
    let (state, outcomes) = next_block(state, &sent);
    (state, outcomes.iter().map(|outcome| outcome.code).collect())
}

#[track_caller]
pub fn assert_refused(execution: &mut Execution<'_>, transaction: &VerifiedTransaction, why: &str) {
    let error = execution.apply(transaction).unwrap_err().to_string();
    assert!(error.contains(why), "{error}");
}

#[test]
fn only_a_quorum_changes_the_members() {
    let add = NetworkChange::AddMember(key(9).public_key());
    let (open, codes) = approve(&approve(&start(10), &[1, 2], add).0, &[2, 20], add);
    assert_eq!(codes, [Code::AlreadyApproved, Code::NotAValidator]);
    assert_eq!(open.members().keys, []);
    let (state, codes) = approve(&open, &[3, 4], add);
    assert_eq!(codes, [Code::Applied, Code::UnsoundChange]);
    assert_eq!(state.members().admitted(state.validators()), None);
    let (state, _) = approve(&state, &[1, 2, 3], NetworkChange::Private);
    let admitted = state.members().admitted(state.validators()).unwrap();
    let is_admitted = [1, 9, 20].map(|n| admitted.contains(&key(n).public_key()));
    assert_eq!(is_admitted, [true, true, false]);
}

#[test]
fn a_replaced_key_signs_nothing_even_in_the_same_block() {
    let (state, new) = (start(10), key(30).for_account(address(21)));
    let mut execution = Execution::new(&state);
    assert_refused(&mut execution, &signed(&new, 0, &[pay(20, 1)]), WRONG_KEY);
    let replaced = execution.apply(&signed(&key(21), 0, &[replace(30)]));
    assert_eq!(replaced.unwrap().code, Code::Applied);
    assert_refused(
        &mut execution,
        &signed(&key(21), 1, &[replace(31)]),
        WRONG_KEY,
    );
    let stranger = key(31).for_account(address(21));
    assert_refused(
        &mut execution,
        &signed(&stranger, 1, &[pay(20, 1)]),
        WRONG_KEY,
    );
    // The name of the account does not count among the 64 operations.
    let payment = signed(&new, 1, &vec![pay(20, 1); 64]);
    assert_eq!(payment.sender(), address(21));
    assert_eq!(execution.apply(&payment).unwrap().code, Code::Applied);
    let after = execution.finish().state;
    assert_eq!(after.account(&address(21)).unwrap().balance, Amount(36));
    assert_eq!(
        (after.account(&address(30)), after.supply()),
        (None, state.supply())
    );
    assert!(
        after
            .check_key(&signed(&key(21), 2, &[pay(20, 1)]))
            .is_err()
    );
}

#[test]
fn a_validator_keeps_its_key_and_older_protocols_know_none_of_this() {
    let (_, outcomes) = next_block(&start(10), &[(1, replace(30))]);
    assert_eq!(outcomes[0].code, Code::UnsoundChange);
    let (old, new) = (start(9), key(30).for_account(address(21)));
    for transaction in [
        signed(&key(21), 0, &[replace(30)]),
        signed(&new, 0, &[pay(20, 1)]),
    ] {
        assert_refused(&mut Execution::new(&old), &transaction, NEEDS_PROTOCOL_10);
    }
}

#[test]
fn a_space_takes_its_entries_to_its_new_owner() {
    let (space, writers) = ("notes".to_owned(), Vec::new());
    let put = |key: &[u8]| {
        let (space, value, expected) = ("notes", b"v".as_slice(), None);
        Meaning::Put {
            space,
            key,
            value,
            expected,
        }
        .operation()
    };
    let give = |to| {
        Meaning::SetSpaceOwner {
            space: "notes",
            owner: address(to),
        }
        .operation()
    };
    let create = Operation::CreateSpace { space, writers };
    let (state, _) = next_block(&start(10), &[(20, create)]);
    let (state, _) = next_block(&state, &[(20, put(b"a"))]);
    let mut execution = Execution::new(&state);
    for (sender, nonce, operations, code) in [
        (20, 3, vec![put(b"b")], Code::Applied),
        (21, 0, vec![give(21)], Code::NotTheOwner),
        (20, 4, vec![put(b"c"), give(21)], Code::Applied),
        (20, 5, vec![put(b"d")], Code::NotAWriter),
    ] {
        let outcome = execution.apply(&signed(&key(sender), nonce, &operations));
        assert_eq!(outcome.unwrap().code, code);
    }
    let state = execution.finish().state;
    assert_eq!(
        [20, 21].map(|n| state.account(&address(n)).unwrap().entries),
        [0, 4]
    );
}

#[test]
fn going_back_keeps_later_members_and_keys() {
    let private = [Meaning::ApproveNetwork(NetworkChange::Private).operation()];
    let (state, _) = approve(&start(10), &[1], NetworkChange::Private);
    let mut later = LaterAccess::after(state.clone());
    let sent = [2, 3].map(|n| signed(&key(n), 0, &private));
    for transaction in sent.iter().chain([&signed(&key(21), 0, &[replace(30)])]) {
        later.add(transaction, Height(5), state.next_validators());
    }
    let kept = later.kept();
    assert!(kept.members().private);
    let payment = |key: &SecretKey| kept.check_key(&signed(key, 0, &[pay(20, 1)])).is_ok();
    assert!(!payment(&key(21)) && payment(&key(30).for_account(address(21))));
}
