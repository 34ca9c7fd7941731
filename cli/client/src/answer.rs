//! Compares a node's answer with what its proof shows. Each answer is destructured field by field, so that a new field cannot be forgotten.

use api_types::{ListedAccount, SpaceRecord, StateProof};
use ledger::{
    block::{transaction_ids_hash, transactions_root},
    genesis::Parameters,
    picture::Pictures,
    state::{
        Code, Outcome,
        entries::{self, Entry},
    },
    validators::{Validator, ValidatorSet},
};

/// Minimum hex digits of a hash prefix that names a block or transaction.
const HASH_DIGITS_MIN: usize = 8;

/// An API answer about one entry of the state.
pub trait Answer {
    /// The type of the state entry.
    type Entry: Entry;
    /// The fields that no proof covers.
    const NOT_PROVEN: &'static [&'static str];

    fn state_proof(&self) -> &StateProof;

    /// Whether the answer matches the entry `name` of the state. Fields in `NOT_PROVEN` are ignored; they must not be shown as proven.
    fn matches(&self, name: &<Self::Entry as Entry>::Name, entry: &Self::Entry) -> bool;
}

impl Answer for api_types::Account {
    type Entry = entries::Account;
    const NOT_PROVEN: &'static [&'static str] = &["name", "next_nonce"];

    fn state_proof(&self) -> &StateProof {
        &self.state_proof
    }

    fn matches(&self, name: &ledger::hash::Address, entry: &entries::Account) -> bool {
        let not_proven = self.account.name.clone();
        self.account == ListedAccount::new(not_proven, *name, entry)
    }
}

impl Answer for api_types::Record {
    type Entry = entries::Record;
    const NOT_PROVEN: &'static [&'static str] = &[];

    fn state_proof(&self) -> &StateProof {
        &self.state_proof
    }

    fn matches(&self, (space, key): &(String, Vec<u8>), entry: &entries::Record) -> bool {
        self.space == *space && self.record == SpaceRecord::new(key, entry.clone())
    }
}

impl Answer for api_types::Space {
    type Entry = entries::Space;
    const NOT_PROVEN: &'static [&'static str] = &["records", "bytes", "records_root"];

    fn state_proof(&self) -> &StateProof {
        &self.state_proof
    }

    fn matches(&self, name: &str, entry: &entries::Space) -> bool {
        // The records have their own proof.
        let Self {
            space,
            summary,
            deposit,
            bytes: _,
            records_root: _,
            state_proof: _,
        } = self;
        let proven = api_types::SpaceSummary::new(entry, summary.records);
        space == name && *summary == proven && *deposit == entry.deposit
    }
}

impl Answer for api_types::Validators {
    type Entry = entries::ValidatorSets;
    const NOT_PROVEN: &'static [&'static str] = &["name"];

    fn state_proof(&self) -> &StateProof {
        &self.state_proof
    }

    fn matches(&self, (): &(), entry: &entries::ValidatorSets) -> bool {
        let Self {
            validators,
            total_power,
            state_proof: _,
        } = self;
        let has_own_address = |v: &api_types::Validator| v.address == v.public_key.address();
        let claimed = validators.iter();
        let claimed = claimed.map(|v| Validator::new(v.public_key, v.power));
        let claimed = ValidatorSet::new(claimed.collect()).ok();
        validators.iter().all(has_own_address)
            && claimed.as_ref() == Some(&entry.current)
            && *total_power == entry.current.total()
    }
}

impl Answer for api_types::ChainParameters {
    type Entry = Parameters;
    const NOT_PROVEN: &'static [&'static str] = &[];

    fn state_proof(&self) -> &StateProof {
        &self.state_proof
    }

    fn matches(&self, (): &(), entry: &Parameters) -> bool {
        self.parameters == *entry
    }
}

