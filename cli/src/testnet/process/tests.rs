//! Tests which process gets a signal, and how the end of a log is reported.

use super::*;
#[cfg(target_os = "linux")]
use node::config::RunInfo;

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
        with_genesis_time(Duration::from_secs(60), &testnet.member("node0").unwrap()).as_secs()
    };
    assert_eq!([limit(1), limit(4)], [70, 100]);
}

/// Such a node has only `run.json` and `lock`. That release does not run on macOS.
#[cfg(target_os = "linux")]
#[test]
fn a_node_of_release_1807688_is_told_from_its_copy_and_a_reused_pid() {
    let folder = tempfile::tempdir().unwrap();
    let testnet = Testnet::at(folder.path());
    let dir = testnet.node_dir("node0");
    fs::create_dir(dir.path()).unwrap();
    let member = Member {
        name: "node0".into(),
        dir,
    };
    assert_eq!(process_state(&member), ProcessState::Stopped);

    let lock = fs::File::create(member.dir.lock_file()).unwrap();
    let mut child = Command::new("sleep")
        .arg("600")
        .stdin(lock)
        .spawn()
        .unwrap();
    let started_ticks = Process::with_id(child.id()).started_ticks;
    let info = RunInfo {
        pid: child.id(),
        started_ticks: started_ticks + 1,
        http: String::new(),
        p2p: String::new(),
    };
    member.dir.write_run_info(&info).unwrap();
    assert_eq!(
        process_state(&member),
        ProcessState::Stopped,
        "the pid belongs to another process"
    );
    assert_eq!(kill(&member).unwrap_err().code, "not_running");

    let info = RunInfo {
        started_ticks,
        ..info
    };
    member.dir.write_run_info(&info).unwrap();
    assert_eq!(process_state(&member), ProcessState::Running);
    let copy = Member {
        name: "copy".into(),
        dir: testnet.node_dir("copy"),
    };
    crate::testnet::copy::copy(member.dir.path(), copy.dir.path()).unwrap();
    assert_eq!(kill(&copy).unwrap_err().code, "not_running");
    signal(&member, Signal::STOP).unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while process_state(&member) != ProcessState::Paused && Instant::now() < deadline {
        std::thread::yield_now();
    }
    assert_eq!(process_state(&member), ProcessState::Paused);
    assert_eq!(
        stop_all(std::slice::from_ref(&member), &|| false),
        ["node0"]
    );
    assert_eq!(process_state(&member), ProcessState::Stopped);
    child.wait().unwrap();
}
