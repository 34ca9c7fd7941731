//! A node that has fetched a newer snapshot opens its folder again, but only when nothing else uses the folder any more.

use super::{
    backfill::{newcomer, send},
    slow_disk::make_pipe,
    sources::{Chain, Source},
};
use harness::{in_process::Net, wait::wait_for};
use ledger::store::DirLock;
use p2p::Request;
use rustix::fs::{Mode, OFlags, open};
use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, TcpStream},
    sync::{atomic::Ordering, mpsc::channel},
    thread,
};
use tokio::runtime::Runtime;

/// Otherwise a node would never run if its peers take snapshots faster than it loads them.
#[test]
fn a_node_that_started_over_runs_although_peers_have_a_newer_snapshot() {
    let chain = Chain::ended();
    let dir = newcomer(&chain.dir, false);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    let runtime = Runtime::new().unwrap();
    let to = dir.run_info().unwrap().p2p;
    let source = runtime.block_on(Source::connect(1, &chain, &to, &[10]));
    let mut config = dir.config().unwrap();
    config.p2p.peers = vec![source.address()];
    let offers = source.offers.clone();
    let (sender, requests) = channel();
    runtime.spawn(source.serve(sender));
    net.reach(0, 10);
    net.stop();

    // When the node starts again, it fetches the newer snapshot. Meanwhile the peer takes another one.
    dir.write_config(&config).unwrap();
    offers.add(&chain.manifest(20), false);
    requests.try_iter().for_each(drop);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    let is_chunk = |request: &Request| matches!(request, Request::Chunk { .. });
    wait_for("a chunk is requested", || {
        requests.try_iter().find(is_chunk)
    });
    offers.add(&chain.manifest(30), false);
    send(&net, &chain.dir);
    assert_eq!(net.reopened.load(Ordering::Relaxed), 1);
    net.stop();
}

/// The disk does not finish a read just when the node is to start over. A chunk that a client requests is replaced by a pipe to which
/// nobody writes.
#[test]
fn a_node_whose_disk_hangs_does_not_open_its_folder_again_and_can_be_stopped() {
    let chain = Chain::ended();
    let dir = newcomer(&chain.dir, false);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    let runtime = Runtime::new().unwrap();
    let to = dir.run_info().unwrap().p2p;
    let port = to.split('/').nth(4).unwrap().parse().unwrap();
    let listening = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let source = runtime.block_on(Source::connect(1, &chain, &to, &[10]));
    let offers = source.offers.clone();
    runtime.spawn(source.serve(channel().0));
    net.reach(0, 10);

    let chunk = chain.manifest(10).chunk_ids().next().unwrap();
    let path = dir.snapshots().join("chunks").join(chunk.to_string());
    fs::remove_file(&path).unwrap();
    make_pipe(&path);
    let url = format!(
        "{}/v1/snapshots/10/chunks/{chunk}",
        dir.run_info().unwrap().http
    );
    let client = thread::spawn(move || ureq::get(url).call().is_ok());
    // The pipe can be opened for writing only after somebody has opened it for reading.
    let hanging = wait_for("the read", || {
        open(&path, OFlags::WRONLY | OFlags::NONBLOCK, Mode::empty()).ok()
    });

    offers.add(&chain.manifest(20), true);
    wait_for("the end of the first run", || {
        TcpStream::connect(listening).err()
    });
    assert!(
        DirLock::acquire(dir.path()).is_err(),
        "a read is in progress"
    );
    let reopened = net.reopened.clone();
    net.stop();
    assert_eq!(reopened.load(Ordering::Relaxed), 0);
    drop(hanging);
    assert!(!client.join().unwrap());
}
