//! An auction, written from docs/guide/programs.md. `test_auction.py` builds it in a new project.

use serde::{Deserialize, Serialize};
use tintype_sdk::{
    Address, Result, amount, caller, emit, ensure, get, height, json, methods, owner, pay, put,
};

methods!(start, bid, close);

#[derive(Serialize, Deserialize)]
struct Auction {
    seller: Address,
    last_height: u64,
    leader: Option<Address>,
    price: u64,
    is_closed: bool,
}

fn auction() -> Result<Auction> {
    Ok(get("auction")?.ok_or("the auction has not started")?)
}

fn start(blocks: u64) -> Result<u64> {
    ensure!(
        Some(caller()) == owner() && auction().is_err(),
        "only the owner starts it, once"
    );
    let auction = Auction {
        seller: caller(),
        last_height: height() + blocks,
        leader: None,
        price: 0,
        is_closed: false,
    };
    put("auction", &auction)?;
    Ok(auction.last_height)
}

fn bid() -> Result {
    let mut auction = auction()?;
    ensure!(
        !auction.is_closed && height() <= auction.last_height,
        "the auction is over"
    );
    ensure!(amount() > auction.price, "bid more than {}", auction.price);
    if let Some(leader) = auction.leader {
        pay(leader, auction.price);
    }
    (auction.leader, auction.price) = (Some(caller()), amount());
    put("auction", &auction)?;
    put(&format!("bid/{:08}", amount()), &caller())?;
    emit("bid", &json!({"amount": amount()}))
}

fn close() -> Result<Option<Address>> {
    let mut auction = auction()?;
    ensure!(!auction.is_closed, "the auction is over");
    ensure!(
        caller() == auction.seller || height() > auction.last_height,
        "it is too early"
    );
    auction.is_closed = true;
    pay(auction.seller, auction.price);
    put("auction", &auction)?;
    Ok(auction.leader)
}

#[test]
fn the_highest_bid_wins_and_the_others_get_their_money_back() {
    let mut chain = tintype_sdk::testing::Chain::new();
    chain.call("alice", "start", 10).unwrap();
    chain.call_with("bob", 5, "bid", ()).unwrap();
    assert_eq!(
        chain.call_with("carol", 5, "bid", ()).unwrap_err(),
        "bid more than 5"
    );
    chain.call_with("carol", 7, "bid", ()).unwrap();
    assert_eq!(
        chain.call("dave", "close", ()).unwrap_err(),
        "it is too early"
    );
    chain.skip_blocks(10);
    assert_eq!(
        chain.call("dave", "close", ()).unwrap().result,
        json!(chain.address("carol"))
    );
    let balances = ["alice", "bob", "carol", "program"].map(|name| chain.balance(name));
    assert_eq!(balances, [1_000_007, 1_000_000, 999_993, 0]);
}
