//! Checks what a node fetches of a snapshot, and from which peers: after it was killed while fetching, and if one of its sources lies.

use super::{
    backfill::newcomer,
    sources::{Chain, Source, seeds_in_order},
};
use harness::{
    free_ports::free_ports,
    in_process::{Net, change_config},
    wait::wait_for,
};
use node::config::NodeDir;
use p2p::{Request, Response};
use snapshot::{chunk::ChunkId, sync::REQUESTS_PER_PEER_MAX};
use std::{collections::BTreeSet, fs, path::Path, sync::mpsc::channel};
use tokio::runtime::Runtime;

/// Copies a running node's folder as it is now, which is what a killed node would leave.
fn as_if_killed(running: &NodeDir, copy: NodeDir) -> NodeDir {
    fn copy_folder(from: &Path, to: &Path) {
        fs::create_dir(to).unwrap();
        for entry in fs::read_dir(from).unwrap() {
            let entry = entry.unwrap();
            let (from, to) = (entry.path(), to.join(entry.file_name()));
            match entry.file_type().unwrap().is_dir() {
                true => copy_folder(&from, &to),
                false => drop(fs::copy(from, to).unwrap()),
            }
        }
    }
    copy_folder(running.path(), copy.path());
    copy
}

fn files(dir: &NodeDir, folder: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(dir.snapshots().join(folder)).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| !name.ends_with(".new")).collect()
}

fn address(dir: &NodeDir) -> String {
    dir.run_info().unwrap().p2p
}

/// Waits until the new node has the state of a snapshot.
fn joined(net: &Net, chain: &Chain, height: u64) {
    let status = wait_for("the snapshot is adopted", || {
        net.status(0).filter(|s| s["state_root"].is_string())
    });
    assert_eq!(status["origin"]["from"], "snapshot", "{status}");
    let root = chain.manifest(height).root().to_string();
    assert_eq!(
        (status["height"].as_u64(), status["state_root"].as_str()),
        (Some(height), Some(root.as_str())),
        "{status}"
    );
}

/// The node resumes its first snapshot although there is a newer one, and requests only the missing chunks.
#[test]
fn a_node_killed_while_fetching_requests_only_the_missing_chunks() {
    let chain = Chain::ended();
    let begun = chain.manifest(10);
    let dir = newcomer(&chain.dir, false);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    let all: BTreeSet<ChunkId> = begun.chunk_ids().collect();
    let withheld: BTreeSet<ChunkId> = all.iter().take(3).copied().collect();
    let runtime = Runtime::new().unwrap();
    let waiting = runtime.block_on(async {
        let mut source = Source::connect(1, &chain, &address(&dir), &[10]).await;
        let (mut held, mut sent) = (Vec::new(), 0);
        while held.len() < withheld.len() || sent < all.len() - withheld.len() {
            let (id, request, reply) = source.next_chunk_request().await;
            if withheld.contains(&id) {
                held.push(reply);
            } else {
                source.answer(&request, reply);
                sent += 1;
            }
        }
        (source, held)
    });
    let came: BTreeSet<String> = all.difference(&withheld).map(ToString::to_string).collect();
    wait_for("the received chunks are on disk", || {
        (files(&dir, "chunks") == came).then_some(())
    });
    let killed = as_if_killed(&dir, chain.beside("killed"));
    net.stop();
    drop(waiting);

    let net = Net::start(std::slice::from_ref(&killed), |_, _| {});
    let (tell, asked) = channel();
    let to = address(&killed);
    let source = runtime.block_on(Source::connect(2, &chain, &to, &[10, 20]));
    runtime.spawn(source.serve(tell));
    joined(&net, &chain, 10);
    let asked: Vec<ChunkId> = asked
        .try_iter()
        .map(|request| match request {
            Request::Chunk { id, .. } => ChunkId(id),
            other => panic!("asked for more than chunks: {other:?}"),
        })
        .collect();
    assert_eq!(asked.len(), withheld.len(), "each once: {asked:?}");
    assert_eq!(BTreeSet::from_iter(asked), withheld);
    net.stop();
}

