//! Tests which process gets a signal, and how the end of a log is reported.

use super::*;

#[test]
fn the_last_message_of_a_log_has_all_its_lines() {
    let panic = "thread 'main' panicked at sled/src/lib.rs:1:2:\nno space left\nnote: run with `RUST_BACKTRACE=1`\n";
    let error = "INFO up\nerror: the disk is full\nhelp: make room\n";
    for (log, words) in [
        (
            panic,
            "thread 'main' panicked at sled/src/lib.rs:1:2: | no space left",
        ),
        (error, "error: the disk is full | help: make room"),
        ("a\nb\n\n", "b"),
    ] {
        assert_eq!(last_message(log).as_deref(), Some(words));
    }
    assert_eq!(last_message("\n"), None);
}

#[test]
fn the_time_for_a_genesis_grows_with_the_nodes_that_share_the_machine() {
    use crate::testnet::create::{Plan, ensure};
    let limit = |validators| {
        let folder = tempfile::tempdir().unwrap();
        let testnet = Testnet::at(folder.path());
        let plan = Plan {
            validators: Some(validators),
            entries: Some(10 * GENESIS_ENTRIES_PER_S),
            ..Plan::default()
        };
        ensure(&testnet, &plan).unwrap();
        with_genesis_time(Duration::from_secs(60), &testnet.node("node0").unwrap()).as_secs()
    };
    assert_eq!([limit(1), limit(4)], [70, 100]);
}
