//! Exports a node's snapshots to a bucket, verifies and compares them there, and starts a node from them. One test covers all of this,
//! because starting a network takes long.

use crate::{
    program::Program,
    proxy::Proxy,
    server::{BUCKET, Server},
};
use harness::program::number;
use serde_json::Value;
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

const FOLDER: &str = "chains/one";

struct World {
    program: Program,
    proxy: Proxy,
    server: Server,
    _folder: tempfile::TempDir,
}

impl World {
    /// Starts one validator with a state of several chunks, and an S3 server with an empty bucket.
    fn up() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::start();
        let program = Program::new(&folder.path().join("net"), &server);
        program.ok("testnet --detach --validators 1 --entries 20000");
        let status = program.ok("testnet status");
        let proxy = Proxy::start(status["nodes"][0]["http"].as_str().unwrap());
        Self {
            program,
            proxy,
            server,
            _folder: folder,
        }
    }

    /// Changes one or two entries, takes a snapshot, and returns its height.
    fn take(&self) -> u64 {
        self.program.ok("tx transfer alice bob 1");
        number(&self.program.ok("snapshot take"), "height")
    }

    fn url(&self, height: u64) -> String {
        format!("s3://{BUCKET}/{FOLDER}@{height}")
    }

    fn export_line(&self, height: u64) -> String {
        let node = &self.proxy.url;
        format!("snapshot export {height} s3://{BUCKET}/{FOLDER} --node {node}")
    }

    /// Exports a snapshot. Checks that the report has the number of chunks that were fetched and uploaded, and returns both.
    fn export(&self, height: u64, options: &str) -> (Value, usize) {
        let _ = (self.proxy.take_chunks(), self.puts());
        let report = self.program.ok(&(self.export_line(height) + options));
        let (fetched, put) = (self.proxy.take_chunks(), self.puts());
        let reported = number(&report, "chunks_uploaded");
        assert_eq!((fetched, put), (put, reported as usize), "{report}");
        (report, put)
    }

    fn puts(&self) -> usize {
        self.server.take_count("PUT", &format!("{FOLDER}/chunks/"))
    }

    /// The chunks of a snapshot according to the node.
    fn chunks(&self, height: u64) -> BTreeSet<String> {
        let shown = self.program.ok(&format!("snapshot show {height}"));
        let chunks = shown["chunks"].as_array().unwrap();
        let hash = |chunk: &Value| chunk["hash"].as_str().unwrap().to_owned();
        chunks.iter().map(hash).collect()
    }

    fn chunk_path(&self, chunk: &str) -> PathBuf {
        self.server.path(&format!("{FOLDER}/chunks/{chunk}"))
    }
}

fn flip_a_bit(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0x10;
    fs::write(path, bytes).unwrap();
}

/// The fields of a report that exporting and verifying have in common.
fn common_fields(report: &Value) -> Value {
    let mut report = report.clone();
    let fields = report.as_object_mut().unwrap();
    for field in [
        "blocks_behind",
        "chunks_uploaded",
        "bytes_uploaded",
        "verified",
    ] {
        fields.remove(field);
    }
    report
}

#[test]
fn snapshots_are_put_into_a_bucket_and_nodes_start_from_them() {
    let world = World::up();
    let World {
        program, server, ..
    } = &world;
    let old = world.take();
    let of_old = world.chunks(old);
    assert!(of_old.len() >= 8, "{of_old:?}");

    // Stop the export before it writes the manifest: there is no snapshot yet, but its chunks need not be uploaded again.
    let unanswered = server.stop_answering("PUT", &format!("{FOLDER}/manifests/"));
    let mut killed = program.start(&world.export_line(old));
    while unanswered.recv_timeout(Duration::from_secs(1)).is_err() {
        assert!(killed.process.is_running(), "the export has ended");
    }
    drop(killed);
    server.resume_answering();
    program.fails(
        &format!("snapshot verify s3://{BUCKET}/{FOLDER}"),
        3,
        "not_found",
    );
    let (first, uploaded) = world.export(old, "");
    assert_eq!(uploaded, 0, "{first}");
    assert_eq!(
        server.names(&format!("{FOLDER}/chunks")),
        Vec::from_iter(of_old.clone())
    );

    // A later export uploads only the changes. This also holds when the bucket has more objects than one listing returns.
    for n in 0..1100 {
        fs::write(world.chunk_path(&format!("{n:064x}")), "").unwrap();
    }
    let new = world.take();
    let of_new = world.chunks(new);
    let (later, uploaded) = world.export(new, "");
    assert_eq!(uploaded, of_new.difference(&of_old).count(), "{later}");
    assert!((1..of_new.len() / 2).contains(&uploaded), "{later}");
    assert!(number(&later, "bytes_uploaded") < number(&later, "file_bytes") / 2);
    assert_eq!(later["verified"], false, "it did not read the other chunks");
    let (again, uploaded) = world.export(new, "");
    assert_eq!(
        (uploaded, common_fields(&again)),
        (0, common_fields(&later))
    );

    // Verifying needs no node. Without a height it verifies the newest snapshot.
    let verify = |url: &str| program.ok(&format!("snapshot verify {url}"));
    let verified = verify(&format!("s3://{BUCKET}/{FOLDER}"));
    assert_eq!(common_fields(&verified), common_fields(&later));
    assert_eq!(verified["verified"], true);
    assert_eq!(
        common_fields(&verify(&world.url(old))),
        common_fields(&first)
    );
    program.fails(
        &format!("snapshot verify {}", world.url(new + 1)),
        3,
        "not_found",
    );

    only_differing_chunks_are_compared(&world, old, new);
    the_picture_is_in_the_bucket(&world, new);
    damage_is_found_and_repaired(&world, new, &of_new);
    a_node_can_start_from_a_bucket(&world, old);
    old_backups_are_deleted(&world, new);
}

