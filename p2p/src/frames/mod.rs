//! The frames on a request's stream: four big-endian bytes with the length, then the content. There is one frame in
//! each direction.
//!
//! A stream that ends before the first byte of the answer means that the request was refused. libp2p does this on the
//! other side when no answer is given.
//!
//! A frame may take any time, as long as it moves at a minimum rate: [`STEP_BYTES`] in each timeout.

use crate::request_memory::RequestMemory;
use libp2p::{
    StreamProtocol,
    futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    request_response,
};
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, timeout_at};

/// The maximum size of a request: the ids of a block's transactions, and some reserve.
pub const REQUEST_BYTES_MAX: u32 = 256 << 10;
/// The maximum size of an answer: the largest block (20 MiB), and some reserve. Most kinds of requests allow far less.
pub const RESPONSE_BYTES_MAX: u32 = 24 << 20;
/// The number of bytes that must arrive within each timeout. They are also allocated at a time, since the declared
/// length is not trusted.
const STEP_BYTES: usize = 32 << 10;
/// The timeouts that the largest request and answer may take together.
pub(crate) const TIMEOUTS_MAX: u32 = (REQUEST_BYTES_MAX + RESPONSE_BYTES_MAX) / (32 << 10) + 4;
/// The longest that a writer waits for its reader, in timeouts. Yamux lets it continue after 128 KiB or more.
const SAVED_TIMEOUTS_MAX: u32 = 4;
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

#[derive(Clone, Debug)]
pub(crate) struct EncodedRequest {
    pub(crate) bytes: Vec<u8>,
    /// The maximum size of the answer that the requester accepts. Not sent.
    pub(crate) answer_bytes_max: u32,
    pub(crate) progress: Arc<AnswerProgress>,
}

/// What the reader of an answer and its requester tell each other.
#[derive(Debug, Default)]
pub(crate) struct AnswerProgress {
    pub(crate) received: AtomicUsize,
    /// Nobody waits for the rest, so it should not take up the link.
    pub(crate) is_cancelled: AtomicBool,
}

/// Reads and writes frames. Their content is encoded and decoded elsewhere, outside the network task.
///
/// Each stream has its own clone. So the limit that [`request_response::Codec::write_request`] sets applies to the
/// answer that is read next.
#[derive(Clone, Debug)]
pub(crate) struct FrameCodec {
    pub(crate) response_bytes_max: u32,
    pub(crate) memory: RequestMemory,
    pub(crate) timeout: Duration,
    pub(crate) progress: Arc<AnswerProgress>,
}

async fn until<T>(deadline: Instant, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout_at(deadline, step).await?
}

async fn read_answer<T: AsyncRead + Unpin + Send>(
    io: &mut T,
    max: u32,
    timeout: Duration,
    progress: &AnswerProgress,
) -> io::Result<Vec<u8>> {
    let length = until(Instant::now() + timeout, read_length(io, max)).await? as usize;
    let mut bytes = Vec::new();
    while bytes.len() < length {
        let deadline = Instant::now() + timeout;
        let mut room = grow(&mut bytes, length, STEP_BYTES);
        while !room.is_empty() {
            if progress.is_cancelled.load(Ordering::Relaxed) {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
            let read = until(deadline, io.read(room)).await?;
            if read == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            progress.received.fetch_add(read, Ordering::Relaxed);
            room = &mut room[read..];
        }
    }
    Ok(bytes)
}

/// Reads a request. It is cancelled when it takes long and others need its memory.
async fn read_request<T: AsyncRead + Unpin + Send>(
    io: &mut T,
    memory: &RequestMemory,
    timeout: Duration,
) -> io::Result<Vec<u8>> {
    let (reservation, cancelled) = memory.begin();
    let whole = async {
        reservation.grow(RESERVATION_STEP_BYTES);
        let mut deadline = Instant::now() + timeout;
        let length = until(deadline, read_length(io, REQUEST_BYTES_MAX)).await? as usize;
        let mut bytes = Vec::new();
        while bytes.len() < length {
            if !bytes.is_empty() {
                reservation.grow(RESERVATION_STEP_BYTES);
            }
            let room = grow(&mut bytes, length, RESERVATION_STEP_BYTES);
            until(deadline, io.read_exact(room)).await?;
            if bytes.len().is_multiple_of(STEP_BYTES) {
                deadline = Instant::now() + timeout;
            }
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

/// Appends up to `step` zeros to a frame of `length` bytes, and returns them. So memory grows as the bytes arrive, and
/// is zeroed only once. `read_to_end` would zero all free space each time it waits, which adds up to gigabytes for an
/// answer of some megabytes.
fn grow(bytes: &mut Vec<u8>, length: usize, step: usize) -> &mut [u8] {
    // `resize` writes byte by byte, unless its copy is from an optimised crate.
    static ZEROS: [u8; STEP_BYTES] = [0; STEP_BYTES];
    let start = bytes.len();
    bytes.extend_from_slice(&ZEROS[..step.min(length - start)]);
    &mut bytes[start..]
}

/// Yamux takes hundreds of kilobytes at once, and then nothing until the peer has read them. So each step adds to the
/// time that is left.
async fn write<T: AsyncWrite + Unpin + Send>(
    io: &mut T,
    bytes: &[u8],
    timeout: Duration,
) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    let mut deadline = Instant::now() + timeout;
    until(deadline, io.write_all(&length.to_be_bytes())).await?;
    for step in bytes.chunks(STEP_BYTES) {
        until(deadline, io.write_all(step)).await?;
        deadline = (deadline + timeout).min(Instant::now() + timeout * SAVED_TIMEOUTS_MAX);
    }
    until(deadline, io.flush()).await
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
            bytes: read_request(io, &self.memory, self.timeout).await?,
            answer_bytes_max: 0,
            progress: Arc::default(),
        })
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Vec<u8>>
    where
        T: AsyncRead + Unpin + Send,
    {
        read_answer(io, self.response_bytes_max, self.timeout, &self.progress).await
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
        self.progress = request.progress;
        write(io, &request.bytes, self.timeout).await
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
        write(io, &bytes, self.timeout).await
    }
}

#[cfg(test)]
mod tests;
