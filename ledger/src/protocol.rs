//! The versions of the chain protocol, and the rules in which they differ.
//!
//! The genesis names the first version of a chain, and each header names the version under which
//! its block was executed. Validators raise it with [approvals](crate::upgrade).
//!
//! A row of [`RULES`] never changes, because old blocks must give the same roots for ever. Each
//! change of a root or an encoding takes a new row. Headers and certificates keep their layout in
//! all versions, so that any binary can verify which version a chain needs.
//!
//! To execute a block, a node needs the row of its version. A client also accepts newer versions
//! below [`FIRST_BREAKING`], because they keep all that it relies on.
//!
//! ```
//! use ledger::{protocol::Rules, units::Amount};
//!
//! let deposit = |version| Rules::of(version).map(|rules| rules.record_deposit(Amount(10), 1025));
//! assert_eq!(deposit(5), Ok(Amount(10)));
//! assert_eq!(deposit(6), Ok(Amount(20)));
//! ```

use crate::units::Amount;

/// What one version of the protocol does differently from others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rules {
    pub version: u32,
    /// Whether a record's deposit depends on the size of its value, and every write settles it.
    pub deposits_follow_size: bool,
    /// Whether block 1 is invalid unless its time is later than that of the genesis.
    pub first_block_follows_genesis: bool,
    /// Whether pictures stop to expect the report of a validator that was removed.
    pub pictures_forget_removed: bool,
    /// Whether a requested snapshot waits until its picture and the one before have room for all
    /// reports.
    pub requests_leave_room: bool,
    /// Whether a change can [name or replace](crate::validator_change) a validator.
    pub names_validators: bool,
    /// Whether there are [programs](crate::program) and [fees](crate::fees).
    pub runs_programs: bool,
    /// Whether a block ends once it has read [`BLOCK_PIECES_MAX`] pieces, and a
    /// [long transaction](crate::state::long) takes several blocks.
    pub limits_pieces: bool,
    /// Whether there are [members](crate::members), and keys and owners can be replaced.
    pub controls_access: bool,
    /// Whether there are [references, memos and salts](crate::reference), and a [unit](crate::currency).
    pub has_references: bool,
    /// Whether a report may be [signed by its hash](crate::picture::HASHED_REPORT_NONCE).
    pub has_hashed_reports: bool,
}

/// All versions that this program can execute, oldest first.
pub const RULES: &[Rules] = &[
    Rules {
        version: 5,
        deposits_follow_size: false,
        first_block_follows_genesis: false,
        pictures_forget_removed: false,
        requests_leave_room: false,
        names_validators: false,
        runs_programs: false,
        limits_pieces: false,
        controls_access: false,
        has_references: false,
        has_hashed_reports: false,
    },
    Rules {
        version: 6,
        deposits_follow_size: true,
        first_block_follows_genesis: true,
        pictures_forget_removed: true,
        requests_leave_room: false,
        names_validators: false,
        runs_programs: false,
        limits_pieces: false,
        controls_access: false,
        has_references: false,
        has_hashed_reports: false,
    },
    Rules {
        version: 7,
        deposits_follow_size: true,
        first_block_follows_genesis: true,
        pictures_forget_removed: true,
        requests_leave_room: true,
        names_validators: false,
        runs_programs: false,
        limits_pieces: false,
        controls_access: false,
        has_references: false,
        has_hashed_reports: false,
    },
    Rules {
        version: 8,
        deposits_follow_size: true,
        first_block_follows_genesis: true,
        pictures_forget_removed: true,
        requests_leave_room: true,
        names_validators: true,
        runs_programs: false,
        limits_pieces: false,
        controls_access: false,
        has_references: false,
        has_hashed_reports: false,
    },
    Rules {
        version: 9,
        deposits_follow_size: true,
        first_block_follows_genesis: true,
        pictures_forget_removed: true,
        requests_leave_room: true,
        names_validators: true,
        runs_programs: true,
        limits_pieces: false,
        controls_access: false,
        has_references: false,
        has_hashed_reports: false,
    },
    Rules {
        version: 10,
        deposits_follow_size: true,
        first_block_follows_genesis: true,
        pictures_forget_removed: true,
        requests_leave_room: true,
        names_validators: true,
        runs_programs: true,
        limits_pieces: true,
        controls_access: true,
        has_references: false,
        has_hashed_reports: false,
    },
    Rules {
        version: 11,
        deposits_follow_size: true,
        first_block_follows_genesis: true,
        pictures_forget_removed: true,
        requests_leave_room: true,
        names_validators: true,
        runs_programs: true,
        limits_pieces: false,
        controls_access: true,
        has_references: true,
        has_hashed_reports: true,
    },
];

/// The version of release `a1a4e2f`. No node runs it, but its data can be
/// [migrated](crate::state::legacy).
pub const LEGACY: u32 = 2;
/// The lowest version that this program can execute.
pub const OLDEST: u32 = RULES[0].version;
/// The highest version that this program can execute. New chains begin with it.
pub const NEWEST: u32 = RULES[RULES.len() - 1].version;
/// Versions from this one on may break what clients rely on, so a client refuses those that it does
/// not know. `docs/internals/formats.md` lists what all lower versions keep, under "Newer versions".
pub const FIRST_BREAKING: u32 = 1000;

/// Under version 10, a block runs no further operation of a user once it has read this many pieces
/// of a large state. 20,000 accounts lie in about 256 pieces.
pub const BLOCK_PIECES_MAX: usize = 320;
/// The pieces of a large state that one transaction may read in one block. 64 writes always fit.
pub const STEP_PIECES_MAX: usize = 288;
/// The blocks that wait for the next step of a long transaction. Faulty proposers may make none.
pub const LONG_BLOCKS_MAX: u64 = 40;
/// A state is large from this many entries or bytes on. A smaller one takes about as many reads
/// as a whole, so its blocks are spared the counting.
pub const LARGE_STATE_ENTRIES: u64 = 100_000;
pub const LARGE_STATE_BYTES: u64 = 16 << 20;

/// How the refusal of an operation under an older protocol begins.
pub const NEEDS_PROTOCOL_10: &str = "members, new keys and new owners need protocol 10";
pub const NEEDS_PROTOCOL_11: &str = "references, memos and a unit need protocol 11";

/// The bytes of a value that one `entry_deposit` pays for.
const DEPOSIT_UNIT_BYTES: usize = 1024;

/// This program lacks the rules of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "protocol version {0}, and this binary supports {OLDEST} to {NEWEST}: use a release that supports version {0}"
)]
pub struct UnsupportedProtocol(pub u32);

impl Rules {
    /// Looks a version up in [`RULES`].
    pub fn of(version: u32) -> Result<Self, UnsupportedProtocol> {
        let found = RULES.iter().find(|rules| rules.version == version);
        found.copied().ok_or(UnsupportedProtocol(version))
    }

    /// The rules that a client assumes for a version. For a newer, compatible version these are the
    /// [`NEWEST`] ones, so never execute a block with them.
    pub fn for_client(version: u32) -> Result<Self, UnsupportedProtocol> {
        match version {
            NEWEST..FIRST_BREAKING => Self::of(NEWEST),
            _ => Self::of(version),
        }
    }

    /// What the writer of a record with a value of this size deposits.
    pub fn record_deposit(&self, entry_deposit: Amount, value_bytes: usize) -> Amount {
        let units = match self.deposits_follow_size {
            true => value_bytes.div_ceil(DEPOSIT_UNIT_BYTES).max(1),
            false => 1,
        };
        Amount(entry_deposit.0.saturating_mul(units as u64))
    }
}
