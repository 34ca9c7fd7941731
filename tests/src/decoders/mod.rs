//! Every decoder of data from outside (peers, clients, disks, operators) as a plain function. `tests/tests/decoders.rs` and the fuzz
//! targets in `tests/fuzz` run the same functions.
//!
//! Each function does what the node does: it decodes the bytes and verifies the result. It must not panic, and must not allocate memory for
//! lengths that the bytes only claim. Accepted bytes must be the canonical encoding of the result. The function returns whether it accepted
//! them.
//!
//! Not here: the frames around requests, which are private to `p2p` and tested there; and the JSON body of `POST /v1/transactions`, which
//! is private to `node::api` and tested there. The transactions inside it are tested here.

pub mod mutate;
mod programs;
mod samples;

use crate::chain::CHAIN;
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    codec::{self, encode},
    envelope::{Attestation, Envelope},
    genesis::Genesis,
    hash::Hash,
    hash_prefix::HashPrefix,
    light::{Checkpoint, LightBlock, TrustedHeader},
    state::{
        State,
        entries::Key,
        places::PlaceFinder,
        tree::{Part, PlaceRange, Proof, RangeProof, fold},
    },
    store::{LogReader, Wal},
    transaction::SignedTransaction,
    units::Height,
    untrusted::Untrusted,
};
use node::{
    config::{Config, parse_key},
    replica::message::{Message, VoteSet, WalRecord},
};
use node_network::{
    DecidedBlock, FeedId, FeedOffer, FeedPosition, Heartbeat, HeldSummary, Needs, Packet, ShortId,
};
use p2p::{Multiaddr, Request, Response};
use programs::program;
use samples::Samples;
use serde::{Serialize, de::DeserializeOwned};
use snapshot::{
    archive::{Section, UnverifiedArchive},
    chunk,
    manifest::UntrustedManifest,
    state_diff::decode_parts,
};
use std::{fs, path::Path, sync::LazyLock};

/// A decoder, with valid and almost valid input, from which tests make more.
pub struct Decoder {
    /// Also the name of its fuzz target.
    pub name: &'static str,
    /// Decodes and verifies bytes. Returns whether they were accepted.
    pub run: fn(&[u8]) -> bool,
    /// Sample input. The decoder accepts at least one of them.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Approximate time of one run in units of 10 µs. Tests run expensive decoders less often.
    pub cost: u32,
}

static SAMPLES: LazyLock<Samples> = LazyLock::new(Samples::new);

macro_rules! decoders {
    ($($name:ident, $cost:literal, $seeds:expr;)*) => {
        pub const ALL: &[Decoder] = &[$(Decoder {
            name: stringify!($name),
            run: $name,
            seeds: || $seeds,
            cost: $cost,
        }),*];
    };
}

decoders! {
    transaction, 8, SAMPLES.transactions.iter().map(encode).collect();
    envelope, 8, vec![encode(&SAMPLES.envelope)];
    attestation, 8, vec![encode(&SAMPLES.attestation)];
    certified_header, 20, vec![encode(&SAMPLES.certified)];
    committed_block, 30, SAMPLES.committed_blocks();
    message, 1, SAMPLES.messages().iter().map(encode).collect();
    packet, 1, packets().iter().map(encode).collect();
    greeting, 1, greetings();
    wal_record, 1, SAMPLES.wal_records().iter().map(encode).collect();
    manifest, 40, vec![SAMPLES.manifest.encode()];
    chunk_of_a_manifest, 10, vec![SAMPLES.chunk.clone()];
    patch_of_a_chunk, 10, vec![SAMPLES.patch.clone()];
    archive, 60, vec![SAMPLES.archive()];
    section, 5, vec![encode(&Section::Waiting(SAMPLES.transactions[0].clone()))];
    legacy_transaction, 5, vec![encode(&SAMPLES.transactions[0])];
    state_key, 1, SAMPLES.state_keys().iter().map(Key::encode).collect();
    proof, 2, SAMPLES.proofs().iter().map(encode).collect();
    range_proof, 4, SAMPLES.range_proofs().iter().map(encode).collect();
    state_parts, 1, vec![encode(&SAMPLES.state_parts())];
    light_block, 20, vec![encode(&SAMPLES.light_block())];
    request, 1, SAMPLES.requests().iter().map(encode).collect();
    response, 1, SAMPLES.responses().iter().map(encode).collect();
    peer_address, 1, SAMPLES.addresses();
    genesis_json, 8, vec![SAMPLES.genesis.to_json().into_bytes()];
    config_toml, 20, SAMPLES.configs();
    key_file, 4, vec![b"11".repeat(32), [&b"aF".repeat(32)[..], b"\n"].concat()];
    hex_text, 1, vec![b"0123456789abcdef".repeat(4), b"01234567".to_vec()];
    submitted_list, 5, vec![encode(&vec![encode(&SAMPLES.transactions[0]); 3])];
    log_segment, 100, SAMPLES.log_segment();
    wal_file, 300, SAMPLES.wal_file();
    program, 30, programs::seeds();
}

