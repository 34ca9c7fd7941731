//! The frames on a direct stream: a byte for the kind, four for the length, and the content.

use crate::delivery::Channel;

pub const GREETING_BYTES_MAX: usize = 64 << 10;

const HEADER_BYTES: usize = 5;
pub(super) const MESSAGE: u8 = 0;
pub(super) const GREETING: u8 = 1;
pub(super) const PIECE: u8 = 2;
pub(super) const PROBE: u8 = 3;
pub(super) const ACKNOWLEDGEMENT: u8 = 4;
pub(super) const SHARED_KEY: u8 = 5;

/// Tells a process from another one with the same key.
pub(super) type Instance = [u8; 8];

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DirectFrame {
    Message(Vec<u8>),
    Greeting(Instance, Vec<u8>),
    Piece(PieceHeader, Vec<u8>),
    Probe(u64),
    Acknowledgement(u64),
    /// The sender is also connected to another process with the receiver's key.
    SharedKey,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct MalformedFrame;

/// Says where in which envelope the bytes of a piece belong.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PieceHeader {
    pub envelope: u64,
    pub offset: u32,
    pub envelope_bytes: u32,
}

impl PieceHeader {
    const BYTES: usize = 16;

    pub(super) fn to_bytes(self) -> Vec<u8> {
        let mut bytes = self.envelope.to_be_bytes().to_vec();
        bytes.extend(self.offset.to_be_bytes());
        bytes.extend(self.envelope_bytes.to_be_bytes());
        bytes
    }
}

impl DirectFrame {
    /// Reads the first frame and advances `bytes` past it. `None` if it is not complete yet.
    pub(super) fn read(bytes: &mut &[u8]) -> Result<Option<Self>, MalformedFrame> {
        let Some(([kind, length @ ..], rest)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes(*length) as usize;
        let allowed = match *kind {
            MESSAGE => 0..=Channel::Consensus.bytes_max(),
            GREETING => size_of::<Instance>()..=size_of::<Instance>() + GREETING_BYTES_MAX,
            PIECE => {
                PieceHeader::BYTES + 1..=PieceHeader::BYTES + Channel::Transactions.bytes_max()
            }
            PROBE | ACKNOWLEDGEMENT => size_of::<u64>()..=size_of::<u64>(),
            SHARED_KEY => 0..=0,
            _ => return Err(MalformedFrame),
        };
        if !allowed.contains(&length) {
            return Err(MalformedFrame);
        }
        let Some((content, rest)) = rest.split_at_checked(length) else {
            return Ok(None);
        };
        *bytes = rest;
        Self::parse(*kind, content).map(Some).ok_or(MalformedFrame)
    }

    fn parse(kind: u8, content: &[u8]) -> Option<Self> {
        if kind == MESSAGE {
            return Some(Self::Message(content.to_vec()));
        }
        if kind == SHARED_KEY {
            return Some(Self::SharedKey);
        }
        let (first, rest) = content.split_first_chunk()?;
        match kind {
            GREETING => Some(Self::Greeting(*first, rest.to_vec())),
            PROBE => Some(Self::Probe(u64::from_be_bytes(*first))),
            ACKNOWLEDGEMENT => Some(Self::Acknowledgement(u64::from_be_bytes(*first))),
            _ => {
                let (offset, rest) = rest.split_first_chunk()?;
                let (envelope_bytes, rest) = rest.split_first_chunk()?;
                let header = PieceHeader {
                    envelope: u64::from_be_bytes(*first),
                    offset: u32::from_be_bytes(*offset),
                    envelope_bytes: u32::from_be_bytes(*envelope_bytes),
                };
                let total = header.envelope_bytes as usize;
                let fits = total <= Channel::Transactions.bytes_max()
                    && header.offset as usize + rest.len() <= total;
                fits.then(|| Self::Piece(header, rest.to_vec()))
            }
        }
    }
}

pub(super) fn write_frame(buffer: &mut Vec<u8>, kind: u8, [start, rest]: [&[u8]; 2]) {
    let length = u32::try_from(start.len() + rest.len()).unwrap_or(u32::MAX);
    buffer.push(kind);
    buffer.extend(length.to_be_bytes());
    buffer.extend(start);
    buffer.extend(rest);
}

/// The pieces of one envelope that have arrived so far.
#[derive(Debug, Default)]
pub(super) struct PartialEnvelope {
    first: PieceHeader,
    bytes: Vec<u8>,
}

impl PartialEnvelope {
    /// Returns the envelope if this piece completes it. A sender may abandon an envelope or lose a
    /// piece, so one that does not continue the last is no fault.
    pub(super) fn add(&mut self, header: PieceHeader, bytes: Vec<u8>) -> Option<Vec<u8>> {
        let is_next = header.offset as usize == self.bytes.len()
            && self.first
                == PieceHeader {
                    offset: 0,
                    ..header
                };
        if header.offset == 0 {
            self.first = header;
            self.bytes = bytes;
        } else if is_next {
            self.bytes.extend(bytes);
        } else {
            self.bytes = Vec::new();
            return None;
        }
        let is_complete = self.bytes.len() == header.envelope_bytes as usize;
        is_complete.then(|| std::mem::take(&mut self.bytes))
    }
}
