//! The frames on a request's stream: four big-endian bytes with the length, then the content. There is one frame in
//! each direction.
//!
//! A stream that ends before the first byte of the answer means that the request was refused. libp2p does this on the
//! other side when no answer is given.

use crate::request_memory::RequestMemory;
use libp2p::{
    StreamProtocol,
    futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    request_response,
};
use std::io;

/// The maximum size of a request: the ids of a block's transactions, and some reserve.
pub const REQUEST_BYTES_MAX: u32 = 256 << 10;
/// The maximum size of an answer: the largest block (20 MiB), and some reserve. Most kinds of requests allow far less.
pub const RESPONSE_BYTES_MAX: u32 = 24 << 20;
/// The number of bytes that are allocated at a time while a frame arrives. The declared length is not trusted.
const ALLOCATION_STEP_BYTES: usize = 64 << 10;
/// The number of bytes by which the memory account of a request grows at a time, from its first byte on.
const RESERVATION_STEP_BYTES: usize = 16 << 10;

/// An error in a frame. It is passed on inside an [`io::Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FrameError {
    #[error("the stream ended before a frame")]
    Missing,
    #[error("the frame has {found} bytes, more than the maximum of {max}")]
    TooLarge { found: u32, max: u32 },
}

impl FrameError {
    /// Returns the frame error inside an I/O error, if there is one.
    pub(crate) fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EncodedRequest {
    pub(crate) bytes: Vec<u8>,
    /// The maximum size of the answer that the requester accepts. Not sent.
    pub(crate) answer_bytes_max: u32,
}

/// Reads and writes frames. Their content is encoded and decoded elsewhere, outside the network task.
///
/// Each stream has its own clone. So the limit that [`request_response::Codec::write_request`] sets applies to the
/// answer that is read next.
#[derive(Clone, Debug)]
pub(crate) struct FrameCodec {
    pub(crate) response_bytes_max: u32,
    pub(crate) memory: RequestMemory,
}

async fn read<T: AsyncRead + Unpin + Send>(io: &mut T, max: u32) -> io::Result<Vec<u8>> {
    let length = read_length(io, max).await? as usize;
    let mut bytes = Vec::with_capacity(length.min(ALLOCATION_STEP_BYTES));
    read_part(io, length, &mut bytes).await?;
    Ok(bytes)
}

/// Reads a request. It is cancelled when it takes long and others need its memory.
async fn read_request<T: AsyncRead + Unpin + Send>(
    io: &mut T,
    memory: &RequestMemory,
) -> io::Result<Vec<u8>> {
    let (reservation, cancelled) = memory.begin();
    let whole = async {
        reservation.grow(RESERVATION_STEP_BYTES);
        let length = read_length(io, REQUEST_BYTES_MAX).await? as usize;
        let mut bytes = Vec::with_capacity(length.min(RESERVATION_STEP_BYTES));
        while bytes.len() < length {
            if !bytes.is_empty() {
                reservation.grow(RESERVATION_STEP_BYTES);
            }
            let part = (length - bytes.len()).min(RESERVATION_STEP_BYTES);
            read_part(io, part, &mut bytes).await?;
        }
        Ok(bytes)
    };
    tokio::select! {
        whole = whole => whole,
        _ = cancelled => Err(io::ErrorKind::TimedOut.into()),
    }
}

async fn read_length<T: AsyncRead + Unpin + Send>(io: &mut T, max: u32) -> io::Result<u32> {
    let mut length = [0; 4];
    let (first, rest) = length.split_at_mut(1);
    if io.read(first).await? == 0 {
        return Err(io::Error::other(FrameError::Missing));
    }
    io.read_exact(rest).await?;
    let length = u32::from_be_bytes(length);
    if length > max {
        return Err(io::Error::other(FrameError::TooLarge {
            found: length,
            max,
        }));
    }
    Ok(length)
}

/// Appends exactly `wanted` bytes to `bytes`. Memory grows as they arrive, and is zeroed only once. `read_to_end` would
/// zero all free space each time it waits, which adds up to gigabytes for an answer of some megabytes.
async fn read_part<T: AsyncRead + Unpin + Send>(
    io: &mut T,
    wanted: usize,
    bytes: &mut Vec<u8>,
) -> io::Result<()> {
    // `resize` writes byte by byte, unless its copy is from an optimised crate.
    static ZEROS: [u8; ALLOCATION_STEP_BYTES] = [0; ALLOCATION_STEP_BYTES];
    let end = bytes.len() + wanted;
    while bytes.len() < end {
        let start = bytes.len();
        bytes.extend_from_slice(&ZEROS[..(end - start).min(ZEROS.len())]);
        io.read_exact(bytes.split_at_mut(start).1).await?;
    }
    Ok(())
}

async fn write<T: AsyncWrite + Unpin + Send>(io: &mut T, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    io.write_all(&length.to_be_bytes()).await?;
    io.write_all(bytes).await?;
    io.flush().await
}

impl request_response::Codec for FrameCodec {
    type Protocol = StreamProtocol;
    type Request = EncodedRequest;
    type Response = Vec<u8>;

    async fn read_request<T>(
        &mut self,
        _: &StreamProtocol,
        io: &mut T,
    ) -> io::Result<EncodedRequest>
    where
        T: AsyncRead + Unpin + Send,
    {
        Ok(EncodedRequest {
            bytes: read_request(io, &self.memory).await?,
            answer_bytes_max: 0,
        })
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Vec<u8>>
    where
        T: AsyncRead + Unpin + Send,
    {
        read(io, self.response_bytes_max).await
    }

    async fn write_request<T>(
        &mut self,
        _: &StreamProtocol,
        io: &mut T,
        request: EncodedRequest,
    ) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        self.response_bytes_max = self.response_bytes_max.min(request.answer_bytes_max);
        write(io, &request.bytes).await
    }

    async fn write_response<T>(
        &mut self,
        _: &StreamProtocol,
        io: &mut T,
        bytes: Vec<u8>,
    ) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        write(io, &bytes).await
    }
}

#[cfg(test)]
mod tests;
