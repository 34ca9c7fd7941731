//! A node reports a failing job, and a chain that went back, in its status.

use super::snapshots::chain;
use harness::{
    in_process::{Net, change_config, folders},
    wait::wait_for,
};
use node::config::NodeDir;
use std::{fs, path::Path, slice};

#[test]
fn failing_jobs_are_problems_until_they_work_again_and_the_node_stays_ready() {
    let (_folder, dir) = chain(3);
    let net = Net::start(slice::from_ref(&dir), |_, _| {});
    net.reach(0, 1);
    let (sizes, manifests) = (
        dir.snapshots().join("written.json"),
        dir.snapshots().join("manifests"),
    );
    wait_for("a folder in the file's place", || {
        let _ = fs::remove_file(&sizes);
        fs::create_dir(&sizes).ok()
    });
    net.wait_for_problem(0, "cannot store the sizes of snapshots");
    // The node would create a missing folder again.
    wait_for("a link that leads nowhere", || {
        let _ = fs::remove_dir_all(&manifests);
        std::os::unix::fs::symlink("nowhere", &manifests).ok()
    });
    net.wait_for_problem(0, "cannot remove old snapshots");
    let status = net.wait_for_problem(0, "cannot write snapshots");
    assert_eq!(status["ready"], true, "{status}");

    fs::remove_dir(&sizes).unwrap();
    fs::remove_file(&manifests).unwrap();
    wait_for("no problem", || {
        net.status(0)?["problems"]
            .as_array()?
            .is_empty()
            .then_some(())
    });
    net.stop();
}

#[test]
fn files_that_a_node_can_run_without_are_problems_if_they_are_unreadable() {
    let (_folder, dir) = chain(3);
    fs::write(dir.pictured(), "?").unwrap();
    fs::write(dir.past(), "?").unwrap();
    let net = Net::start(slice::from_ref(&dir), |_, _| {});
    net.wait_for_problem(0, "the file `pictured`");
    net.wait_for_problem(0, "the folder `past`");
    net.stop();
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        match entry.path().is_dir() {
            true => copy_folder(&entry.path(), &target),
            false => drop(fs::copy(entry.path(), target).unwrap()),
        }
    }
}

#[test]
fn followers_of_a_chain_that_went_back_say_so_and_do_not_disturb_it() {
    let (folder, dirs, _) = folders(3);
    let mut genesis = dirs[0].genesis().unwrap();
    genesis.validators.truncate(1);
    for dir in &dirs {
        fs::write(dir.genesis_file(), serde_json::to_vec(&genesis).unwrap()).unwrap();
    }
    change_config(&dirs[2], |c| c.sync.spaces = vec!["missing".into()]);
    let alone = Net::start(&dirs[..1], |_, _| {});
    alone.reach(0, 1);
    alone.stop();
    let saved = NodeDir::new(folder.path().join("saved"));
    copy_folder(dirs[0].path(), saved.path());

    let before = Net::start(&dirs, |_, _| {});
    before.reach(0, 1);
    let height = before.status(0).unwrap()["height"].as_u64().unwrap();
    before.reach(1, height + 30);
    before.reach(2, height + 30);
    before.wait_for_problem(2, "a space that does not exist");
    before.stop();

    // So slow that the chain stays below the followers.
    change_config(&saved, |c| c.timing.idle_block_interval_ms = 1_000);
    let loaded = Net::start(slice::from_ref(&saved), |_, _| {});
    let start = wait_for("a state", || {
        loaded.status(0)?["height"].as_u64().filter(|h| *h > 0)
    });
    loaded.reach(0, start + 2);
    let followers = Net::start(&dirs[1..], |_, _| {});
    for node in 0..2 {
        let status = followers.wait_for_problem(node, "the chain went back");
        assert_eq!(status["ready"], false, "{status}");
    }
    let status = loaded.status(0).unwrap();
    assert_eq!(status["ready"], true, "{status}");
    followers.stop();
    loaded.stop();
}
