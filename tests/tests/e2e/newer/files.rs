//! Writes files as a newer program would, with correct checksums.

use ledger::{
    block::{Header, UnverifiedBlock},
    codec,
    genesis::PROTOCOL_VERSION,
    hash::{ChainId, Domain, Hash},
    store::{Log, LogOptions, Wal},
    test_chain,
    units::Height,
};
use node::{config::NodeDir, replica::message::WalRecord};
use sha2::{Digest, Sha256};
use std::{fs, path::PathBuf};

/// A format that no kind of file has.
pub const FORMAT: u8 = 64;
const UNKNOWN: &[u8] = b"only a newer program decodes this";
const ID: Hash = Hash([7; 32]);

pub struct NewerFile {
    pub path: PathBuf,
    /// What the error must say that the file has.
    pub has: String,
    /// A byte that the checksum of the newer data covers.
    pub offset: usize,
}

/// Each function adds one kind of newer data to a folder.
pub const KINDS: [fn(&NodeDir) -> NewerFile; 15] = [
    |dir| record_file(dir.ledger().join(format!("{:020}.log", 1))),
    |dir| record_file(dir.wal().join("promises")),
    |dir| record_file(dir.accepted()),
    |dir| record_file(dir.validators().join(ID.to_string())),
    logged_block,
    wal_block,
    wal_record_kind,
    accepted_transaction,
    |dir| newer_format(dir, &format!("manifests/{ID}"), "manifest"),
    |dir| newer_format(dir, &format!("parts/{ID}"), "manifest"),
    |dir| newer_format(dir, "sync/target", "manifest"),
    |dir| newer_format(dir, &format!("chunks/{ID}"), "chunk"),
    |dir| snapshot_file(dir, &format!("manifests/{ID}"), &manifest(), protocol()),
    |dir| snapshot_file(dir, &format!("parts/{ID}"), &manifest(), protocol()),
    patch,
];

pub fn protocol() -> String {
    let newer = PROTOCOL_VERSION + 1;
    format!("protocol version {newer}, but this binary supports up to {PROTOCOL_VERSION}")
}

fn header() -> Header {
    Header {
        protocol_version: PROTOCOL_VERSION + 1,
        ..test_chain::header(ChainId(ID.0), 1, &test_chain::keys(1, 1))
    }
}

pub fn manifest() -> Vec<u8> {
    [&[1], &*codec::encode(&header()), UNKNOWN].concat()
}

fn write(path: PathBuf, bytes: &[u8], has: String, offset: usize) -> NewerFile {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, bytes).unwrap();
    NewerFile { path, has, offset }
}

fn record_file(path: PathBuf) -> NewerFile {
    let mut bytes = [b"TINTYPE\0", &[0, FORMAT][..], &[0; 42]].concat();
    bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
    write(path, &bytes, format!("format version {FORMAT}"), 9)
}

/// The block follows a damaged record, and the segment after it is empty.
fn logged_block(dir: &NodeDir) -> NewerFile {
    let (mut log, _) = Log::open(&dir.ledger()).unwrap();
    let height = log.next().unwrap();
    let block = [&codec::encode(&header()), UNKNOWN].concat();
    log.append(height, &ID, &block).unwrap();
    let (path, offset) = log.reader().place(height).unwrap();

    let options = LogOptions {
        segment_bytes_max: 1,
    };
    let (mut log, _) = Log::open_with(&dir.ledger(), options).unwrap();
    log.append(height.next(), &ID, &[]).unwrap();
    let (next, _) = log.reader().place(height.next()).unwrap();
    fs::write(&next, &fs::read(&next).unwrap()[..56]).unwrap();

    let mut bytes = fs::read(&path).unwrap();
    bytes[56] ^= 1;
    write(
        path,
        &bytes,
        protocol(),
        usize::try_from(offset).unwrap() + 36 + 32,
    )
}

fn wal_block(dir: &NodeDir) -> NewerFile {
    let block = UnverifiedBlock {
        header: header(),
        transactions: Vec::new(),
        parent_certificate: None,
    };
    let record = codec::encode(&WalRecord::Block(Box::new(block)));
    let mut wal = Wal::open(&dir.wal(), Height(1)).unwrap().unwrap().wal;
    let offset = usize::try_from(wal.bytes()).unwrap() + 36 + 4;
    wal.append(Height(1000), &[&record, UNKNOWN].concat())
        .unwrap();
    NewerFile {
        path: dir.wal().join("promises"),
        has: protocol(),
        offset,
    }
}

fn wal_record_kind(dir: &NodeDir) -> NewerFile {
    let path = dir.wal().join("promises");
    let mut bytes = fs::read(&path).unwrap();
    let offset = bytes.len();
    let header = [b"\xa7REC", &[0; 20][..], &[FORMAT], &[0; 7]].concat();
    let salted = [&bytes[12..20], &(offset as u64).to_be_bytes(), &header].concat();
    bytes.extend(header);
    bytes.extend(crc32fast::hash(&salted).to_be_bytes());
    write(path, &bytes, format!("record kind {FORMAT}"), offset + 24)
}

fn accepted_transaction(dir: &NodeDir) -> NewerFile {
    let key = test_chain::key(1);
    let mut signed = [&ID.0, &key.public_key().0, UNKNOWN].concat();
    signed.extend(key.sign(Domain::TransactionPayload, &signed).0);
    let record = [&length(&signed)[..], &[0; 8], &signed].concat();
    write(
        dir.accepted(),
        &record,
        "a transaction of a later protocol".into(),
        80,
    )
}

fn newer_format(dir: &NodeDir, name: &str, kind: &str) -> NewerFile {
    snapshot_file(dir, name, &[FORMAT], format!("{kind} format {FORMAT}"))
}

fn snapshot_file(dir: &NodeDir, name: &str, content: &[u8], has: String) -> NewerFile {
    let path = dir.snapshots().join(name);
    let name = path.file_name().unwrap().as_encoded_bytes();
    let checksum = Sha256::digest([b"tintype snapshot file", name, content].concat());
    write(path, &[content, &checksum].concat(), has, 0)
}

/// The newer patch follows one of today's form.
fn patch(dir: &NodeDir) -> NewerFile {
    let records = [2, FORMAT].map(|form| {
        let patch = [&[form], UNKNOWN].concat();
        let record = [&ID.0[..], &length(&patch), &patch].concat();
        let checksum = Sha256::digest([b"tintype snapshot patch", &*record].concat());
        [&*record, &checksum].concat()
    });
    let path = dir.snapshots().join(format!("patches/{ID}"));
    write(
        path,
        &records.concat(),
        format!("chunk format {FORMAT}"),
        records[0].len() + 36,
    )
}

pub fn length(bytes: &[u8]) -> [u8; 4] {
    u32::try_from(bytes.len()).unwrap().to_be_bytes()
}
