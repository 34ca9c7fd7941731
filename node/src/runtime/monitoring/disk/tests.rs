//! Tests the measurement of folders, and when a volume is warned of.

use super::*;
use std::fs;

const GIB: u64 = 1 << 30;

fn usage(ledger: u64, free_bytes: u64, total_bytes: u64) -> DiskUsage {
    DiskUsage {
        folders: vec![FolderUsage {
            name: "ledger",
            bytes: ledger,
        }],
        volumes: vec![VolumeUsage {
            path: "n/ledger".into(),
            folders: vec!["ledger"],
            free_bytes,
            total_bytes,
        }],
    }
}

#[test]
fn each_file_counts_once_and_linked_folders_are_followed() {
    let root = tempfile::tempdir().unwrap();
    let dir = NodeDir::new(root.path().join("node"));
    for (file, units) in [
        ("volume/1.log", 1),
        ("volume/ledger.set-aside-1/1.log", 2),
        ("node/ledger.set-aside-2/1.log", 6),
        ("node/ledger.set-aside-2/before-gap", 0),
        ("node/index.damaged-1/db", 4),
        ("node/snapshots/damaged/chunk", 8),
        ("node/snapshots/chunks/chunk", 3),
        ("node/node.log", 5),
    ] {
        let path = root.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, vec![1; units << 16]).unwrap();
    }
    std::os::unix::fs::symlink(root.path().join("volume"), dir.ledger()).unwrap();
    let usage = DiskUsage::measure(&dir);
    let names = ["ledger", "set_aside", "snapshots", "other", "wal"];
    let units = names.map(|name| usage.bytes_of(&[name]) >> 16);
    assert_eq!(units, [7, 14, 3, 5, 0]);
    assert_eq!(usage.volumes.len(), 1);
    assert_eq!(usage.volumes[0].folders, ["node", "ledger", "snapshots"]);
}

#[test]
fn the_reserve_follows_the_size_of_the_volume() {
    let reserve = |total| usage(0, 0, total).volumes[0].reserve_bytes();
    let reserves = [GIB, 8 * GIB, 30 * GIB, 4000 * GIB].map(reserve);
    assert_eq!(reserves, [GIB / 4, GIB, 3 * GIB, 5 * GIB]);
}

#[test]
fn a_warning_of_low_space_does_not_flicker() {
    let mut forecast = Forecast::new(None);
    let mut at = |free| forecast.warnings(Duration::ZERO, &usage(0, free, 30 * GIB));
    assert!(at(3 * GIB).is_empty());
    let warning = ["the volume of n/ledger has less than 4 GiB free of 30 GiB"];
    assert_eq!(at(3 * GIB - 1), warning);
    assert_eq!(at(3 * GIB + 1), warning);
    assert!(at(4 * GIB).is_empty());
}

#[test]
fn lasting_growth_is_warned_of_a_day_ahead_unless_the_limit_fits() {
    let warned_minutes = |keep_bytes, free| {
        let mut forecast = Forecast::new(keep_bytes);
        let is_warned = |minute: &u64| {
            // 144 GiB a day, for two hours.
            let usage = usage(minute.min(&120) * GIB / 10, free, 1000 * GIB);
            let now = Duration::from_secs(minute * 60);
            !forecast.warnings(now, &usage).is_empty()
        };
        (0..240).filter(is_warned).collect::<Vec<u64>>()
    };
    let minutes = warned_minutes(None, 100 * GIB);
    assert_eq!(minutes[0], 10);
    assert!((120..180).contains(minutes.last().unwrap()), "{minutes:?}");
    assert!(warned_minutes(None, 200 * GIB).is_empty());
    assert!(warned_minutes(Some(50 * GIB), 100 * GIB).is_empty());
    assert_eq!(warned_minutes(Some(500 * GIB), 100 * GIB), minutes);
}

#[test]
fn growth_before_a_restart_of_the_forecast_does_not_count() {
    let is_warned = |restarts| {
        let mut forecast = Forecast::new(None);
        forecast.warnings(Duration::ZERO, &usage(0, 100 * GIB, 1000 * GIB));
        if restarts {
            forecast.restart();
        }
        let grown = usage(10 * GIB, 90 * GIB, 1000 * GIB);
        forecast.warnings(Duration::from_secs(60), &grown);
        !forecast
            .warnings(Duration::from_secs(900), &grown)
            .is_empty()
    };
    assert_eq!([false, true].map(is_warned), [true, false]);
}
