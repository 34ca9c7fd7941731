//! Runs a chain as its operators do: each has one node's folder, and a user has only remotes.

use crate::{
    by_hand::StandaloneNode,
    free_ports::free_ports,
    net::program,
    program::{Program, text},
    wait::{TIMEOUT, eventually},
};
use client::Client;
use harness::fake_node;
use serde_json::{Value, json};
use std::{
    io::Read,
    sync::{
        Arc, OnceLock,
        mpsc::{self, Receiver},
    },
};

const NAMES: [&str; 4] = ["paris", "rome", "oslo", "bern"];

/// A proxy that passes on reads. The first proxy that gets a `POST` writes its node's URL into
/// `broken`, and hangs up on every `POST`. Returns the proxy's URL, and the heads of those requests.
fn proxy(url: &str, broken: Arc<OnceLock<String>>) -> (String, Receiver<String>) {
    let (node, (posted, posts)) = (Client::new("node", url), mpsc::channel());
    let url = url.to_owned();
    let own_url = fake_node::listen(move |mut request| {
        let answer = if request.head.starts_with("GET ") {
            let answer = node.fetch(request.target(), TIMEOUT).ok();
            answer.map(|(status, body)| (status, String::from_utf8(body).unwrap()))
        } else if *broken.get_or_init(|| url.clone()) == url {
            let _ = posted.send(request.head.to_lowercase());
            None
        } else {
            let mut body = vec![0; request.body_bytes()];
            request.connection.read_exact(&mut body)?;
            let body: Value = serde_json::from_slice(&body)?;
            let answer = node.post::<_, Value>(request.target(), &body, TIMEOUT).ok();
            answer.map(|answer| (200, answer.to_string()))
        };
        match answer {
            Some((status, body)) => request.send(fake_node::response(status, &body)),
            None => Ok(()),
        }
    });
    (own_url, posts)
}

#[test]
fn a_chain_is_created_and_run_without_the_launcher() {
    let root = tempfile::tempdir().unwrap();
    let folders = NAMES.map(|name| root.path().join(name).to_str().unwrap().to_owned());
    let [paris, laptop] = ["paris", "laptop"].map(|name| program(&root.path().join(name)));
    let ports = free_ports(8);
    let addresses: Vec<String> = ports.iter().map(|p| format!("127.0.0.1:{p}")).collect();
    let (peers, urls) = addresses.split_at(4);
    for empty in ["ledger", "wal/lost+found", "snapshots", "lost+found"] {
        std::fs::create_dir_all(root.path().join("paris").join(empty)).unwrap();
    }
    for ((folder, listen), http) in folders.iter().zip(peers).zip(urls) {
        let all = peers.join(",");
        laptop.ok(&format!(
            "init --dir {folder} --listen {listen} --http {http} --peer {all}"
        ));
    }
    let alice = laptop.ok("keys add alice");
    let chain = laptop.ok(&format!(
        "genesis {} --open --account alice={}=1000 --out {}/genesis.json",
        folders.join(" "),
        text(&alice, "address_text"),
        folders[0]
    ));
    let chain = text(&chain, "chain_id");
    // No node runs yet.
    for (name, url) in NAMES.iter().zip(urls) {
        assert!(paris.ok(&format!("remote add {name} {url}"))["chain_id"].is_null());
    }
    paris.fails("status", 5, "unreachable");
    let start = |folder: &String| StandaloneNode::start(&laptop, folder, &[]);
    let mut nodes: Vec<StandaloneNode> = folders.iter().map(start).collect();
    let status = paris.ok("status --wait 80");
    assert_eq!(status["agreement"]["nodes"], 4, "{status}");
    eventually("the status has the figure of the nodes", || {
        let figure = paris.ok("status --wait 80")["fault_tolerance"].take();
        (figure["spare_validators"] == 1)
            .then_some(())
            .ok_or_else(|| figure.to_string())
    });

    let lima = root.path().join("lima");
    program(&lima).ok(&format!("init --genesis {}/genesis.json", folders[0]));
    assert!(lima.join("genesis.json").is_file());
    name_remotes(&laptop, urls, chain);
    use_own_folder(&paris, urls);
    keep_the_token(&paris, urls, &folders[1]);
    send_with_failover(&laptop, urls);
    assert_eq!(nodes[0].stop(), Some(0));
    miss_paris(&paris, &laptop);
}

