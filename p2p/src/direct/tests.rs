//! What an outbox keeps and in which order it writes, and which frames a reader accepts.

use super::{
    frame::{DirectFrame, MalformedFrame, PartialEnvelope, PieceHeader},
    outbox::{Bulk, Outbox, WAITING_ITEMS_MAX},
};
use crate::delivery::Channel;
use std::{ops::Range, sync::Arc, task::Waker};

/// All frames that wait, as the peer reads them.
fn drain(outbox: &Outbox) -> Vec<DirectFrame> {
    let mut frames = Vec::new();
    loop {
        let mut buffer = Vec::new();
        outbox.take(&mut buffer, Waker::noop());
        if buffer.is_empty() {
            return frames;
        }
        assert_eq!(DirectFrame::read(&mut &buffer[..6]), Ok(None));
        let mut bytes = &buffer[..];
        while let Some(frame) = DirectFrame::read(&mut bytes).unwrap() {
            frames.push(frame);
        }
    }
}

fn piece(number: u64, range: Range<usize>) -> Bulk {
    let envelope = Arc::from(*b"an envelope");
    Bulk::Piece {
        number,
        envelope,
        range,
    }
}

#[test]
fn a_full_outbox_keeps_the_newest_messages_and_the_last_greeting() {
    let outbox = Outbox::new([7; 8]);
    outbox.set_greeting(b"hello");
    let messages: Vec<Arc<[u8]>> = (0..5_000_u16).map(|n| n.to_be_bytes().into()).collect();
    assert_eq!(outbox.push(&messages), 5_000 - WAITING_ITEMS_MAX);
    let greeting = DirectFrame::Greeting([7; 8], b"hello".into());
    let oldest = DirectFrame::Message(904_u16.to_be_bytes().into());
    assert_eq!(drain(&outbox)[..2], [greeting, oldest]);

    let large: Arc<[u8]> = vec![0; Channel::Consensus.bytes_max()].into();
    let three = [Arc::clone(&large), Arc::clone(&large), large];
    assert_eq!(outbox.push(&three), 1);
}

#[test]
fn votes_and_acknowledgements_overtake_bulk_data() {
    let outbox = Outbox::new([7; 8]);
    drain(&outbox);
    outbox.push_bulk(&[piece(1, 3..11), Bulk::Probe(5)]);
    outbox.push(&[Arc::from(*b"vote")]);
    outbox.acknowledge(8);
    outbox.acknowledge(9);
    let header = PieceHeader {
        envelope: 1,
        offset: 3,
        envelope_bytes: 11,
    };
    let expected = [
        DirectFrame::Acknowledgement(9),
        DirectFrame::Message(b"vote".into()),
        DirectFrame::Piece(header, b"envelope".into()),
        DirectFrame::Probe(5),
    ];
    assert_eq!(drain(&outbox), expected);
}

#[test]
fn only_an_envelope_with_all_its_pieces_arrives() {
    let arrived = |pieces: &[Bulk]| {
        let outbox = Outbox::new([7; 8]);
        outbox.push_bulk(pieces);
        let mut partial = PartialEnvelope::default();
        let add = |frame| match frame {
            DirectFrame::Piece(header, bytes) => partial.add(header, bytes),
            _ => None,
        };
        Vec::from_iter(drain(&outbox).into_iter().filter_map(add))
    };
    let whole = [b"an envelope"];
    assert_eq!(arrived(&[piece(1, 0..2), piece(1, 2..11)]), whole);
    assert_eq!(arrived(&[piece(1, 0..2), piece(2, 0..11)]), whole);
    assert!(arrived(&[piece(1, 0..2), piece(1, 3..11)]).is_empty());
    assert!(arrived(&[piece(1, 0..2), piece(2, 2..11)]).is_empty());
}

#[test]
fn a_wrong_header_is_refused_before_its_payload_arrives() {
    let headers = [
        [0, 0, 0x40, 0, 1],
        [1, 0, 2, 0, 0],
        [1, 0, 0, 0, 7],
        [2, 0, 0x30, 0, 0],
        [2, 0, 0, 0, 16],
        [3, 0, 0, 0, 9],
        [5, 0, 0, 0, 8],
    ];
    for header in headers {
        assert_eq!(DirectFrame::read(&mut &header[..]), Err(MalformedFrame));
    }
}

#[test]
fn a_piece_outside_its_envelope_is_refused() {
    for (offset, envelope_bytes) in [(4, 4), (0, 3 << 20), (u32::MAX, 9)] {
        let header = PieceHeader {
            envelope: 1,
            offset,
            envelope_bytes,
        };
        let frame = [&[2, 0, 0, 0, 17], &header.to_bytes()[..], &[7]].concat();
        assert_eq!(DirectFrame::read(&mut &frame[..]), Err(MalformedFrame));
    }
}
