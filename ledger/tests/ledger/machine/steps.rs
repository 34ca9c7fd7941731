//! Random histories of transactions, on a chain of the oldest protocol or on one with programs.

use crate::{
    arbitrary,
    samples::{CHAIN, genesis, key},
};
use ledger::{
    fees::Fees,
    genesis::{Genesis, GenesisAccount, Parameters},
    hash::Address,
    program::Action,
    protocol::NEWEST,
    state::State,
    transaction::{Operation, Proposal, Transaction, VerifiedTransaction},
    units::{Amount, Height, Nonce, Power, Version},
    untrusted::Untrusted,
};
use proptest::{collection::vec, option, prelude::*, sample::select};
use std::sync::LazyLock;

/// The senders: four validators, two other accounts with money, and one that does not exist at first.
const ACTORS: u8 = 7;
const SPACES: [&str; 2] = ["notes", "lamps"];
/// One has the name of a space.
pub const PROGRAMS: [&str; 3] = ["p", "q", "lamps"];
const METHODS: [&str; 8] = [
    "write", "delete", "copy", "pay", "refuse", "grow", "burn", "none",
];

static SAMPLE: LazyLock<Vec<u8>> =
    LazyLock::new(|| wat::parse_str(include_str!("../programs/sample.wat")).unwrap());

/// A chain with low limits: few entries and few operations.
fn small_genesis() -> Genesis {
    let account = |n: u8, balance| GenesisAccount {
        name: format!("account{n}"),
        address: key(n).address(),
        balance: Amount(balance),
    };
    Genesis {
        parameters: Parameters {
            entries_per_account_max: 2,
            operations_max: 4,
            entry_deposit: Amount(3),
            ..Parameters::default()
        },
        accounts: vec![account(5, 100), account(6, u64::MAX - 200), account(1, 50)],
        ..genesis()
    }
}

pub fn first_state(has_programs: bool) -> State {
    let mut genesis = small_genesis();
    if has_programs {
        genesis.protocol_version = NEWEST;
    }
    State::genesis(&genesis).unwrap()
}

#[derive(Clone, Debug)]
pub struct Step {
    pub actor: u8,
    /// The difference from the correct nonce.
    pub nonce_off: i8,
    pub expired: bool,
    pub operations: Vec<Operation>,
    /// Whether this is the last transaction of its block.
    pub last: bool,
}

fn actor() -> impl Strategy<Value = Address> {
    (1..=ACTORS).prop_map(|n| key(n).address())
}

fn proposal() -> impl Strategy<Value = Proposal> {
    let validator = (1u8..=ACTORS, 0u64..4).prop_map(|(n, power)| Proposal::Validator {
        public_key: key(n).public_key(),
        power: Power(power),
    });
    let parameters = prop_oneof![
        Just(Parameters {
            operations_max: 3,
            entry_deposit: Amount(40),
            ..small_genesis().parameters
        }),
        Just(Parameters {
            entries_per_account_max: 2,
            ..small_genesis().parameters
        }),
        Just(Parameters {
            key_bytes_max: 0,
            ..Parameters::default()
        }),
    ];
    // Few different proposals, because otherwise none would get enough approvals.
    prop_oneof![
        4 => Just(Proposal::Validator { public_key: key(5).public_key(), power: Power(2) }),
        2 => Just(Proposal::Validator { public_key: key(1).public_key(), power: Power(0) }),
        2 => parameters.prop_map(Proposal::Parameters),
        1 => validator,
    ]
}

fn operation() -> impl Strategy<Value = Operation> {
    let space = || select(&SPACES[..]).prop_map(str::to_owned);
    let record = || select(&[b"a", b"b", b"c"][..]).prop_map(|k| k.to_vec());
    let expected = || option::weighted(0.3, (0u64..6).prop_map(Version));
    let amount = prop_oneof![0u64..120, Just(u64::MAX), any::<u64>()].prop_map(Amount);
    prop_oneof![
        3 => (actor(), amount).prop_map(|(to, amount)| Operation::Transfer { to, amount }),
        2 => (space(), vec(actor(), 0..3))
            .prop_map(|(space, writers)| Operation::CreateSpace { space, writers }),
        1 => (space(), vec(actor(), 0..3))
            .prop_map(|(space, writers)| Operation::SetWriters { space, writers }),
        5 => (space(), record(), arbitrary::bytes(5), expected()).prop_map(
            |(space, key, value, expected)| Operation::Put { space, key, value, expected }),
        3 => (space(), record(), expected())
            .prop_map(|(space, key, expected)| Operation::Delete { space, key, expected }),
        4 => proposal().prop_map(|proposal| Operation::Approve { proposal }),
    ]
}

