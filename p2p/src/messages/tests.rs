//! Tests of requests and answers: their encoding as in `docs/internals/formats.md`, and the limits that their types do not
//! enforce.

use super::*;

fn bytes(text: &str) -> Payload {
    Payload(text.into())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|b| format!("{b:02x}")).collect()
}

/// The wire format must not change without a new [`crate::PEER_PROTOCOL`].
#[test]
fn the_wire_format_stays() {
    let blocks = WireRequest::Node(Request::Blocks {
        from: Height(258),
        max: 16,
    });
    assert_eq!(
        hex(&codec::encode(&blocks)),
        "00000000000000010000000000000102".to_owned() + "00000010"
    );
    assert_eq!(hex(&codec::encode(&WireRequest::Peers)), "00000001");
    let answer = WireResponse::Node(Response::Blocks(vec![bytes("a"), bytes("bc")]));
    assert_eq!(
        hex(&codec::encode(&answer)),
        "00000000000000010000000000000002".to_owned()
            + "000000000000000161"
            + "00000000000000026263"
    );
    let pruned = WireResponse::Node(Response::Pruned {
        earliest: Height(9),
    });
    assert_eq!(
        hex(&codec::encode(&pruned)),
        "00000000000000080000000000000009"
    );
}

/// All requests in the order of their numbers, field by field as in `docs/internals/formats.md`.
#[test]
fn every_request_keeps_its_number_and_fields() {
    let (at, height) = (Height(258), format!("{:016x}", 258));
    let (hash, id) = (Hash([10; 32]), "0a".repeat(32));
    let proposal = Request::Proposal {
        height: at,
        round: Round(3),
        block: BlockHash([10; 32]),
    };
    let questions = [
        (Request::Status, String::new()),
        (
            Request::Blocks { from: at, max: 16 },
            format!("{height}00000010"),
        ),
        (
            Request::Bodies {
                ids: vec![TxId([10; 32])],
            },
            format!("{:016x}{id}", 1),
        ),
        (proposal, format!("{height}00000003{id}")),
        (Request::Manifest { id: hash }, id.clone()),
        (
            Request::Chunk {
                id: hash,
                base: Some(hash),
            },
            format!("{id}01{id}"),
        ),
        (Request::Root { height: at }, height.clone()),
        (Request::Light { height: at }, height),
        (Request::Approvals(vec![]), "00".repeat(8)),
        (Request::Absence, String::new()),
        (Request::Clock, String::new()),
        (Request::Certificates(vec![]), "00".repeat(8)),
        (Request::Records, String::new()),
        (
            Request::File {
                file: ChainFile::PastBlocks,
                offset: 5,
            },
            format!("00000002{:016x}", 5),
        ),
    ];
    for (number, (request, fields)) in questions.into_iter().enumerate() {
        let found = hex(&codec::encode(&WireRequest::Node(request.clone())));
        let expected = format!("00000000{number:08x}{fields}");
        assert_eq!(found, expected, "the format has changed: {request:?}");
    }
}

/// All answers in the order of their numbers, field by field as in `docs/internals/formats.md`.
#[test]
fn every_response_keeps_its_number_and_fields() {
    let (at, height) = (Height(258), format!("{:016x}", 258));
    let (hash, id) = (Hash([10; 32]), "0a".repeat(32));
    let some = "0100000000000000016b";
    let status = Status {
        chain: ChainId([10; 32]),
        version: 1,
        height: at,
        earliest_block: Height(2),
        head: Some(bytes("k")),
        snapshots: vec![SnapshotOffer {
            height: at,
            manifest: hash,
            root: StateRoot([11; 32]),
            bytes: 5,
            chunks: 6,
        }],
        evidence: Some(bytes("k")),
    };
    let root = "0b".repeat(32);
    let offer = format!("{:016x}{height}{id}{root}{:016x}00000006", 1, 5);
    let status_bytes = format!("{id}00000001{height}{:016x}{some}{offer}{some}", 2);
    let list = format!("{:016x}{:016x}6b", 1, 1);
    let one = || Some(bytes("k"));
    let answers = [
        (Response::Status(Box::new(status)), status_bytes),
        (Response::Blocks(vec![bytes("k")]), list.clone()),
        (Response::Bodies(vec![bytes("k")]), list.clone()),
        (Response::Proposal(one()), some.to_owned()),
        (Response::Manifest(one()), some.to_owned()),
        (Response::Chunk(None), "00".to_owned()),
        (
            Response::Root(Some(StateRoot([11; 32]))),
            format!("01{root}"),
        ),
        (Response::Light(one()), some.to_owned()),
        (Response::Pruned { earliest: at }, height),
        (Response::Approvals, String::new()),
        (Response::Absence(one()), some.to_owned()),
        (Response::Clock(TimestampMs(9)), format!("{:016x}", 9)),
    ];
    for (number, (response, fields)) in answers.into_iter().enumerate() {
        let found = hex(&codec::encode(&WireResponse::Node(response.clone())));
        let expected = format!("00000000{number:08x}{fields}");
        assert_eq!(found, expected, "the format has changed: {response:?}");
    }
    let peers = hex(&codec::encode(&WireResponse::Peers(vec![bytes("k")])));
    assert_eq!(peers, format!("00000001{list}"));
}

