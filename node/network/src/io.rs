//! The inputs and effects of the network core.

use crate::{
    fetcher::RequestId,
    link::Transmission,
    packet::Packet,
    peers::{FetchVerdict, PeerLink},
    router::Route,
    status::OwnStatus,
};
use ledger::{
    block::Block,
    certificate::Certificate,
    envelope::EnvelopeId,
    hash::{BlockHash, TxId},
    keys::PublicKey,
    state::entries::ValidatorSets,
    transaction::VerifiedTransaction,
    units::{Height, Round},
};
use replica::{Input, NetworkCommand, PeerHead, message::Message};
use std::sync::Arc;

/// What a request asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    Proposal(Height, Round, BlockHash),
    /// The ids are in ascending order.
    Bodies(Vec<TxId>),
    Blocks {
        from: Height,
        max: u32,
    },
    Header(Height),
}

/// A decoded answer. The driver has verified the signatures of its transactions, and that each
/// block's body matches its header. Nothing else about it is known.
#[derive(Clone, Debug)]
pub enum Fetched {
    Proposal(Message),
    Bodies(Vec<VerifiedTransaction>),
    Blocks(Vec<(Arc<Block>, Certificate)>),
    /// The driver has passed the answer to the caller of [`NetworkInput::Fetch`].
    ForCaller,
    /// The peer does not have the data.
    Nothing,
    Failed,
}

#[derive(Clone, Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "most inputs are packets, and none is kept"
)]
pub enum NetworkInput {
    /// The time of [`crate::NetworkCore::next_tick`] has come.
    Tick,
    /// The replica runs, with the state after `height`. `incarnation` counts the node's starts.
    Begin {
        height: Height,
        sets: ValidatorSets,
        incarnation: u64,
    },
    /// A block is final, and these are the validators after it.
    Committed(Certificate, ValidatorSets),
    Command(NetworkCommand),
    /// The key by which peers know this node. With a signer, it changes at a takeover.
    OwnKey(PublicKey),
    /// Due every [`crate::STATUS_EVERY`].
    OwnStatus(OwnStatus),
    /// What a peer has sent has waited longer than [`crate::OWN_DELAY_MAX`] for this node.
    Overloaded,

    /// Replaces the list of connected peers.
    Peers(Vec<PeerLink>),
    /// What a peer has reported is void: its connection has ended, or it is on another branch.
    Disconnected(PublicKey),
    /// A consensus message in it must be verified, and must have passed [`replica::filter`].
    Packet {
        from: PublicKey,
        packet: Packet,
    },
    /// An envelope that a validator has signed. `origin` is the validator, even if its node has
    /// another key. The encoding is given if the transactions are verified, and may be relayed.
    Envelope {
        from: PublicKey,
        origin: PublicKey,
        id: EnvelopeId,
        bytes: Option<Vec<u8>>,
    },
    Acknowledged {
        from: PublicKey,
        probe: u64,
    },
    /// The answer to [`NetworkEffect::RequestStatus`].
    Head(PeerHead),
    /// The answer to [`NetworkEffect::AwaitEnvelopes`].
    EnvelopesHandled(BlockHash),

    /// A peer has requested bulk data. The answer must wait for [`NetworkEffect::AnswerTurn`], and
    /// [`Self::AnswerEnded`] must follow in any case. Tickets ascend.
    AnswerWaits {
        peer: PublicKey,
        ticket: u64,
        /// Whether the peer is fetching a snapshot, or has just done so.
        is_for_joining: bool,
    },
    /// The answer has been read from the disk, and has this size.
    AnswerBegan {
        peer: PublicKey,
        ticket: u64,
        bytes: u64,
    },
    /// The answer has been written to the connection, or given up.
    AnswerEnded {
        peer: PublicKey,
        ticket: u64,
    },

    /// Fetches something in the background, until the first answer or [`NetworkEffect::GaveUp`].
    Fetch {
        ticket: u64,
        wanted: Wanted,
        holders: Vec<PublicKey>,
    },
    /// What a caller has found a peer's answer to be.
    Verdict(PublicKey, FetchVerdict),
    /// So many more bytes of an answer have arrived.
    Progress(RequestId, u64),
    /// An answer is complete, and is being verified.
    Arrived(RequestId),
    /// The replica must get the inputs that this returns before any other input.
    Answer(RequestId, Fetched),
}

/// Something that the driver must do, in order.
#[derive(Clone, Debug)]
pub enum NetworkEffect {
    Route(Route),
    Transmit(PublicKey, Transmission),
    /// An answer may be sent. It gets no further block or transaction once it has so many bytes.
    AnswerTurn {
        ticket: u64,
        bytes_max: u64,
    },
    /// Request the peer's status with the proof of its height, unless such a request is open.
    RequestStatus(PublicKey),
    Request {
        id: RequestId,
        peer: PublicKey,
        wanted: Wanted,
        /// `None` if the replica needs the answer.
        ticket: Option<u64>,
    },
    Cancel(RequestId),
    /// No holder has answered the fetch with this ticket.
    GaveUp(u64),
    /// Report when the replica has handled the envelopes that have arrived by now. They may
    /// contain the missing transactions of this block.
    AwaitEnvelopes(BlockHash),
    Replica(Input),
}
