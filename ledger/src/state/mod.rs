//! The state and the state machine. Executing a block gives a new state and its root. Nothing here reads a clock, a disk or
//! random numbers.
//!
//! A [`State`] never changes. Cloning it copies a pointer, and the state after a block shares everything that the block did not
//! change.

pub mod access;
pub mod entries;
#[cfg(feature = "execute")]
mod execute;
mod generated;
pub mod key_order;
pub mod legacy;
pub mod long;
pub mod places;
mod prefetch;
mod read;
pub mod reserved;
mod subjects;
mod successor;
pub mod tree;
mod view;

pub use crate::outcome::{Code, Outcome};
#[cfg(feature = "execute")]
pub use execute::{
    EntryChange, ExecutedBlock, Execution, FailedOperation, Inadmissible, InvalidBlock, Preview,
    Progress, Trial,
};
pub use read::UnreadableEntry;
pub use reserved::ValidatorNames;
pub use subjects::{
    block_subjects, failed_calls, indirect_movements, is_failed_calls, subjects,
    subjects_with_receipt,
};
pub use view::{StateView, ViewError};

use crate::{
    block::Header,
    codec,
    fees::Fees,
    genesis::{Generated, Genesis, GenesisError, Parameters},
    hash::{Address, StateRoot},
    meaning::Meaning,
    members::Members,
    picture::{self, Pictures, WaitingReport},
    protocol::{Rules, UnsupportedProtocol},
    transaction::{TransactionError, VerifiedTransaction},
    units::{Amount, Height},
    upgrade::UpgradeContext,
    validators::ValidatorSet,
};
use entries::{Account, Entry, Record, Space, ValidatorSets};
use long::LongTransaction;
use read::read;
use reserved::ReservedRecord;
use std::sync::Arc;
use tree::{Change, Op, Place, StateMemory, Tree};

/// A node that reports waiting transactions may be this many blocks ahead.
const AHEAD_MAX: u64 = 10;

/// The whole state after one block. Cloning it copies a pointer.
#[derive(Clone, Debug)]
pub struct State {
    height: Height,
    /// Not in the tree: the header that certifies the root also certifies the version.
    rules: Rules,
    tree: Tree,
    parameters: Parameters,
    fees: Fees,
    validators: Arc<ValidatorSets>,
    /// The last snapshot height.
    snapshot_height: Height,
    /// See [`Self::copied_bytes`].
    copied_bytes: u64,
    long: Option<Arc<LongTransaction>>,
    /// Not in the tree: see [`Self::carried_transaction`].
    carried: Option<VerifiedTransaction>,
    budget: Option<StateMemory>,
}