#[test]
fn every_message_decodes_to_itself() {
    let requests = [
        Request::Status,
        Request::Bodies {
            ids: vec![TxId([1; 32]), TxId([2; 32])],
        },
        Request::Proposal {
            height: Height(3),
            round: Round(1),
            block: BlockHash([4; 32]),
        },
    ];
    for request in requests.map(WireRequest::Node) {
        let bytes = codec::encode(&request);
        let back: WireRequest = codec::decode(&bytes, bytes.len()).expect("decodes");
        assert_eq!(back, request);
    }
    let status = Status {
        chain: ChainId([6; 32]),
        version: 1,
        height: Height(7),
        earliest_block: Height(2),
        head: Some(bytes("head")),
        snapshots: vec![SnapshotOffer {
            height: Height(5),
            manifest: Hash([8; 32]),
            root: StateRoot([9; 32]),
            bytes: 10,
            chunks: 1,
        }],
        evidence: None,
    };
    let answer = WireResponse::Node(Response::Status(Box::new(status)));
    let bytes = codec::encode(&answer);
    let back: WireResponse = codec::decode(&bytes, bytes.len()).expect("decodes");
    assert_eq!(back, answer);
}

#[test]
fn an_answer_must_match_its_request() {
    let two = Response::Blocks(vec![bytes("a"), bytes("b")]);
    let ask = |max| Request::Blocks {
        from: Height(1),
        max,
    };
    assert!(ask(2).is_answered_by(&two));
    assert!(!ask(1).is_answered_by(&two), "more than was asked for");
    assert!(!Request::Status.is_answered_by(&two), "another kind");
    let pruned = Response::Pruned {
        earliest: Height(9),
    };
    assert!(ask(1).is_answered_by(&pruned));
    assert!(!Request::Status.is_answered_by(&pruned));
}

/// Returns `count` different ids in ascending order.
fn ids(count: usize) -> Vec<TxId> {
    let id = |i: usize| {
        let mut id = [0; 32];
        id[..8].copy_from_slice(&(i as u64).to_be_bytes());
        TxId(id)
    };
    (0..count).map(id).collect()
}

#[test]
fn the_largest_request_fits_its_frame() {
    let most = Request::Bodies {
        ids: ids(BODIES_ASKED_MAX),
    };
    assert!(most.is_bounded());
    let size = codec::encode(&WireRequest::Node(most)).len();
    assert!(size <= crate::REQUEST_BYTES_MAX as usize, "{size} bytes");
    let more = Request::Bodies {
        ids: ids(BODIES_ASKED_MAX + 1),
    };
    assert!(!more.is_bounded());
}

/// Repeated ids would give a small request a very large answer.
#[test]
fn repeated_ids_are_rejected() {
    let [a, b] = [TxId([1; 32]), TxId([2; 32])];
    for (ids, bounded) in [
        (vec![], true),
        (vec![a, b], true),
        (vec![a, a], false),
        (vec![b, a], false),
    ] {
        let request = Request::Bodies { ids };
        assert_eq!(request.is_bounded(), bounded, "{request:?}");
    }
}
