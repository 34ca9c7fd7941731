//! What an operation means, which role a transaction has, and why one has failed.
//!
//! [`Operation`] and [`Code`](crate::outcome::Code) are the forms in blocks. They cannot get new variants, because every
//! released client decodes and matches them. So newer operations are writes to the space without a
//! name, which older protocols forbid, and a failed program has the code of an unsound change. Only
//! this module knows that. All other code asks a [`Meaning`] what it [pays](Meaning::payment), which
//! entries it [concerns](Meaning::subjects), and how it is [shown](Meaning::description).
//!
//! | key | value | from protocol |
//! |---|---|---|
//! | `upgrade` | the version, in decimal | any |
//! | `validator` | a [`ValidatorChange`] as JSON | 8 |
//! | `fees` | the [`Fees`] as JSON | 9 |
//! | `deploy/NAME` | the code | 9 |
//! | `call/NAME/METHOD/AMOUNT` | the arguments | 9 |
//! | `renounce/NAME` | empty | 9 |
//! | `receipts` | a page of [`Receipt`]s as JSON | 9 |
//! | `step/ID` | a part of a [long transaction](crate::state::long) | 10 |
//! | `network` | a [`NetworkChange`] as JSON | 10 |
//! | `key/KEY` | empty | 10 |
//! | `for/ACCOUNT` | empty | 10 |
//! | `space-owner/ACCOUNT/NAME`, `program-owner/ACCOUNT/NAME` | empty | 10 |
//! | `reference`, `memo` | the text | 11 |
//! | `salt` | 16 bytes | 11 |
//! | `unit` | the [`Unit`] as JSON | 11 |
//!
//! What a user signs has only one valid spelling, so equal meanings are equal bytes.
//!
//! ```
//! use ledger::{meaning::Meaning, program::Action, units::Amount};
//!
//! let action = Action::Call { method: "add", amount: Amount(0), arguments: br#"{"by": 2}"# };
//! let call = Meaning::Program { program: "counter", action };
//! assert_eq!(call.operation().meaning(), call);
//! ```

mod description;
mod effects;
mod reason;
mod shortcuts;
#[cfg(test)]
mod tests;

pub use description::{Description, FieldValue};
pub use reason::Reason;

use crate::{
    currency::Unit,
    fees::Fees,
    genesis::Parameters,
    hash::{Address, TxId},
    keys::PublicKey,
    members::NetworkChange,
    picture::WaitingReport,
    program::{Action, receipt::Receipt},
    transaction::{Operation, Proposal, SPACE_NAME_BYTES_MAX, Transaction},
    units::{Amount, Nonce, Version},
    validator_change::ValidatorChange,
};
use serde::{Deserialize, Serialize};

/// Longer values are not parsed. A change with the longest name and power has 270 bytes.
const APPROVAL_BYTES_MAX: usize = 512;