/// The sync fails for want of peers before another one comes, which has only a newer snapshot.
#[test]
fn a_node_that_loses_its_providers_keeps_its_chunks() {
    let chain = Chain::ended();
    let dir = newcomer(&chain.dir, false);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    let came: BTreeSet<ChunkId> = chain.manifest(10).chunk_ids().skip(3).collect();
    let runtime = Runtime::new().unwrap();
    let waiting = runtime.block_on(async {
        let mut source = Source::connect(1, &chain, &address(&dir), &[10]).await;
        let mut held = Vec::new();
        for _ in chain.manifest(10).chunk_ids() {
            match source.next_chunk_request().await {
                (id, request, reply) if came.contains(&id) => source.answer(&request, reply),
                (_, _, reply) => held.push(reply),
            }
        }
        (source, held)
    });
    wait_for("its chunks", || {
        (files(&dir, "chunks").len() == came.len()).then_some(())
    });
    wait_for("its progress", || {
        net.status(0).filter(|s| s["sync"].is_object())
    });
    drop(waiting);
    wait_for("the sync fails", || {
        net.status(0).filter(|s| s["sync"].is_null())
    });

    let (tell, asked) = channel();
    let source = runtime.block_on(Source::connect(2, &chain, &address(&dir), &[20]));
    runtime.spawn(source.serve(tell));
    joined(&net, &chain, 20);
    assert!(chain.manifest(20).chunk_ids().any(|id| came.contains(&id)));
    for request in asked.try_iter() {
        assert!(!matches!(request, Request::Chunk { id, .. } if came.contains(&ChunkId(id))));
    }
    net.stop();
}

/// One of two sources sends the bytes of another chunk. The node gets the snapshot from the other source. It never asks the lying one
/// again, even when it fetches other snapshots later.
#[test]
fn a_peer_that_lied_is_never_asked_again_while_the_process_lives() {
    let chain = Chain::ended();
    let dir = newcomer(&chain.dir, false);
    // A fixed port, so that the sources can find the node again.
    change_config(&dir, |c| {
        c.p2p.listen = vec![format!("/ip4/127.0.0.1/tcp/{}", free_ports(1)[0])]
    });
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    let [first, second] = seeds_in_order();
    let ((tell_malicious, of_malicious), (tell_honest, of_honest)) = (channel(), channel());
    let runtime = Runtime::new().unwrap();
    let offers = runtime.block_on(async {
        // When the malicious peer sends its wrong answer, it has all the requests that one peer may get at the same time. So every later request to
        // it can be noticed.
        let mut malicious = Source::connect(first, &chain, &address(&dir), &[10]).await;
        let mut owed = Vec::new();
        while owed.len() < REQUESTS_PER_PEER_MAX {
            owed.push(malicious.next_chunk_request().await);
        }
        let mut honest = Source::connect(second, &chain, &address(&dir), &[10]).await;
        let (_, request, reply) = honest.next_chunk_request().await;
        honest.answer(&request, reply);
        let (id, _, reply) = owed.remove(0);
        let other = chain.manifest(10).chunk_ids().find(|other| *other != id);
        let wrong = malicious.chunk(&other.unwrap(), None);
        reply.send(Response::Chunk(wrong.map(Into::into)));
        let offers = [malicious.offers.clone(), honest.offers.clone()];
        tokio::spawn(malicious.serve(tell_malicious));
        tokio::spawn(honest.serve(tell_honest));
        offers
    });
    joined(&net, &chain, 10);
    let of_malicious = || Vec::from_iter(of_malicious.try_iter());
    assert_eq!(
        of_malicious(),
        [],
        "the node asked the malicious peer again"
    );

    // The node fetches the changes and starts over from the new snapshot, in the same process but with a new network and a new joiner.
    for height in [20, 30] {
        let before = height - 10;
        wait_for("both sources", || {
            let status = net.status(0)?;
            let is_there = status["height"] == before && status["peers"] == 2;
            is_there.then(|| assert_eq!(status["origin"]["height"], before, "{status}"))
        });
        let newer = chain.manifest(height);
        for offers in &offers {
            offers.add(&newer, true);
        }
        let id = newer.id();
        wait_for("a newer snapshot", || {
            let here = files(&dir, "manifests");
            here.contains(&id.to_string()).then_some(())
        });
        assert_eq!(
            of_malicious(),
            [],
            "the node asked the malicious peer at {height}"
        );
        let manifest = Request::Manifest { id: id.0 };
        let of_honest = Vec::from_iter(of_honest.try_iter());
        assert!(of_honest.contains(&manifest), "{height}: {of_honest:?}");
    }
    net.stop();
}