/// Compares snapshots in the bucket with each other and with those of a node.
fn only_differing_chunks_are_compared(world: &World, old: u64, new: u64) {
    let World {
        program, server, ..
    } = world;
    server.take_count("GET", &format!("{FOLDER}/chunks/"));
    let diff = |a: &str, b: &str| program.ok(&format!("snapshot diff {a} {b}"));
    let differing = diff(&world.url(old), &world.url(new));
    let read = server.take_count("GET", &format!("{FOLDER}/chunks/"));
    let (of_old, of_new) = (world.chunks(old), world.chunks(new));
    assert_eq!(read, of_old.symmetric_difference(&of_new).count());
    assert!(number(&differing, "changed") >= 2, "{differing}");
    assert_eq!(differing, diff(&old.to_string(), &world.url(new)));
}

fn the_picture_is_in_the_bucket(world: &World, height: u64) {
    let check = world
        .program
        .ok(&format!("picture check {}", world.url(height)));
    assert_eq!(check["ok"], true, "{check}");
    assert_eq!(number(&check, "height"), height, "{check}");
}

/// Keeps one export. Then the bucket has only the chunks of this one, and it can still be verified.
fn old_backups_are_deleted(world: &World, before: u64) {
    let World {
        program, server, ..
    } = world;
    let newest = world.take();
    let url = format!("s3://{BUCKET}/{FOLDER}");
    let mut backup = program.start(&format!("snapshot export latest {url} --every 1 --keep 1"));
    let expected = Vec::from_iter(world.chunks(newest));
    let chunks = || server.names(&format!("{FOLDER}/chunks"));
    while server.names(&format!("{FOLDER}/manifests")).len() > 1 || chunks() != expected {
        assert!(backup.process.is_running(), "the backup has ended");
        std::thread::yield_now();
    }
    drop(backup);
    program.fails(
        &format!("snapshot verify {}", world.url(before)),
        3,
        "not_found",
    );
    let verified = program.ok(&format!("snapshot verify {url}"));
    assert_eq!(number(&verified, "height"), newest, "{verified}");
}

fn damage_is_found_and_repaired(world: &World, height: u64, chunks: &BTreeSet<String>) {
    let World {
        program, server, ..
    } = world;
    let url = world.url(height);
    let verify = format!("snapshot verify {url}");
    let chunk = chunks.iter().nth(3).unwrap();
    flip_a_bit(&world.chunk_path(chunk));
    let message = program.fails(&verify, 4, "verification_failed");
    assert!(message.contains(&format!("chunks/{chunk}")), "{message}");
    // The chunk exists, so an export skips it unless `--force` is given.
    assert_eq!(world.export(height, "").1, 0);
    program.fails(&verify, 4, "verification_failed");
    assert_eq!(world.export(height, " --force").1, chunks.len());
    program.ok(&verify);
    fs::remove_file(world.chunk_path(chunk)).unwrap();
    let message = program.fails(&verify, 4, "verification_failed");
    assert!(message.contains(&format!("chunks/{chunk}")), "{message}");
    assert_eq!(world.export(height, "").1, 1);
    program.ok(&verify);

    // A manifest with the name of another one, and a modified one.
    let names = server.names(&format!("{FOLDER}/manifests"));
    let [old, new] = [0, 1].map(|n| server.path(&format!("{FOLDER}/manifests/{}", names[n])));
    let good = fs::read(&new).unwrap();
    fs::copy(&old, &new).unwrap();
    program.fails(&verify, 4, "verification_failed");
    fs::write(&new, &good).unwrap();
    flip_a_bit(&new);
    program.fails(&verify, 4, "verification_failed");
    fs::write(&new, good).unwrap();
    program.ok(&verify);
}

/// Uses the older snapshot. The node's peer offers the newer one, so the node can only have the older one from the bucket.
fn a_node_can_start_from_a_bucket(world: &World, height: u64) {
    let World { program, .. } = world;
    program.ok("testnet add node1 --sync blocks --no-backfill");
    program.ok("testnet stop node1");
    for name in ["ledger", "snapshots"] {
        fs::remove_dir_all(program.path("node1").join(name)).unwrap();
    }
    let url = world.url(height);
    let import = format!("snapshot import {url} node1");
    let chunk = world.chunks(height).into_iter().next_back().unwrap();
    let good = fs::read(world.chunk_path(&chunk)).unwrap();
    flip_a_bit(&world.chunk_path(&chunk));
    let message = program.fails(&import, 4, "verification_failed");
    assert!(message.contains(&chunk), "{message}");
    fs::write(world.chunk_path(&chunk), good).unwrap();
    let imported = program.ok(&import);
    assert_eq!(number(&imported, "height"), height);
    program.ok("testnet start node1");
    program.ok("tx transfer alice bob 1");
    let asked = program.fails(&format!("query block {height} --node node1"), 3, "pruned");
    assert!(
        asked.contains(&(height + 1).to_string()),
        "blocks start after the snapshot: {asked}"
    );
    let roots = program.ok("verify roots");
    assert_eq!(roots["agree"], true, "{roots}");
}