fn name_remotes(laptop: &Program, urls: &[String], chain: &str) {
    let other = "ab".repeat(32);
    let add = |name: &str, url: &str| format!("remote add {name} {url}");
    let of_chain = |chain: &str| add("paris", &urls[0]) + " --chain-id " + chain;
    laptop.fails(&of_chain(&other), 3, "wrong_chain");
    laptop.ok(&of_chain(chain));
    laptop.fails(&add("paris", &urls[1]), 1, "exists");
    laptop.fails(
        &add("twin", &urls[0].replace("127.0.0.1", "localhost")),
        1,
        "exists",
    );
    laptop.fails(&add("a/b", &urls[1]), 2, "usage");
    laptop.ok(&add("roma", &urls[1]));
    laptop.ok("remote remove roma");
    laptop.fails("remote remove roma", 3, "not_found");
    for (name, url) in NAMES.iter().zip(urls) {
        assert_eq!(laptop.ok(&add(name, url))["chain_id"], chain);
    }
    let listed = laptop.ok("remote list");
    assert_eq!(listed["remotes"].as_array().map(Vec::len), Some(4));
    assert_eq!(laptop.ok("query account alice")["verified"], true);
    laptop.fails("verify ledger rome", 2, "usage");
    laptop.fails("testnet", 1, "not_a_testnet");
    laptop.fails("doctor", 1, "not_a_node");
}

fn use_own_folder(paris: &Program, urls: &[String]) {
    let roots = paris.ok("verify roots");
    let names: Vec<&str> = (0..4).map(|n| text(&roots["nodes"][n], "name")).collect();
    assert_eq!(names, NAMES, "{roots}");
    let two = paris.ok(&format!("--node paris verify roots --node {}", urls[3]));
    assert_eq!(two["nodes"].as_array().map(Vec::len), Some(2), "{two}");
    assert_eq!(paris.ok("diff rome")["left"]["name"], "paris");
    assert_eq!(paris.ok("diff --node oslo,bern")["equal"], true);
    paris.fails("diff --node paris,oslo,bern", 2, "usage");
    paris.fails("snapshot list --node paris,rome", 2, "usage");
    paris.fails("testnet stop paris", 1, "not_a_testnet");
    for line in [
        "verify ledger",
        "verify ledger paris",
        "query block latest --node paris",
    ] {
        paris.ok(line);
    }
    let network: Value = Client::new("paris", &urls[0]).get("/v1/network").unwrap();
    assert_eq!(network["nodes"][1]["http"], format!("http://{}", urls[1]));
}

fn keep_the_token(paris: &Program, urls: &[String], folder_of_rome: &str) {
    let (to_rome, posts) = proxy(&urls[1], Arc::default());
    paris.fails(
        &format!("snapshot take --local --node {to_rome}"),
        5,
        "unreachable",
    );
    let head = posts.recv().unwrap();
    assert!(!head.contains("authorization"), "{head}");
    // Whoever claims to be paris gets no request.
    let (to_paris, posts) = proxy(&urls[0], Arc::default());
    paris.ok(&format!("snapshot take --local --node {to_paris}"));
    assert!(posts.try_recv().is_err());
    paris.fails("snapshot take --local --node rome", 3, "unauthorized");
    let with_key = format!("snapshot take --local --node rome --token-file {folder_of_rome}/key");
    paris.fails(&with_key, 2, "secret_key");
    paris.ok(&format!(
        "snapshot take --local --node rome --token-file {folder_of_rome}/api-token"
    ));
}

/// Whichever node the command chooses first hangs up.
fn send_with_failover(laptop: &Program, urls: &[String]) {
    let broken = Arc::new(OnceLock::new());
    let [(one, _), (other, _)] = [1, 2].map(|n| proxy(&urls[n], Arc::clone(&broken)));
    laptop.ok("keys add bob");
    let sent = laptop.ok(&format!(
        "tx transfer alice bob 7 --node {one} --node {other}"
    ));
    assert_eq!(text(&sent, "status"), "committed");
    assert!(broken.get().is_some());
}

fn miss_paris(paris: &Program, laptop: &Program) {
    laptop.ok("tx transfer alice bob 1");
    assert_eq!(paris.ok("query account alice")["verified"], true);
    paris.fails("snapshot take --local", 5, "unreachable");
    for (operator, state) in [(paris, "stopped"), (laptop, "unreachable")] {
        let roots = operator.fails("verify roots --no-strict", 5, "unreachable");
        assert_eq!(roots["missing"], json!(["paris"]), "{roots}");
        let status = operator.fails("status", 1, "unhealthy");
        assert_eq!(status["nodes"][0]["state"], state, "{status}");
    }
    laptop.ok("status rome oslo --ready --wait 80");
    laptop.fails("status rome paris --ready", 5, "not_ready");
}
