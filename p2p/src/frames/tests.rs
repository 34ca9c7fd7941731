//! Tests of frames: they are read as written, rejected when too long, and never allocated in advance.

use super::*;
use libp2p::futures::io::Cursor;
use std::{
    pin::Pin,
    task::{Context, Poll},
};

const TIMEOUT: Duration = Duration::from_secs(10);

async fn read<T: AsyncRead + Unpin + Send>(io: &mut T, max: u32) -> io::Result<Vec<u8>> {
    read_answer(io, max, TIMEOUT, &AnswerProgress::default()).await
}

/// Sends an answer of a megabyte, in parts of a kilobyte with a pause before each.
struct Paced {
    answer: Cursor<Vec<u8>>,
    pause: tokio::time::Interval,
}

impl Paced {
    fn new(pause: Duration) -> Self {
        let mut answer = (1_u32 << 20).to_be_bytes().to_vec();
        answer.resize(4 + (1 << 20), 7);
        Self {
            answer: Cursor::new(answer),
            pause: tokio::time::interval(pause),
        }
    }
}

impl AsyncRead for Paced {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        std::task::ready!(self.pause.poll_tick(context));
        let part = buffer.len().min(1 << 10);
        Pin::new(&mut self.answer).poll_read(context, &mut buffer[..part])
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_answer_may_take_many_timeouts_and_a_trickle_may_not() {
    let slow = read(&mut Paced::new(TIMEOUT / 40), 1 << 20).await;
    assert_eq!(slow.expect("arrives").len(), 1 << 20);
    let trickle = read(&mut Paced::new(TIMEOUT / 20), 1 << 20).await;
    assert_eq!(
        trickle.expect_err("is given up").kind(),
        io::ErrorKind::TimedOut
    );
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_nobody_waits_for_is_not_read_further() {
    let progress = AnswerProgress::default();
    let mut source = Paced::new(TIMEOUT / 100);
    let cancel = async {
        while progress.received.load(Ordering::Relaxed) == 0 {
            tokio::time::advance(TIMEOUT / 100).await;
        }
        progress.is_cancelled.store(true, Ordering::Relaxed);
    };
    let (read, ()) = tokio::join!(
        read_answer(&mut source, 1 << 20, TIMEOUT, &progress),
        cancel
    );
    assert_eq!(
        read.expect_err("is cancelled").kind(),
        io::ErrorKind::ConnectionAborted
    );
    assert!(source.answer.position() < 8 << 10);
}

#[tokio::test]
async fn a_frame_is_read_as_written() {
    let mut io = Cursor::new(Vec::new());
    write(&mut io, b"hello", TIMEOUT).await.expect("writes");
    assert_eq!(io.get_ref(), b"\0\0\0\x05hello");
    io.set_position(0);
    assert_eq!(read(&mut io, 5).await.expect("reads"), b"hello");
}

#[tokio::test]
async fn an_empty_stream_is_a_refusal_and_half_a_frame_is_not() {
    let error = read(&mut Cursor::new(b""), 9).await.expect_err("empty");
    assert_eq!(FrameError::of(&error), Some(FrameError::Missing));
    for cut in [&b"\0\0"[..], b"\0\0\0\x05hell"] {
        let error = read(&mut Cursor::new(cut), 9).await.expect_err("cut");
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        assert_eq!(FrameError::of(&error), None);
    }
}

/// A source that declares a large frame and sends almost nothing. It records the largest buffer that the reader has
/// offered.
struct DeclaredOnly {
    head: &'static [u8],
    offered_max: usize,
}

impl AsyncRead for DeclaredOnly {
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        self.offered_max = self.offered_max.max(buffer.len());
        let count = self.head.len().min(buffer.len());
        let (now, later) = self.head.split_at(count);
        buffer[..count].copy_from_slice(now);
        self.head = later;
        Poll::Ready(Ok(count))
    }
}

#[tokio::test]
async fn a_length_above_the_limit_is_rejected_before_the_body_is_read() {
    let mut source = DeclaredOnly {
        head: &[0xff, 0xff, 0xff, 0xff, 1, 2, 3],
        offered_max: 0,
    };
    let error = read(&mut source, RESPONSE_BYTES_MAX)
        .await
        .expect_err("too large");
    assert_eq!(
        FrameError::of(&error),
        Some(FrameError::TooLarge {
            found: u32::MAX,
            max: RESPONSE_BYTES_MAX
        })
    );
    assert_eq!(source.offered_max, 3, "only the length was read");
}

#[tokio::test]
async fn a_declared_length_allocates_little() {
    let mut source = DeclaredOnly {
        head: &[0, 0x80, 0, 0, 7, 7],
        offered_max: 0,
    };
    let error = read(&mut source, 8 << 20).await.expect_err("cut short");
    assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    assert!(
        source.offered_max <= STEP_BYTES,
        "{} bytes allocated in advance",
        source.offered_max
    );
}

#[tokio::test]
async fn the_size_of_an_answer_is_limited_by_its_request() {
    let protocol = StreamProtocol::new("/test");
    let mut frames = FrameCodec {
        response_bytes_max: RESPONSE_BYTES_MAX,
        memory: RequestMemory::default(),
        timeout: TIMEOUT,
        progress: Arc::default(),
    };
    let request = EncodedRequest {
        bytes: vec![1],
        answer_bytes_max: 4,
        progress: Arc::default(),
    };
    request_response::Codec::write_request(
        &mut frames,
        &protocol,
        &mut Cursor::new(Vec::new()),
        request,
    )
    .await
    .expect("writes");
    let mut answer = Cursor::new(b"\0\0\0\x05hello");
    let error = request_response::Codec::read_response(&mut frames, &protocol, &mut answer)
        .await
        .expect_err("one byte too many");
    let expected = FrameError::TooLarge { found: 5, max: 4 };
    assert_eq!(FrameError::of(&error), Some(expected));
}

/// Sends its content, and then stalls without closing the stream.
struct Stalled(Cursor<Vec<u8>>);

impl AsyncRead for Stalled {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        match Pin::new(&mut self.0).poll_read(context, buffer) {
            Poll::Ready(Ok(0)) => Poll::Pending,
            other => other,
        }
    }
}