/// The decoder with this name, which a fuzz target finds while it is compiled. It then links no
/// other decoder, and libFuzzer has fewer counters to clear and to read for each input.
pub const fn named(name: &str) -> &'static Decoder {
    let mut index = 0;
    while !ALL[index]
        .name
        .as_bytes()
        .eq_ignore_ascii_case(name.as_bytes())
    {
        index += 1;
    }
    &ALL[index]
}

/// Asserts that accepted bytes are the canonical encoding of the decoded value.
fn assert_canonical<T: Serialize>(value: &T, bytes: &[u8]) {
    assert!(encode(value) == bytes, "accepted a non-canonical encoding");
}

fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let value = codec::decode(bytes, bytes.len()).ok()?;
    assert_canonical(&value, bytes);
    Some(value)
}

fn transaction(bytes: &[u8]) -> bool {
    SignedTransaction::decode(bytes).is_ok_and(|claim| {
        assert_canonical(claim.claim(), bytes);
        claim
            .verify(&CHAIN)
            .is_ok_and(|verified| verified.check_limits(&SAMPLES.genesis.parameters).is_ok())
    })
}

fn envelope(bytes: &[u8]) -> bool {
    Envelope::decode(bytes).is_ok_and(|claim| {
        assert_canonical(claim.claim(), bytes);
        claim.verify_origin(&CHAIN).is_ok_and(|envelope| {
            let untrusted = envelope.transactions.into_iter().map(Untrusted::new);
            let checked = ledger::transaction::verify_batch(untrusted.collect(), &CHAIN);
            checked.iter().all(Result::is_ok)
        })
    })
}

fn attestation(bytes: &[u8]) -> bool {
    Attestation::decode(bytes).is_ok_and(|claim| {
        assert_canonical(claim.claim(), bytes);
        claim.verify(&CHAIN).is_ok()
    })
}

fn certified_header(bytes: &[u8]) -> bool {
    decode(bytes).is_some_and(|claim: CertifiedHeader| {
        let (height, block) = (claim.header.height, claim.header.hash());
        let set = &SAMPLES.validators;
        let verdict = claim.certificate.verify_for(height, block, &CHAIN, set);
        verdict.is_ok()
    })
}

fn committed_block(bytes: &[u8]) -> bool {
    // A node decodes the same bytes from its own log without some checks, because they have a checksum there.
    let own = CommittedBlock::from_log(bytes);
    let claim = CommittedBlock::decode(bytes);
    assert!(
        own.is_ok() || claim.is_err(),
        "accepted from a peer, but not from the own log"
    );
    claim.is_ok_and(|claim| {
        assert_canonical(claim.claim(), bytes);
        claim.verify_body().is_ok_and(|committed| {
            let CommittedBlock {
                block, certificate, ..
            } = committed;
            let (height, hash) = (block.header.height, block.header.hash());
            let set = &SAMPLES.validators;
            let certified = certificate.verify_for(height, hash, &CHAIN, set);
            certified.is_ok() && block.verify_transactions(&CHAIN).is_ok()
        })
    })
}

fn message(bytes: &[u8]) -> bool {
    Message::decode(bytes).is_ok_and(|message| {
        assert_canonical(&message, bytes);
        message.height() >= Height::GENESIS
    })
}

fn packet(bytes: &[u8]) -> bool {
    Packet::decode(bytes).is_ok()
}

