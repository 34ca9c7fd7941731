//! The errors of the network.

use libp2p::Multiaddr;
use std::io;

/// Returned when the network cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot listen on {address}: {source}")]
    Listen {
        address: Multiaddr,
        source: io::Error,
    },
    /// Any other error.
    #[error("cannot set up the network: {0}")]
    Setup(String),
}

/// Returned when a message cannot be published at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// The message is larger than the channel allows.
    #[error("the message has {found} bytes, more than the channel's maximum of {max}")]
    TooLarge {
        /// The size of the message in bytes.
        found: usize,
        /// The maximum size: [`crate::Channel::bytes_max`].
        max: usize,
    },
    /// The network task is overloaded.
    #[error("the network is busy")]
    Busy,
    #[error("the network has stopped")]
    Stopped,
}

/// Returned when a request is not answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum RequestError {
    #[error("the peer did not answer in time")]
    Timeout,
    /// The peer is not connected, or disconnected during the request.
    #[error("the peer is not connected")]
    Disconnected,
    #[error("the peer refused to answer")]
    Refused,
    /// The answer or the request is larger than allowed.
    #[error("the message is too large")]
    TooLarge,
    /// The answer does not match the request.
    #[error("the answer is malformed")]
    Malformed,
    #[error("too many requests to this peer are waiting for an answer")]
    Busy,
}