/// Prices that the poorer actors can pay a few times. The collector may be the sender.
fn fees() -> impl Strategy<Value = Fees> {
    (0u64..12, 0u64..4, actor()).prop_map(|(per_kib, per_million_fuel, collector)| Fees {
        per_kib: Amount(per_kib),
        per_million_fuel: Amount(per_million_fuel),
        collector,
    })
}

fn operation_of_protocol_9() -> impl Strategy<Value = Operation> {
    let program = prop_oneof![3 => Just(PROGRAMS[0]), 1 => select(&PROGRAMS[..])];
    let method = select(&METHODS[..]).prop_map(str::to_owned);
    // A custom section makes it take two records, of which a shorter successor must remove one.
    let long = [&SAMPLE[..], &[0, 0x80, 0x80, 4], &vec![0; 1 << 16]].concat();
    let code = prop_oneof![4 => Just(SAMPLE.clone()), 1 => Just(long), 2 => arbitrary::bytes(9)];
    prop_oneof![
        6 => operation(),
        12 => arbitrary::program_operation(program.prop_map(str::to_owned), method, code),
        1 => prop_oneof![fees(), arbitrary::fees()].prop_map(|fees| fees.operation()),
    ]
}

/// Mostly one or two, so that not every transaction fails because of one bad operation.
fn operations(has_programs: bool) -> impl Strategy<Value = Vec<Operation>> {
    let one = match has_programs {
        true => operation_of_protocol_9().boxed(),
        false => operation().boxed(),
    };
    prop_oneof![8 => vec(one.clone(), 1..3), 1 => vec(one, 0..6)]
}

/// Whether the chain has programs, and its steps.
pub fn history(len_max: usize) -> impl Strategy<Value = (bool, Vec<Step>)> {
    prop_oneof![
        (Just(false), steps(len_max, false)),
        (Just(true), steps(len_max, true))
    ]
}

/// A history: somebody creates a space, sometimes the validators approve a change, and then
/// anything happens. With programs, one is deployed at first, and mostly there are fees.
pub fn steps(len_max: usize, has_programs: bool) -> impl Strategy<Value = Vec<Step>> {
    let step_of = |actor, operation| Step {
        actor,
        nonce_off: 0,
        expired: false,
        operations: vec![operation],
        last: true,
    };
    let space = Operation::CreateSpace {
        space: SPACES[0].to_owned(),
        writers: vec![key(1).address(), key(6).address()],
    };
    let change = option::weighted(0.3, proposal());
    let later = vec(step(has_programs), 1..len_max);
    (change, option::weighted(0.7, fees()), later).prop_map(move |(change, fees, later)| {
        let approve = |operation: Operation| (1..=4).map(move |n| step_of(n, operation.clone()));
        let mut steps = vec![step_of(5, space.clone())];
        if has_programs {
            let deploy = Action::Deploy { code: &SAMPLE };
            steps.push(step_of(6, deploy.operation(PROGRAMS[0])));
            steps.extend(fees.iter().map(Fees::operation).flat_map(approve));
        }
        let change = change.map(|proposal| Operation::Approve { proposal });
        steps.extend(change.into_iter().flat_map(approve));
        steps.extend(later);
        steps
    })
}

pub fn step(has_programs: bool) -> impl Strategy<Value = Step> {
    let off = prop_oneof![12 => Just(0i8), 1 => -1i8..3];
    let expired = prop::bool::weighted(0.05);
    // Few of the others can pay fees.
    let actor = prop_oneof![2 => 1..=ACTORS, 2 * u32::from(has_programs) => 5u8..=6];
    let last = prop::bool::weighted(0.3);
    (actor, off, expired, operations(has_programs), last).prop_map(
        |(actor, nonce_off, expired, operations, last)| Step {
            actor,
            nonce_off,
            expired,
            operations,
            last,
        },
    )
}

/// The transaction of a step. `nonce` is the correct one.
pub fn signed(step: &Step, nonce: Nonce, height: Height) -> VerifiedTransaction {
    let key = key(step.actor);
    let last_valid = if step.expired {
        Height(height.0 - 1)
    } else {
        height
    };
    let transaction = Transaction {
        chain: CHAIN,
        sender: key.public_key(),
        nonce: Nonce(nonce.0.saturating_add_signed(step.nonce_off.into())),
        last_valid,
        operations: step.operations.clone(),
    };
    let claim = Untrusted::new(transaction.sign(&key));
    claim.verify(&CHAIN).expect("well signed")
}
