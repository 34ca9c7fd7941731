//! The examples that the Rust client's README shows. Its tests run under `tintype testnet run`.

const TINTYPE: &str = env!("CARGO_BIN_EXE_tintype-under-test");
const IS_RESTARTED: &str = "README_TEST_IS_RESTARTED";

use client::{
    CancelToken, Client, Follower, IncomingPayment, Options, PaymentEvent, ProofChecker, Sender,
    api::{EventPosition, TransactionAnswer},
    ledger::{
        genesis::Genesis, hash::Address, keys::SecretKey, transaction::Operation, units::Amount,
    },
};
use std::{ops::ControlFlow, time::Duration};

/// After any error or crash, call this again: the chain applies each invoice once.
fn pay(
    sender: &Sender,
    key: &SecretKey,
    (to, amount): (Address, Amount),
    invoice: &str,
) -> client::Result<TransactionAnswer> {
    let options = Options::waiting(Some(Duration::from_secs(60)));
    sender.send_once(key, &[Operation::Transfer { to, amount }], invoice, options)
}

/// Waits for the next payment to `account`, and keeps `saved` up to date meanwhile.
fn receive(
    (node, genesis): (&Client, &Genesis),
    account: Address,
    saved: &mut Option<EventPosition>,
    cancel: &CancelToken,
) -> client::Result<Option<IncomingPayment>> {
    let checker = ProofChecker::new(Some(genesis.clone()), node);
    let mut follower = Follower::new(&checker, *saved)?.cancelled_by(cancel.clone());
    let mut received = None;
    let on_event = |event| match event {
        PaymentEvent::Payment(payment) => {
            *saved = Some(payment.position);
            received = Some(*payment);
            ControlFlow::Break(())
        }
        PaymentEvent::Position(position) => {
            *saved = Some(position);
            ControlFlow::Continue(())
        }
    };
    follower.payments(account, || vec![node.clone()], on_event)?;
    Ok(received)
}

fn testnet_file(name: &str) -> String {
    let dir = std::env::var("TINTYPE_DIR").unwrap();
    std::fs::read_to_string(format!("{dir}/{name}")).unwrap()
}

fn key(name: &str) -> SecretKey {
    let seed = hex::decode(testnet_file(&format!("keys/{name}")).trim()).unwrap();
    SecretKey::from_seed(seed.try_into().unwrap())
}

fn connect() -> (Client, Genesis) {
    let urls = std::env::var("TINTYPE_NODES").unwrap();
    let genesis = Genesis::from_json(testnet_file("genesis.json").as_bytes()).unwrap();
    (
        Client::new("node0", urls.split(',').next().unwrap()),
        genesis,
    )
}

fn an_invoice_is_paid_once() -> client::Result {
    let ((node, genesis), alice, bob) = (connect(), key("alice"), key("bob").address());
    let sender = Sender::new(&node)?.trusting(genesis.clone());
    let checker = ProofChecker::new(Some(genesis.clone()), &node);
    let mut saved = Follower::new(&checker, None)?.position();

    for invoice in ["INV-7", "INV-7", "INV-8"] {
        pay(&sender, &alice, (bob, Amount(5)), invoice)?;
    }
    for invoice in ["INV-7", "INV-8"] {
        let payment = receive((&node, &genesis), bob, &mut saved, &CancelToken::default())?;
        assert_eq!(payment.unwrap().reference.as_deref(), Some(invoice));
    }
    Ok(())
}

fn testnet(line: &str) {
    let mut command = std::process::Command::new(TINTYPE);
    let output = command.arg("testnet").args(line.split(' ')).output();
    assert!(output.unwrap().status.success());
}

fn a_payment_during_a_partition_is_made_once() -> client::Result {
    let ((node, genesis), carol, dave) = (connect(), key("carol"), key("dave").address());
    let impatient = Sender::new(&node.within(Duration::from_secs(2)))?.trusting(genesis.clone());

    testnet("partition node0,node1 node2,node3");
    assert!(pay(&impatient, &carol, (dave, Amount(5)), "INV-9").is_err());
    testnet("heal");
    let sender = Sender::new(&node)?.trusting(genesis.clone());
    pay(&sender, &carol, (dave, Amount(5)), "INV-9")?;

    let checker = ProofChecker::new(Some(genesis), &node);
    let path = client::paths::account(&dave) + "?proof=true";
    let (answer, _) = checker.get_verified::<client::api::Account>(&path, &dave)?;
    assert_eq!(answer.account.balance, Amount(1_000_005));
    Ok(())
}

/// Starts itself again under `tintype testnet run`.
#[test]
fn the_tests_of_the_readme_pass() -> client::Result {
    const NAME: &str = "client_readme::the_tests_of_the_readme_pass";
    if std::env::var_os(IS_RESTARTED).is_some() {
        an_invoice_is_paid_once()?;
        return a_payment_during_a_partition_is_made_once();
    }
    let mut command = std::process::Command::new(TINTYPE);
    command
        .args(["testnet", "run", "--"])
        .env(IS_RESTARTED, "1");
    command.arg(std::env::current_exe().unwrap());
    let output = command.args([NAME, "--exact"]).output().unwrap();
    let has_run = String::from_utf8_lossy(&output.stdout).contains(" 1 passed");
    assert!(output.status.success() && has_run, "{output:?}");
    Ok(())
}

#[test]
fn the_readme_shows_this_code() {
    let readme = include_str!("../../../cli/client/README.md").replace("#[test]\n", "");
    let source = include_str!("client_readme.rs").replace("new(TINTYPE)", "new(\"tintype\")");
    let shown = Vec::from_iter(readme.split("```rust\n").skip(1));
    assert_eq!(shown.len(), 4);
    for text in shown {
        let (code, _) = text.split_once("```").unwrap();
        assert!(source.contains(code), "{code}");
    }
}