/// Why this program cannot use a tree as a state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidStateTree {
    #[error("the tree is not a valid state: its {0} are missing")]
    Missing(&'static str),
    #[error(transparent)]
    Unreadable(#[from] UnreadableEntry),
    #[error("the state is of {0}")]
    Protocol(#[from] UnsupportedProtocol),
}

impl State {
    /// The initial state of a chain, at height 0.
    pub fn genesis(genesis: &Genesis) -> Result<Self, GenesisError> {
        genesis.check()?;
        let set = genesis.validator_set()?;
        let sets = ValidatorSets {
            current: set.clone(),
            next: set.clone(),
            after_next: set,
        };
        let mut accounts: std::collections::BTreeMap<Address, Account> = genesis
            .accounts
            .iter()
            .map(|a| {
                (
                    a.address,
                    Account {
                        balance: a.balance,
                        ..Account::default()
                    },
                )
            })
            .collect();
        for validator in sets.current.iter() {
            accounts.entry(validator.address).or_default();
        }
        let (mut tree, mut space) = (Tree::default(), None);
        if let Some(generated) = genesis.generated {
            let owner = genesis.owner_of_generated();
            tree = generated::tree(generated, owner)?;
            // The records and their space.
            accounts.entry(owner).or_default().entries = generated.count.saturating_add(1);
            space = Some(Space {
                owner,
                writers: vec![],
                changes: generated.count,
                deposit: Amount(0),
            });
        }
        let mut entries = vec![encoded(&(), &genesis.parameters), encoded(&(), &sets)];
        entries.extend(
            accounts
                .iter()
                .map(|(address, account)| encoded(address, account)),
        );
        entries.extend(space.iter().map(|space| encoded(Generated::SPACE, space)));
        entries.extend(genesis.members.as_deref().map(first_members));
        let changes: Vec<Change<'_>> = entries
            .iter()
            .map(|(place, key, value)| Change {
                place: *place,
                op: Op::Put { key, value },
            })
            .collect();
        let tree = apply(tree, &changes, StateMemory::of_process());
        let (parameters, validators) = (genesis.parameters, Arc::new(sets));
        Ok(Self {
            height: Height::GENESIS,
            rules: genesis.rules()?,
            tree,
            parameters,
            fees: Fees::default(),
            validators,
            snapshot_height: Height::GENESIS,
            copied_bytes: 0,
            long: None,
            carried: None,
            budget: StateMemory::of_process().cloned(),
        })
    }

    /// The state in a verified tree after the block with this header.
    pub fn after(header: &Header, tree: Tree) -> Result<Self, InvalidStateTree> {
        Self::from_parts(header.protocol_version, header.height, tree)
    }

    /// The state in a verified tree after a block of this protocol version and height.
    pub fn from_parts(
        protocol_version: u32,
        height: Height,
        tree: Tree,
    ) -> Result<Self, InvalidStateTree> {
        use InvalidStateTree::Missing;
        let rules = Rules::of(protocol_version)?;
        let parameters = read::<Parameters>(&tree, &())?.ok_or(Missing("parameters"))?;
        let validators = read::<ValidatorSets>(&tree, &())?.ok_or(Missing("validators"))?;
        let pictures = read::<Pictures>(&tree, &())?;
        let fees = read::<Record>(&tree, &Fees::record_name(&()))?;
        let mut state = Self {
            height,
            rules,
            tree,
            parameters,
            fees: Fees::of_record(&(), fees.as_ref())?,
            validators: Arc::new(validators),
            snapshot_height: pictures.map(|p| p.newest.height).unwrap_or_default(),
            copied_bytes: 0,
            long: None,
            carried: None,
            budget: StateMemory::of_process().cloned(),
        };
        state.long = state.reserved::<Option<_>>(&())?.map(Arc::new);
        state.reserved::<reserved::GivenNames>(&())?;
        state.reserved::<Members>(&())?;
        Ok(state)
    }

    /// The height of the block that produced this state.
    pub const fn height(&self) -> Height {
        self.height
    }

    pub fn root(&self) -> StateRoot {
        self.tree.root()
    }

    pub const fn tree(&self) -> &Tree {
        &self.tree
    }

    /// The same state. It and all later ones stay within `memory`, whatever their size.
    #[must_use]
    pub fn within(&self, memory: &StateMemory) -> Self {
        let top = self.tree.top().map(|top| memory.within(top));
        Self {
            tree: top.map(Tree::from).unwrap_or_default(),
            ..self.clone().with_budget(memory)
        }
    }

    /// The same state. Later ones move to the scratch file of `memory` once they outgrow it.
    #[must_use]
    pub fn with_budget(mut self, memory: &StateMemory) -> Self {
        self.budget = Some(memory.clone());
        self
    }

    /// The budget that it was [given](Self::with_budget), or else that of the process.
    pub const fn budget(&self) -> Option<&StateMemory> {
        self.budget.as_ref()
    }

    /// The least budget that has room for the index of its pieces. `None` if it has none.
    pub fn least_budget(&self) -> Option<u64> {
        Some(self.tree.memory()?.least_budget())
    }

    /// An estimate of the memory that this state does not share with the one before it.
    pub const fn copied_bytes(&self) -> u64 {
        self.copied_bytes
    }

    pub const fn parameters(&self) -> &Parameters {
        &self.parameters
    }

    /// The fees of the next block.
    pub const fn fees(&self) -> &Fees {
        &self.fees
    }

    /// The validator sets of this height and the next two.
    pub fn validators(&self) -> &ValidatorSets {
        &self.validators
    }

    /// The validators who vote on the next block.
    pub fn next_validators(&self) -> &ValidatorSet {
        &self.validators.next
    }

    /// The version of the protocol under which this state was reached.
    pub const fn protocol_version(&self) -> u32 {
        self.rules.version
    }

    pub const fn rules(&self) -> Rules {
        self.rules
    }

    /// Checks a transaction against the parameters and the protocol in force.
    pub fn check_limits(&self, transaction: &VerifiedTransaction) -> Result<(), TransactionError> {
        check_limits(transaction, self.rules, &self.parameters)
    }

    /// The next block, as far as approvals of an upgrade depend on it.
    pub fn upgrade_context(&self) -> UpgradeContext<'_> {
        UpgradeContext {
            height: self.height.next(),
            in_force: self.rules.version,
            voters: self.next_validators(),
        }
    }

    /// Whether a node's report of waiting transactions can be in one of the next blocks. The node may be ahead of this state.
    pub fn accepts_report(&self, node: &Address, report: &WaitingReport) -> bool {
        if report.height <= self.snapshot_height {
            let pictures = self.pictures();
            return pictures.is_some_and(|pictures| {
                let newest = &pictures.newest;
                newest.accepts(node, report, self.height.next())
                    && (newest.has_validator(node) || self.has_account_with_own_key(node))
            });
        }
        let blocks_ahead = report.height.0.saturating_sub(self.height.0);
        let is_validator = self.next_validators().get(node).is_some();
        let is_page = (report.page as usize) < picture::pages_max(is_validator);
        let may_report = is_validator || self.has_account_with_own_key(node);
        is_page && blocks_ahead <= AHEAD_MAX && may_report
    }

    /// The last height of which all nodes take a snapshot. 0 if there was none yet.
    pub const fn last_snapshot_height(&self) -> Height {
        self.snapshot_height
    }

    /// Whether all nodes take a snapshot of this state.
    pub fn is_at_snapshot_height(&self) -> bool {
        self.height == self.snapshot_height && self.height != Height::GENESIS
    }
}

fn check_limits(
    transaction: &VerifiedTransaction,
    rules: Rules,
    parameters: &Parameters,
) -> Result<(), TransactionError> {
    if !rules.has_hashed_reports && transaction.signed().signed_hash().is_some() {
        return Err(TransactionError::InvalidSignature);
    }
    for (index, operation) in transaction.operations.iter().enumerate() {
        let meaning = operation.meaning();
        if let Some(needs) = meaning.missing_protocol(&rules) {
            let message = format!("{needs}, and the chain uses {}", rules.version);
            return Err(TransactionError::NeedsProtocol(message));
        }
        if let Meaning::Program { program, action } = meaning {
            action.check(program, index)?;
        }
        crate::reference::check(&meaning, &transaction.operations, index)?;
        if matches!(meaning, Meaning::SignFor { .. }) && index + 1 < transaction.operations.len() {
            let message = "only the last operation can name the account";
            return Err(TransactionError::Malformed(message.into()));
        }
    }
    transaction.check_limits_except(parameters, |one| one.meaning().has_own_limits(&rules))
}

fn first_members(keys: &[crate::keys::PublicKey]) -> (Place, Vec<u8>, Vec<u8>) {
    let record = reserved::as_record(&Members::only(keys), Address::default(), Height::GENESIS);
    encoded(&Members::record_name(&()), &record)
}

fn encoded<E: Entry>(name: &E::Name, entry: &E) -> (Place, Vec<u8>, Vec<u8>) {
    let key = E::key(name);
    (key.place(), key.encode(), codec::encode(entry))
}

fn apply(mut tree: Tree, changes: &[Change<'_>], budget: Option<&StateMemory>) -> Tree {
    #[allow(
        clippy::expect_used,
        reason = "keys and values of the state are far below the tree's limits"
    )]
    tree.apply_within(changes, budget)
        .expect("entries within the tree's limits");
    tree
}
