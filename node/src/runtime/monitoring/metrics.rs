//! The node's metrics in Prometheus's text format 0.0.4.

use crate::handle::Status;
use std::fmt::Write;

/// Figures that are not part of the status.
pub struct NodeFigures {
    pub protocol: u32,
    pub protocol_supported: u32,
    pub transactions_total: u64,
    pub snapshots: SnapshotFigures,
    pub attestations_agreed: u64,
    pub alarms_total: u64,
    pub gossip_dropped: u64,
}

/// Figures since the start, for metrics.
pub struct SnapshotFigures {
    pub taken_total: u64,
    /// Snapshots that were skipped because the disk was too slow.
    pub skipped_total: u64,
    /// The longest time that a snapshot has delayed the replica's thread, in microseconds.
    pub pause_us_max: u64,
}

struct Metric {
    name: &'static str,
    kind: &'static str,
    help: &'static str,
    value: u64,
}

const fn gauge(name: &'static str, help: &'static str, value: u64) -> Metric {
    Metric {
        name,
        kind: "gauge",
        help,
        value,
    }
}

const fn counter(name: &'static str, help: &'static str, value: u64) -> Metric {
    Metric {
        name,
        kind: "counter",
        help,
        value,
    }
}

pub fn text(status: &Status, figures: &NodeFigures) -> String {
    let metrics = chain_metrics(status, figures)
        .into_iter()
        .chain(snapshot_metrics(status, &figures.snapshots))
        .chain(health_metrics(status, figures));
    let mut text = String::new();
    for Metric {
        name,
        kind,
        help,
        value,
    } in metrics
    {
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "# HELP tintype_{name} {help}\n# TYPE tintype_{name} {kind}\ntintype_{name} {value}"
        );
    }
    text
}

fn chain_metrics(status: &Status, figures: &NodeFigures) -> [Metric; 8] {
    [
        gauge(
            "protocol",
            "The protocol version of the last committed block; 0 without a state.",
            figures.protocol.into(),
        ),
        gauge(
            "protocol_supported",
            "The highest protocol version that this program supports.",
            figures.protocol_supported.into(),
        ),
        gauge("height", "The last committed height.", status.height.0),
        gauge(
            "ready",
            "Whether the node follows the chain.",
            u64::from(status.ready),
        ),
        gauge("peers", "Connected peers.", status.peers),
        gauge(
            "mempool_transactions",
            "Pending transactions.",
            status.mempool,
        ),
        counter(
            "transactions_total",
            "Transactions committed since the start, without the reports of nodes.",
            figures.transactions_total,
        ),
        gauge(
            "earliest_block",
            "The first block that the node has. It decreases while earlier blocks are fetched.",
            status.earliest_block.map_or(0, |height| height.0),
        ),
    ]
}

fn snapshot_metrics(status: &Status, snapshots: &SnapshotFigures) -> [Metric; 4] {
    [
        gauge(
            "snapshot_height",
            "The height of the newest complete snapshot.",
            status.snapshot.as_ref().map_or(0, |s| s.height.0),
        ),
        counter(
            "snapshots_taken_total",
            "Snapshots taken since the start.",
            snapshots.taken_total,
        ),
        counter(
            "snapshots_skipped_total",
            "Snapshots skipped because the disk was too slow.",
            snapshots.skipped_total,
        ),
        gauge(
            "snapshot_pause_microseconds_max",
            "The longest time that taking a snapshot has delayed blocks since the start, in microseconds.",
            snapshots.pause_us_max,
        ),
    ]
}

fn health_metrics(status: &Status, figures: &NodeFigures) -> [Metric; 7] {
    [
        gauge(
            "voting",
            "Whether this node is a validator and votes.",
            u64::from(status.voting),
        ),
        counter(
            "attestations_agreed_total",
            "State roots attested by peers that agree with this node's.",
            figures.attestations_agreed,
        ),
        counter(
            "alarms_total",
            "Alarms since the start. The same alarm about the same node counts once in ten minutes.",
            figures.alarms_total,
        ),
        gauge(
            "votes_checked",
            "The latest certificates made by other validators that were searched for this validator's vote.",
            status.votes_included.map_or(0, |v| v.certificates),
        ),
        gauge(
            "votes_included",
            "How many of these certificates contain the vote. 0 of many: this validator's votes do not count.",
            status.votes_included.map_or(0, |v| v.included),
        ),
        gauge(
            "stands_still_seconds",
            "How long no block has become final, if that is longer than an idle chain may pause; otherwise 0.",
            status.stands_still_seconds.unwrap_or(0),
        ),
        counter(
            "gossip_dropped_total",
            "Gossip messages dropped.",
            figures.gossip_dropped,
        ),
    ]
}