fn packets() -> [Packet; 3] {
    let vote = SAMPLES.messages()[0].votes()[0].vote;
    let summary = HeldSummary {
        votes: [((vote.round, vote.kind, vote.block), vec![5])].into(),
        ..HeldSummary::default()
    };
    let heartbeat = Heartbeat {
        absence: Some(vec![1; 40]),
        ..Heartbeat::default()
    };
    let votes = VoteSet(SAMPLES.messages()[0].votes().to_vec());
    let block = DecidedBlock {
        proposal: None,
        votes: Message::RoundEnded(votes),
        positions: [(FeedId::Blocks, FeedPosition::of_block(vote.height))].into(),
    };
    [
        Packet::Holds(summary),
        Packet::Heartbeat(heartbeat),
        Packet::Decided(block),
    ]
}

fn greeting(bytes: &[u8]) -> bool {
    Needs::decode(bytes).is_ok()
}

fn greetings() -> Vec<Vec<u8>> {
    let mut with_feeds = Needs::default();
    let offer = FeedOffer {
        path: vec![ShortId(1), ShortId(2)],
        root: ShortId(2),
        is_full: false,
    };
    with_feeds.feeds.offers.insert(FeedId::Blocks, offer);
    vec![Needs::default().encode(), with_feeds.encode()]
}

fn wal_record(bytes: &[u8]) -> bool {
    codec::decode_unchecked::<WalRecord>(bytes, codec::ENCODED_BYTES_MAX).is_ok()
}

fn manifest(bytes: &[u8]) -> bool {
    UntrustedManifest::decode(bytes).is_ok_and(|claim| {
        let id = claim.id();
        let verified = claim.verify(&CHAIN, &SAMPLES.validators);
        verified.is_ok_and(|manifest| {
            assert_eq!(manifest.id(), id, "verifying changed the id");
            assert!(
                manifest.encode() == bytes,
                "accepted a non-canonical encoding"
            );
            true
        })
    })
}

fn chunk_of_a_manifest(bytes: &[u8]) -> bool {
    let Some(wanted) = SAMPLES.manifest.chunks().first() else {
        return false;
    };
    chunk::verify(bytes, wanted).is_ok_and(|chunk| {
        assert_eq!(
            chunk.id(),
            chunk::ChunkId(wanted.hash),
            "accepted another chunk"
        );
        true
    })
}

fn patch_of_a_chunk(bytes: &[u8]) -> bool {
    let Some(wanted) = SAMPLES.manifest.chunks().first() else {
        return false;
    };
    let _ = chunk::patch::compose(&[bytes.to_vec(), bytes.to_vec()], chunk::BYTES_MAX);
    let patched = SAMPLES.manifest.verify_patch(wanted, &SAMPLES.base, bytes);
    patched.is_ok_and(|chunk| {
        assert_eq!(
            chunk.id(),
            chunk::ChunkId(wanted.hash),
            "accepted another chunk"
        );
        true
    })
}

fn section(bytes: &[u8]) -> bool {
    use ledger::store::frames;
    let _ = frames::read::<Section>(&mut &bytes[..]);
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    let frame = [&encode(&(length, frames::checksum(bytes))), bytes].concat();
    frames::read::<Section>(&mut &frame[..]).is_ok()
}

fn legacy_transaction(bytes: &[u8]) -> bool {
    use ledger::{protocol::LEGACY, state::legacy};
    let _ = legacy::decode_block(&[&LEGACY.to_be_bytes(), bytes].concat());
    let is_same = |signed: &_| assert_eq!(legacy::encode_transaction(LEGACY, signed), bytes);
    legacy::decode_transaction(bytes).inspect(is_same).is_ok()
}

fn archive(bytes: &[u8]) -> bool {
    let verify = |m: UntrustedManifest| m.verify(&CHAIN, &SAMPLES.validators);
    let opened = UnverifiedArchive::open(bytes).and_then(|archive| archive.verify_by(verify));
    opened.is_ok_and(|mut archive| {
        let is_whole = archive.by_ref().all(|chunk| chunk.is_ok());
        assert!(
            archive.manifest().root() == SAMPLES.state.root(),
            "accepted an archive of another state"
        );
        is_whole
    })
}

