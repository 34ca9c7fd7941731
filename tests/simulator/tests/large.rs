//! Networks of 200 nodes. They take minutes, so only `just ci-long` runs them.

#[path = "simulation/distant_load.rs"]
mod distant_load;

#[test]
fn two_hundred_nodes_commit_under_load() {
    let report = distant_load::run(175, 25, 0, 100);
    assert!(report.gap_ms_max <= 3_000, "{report:?}");
    // The count includes the heights before and after the load.
    assert!(report.failed_rounds <= 1, "{report:?}");
}

#[test]
fn the_chain_continues_when_58_of_175_validators_fail() {
    let report = distant_load::run(175, 25, 58, 100);
    assert!(report.gap_ms_max <= 30_000, "{report:?}");
}
