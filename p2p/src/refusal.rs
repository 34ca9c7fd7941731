//! Tells a peer that it is refused because it lacks [`PEER_PROTOCOL`].
//!
//! Such a peer finds a request protocol in common, and would see only that its connections end. It
//! logs a text of this node in one case: an identify message without that protocol, which it takes
//! for one of another chain. So this node pushes such a message, with the reason as its version.

use crate::versions::PEER_PROTOCOL;
use libp2p::{
    StreamProtocol,
    futures::{AsyncWrite, AsyncWriteExt},
    identify,
    request_response::{self, ProtocolSupport},
};
use std::io;

/// The keys of `protocols` and `protocolVersion` in identify's Protocol Buffers message.
const PROTOCOLS_KEY: u8 = 3 << 3 | 2;
const VERSION_KEY: u8 = 5 << 3 | 2;

/// Each request sends the refusal.
pub(crate) type Refusals = request_response::Behaviour<RefusalCodec>;

pub(crate) fn refusals() -> Refusals {
    let push = (identify::PUSH_PROTOCOL_NAME, ProtocolSupport::Outbound);
    Refusals::with_codec(RefusalCodec, [push], request_response::Config::default())
}

/// Prefixes a length below 128, whose varint is one byte.
fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&[u8::try_from(bytes.len()).unwrap_or(0)], bytes].concat()
}

fn message() -> Vec<u8> {
    let reason = format!(
        "same chain, but this node is too old for the peer, which needs peer protocol \
         {PEER_PROTOCOL}: upgrade tintype"
    );
    let field = |key: u8, text: &str| [vec![key], with_length(text.as_bytes())].concat();
    // An empty list of protocols would leave the earlier one in place.
    with_length(
        &[
            field(PROTOCOLS_KEY, "/refused"),
            field(VERSION_KEY, &reason),
        ]
        .concat(),
    )
}

#[derive(Clone)]
pub(crate) struct RefusalCodec;

impl request_response::Codec for RefusalCodec {
    type Protocol = StreamProtocol;
    type Request = ();
    type Response = ();

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, (): ()) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&message()).await
    }

    async fn read_request<T: Send>(&mut self, _: &StreamProtocol, _: &mut T) -> io::Result<()> {
        Ok(())
    }

    async fn read_response<T: Send>(&mut self, _: &StreamProtocol, _: &mut T) -> io::Result<()> {
        Ok(())
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, _: &mut T, (): ()) -> io::Result<()>
    where
        T: Send,
    {
        Ok(())
    }
}