fn state_key(bytes: &[u8]) -> bool {
    PlaceFinder::default().of(bytes).is_some_and(|place| {
        let key: Option<Key> = codec::decode(bytes, bytes.len()).ok();
        if key.is_none() {
            // A key of protocol 2 lacks the last parameter.
            let old = codec::decode(&[bytes, &[0; 8]].concat(), usize::MAX);
            assert!(matches!(old, Ok(Key::Approvals(_))), "found a place");
            return true;
        }
        assert_eq!(
            key.map(|key| key.place()),
            Some(place),
            "found another place"
        );
        true
    })
}

fn proof(bytes: &[u8]) -> bool {
    decode(bytes).is_some_and(|proof: Proof| {
        let tree = SAMPLES.state.tree();
        SAMPLES.state_keys().iter().any(|key| {
            let place = key.place();
            proof.verify(tree.root(), &place).is_ok_and(|proven| {
                assert_eq!(proven, tree.get(&place), "proved something false");
                true
            })
        })
    })
}

fn state_parts(bytes: &[u8]) -> bool {
    decode_parts(bytes).is_ok_and(|parts| {
        assert_eq!(encode(&parts), bytes, "accepted a non-canonical encoding");
        let is_the_state = fold(&parts).is_ok_and(|f| f.root == SAMPLES.state.root());
        // The hashes do not cover a part's whole prefix, only the bit at which it branches off. So compare without the prefixes.
        let of = |parts: &[Part]| parts.iter().map(|p| (p.hash, p.totals)).collect::<Vec<_>>();
        let own = SAMPLES.state_parts();
        assert!(!is_the_state || parts.len() != own.len() || of(&parts) == of(&own));
        is_the_state
    })
}

fn range_proof(bytes: &[u8]) -> bool {
    let space = PlaceRange::from(Key::space_subtree("notes"));
    let nothing = PlaceRange::from(Key::space_subtree("nothing"));
    decode(bytes).is_some_and(|proof: RangeProof| {
        let tree = SAMPLES.state.tree();
        [PlaceRange::ALL, space, nothing].iter().any(|range| {
            proof.verify(tree.root(), *range).is_ok_and(|proven| {
                let all = tree.iter().filter(|e| range.contains(&e.place));
                let shown = all.take_while(|e| proven.next.is_none_or(|next| e.place < next));
                assert!(shown.eq(proven.entries), "proved something false");
                true
            })
        })
    })
}

fn light_block(bytes: &[u8]) -> bool {
    let trusted = TrustedHeader::genesis(&SAMPLES.genesis);
    LightBlock::decode(bytes).is_ok_and(|block| {
        assert_canonical(&block, bytes);
        trusted.is_ok_and(|trusted| {
            let checkpoint = Checkpoint {
                height: block.header.height,
                hash: SAMPLES.certified.certificate.block,
            };
            let as_checkpoint = TrustedHeader::block(checkpoint, block.clone()).is_ok();
            trusted.verify(block).is_ok() || as_checkpoint
        })
    })
}

fn request(bytes: &[u8]) -> bool {
    decode::<Request>(bytes).is_some()
}

fn response(bytes: &[u8]) -> bool {
    decode::<Response>(bytes).is_some()
}

fn peer_address(bytes: &[u8]) -> bool {
    Multiaddr::try_from(bytes.to_vec()).is_ok_and(|address| address.iter().count() > 0)
}

fn genesis_json(bytes: &[u8]) -> bool {
    Genesis::from_json(bytes).is_ok_and(|genesis| {
        let again = Genesis::from_json(genesis.to_json().as_bytes());
        assert_eq!(
            again.as_ref(),
            Ok(&genesis),
            "its own JSON gives another genesis"
        );
        // A few bytes can ask for millions of generated records. That is intended, but too slow here.
        let is_small = genesis.generated.is_none_or(|g| g.count <= 1_000);
        !is_small || State::genesis(&genesis).is_ok()
    })
}

fn config_toml(bytes: &[u8]) -> bool {
    let path = Path::new("tintype.toml");
    let Ok(text) = str::from_utf8(bytes) else {
        return false;
    };
    Config::parse(text, path).is_ok_and(|config| {
        let text = config.to_toml(path).unwrap_or_default();
        let again = Config::parse(&text, path).ok();
        assert_eq!(
            again.as_ref(),
            Some(&config),
            "its own TOML gives another configuration"
        );
        true
    })
}

