//! Encodes what a raw peer writes to its streams.

use ledger::hash::ChainId;
use libp2p::{
    StreamProtocol,
    futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    request_response,
};
use node_network::Needs;
use p2p::{NAME_VERSION, REQUEST_BYTES_MAX};
use std::{future::pending, io};

/// The protocols of gossip and of direct streams. Here their streams are used like those of requests.
pub const GOSSIP: &str = "/meshsub/1.1.0";
pub const DIRECT: &str = "/tintype/direct/1";
/// The kind of a greeting's frame on a direct stream.
const GREETING: u8 = 1;

/// Data that is written to a stream or read from it.
#[derive(Clone, Debug)]
pub enum Frame {
    /// A complete request or response.
    Complete(Vec<u8>),
    /// A request of the largest size without its last byte.
    Unfinished,
    /// The first bytes of a stream that then stays open.
    Opening(Vec<u8>),
}

/// Encodes frames like the network crate: the length in four big-endian bytes, then the content.
#[derive(Clone, Debug)]
pub struct FrameCodec;

async fn read<T: AsyncRead + Unpin + Send>(io: &mut T) -> io::Result<Frame> {
    let mut length = [0; 4];
    io.read_exact(&mut length).await?;
    let mut bytes = vec![0; u32::from_be_bytes(length) as usize];
    io.read_exact(&mut bytes).await?;
    Ok(Frame::Complete(bytes))
}

async fn write<T: AsyncWrite + Unpin + Send>(io: &mut T, bytes: &[u8]) -> io::Result<()> {
    io.write_all(&(bytes.len() as u32).to_be_bytes()).await?;
    io.write_all(bytes).await?;
    io.flush().await
}

impl request_response::Codec for FrameCodec {
    type Protocol = StreamProtocol;
    type Request = Frame;
    type Response = Frame;

    async fn read_request<T>(&mut self, protocol: &StreamProtocol, io: &mut T) -> io::Result<Frame>
    where
        T: AsyncRead + Unpin + Send,
    {
        match protocol.as_ref() {
            name if name == GOSSIP || name.starts_with(DIRECT) => pending().await,
            _ => read(io).await,
        }
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Frame>
    where
        T: AsyncRead + Unpin + Send,
    {
        read(io).await
    }

    async fn write_request<T>(
        &mut self,
        _: &StreamProtocol,
        io: &mut T,
        frame: Frame,
    ) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        match frame {
            Frame::Complete(bytes) => write(io, &bytes).await,
            Frame::Unfinished => {
                io.write_all(&REQUEST_BYTES_MAX.to_be_bytes()).await?;
                io.write_all(&vec![0; REQUEST_BYTES_MAX as usize - 1])
                    .await?;
                io.flush().await?;
                pending().await
            }
            Frame::Opening(bytes) => {
                io.write_all(&bytes).await?;
                io.flush().await?;
                pending().await
            }
        }
    }

    async fn write_response<T>(
        &mut self,
        _: &StreamProtocol,
        io: &mut T,
        frame: Frame,
    ) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        match frame {
            Frame::Complete(bytes) => write(io, &bytes).await,
            Frame::Unfinished | Frame::Opening(_) => pending().await,
        }
    }
}

/// Encodes the first frame of a direct stream. Eight zeros name the process.
pub fn greeting(needs: &Needs) -> Vec<u8> {
    let content = [vec![0; 8], needs.encode()].concat();
    let length = (content.len() as u32).to_be_bytes();
    [&[GREETING][..], &length, &content].concat()
}

/// Encodes a gossip message in Protocol Buffers. It subscribes to attestations and joins their mesh.
pub fn subscription(chain: &ChainId) -> Vec<u8> {
    let (mut rpc, mut control) = (Vec::new(), Vec::new());
    let topic = format!("tintype/{NAME_VERSION}/{chain}/attestations");
    let mut subscribe = vec![8, 1];
    field(&mut subscribe, 2, topic.as_bytes());
    field(&mut rpc, 1, &subscribe);
    let mut graft = Vec::new();
    field(&mut graft, 1, topic.as_bytes());
    field(&mut control, 3, &graft);
    field(&mut rpc, 3, &control);
    let mut frame = Vec::new();
    number(&mut frame, rpc.len());
    frame.extend_from_slice(&rpc);
    frame
}

/// Appends a field of bytes.
fn field(out: &mut Vec<u8>, tag: usize, bytes: &[u8]) {
    number(out, tag << 3 | 2);
    number(out, bytes.len());
    out.extend_from_slice(bytes);
}

/// Appends a number as a varint: seven bits in each byte.
fn number(out: &mut Vec<u8>, mut rest: usize) {
    while rest >= 0x80 {
        out.push((rest & 0x7f) as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}