impl Answer for api_types::PictureList {
    type Entry = Pictures;
    const NOT_PROVEN: &'static [&'static str] = &[];

    fn state_proof(&self) -> &StateProof {
        &self.state_proof
    }

    fn matches(&self, (): &(), entry: &Pictures) -> bool {
        self.pictures == *entry
    }
}

/// Whether the answer matches its block header, including hash, transactions and outcomes, and is the block that was requested as `name`: a
/// height, a hash or its prefix, or `latest`. Checks neither the certificate, `transactions_detail` nor `sent_transactions`.
pub fn matches_header(block: &api_types::Block, name: &str) -> bool {
    let api_types::Block {
        height,
        hash,
        parent,
        time,
        round,
        proposer,
        state_root,
        transactions,
        outcomes,
        transactions_detail: _,
        header,
        certificate: _,
        sent_transactions: _,
        next: _,
    } = block;
    // Fewer digits are always a height.
    let can_be_hash = name.len() >= HASH_DIGITS_MIN;
    let has_prefix = |hash: String| hash.starts_with(&name.to_ascii_lowercase());
    let is_requested = name == "latest"
        || name
            .parse()
            .is_ok_and(|requested: u64| requested == height.0)
        || (can_be_hash && has_prefix(hash.to_string()));
    let claimed = (height, parent, time, round, proposer, state_root);
    let expected = (
        &header.height,
        &header.parent,
        &header.time,
        &header.round,
        &header.proposer,
        &header.state_root,
    );
    let outcomes_match = |codes: &Vec<Code>| {
        let outcomes: Vec<Outcome> = codes.iter().copied().map(Outcome::from).collect();
        let root = transactions_root(transactions.iter().copied().zip(&outcomes));
        codes.len() == transactions.len() && root == header.transactions_root
    };
    is_requested
        && claimed == expected
        && *hash == header.hash()
        && transaction_ids_hash(transactions.iter().copied()) == header.transaction_ids
        && outcomes.as_ref().is_none_or(outcomes_match)
}

/// Whether a transaction has its place, its outcome and its content in `block`, which must be verified.
/// No proof covers the facts that a node has sent with it, such as its movements.
pub fn is_detail_of(detail: &api_types::TransactionDetail, block: &api_types::Block) -> bool {
    let api_types::TransactionDetail {
        id,
        height,
        index,
        time,
        outcome,
        content,
        facts: _,
        inclusion: _,
    } = detail;
    let at = usize::try_from(*index).unwrap_or(usize::MAX);
    let outcomes = block.outcomes.as_ref();
    block.transactions.get(at) == Some(id)
        && outcomes.and_then(|outcomes| outcomes.get(at)) == Some(outcome)
        && (*height, *time) == (block.height, block.time)
        && content.belongs_to(id)
}

/// Whether the block's details, if it has any, describe each of its transactions once and in order.
pub(crate) fn has_own_details(block: &api_types::Block) -> bool {
    block.transactions_detail.as_ref().is_none_or(|details| {
        let mut numbered = (0..).zip(details);
        details.len() == block.transactions.len()
            && numbered.all(|(index, detail)| detail.index == index && is_detail_of(detail, block))
    })
}

/// The code as the API spells it.
pub fn code_text(code: Code) -> String {
    let text = serde_json::to_value(code).ok();
    let text = text.and_then(|value| value.as_str().map(str::to_owned));
    text.unwrap_or_default()
}

/// The message for a code, without the figures that only the node knows.
pub fn message_for(code: Code) -> String {
    match code {
        Code::InsufficientBalance => "the sender's balance was too small".into(),
        Code::InsufficientForDeposit => {
            "the sender's balance did not cover the amount and the deposit for a new entry".into()
        }
        Code::TooManyChanges => "the sender has too many open changes".into(),
        Code::VersionMismatch => "the record had another version".into(),
        Code::TooManyEntries => "the owner of the space has too many entries".into(),
        other => Outcome::from(other).message(),
    }
}