/// What an operation does. Whether the protocol in force allows it is not checked here.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Meaning<'a> {
    Transfer {
        to: Address,
        amount: Amount,
    },
    CreateSpace {
        space: &'a str,
        writers: &'a [Address],
    },
    SetWriters {
        space: &'a str,
        writers: &'a [Address],
    },
    /// Writes a record of a space that has a name.
    Put {
        space: &'a str,
        key: &'a [u8],
        value: &'a [u8],
        expected: Option<Version>,
    },
    Delete {
        space: &'a str,
        key: &'a [u8],
        expected: Option<Version>,
    },
    /// Deploys, calls or renounces a program. [`Action::check`] checks the names and sizes.
    Program {
        program: &'a str,
        action: Action<'a>,
    },
    ApproveValidator(ValidatorChange),
    ApproveParameters(&'a Parameters),
    ApproveFees(Fees),
    /// Approves an [upgrade](crate::upgrade) to this version.
    ApproveProtocol(u32),
    ReportWaiting(&'a WaitingReport),
    /// The JSON of a page of receipts.
    Receipts(&'a [u8]),
    /// Some of the bytes of the [long transaction](crate::state::long) that a block goes on with.
    Step {
        id: TxId,
        part: &'a [u8],
    },
    TakeSnapshot,
    ActAs {
        account: Address,
    },
    ApproveNetwork(NetworkChange),
    /// From now on only this key signs for the sender's account.
    ReplaceKey(PublicKey),
    /// Names the account of a transaction that a replacing key has signed. It is the last operation.
    SignFor {
        account: Address,
    },
    SetSpaceOwner {
        space: &'a str,
        owner: Address,
    },
    SetProgramOwner {
        program: &'a str,
        owner: Address,
    },
    /// The chain applies a transaction with this [reference](crate::reference) once for its account.
    Reference(&'a str),
    /// Says what the payment before it is for.
    Memo(&'a str),
    Salt(&'a [u8; 16]),
    ApproveUnit(Unit),
    /// An operation of a later protocol, or a misspelt one.
    Unknown(&'a Operation),
}

impl Operation {
    pub fn meaning(&self) -> Meaning<'_> {
        match self {
            &Self::Transfer { to, amount } => Meaning::Transfer { to, amount },
            Self::CreateSpace { space, writers } => Meaning::CreateSpace { space, writers },
            Self::SetWriters { space, writers } => Meaning::SetWriters { space, writers },
            Self::Put {
                space,
                key,
                value,
                expected,
            } => match (space.as_str(), key.as_slice(), *expected) {
                ("", b"receipts", _) => Meaning::Receipts(value),
                ("", key, None) => decode_reserved(key, value).unwrap_or(Meaning::Unknown(self)),
                ("", ..) => Meaning::Unknown(self),
                (space, key, expected) => Meaning::Put {
                    space,
                    key,
                    value,
                    expected,
                },
            },
            Self::Delete {
                space,
                key,
                expected,
            } => Meaning::Delete {
                space,
                key,
                expected: *expected,
            },
            Self::Approve { proposal } => match proposal {
                &Proposal::Validator { public_key, power } => {
                    Meaning::ApproveValidator(ValidatorChange::of_power(public_key, power))
                }
                Proposal::Parameters(parameters) => Meaning::ApproveParameters(parameters),
            },
            Self::ReportWaiting(report) => Meaning::ReportWaiting(report),
            Self::TakeSnapshot => Meaning::TakeSnapshot,
            &Self::ActAs { account } => Meaning::ActAs { account },
        }
    }
}

fn decode_reserved<'a>(key: &'a [u8], value: &'a [u8]) -> Option<Meaning<'a>> {
    let key = std::str::from_utf8(key).ok()?;
    let (program, action) = match key.split_once('/') {
        None if key == "reference" => return str::from_utf8(value).ok().map(Meaning::Reference),
        None if key == "memo" => return str::from_utf8(value).ok().map(Meaning::Memo),
        None if key == "salt" => return value.try_into().ok().map(Meaning::Salt),
        None => return decode_approval(key, value),
        Some(("deploy", program)) => (program, Action::Deploy { code: value }),
        Some(("renounce", program)) if value.is_empty() => (program, Action::Renounce),
        Some(("step", digits)) => {
            let id = digits
                .parse()
                .ok()
                .filter(|id: &TxId| id.to_string() == digits)?;
            return Some(Meaning::Step { id, part: value });
        }
        Some(("call", rest)) => {
            let (rest, digits) = rest.rsplit_once('/')?;
            let (program, method) = rest.split_once('/')?;
            let is_canonical = digits == "0" || !digits.starts_with(['0', '+']);
            let call = Action::Call {
                method,
                amount: digits.parse().ok().filter(|_| is_canonical)?,
                arguments: value,
            };
            (program, call)
        }
        Some((kind, rest)) => {
            let meaning = decode_access(kind, rest)?;
            return (meaning.operation() == reserved(key, value)).then_some(meaning);
        }
    };
    Some(Meaning::Program { program, action })
}

fn decode_access<'a>(kind: &str, rest: &'a str) -> Option<Meaning<'a>> {
    let (digits, name) = rest.split_once('/').unwrap_or((rest, ""));
    let mut bytes = [0; 32];
    hex::decode_to_slice(digits, &mut bytes).ok()?;
    let owner = Address(bytes);
    match kind {
        "key" => Some(Meaning::ReplaceKey(PublicKey(bytes))),
        "for" => Some(Meaning::SignFor { account: owner }),
        _ if !(1..=SPACE_NAME_BYTES_MAX).contains(&name.len()) => None,
        "space-owner" => Some(Meaning::SetSpaceOwner { space: name, owner }),
        "program-owner" => Some(Meaning::SetProgramOwner {
            program: name,
            owner,
        }),
        _ => None,
    }
}

fn decode_approval(key: &str, value: &[u8]) -> Option<Meaning<'static>> {
    let meaning = match key {
        _ if value.len() > APPROVAL_BYTES_MAX => return None,
        "upgrade" => Meaning::ApproveProtocol(serde_json::from_slice(value).ok()?),
        "validator" => Meaning::ApproveValidator(serde_json::from_slice(value).ok()?),
        "fees" => Meaning::ApproveFees(serde_json::from_slice(value).ok()?),
        "unit" => Meaning::ApproveUnit(serde_json::from_slice(value).ok()?),
        "network" => Meaning::ApproveNetwork(serde_json::from_slice(value).ok()?),
        _ => return None,
    };
    (meaning.operation() == reserved(key, value)).then_some(meaning)
}

fn reserved(key: &str, value: &[u8]) -> Operation {
    Operation::Put {
        space: String::new(),
        key: key.into(),
        value: value.into(),
        expected: None,
    }
}

fn approval(key: &str, value: &impl Serialize) -> Operation {
    #[expect(clippy::expect_used, reason = "own types encode")]
    let json = serde_json::to_vec(value).expect("own types encode");
    reserved(key, &json)
}

fn on_program(program: &str, action: Action<'_>) -> Operation {
    match action {
        Action::Deploy { code } => reserved(&format!("deploy/{program}"), code),
        Action::Call {
            method,
            amount,
            arguments,
        } => reserved(&format!("call/{program}/{method}/{amount}"), arguments),
        Action::Renounce => reserved(&format!("renounce/{program}"), &[]),
    }
}

impl Meaning<'_> {
    /// The operation that has this meaning, to be signed.
    pub fn operation(&self) -> Operation {
        match *self {
            Self::Transfer { to, amount } => Operation::Transfer { to, amount },
            Self::CreateSpace { space, writers } => Operation::CreateSpace {
                space: space.into(),
                writers: writers.into(),
            },
            Self::SetWriters { space, writers } => Operation::SetWriters {
                space: space.into(),
                writers: writers.into(),
            },
            Self::Put {
                space,
                key,
                value,
                expected,
            } => Operation::Put {
                space: space.into(),
                key: key.into(),
                value: value.into(),
                expected,
            },
            Self::Delete {
                space,
                key,
                expected,
            } => Operation::Delete {
                space: space.into(),
                key: key.into(),
                expected,
            },
            Self::Program { program, action } => on_program(program, action),
            Self::ApproveValidator(ref change) if change.is_of_power() => {
                let (public_key, power) = (change.public_key, change.power);
                let proposal = Proposal::Validator { public_key, power };
                Operation::Approve { proposal }
            }
            Self::ApproveValidator(ref change) => approval("validator", change),
            Self::ApproveParameters(parameters) => Operation::Approve {
                proposal: Proposal::Parameters(*parameters),
            },
            Self::ApproveFees(ref fees) => approval("fees", fees),
            Self::ApproveProtocol(ref version) => approval("upgrade", version),
            Self::ReportWaiting(report) => Operation::ReportWaiting(report.clone()),
            Self::Receipts(json) => reserved("receipts", json),
            Self::Step { id, part } => reserved(&format!("step/{id}"), part),
            Self::TakeSnapshot => Operation::TakeSnapshot,
            Self::ActAs { account } => Operation::ActAs { account },
            Self::ApproveNetwork(ref change) => approval("network", change),
            Self::ReplaceKey(key) => reserved(&format!("key/{key}"), &[]),
            Self::SignFor { account } => reserved(&format!("for/{account}"), &[]),
            Self::SetSpaceOwner { space, owner } => {
                reserved(&format!("space-owner/{owner}/{space}"), &[])
            }
            Self::SetProgramOwner { program, owner } => {
                reserved(&format!("program-owner/{owner}/{program}"), &[])
            }
            Self::Reference(text) => reserved("reference", text.as_bytes()),
            Self::Memo(text) => reserved("memo", text.as_bytes()),
            Self::Salt(bytes) => reserved("salt", bytes),
            Self::ApproveUnit(ref unit) => approval("unit", unit),
            Self::Unknown(operation) => operation.clone(),
        }
    }
}

/// What a transaction is in its block. Only that of a user has a nonce and pays a fee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Role {
    /// The holder of an account has sent it.
    User,
    /// A node reports the transactions that waited with it, for a [picture](crate::picture).
    Report,
    /// Execution has made this page of [receipts](crate::program::receipt). No mempool takes one.
    Receipts,
    /// A validator approves an [upgrade](crate::upgrade).
    Upgrade,
    /// Execution has made this step of a [long transaction](crate::state::long).
    Step,
}