/// Regression test: 80 peers took 1.8 GB of memory by starting 96 requests each without sending the last byte.
#[tokio::test]
async fn incomplete_requests_take_limited_memory_and_do_not_block_others() {
    use crate::request_memory::INCOMPLETE_BYTES_MAX;
    const BEGUN: usize = 300;
    let memory = RequestMemory::default();
    let read = |sent: Vec<u8>| {
        let memory = memory.clone();
        // Otherwise tokio makes this task yield after 128 cancellations.
        tokio::task::unconstrained(async move {
            read_request(&mut Stalled(Cursor::new(sent)), &memory, TIMEOUT).await
        })
    };
    let mut cut_short = REQUEST_BYTES_MAX.to_be_bytes().to_vec();
    cut_short.resize(3 + REQUEST_BYTES_MAX as usize, 7);
    let (mut waiting, mut ended) = (Vec::new(), 0);
    for _ in 0..BEGUN {
        let mut begun = Box::pin(read(cut_short.clone()));
        assert!(poll_once(&mut begun).is_pending());
        waiting.push(begun);
        waiting.retain_mut(|begun| {
            poll_once(begun).is_pending() || {
                ended += 1;
                false
            }
        });
        assert!(memory.bytes() <= INCOMPLETE_BYTES_MAX);
        assert!(waiting.len() * REQUEST_BYTES_MAX as usize <= INCOMPLETE_BYTES_MAX);
    }
    assert_eq!(ended + waiting.len(), BEGUN);
    let whole = poll_once(&mut Box::pin(read(b"\0\0\0\x05hello".to_vec())));
    assert!(matches!(whole, Poll::Ready(Ok(bytes)) if bytes == b"hello"));
    drop(waiting);
    assert_eq!(memory.bytes(), 0, "all memory is released");
}

fn poll_once<T>(future: &mut Pin<Box<impl Future<Output = T>>>) -> Poll<T> {
    future
        .as_mut()
        .poll(&mut Context::from_waker(std::task::Waker::noop()))
}
