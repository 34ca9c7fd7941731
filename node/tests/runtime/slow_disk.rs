//! Blocks must not wait for snapshots, neither while the disk hangs nor when it fails. Snapshots that cannot be taken are counted or
//! logged, and later ones are taken as usual.

use super::snapshots::{chain, listed};
use harness::{in_process::Net, wait::wait_for};
use node::config::NodeDir;
use std::{fs, path::Path, process::Command};

/// Creates a named pipe. macOS has no `mknodat`.
pub fn make_pipe(path: &Path) {
    assert!(Command::new("mkfifo").arg(path).status().unwrap().success());
}

/// Replaces one of the folders in a node's snapshot store. Returns a function that restores it.
fn replace(dir: &NodeDir, folder: &str, by: impl Fn(&Path)) -> impl FnOnce() {
    let path = dir.snapshots().join(folder);
    let (away, aside) = (path.with_extension("away"), path.with_extension("aside"));
    fs::rename(&path, &away).unwrap();
    by(&path);
    move || {
        fs::rename(&path, &aside).unwrap();
        fs::rename(&away, &path).unwrap();
        // Lets a thread continue that has opened a pipe.
        let both = fs::OpenOptions::new().read(true).write(true).open(aside);
        drop(both.unwrap());
    }
}

/// Whether a thread of this process that writes snapshots has lowered its priority.
#[cfg(target_os = "linux")]
fn a_writer_has_lower_priority() -> bool {
    let own = rustix::process::getpriority_process(None).unwrap();
    let tasks = fs::read_dir("/proc/self/task").unwrap();
    let stats = tasks.filter_map(|task| fs::read_to_string(task.unwrap().path().join("stat")).ok());
    let mut writers = stats.filter(|stat| stat.contains("(snapshots)"));
    // proc(5): the niceness is the 19th field. The third field is the first one after the name.
    writers.any(|stat| {
        let fields = stat.rsplit(')').next().unwrap();
        let niceness = fields.split_whitespace().nth(16).unwrap();
        niceness.parse::<i32>().unwrap() > own
    })
}

/// A folder that every snapshot syncs is replaced by a pipe, which cannot be opened until somebody opens its other end.
#[test]
fn blocks_go_on_while_the_disk_of_a_snapshot_hangs() {
    let (_folder, dir) = chain(3);
    // Before the first snapshot is due.
    let back = std::cell::Cell::new(None);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {
        back.set(Some(replace(&dir, "patches", make_pipe)));
    });
    // The snapshot at height 10 begins, the newest one waits, and those between are skipped.
    net.reach(0, 61);
    assert_eq!(net.metric(0, "snapshots_taken_total"), 0);
    let skipped = net.metric(0, "snapshots_skipped_total");
    assert!(skipped >= 4, "{skipped}");
    assert_eq!(listed(&net), Vec::<u64>::new());
    #[cfg(target_os = "linux")]
    assert!(a_writer_has_lower_priority());

    back.take().unwrap()();
    wait_for("a snapshot after the disk has come back", || {
        (net.metric(0, "snapshots_taken_total") >= 1).then_some(())
    });
    // The newest has waited. Otherwise a request for it would never get a snapshot on an idle chain.
    let heights = wait_for("a later snapshot", || {
        Some(listed(&net)).filter(|heights| heights.len() > 1)
    });
    assert!(heights[heights.len() - 2] >= 60, "{heights:?}");
    net.stop();
}

#[test]
fn a_node_continues_when_the_disk_of_its_snapshots_fails() {
    let (_folder, dir) = chain(3);
    let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
    wait_for("a snapshot", || listed(&net).first().map(|_| ()));
    let no_folder = |path: &Path| fs::write(path, "").unwrap();
    let back = replace(&dir, "manifests", no_folder);
    // A snapshot may have been in progress.
    let newest = || listed(&net)[0];
    let height = net.status(0).unwrap()["height"].as_u64().unwrap();
    net.reach(0, height + 25);
    let last = newest();
    assert!(last <= height, "{last} was taken without a folder");

    back();
    wait_for("a newer snapshot", || (newest() > last).then_some(()));
    net.stop();
}