impl Role {
    /// Whether such transactions end a block, and take none of its bytes.
    pub const fn is_made_by_execution(self) -> bool {
        matches!(self, Self::Receipts | Self::Step)
    }
}

impl Transaction {
    pub fn role(&self) -> Role {
        match self.only_meaning() {
            Some(Meaning::ReportWaiting(_)) => Role::Report,
            Some(Meaning::Receipts(_)) => Role::Receipts,
            Some(Meaning::Step { .. }) => Role::Step,
            Some(Meaning::ApproveProtocol(_)) if self.nonce == Nonce(0) => Role::Upgrade,
            _ => Role::User,
        }
    }

    /// The account that the last operation names, if a replacing key has signed.
    pub fn signs_for(&self) -> Option<Address> {
        let last = self.operations.last()?;
        let is_candidate = matches!(last, Operation::Put { key, .. } if key.starts_with(b"for/"));
        match is_candidate.then(|| last.meaning())? {
            Meaning::SignFor { account } => Some(account),
            _ => None,
        }
    }

    pub(crate) fn only_meaning(&self) -> Option<Meaning<'_>> {
        match self.operations.as_slice() {
            [only] => Some(only.meaning()),
            _ => None,
        }
    }

    /// The report of a transaction in the role [`Role::Report`].
    pub fn report(&self) -> Option<&WaitingReport> {
        match self.only_meaning()? {
            Meaning::ReportWaiting(report) => Some(report),
            _ => None,
        }
    }

    /// The receipts of a page, in order. They count only if a certified block has the page.
    pub fn receipts(&self) -> Option<Vec<Receipt>> {
        serde_json::from_slice(self.receipts_page()?).ok()
    }

    pub(crate) fn receipts_page(&self) -> Option<&[u8]> {
        match self.only_meaning()? {
            Meaning::Receipts(json) => Some(json),
            _ => None,
        }
    }

    /// The version that a transaction in the role [`Role::Upgrade`] approves.
    pub fn approved_protocol(&self) -> Option<u32> {
        match (self.nonce, self.only_meaning()?) {
            (Nonce(0), Meaning::ApproveProtocol(version)) => Some(version),
            _ => None,
        }
    }
}

/// Whether one of these operations deploys, calls or renounces a program.
pub fn use_programs(operations: &[Operation]) -> bool {
    let mut meanings = operations.iter().map(Operation::meaning);
    meanings.any(|meaning| matches!(meaning, Meaning::Program { .. }))
}

/// Whether one of these operations is from a later protocol, and so may have any effect.
pub fn has_unrecognized(operations: &[Operation]) -> bool {
    let mut meanings = operations.iter().map(Operation::meaning);
    meanings.any(|meaning| matches!(meaning, Meaning::Unknown(_)))
}

/// The operations without those that end a transaction: its reference, its salt, and the one that
/// names its account.
pub fn own_operations(mut operations: &[Operation]) -> &[Operation] {
    for ending in [&b"for/"[..], b"salt", b"reference"] {
        if let [own @ .., last @ Operation::Put { key, .. }] = operations
            && key.starts_with(ending)
            && !last.meaning().is_plain()
        {
            operations = own;
        }
    }
    operations
}
