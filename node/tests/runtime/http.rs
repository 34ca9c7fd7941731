//! Tests of the HTTP interface: a running node accepts only the host names in its configuration, reports at once if its address is in
//! use, and keeps a state in memory while a client reads it page by page.

use harness::in_process::{Net, change_config, folders};
use ledger::genesis::{Generated, Genesis};
use node::runtime::{self, NodeError};
use serde_json::Value;
use std::net::TcpListener;

#[test]
fn a_node_accepts_the_host_names_in_its_configuration() {
    let (_folder, dirs, _) = folders(1);
    change_config(&dirs[0], |c| {
        c.http.allowed_hosts = vec!["node.example".into()]
    });

    let net = Net::start(&dirs, |_, _| {});
    let url = format!("{}/health", dirs[0].run_info().unwrap().http);
    let asked_as = |host: &str| {
        let request = ureq::get(&url).header("host", host).config();
        let answer = request.http_status_as_error(false).build().call();
        answer.unwrap().status().as_u16()
    };
    let statuses = ["node.example", "other.example"].map(asked_as);
    assert_eq!(statuses, [200, 403]);
    net.stop();
}

#[test]
fn an_address_in_use_is_reported_before_anything_is_opened() {
    let (_folder, dirs, _) = folders(1);
    let holder = TcpListener::bind("127.0.0.1:0").unwrap();
    change_config(&dirs[0], |c| c.http.address = holder.local_addr().unwrap());
    let error = runtime::run(&dirs[0], |_| {}).unwrap_err();
    assert!(matches!(error, NodeError::Http { .. }), "{error}");
    assert!(!dirs[0].ledger().exists() && !dirs[0].snapshots().exists());
}

/// The node keeps the last 64 states, and those that a client has begun to read page by page.
#[test]
fn a_list_continues_at_its_height_however_far_the_chain_has_gone() {
    let (_folder, dirs, _) = folders(1);
    let genesis = Genesis {
        generated: Some(Generated {
            seed: 1,
            count: 250,
        }),
        ..dirs[0].genesis().unwrap()
    };
    std::fs::write(
        dirs[0].genesis_file(),
        serde_json::to_vec(&genesis).unwrap(),
    )
    .unwrap();
    let net = Net::start(&dirs, |_, _| {});
    net.reach(0, 1);
    let page = |at: &str| -> Value {
        let path = format!("/v1/spaces/generated/records?limit=100{at}");
        serde_json::from_str(&net.any_text(0, &path)).unwrap()
    };
    let first = page("");
    let height = first["height"].as_u64().unwrap();
    net.reach(0, height + 1);
    // All records of the next height fit on one page.
    let whole = format!(
        "/v1/spaces/generated/records?limit=1000&height={}",
        height + 1
    );
    assert!(net.text(0, &whole).is_some());

    net.reach(0, height + 70);
    assert_eq!(net.text(0, &whole), None);
    let mut pages = vec![first];
    while let Some(after) = pages.last().unwrap()["next_after"].as_str() {
        pages.push(page(&format!("&height={height}&after={after}")));
    }
    let records = pages
        .iter()
        .map(|page| page["records"].as_array().unwrap().len());
    assert_eq!(records.sum::<usize>(), 250);
    net.stop();
}

#[test]
fn live_events_count_the_reports_in_a_block() {
    let (_root, dirs, _) = folders(1);
    let net = Net::start(&dirs, |_, _| ());
    net.reach(0, 1);
    // Nobody sends anything, so all transactions are reports for pictures.
    let mut blocks = net.events(0, "block").into_iter().take(100);
    let block = blocks.find(|block| block["transactions"] != 0).unwrap();
    assert_eq!(block["reports"], block["transactions"]);
    net.stop();
}
