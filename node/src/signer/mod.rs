//! Keeps a validator's key on another host than its node.
//!
//! The [`Signer`] listens, and each allowed node has a [`SignerLink`] to it. One of them is
//! *active*. The others are *spares*: they follow the chain, and one takes over when the active
//! node falls silent or behind, but only from a height at which nothing has been signed yet.
//!
//! # Trust
//! The signer trusts no node with the key. It signs only [`Signable`]s of one chain, never two for
//! one step, and has made each durable before. It cannot check blocks or quorums, so a faulty node
//! can make it vote wrongly or stop it. A node need not trust the signer: it verifies each answer.

mod guard;
mod guard_file;
mod link;
mod server;

pub use link::{SignerLink, SignerState};
pub use server::{Signer, SignerOptions};

use crate::replica::remote::Signable;
use ledger::{
    codec,
    envelope::CertifiedNode,
    hash::ChainId,
    keys::{PublicKey, Signature},
    units::Height,
};
use p2p::SecureStream;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::io;

#[derive(Debug, Serialize, Deserialize)]
struct Request {
    chain: ChainId,
    validator: PublicKey,
    question: Question,
}

#[derive(Debug, Serialize, Deserialize)]
enum Question {
    /// The node is alive, and decides this height next.
    Heartbeat(Height),
    Sign(Signable),
}

#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    /// The signer signs nothing for this node until an operator does what the text says.
    Refused(String),
    Active {
        certificate: (CertifiedNode, Signature),
        /// It signs no vote below this height.
        floor: Height,
    },
    Spare {
        /// The active node, and the last height at which it has signed.
        holder: PublicKey,
        height: Height,
    },
    Signed(Option<(Signable, Signature)>),
}

fn receive<T: DeserializeOwned + Serialize>(stream: &mut SecureStream) -> io::Result<T> {
    codec::decode(&stream.receive()?, SecureStream::BYTES_MAX).map_err(io::Error::other)
}