fn key_file(bytes: &[u8]) -> bool {
    parse_key(bytes).is_ok()
}

fn hex_text(bytes: &[u8]) -> bool {
    str::from_utf8(bytes)
        .is_ok_and(|text| text.parse::<Hash>().is_ok() | text.parse::<HashPrefix>().is_ok())
}

fn submitted_list(bytes: &[u8]) -> bool {
    decode(bytes).is_some_and(|list: Vec<Vec<u8>>| list.iter().any(|one| transaction(one)))
}

/// Corrects the checksums in a record file, as far as its records can be found. Otherwise the first wrong checksum would hide all other
/// errors from the test.
fn with_valid_checksums(bytes: &[u8]) -> Vec<u8> {
    const FILE_HEADER: usize = 56;
    const RECORD_HEADER: usize = 36;
    let mut bytes = bytes.to_vec();
    let Some((header, records)) = bytes.split_at_mut_checked(FILE_HEADER) else {
        return bytes;
    };
    let checksum = crc32fast::hash(&header[..52]);
    header[52..].copy_from_slice(&checksum.to_be_bytes());
    let (salt, mut rest, mut offset) = (&header[12..20], records, FILE_HEADER as u64);
    let checksum = |offset: u64, bytes: &[u8]| {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(salt);
        hasher.update(&offset.to_be_bytes());
        hasher.update(bytes);
        hasher.finalize().to_be_bytes()
    };
    while let Some((head, behind)) = rest.split_at_mut_checked(RECORD_HEADER) {
        let len = head.get(4..8).and_then(|len| len.try_into().ok());
        let len = len.map_or(0, u32::from_be_bytes) as usize;
        let Some((payload, behind)) = behind.split_at_mut_checked(len) else {
            break;
        };
        head[28..32].copy_from_slice(&checksum(offset, payload));
        let sum = checksum(offset, &head[..32]);
        head[32..].copy_from_slice(&sum);
        offset += (RECORD_HEADER + len) as u64;
        rest = behind;
    }
    bytes
}

/// A segment of the block log, as it is and with corrected checksums.
fn log_segment(bytes: &[u8]) -> bool {
    scan_segment(&with_valid_checksums(bytes)) | scan_segment(bytes)
}

fn wal_file(bytes: &[u8]) -> bool {
    open_wal(&with_valid_checksums(bytes)) | open_wal(bytes)
}

fn scan_segment(bytes: &[u8]) -> bool {
    with_file(
        &format!("{:020}.log", samples::SEGMENT_FIRST.0),
        bytes,
        |dir| {
            let Ok((log, report)) = LogReader::open(dir) else {
                return false;
            };
            let blocks = log.iter_from(samples::SEGMENT_FIRST);
            let whole = blocks.map_while(Result::ok).count();
            let first = report.first.map_or(0, |first| first.0);
            let promised = report.last.map_or(0, |last| last.0 + 1 - first);
            assert_eq!(
                whole as u64, promised,
                "the scan found a block that cannot be read"
            );
            report.torn_tail.is_none()
        },
    )
}

fn open_wal(bytes: &[u8]) -> bool {
    with_file("promises", bytes, |dir| {
        let Ok(Some(opened)) = Wal::open(dir, Height::GENESIS) else {
            return false;
        };
        let (entries, whole) = (opened.entries, opened.torn_tail.is_none());
        drop(opened.wal);
        let again = Wal::open(dir, Height::GENESIS).ok().flatten();
        let again = again.map(|opened| opened.entries);
        assert_eq!(again, Some(entries), "opening it again gives other entries");
        whole
    })
}

/// Writes a file and runs `test` on its folder. The folder is reused for all runs, because creating one takes longer than a run.
fn with_file(name: &str, bytes: &[u8], test: impl Fn(&Path) -> bool) -> bool {
    static DIR: LazyLock<Option<tempfile::TempDir>> = LazyLock::new(|| tempfile::tempdir().ok());
    let Some(dir) = DIR.as_ref().map(|dir| dir.path().join(name)) else {
        return false;
    };
    fs::create_dir_all(&dir).is_ok() && fs::write(dir.join(name), bytes).is_ok() && test(&dir)
}
