//! JSON documents of the event stream.

use super::{Receipt, Snapshot, SyncProgress, TransactionDetail, reading};
use ledger::{
    block::Header,
    certificate::Certificate,
    hash::{Address, BlockHash, StateRoot, TxId},
    units::{Height, Round, TimestampMs},
};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{fmt, str::FromStr};

/// An event of `/v1/events`. The field `event` is also the name of the server-sent event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    /// A block became final.
    Block(BlockEvent),
    /// A snapshot was written to disk.
    Snapshot(Snapshot),
    /// A sync made progress.
    Sync(SyncProgress),
    /// Something is wrong with this node, a peer or the chain, and an operator must look at it.
    Alarm(Alarm),
    /// The client read too slowly, and events were dropped. Blocks are sent all the same.
    Lagged(Lagged),
}

/// A block that became final.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct BlockEvent {
    pub height: Height,
    /// The round it was decided in.
    pub round: Round,
    pub hash: BlockHash,
    /// The state root after the block.
    pub state_root: StateRoot,
    /// Address of the proposer.
    pub proposer: Address,
    /// The proposer's clock, in milliseconds since the Unix epoch.
    pub time: TimestampMs,
    /// Number of transactions in the block.
    pub transactions: u64,
    /// How many of these are reports of nodes about waiting transactions, or pages of receipts. No client has sent them.
    #[serde(default)]
    pub reports: u64,
    /// Ids of the transactions, in order. With a filter, only those that it selects.
    #[serde(default)]
    pub transaction_ids: Vec<TxId>,
    /// What these transactions do. Only with a filter or `?details=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Vec<TransactionDetail>>,
    /// Number of transactions that somebody has sent: all but reports of nodes and pages of receipts.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required = true))]
    pub sent_transactions: u64,
    /// The receipts of the transactions in `details`.
    #[serde(default, deserialize_with = "reading::lenient")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub receipts: Vec<Receipt>,
    /// Save this when the event is handled, and continue with `?after=`.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = String, required = true))]
    pub position: EventPosition,
    /// The block's header. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Object>))]
    pub header: Option<Box<Header>>,
    /// The certificate of that header. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Object>))]
    pub certificate: Option<Box<Certificate>>,
    /// Only from a client: whether it has verified the block and the listed transactions. No proof
    /// covers `reports`, `sent_transactions` and movements, or shows that a filter has missed nothing.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub verified: Option<bool>,
}

impl BlockEvent {
    /// Describes a block with these transactions, without details. `round` is the round it was decided in.
    pub fn new(header: &Header, round: Round, transaction_ids: Vec<TxId>) -> Self {
        let hash = header.hash();
        Self {
            height: header.height,
            round,
            hash,
            state_root: header.state_root,
            proposer: header.proposer,
            time: header.time,
            transactions: transaction_ids.len() as u64,
            reports: 0,
            sent_transactions: transaction_ids.len() as u64,
            transaction_ids,
            details: None,
            receipts: Vec::new(),
            position: EventPosition::after_block(header.height, hash, header.time),
            header: None,
            certificate: None,
            verified: None,
        }
    }

    /// Derives `position`, `sent_transactions` and the facts of `details` from the other fields.
    pub fn derive_facts(&mut self) {
        self.position = EventPosition::from(&*self);
        self.sent_transactions = self.transactions.saturating_sub(self.reports);
        if let Some(details) = &mut self.details {
            TransactionDetail::derive_all(details, self.receipts.clone());
        }
    }
}

/// A problem that an operator must look at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Alarm {
    /// `diverged`, `peer_differs`, `equivocation`, `votes_missing`, `not_voting`, `stands_still`, `clock_wrong`,
    /// `cannot_follow`, `needs_upgrade`
    /// or `validator_absent`. `validator_back` is no problem: it says that an absence has ended.
    /// `blocks_undone` begins a stream that continues after a height whose block a restore has replaced.
    pub alarm: String,
    pub height: Height,
    /// Describes the problem and what to do.
    pub message: String,
    /// The state root that this node computed or compared with, if any.
    #[serde(rename = "here")]
    pub own_root: Option<StateRoot>,
    /// The certified state root, or the one that the peer attests, if any.
    #[serde(rename = "theirs")]
    pub other_root: Option<StateRoot>,
    /// What the alarm is about: a block, a peer's key, a validator's address, or a height.
    pub subject: String,
}

impl Alarm {
    /// A stream continues after a height whose block a restore has replaced. Only the consumer
    /// knows which of the two blocks it has seen.
    pub const BLOCKS_UNDONE: &'static str = "blocks_undone";
}

/// The last block that a consumer of events has handled, written `HEIGHT:HASH:TIME`. A height alone
/// does not show whether the chain went back. The time shows it before the chain has grown again.
///
/// The position of a payment is within its block, and is written `HEIGHT:HASH:TIME:INDEX:N`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventPosition {
    pub height: Height,
    pub hash: BlockHash,
    pub time: TimestampMs,
    /// The index of a transaction in the block, and the number of a payment among those that the
    /// transaction makes to one account. `None` after the whole block.
    pub payment: Option<(u32, u32)>,
}

impl EventPosition {
    pub const fn after_block(height: Height, hash: BlockHash, time: TimestampMs) -> Self {
        Self {
            height,
            hash,
            time,
            payment: None,
        }
    }

    /// The first block that is not completely handled.
    pub fn next_height(&self) -> Height {
        match self.payment {
            Some(_) => self.height,
            None => self.height.next(),
        }
    }
}

impl From<&BlockEvent> for EventPosition {
    fn from(block: &BlockEvent) -> Self {
        Self::after_block(block.height, block.hash, block.time)
    }
}

impl fmt::Display for EventPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.height.0, self.hash, self.time.0)?;
        if let Some((index, number)) = self.payment {
            write!(f, ":{index}:{number}")?;
        }
        Ok(())
    }
}

impl FromStr for EventPosition {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let mut parts = text.split(':');
            let position = Self {
                height: Height(parts.next()?.parse().ok().filter(|height| *height > 0)?),
                hash: parts.next()?.parse().ok()?,
                time: TimestampMs(parts.next()?.parse().ok()?),
                payment: match parts.next() {
                    Some(index) => Some((index.parse().ok()?, parts.next()?.parse().ok()?)),
                    None => None,
                },
            };
            parts.next().is_none().then_some(position)
        };
        parse().ok_or(
            "a position is HEIGHT:HASH:TIME, as in a block event, or HEIGHT:HASH:TIME:INDEX:N, as in a payment",
        )
    }
}

impl Serialize for EventPosition {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for EventPosition {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

/// Some events were dropped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Lagged {
    /// Number of dropped events.
    pub missed: u64,
}

impl Event {
    /// The [names](Self::name) of all kinds. A later node may send others.
    pub const NAMES: [&'static str; 5] = ["block", "snapshot", "sync", "alarm", "lagged"];

    /// The name of the server-sent event.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Block(_) => "block",
            Self::Snapshot(_) => "snapshot",
            Self::Sync(_) => "sync",
            Self::Alarm(_) => "alarm",
            Self::Lagged(_) => "lagged",
        }
    }
}
