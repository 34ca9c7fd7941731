//! The node's metrics. Each scrape reads them from the owners of the figures.
//!
//! Labels take their values from fixed lists or from the current validators, so that no peer or
//! client can add a series.

mod page;

use super::{
    absence::AbsenceWatch,
    alarms::Alarms,
    disk::{DiskUsage, VolumeUsage},
    instruments::Instruments,
};
use crate::{handle::Status, platform};
use ledger::{hash::Address, state::tree::StateMemory, units::Height};
use page::{Labels, MetricsPage};

pub struct NodeFigures<'a> {
    pub status: &'a Status,
    pub protocol: u32,
    pub protocol_supported: u32,
    pub transactions_total: u64,
    pub attestations_agreed: u64,
    /// The highest block that a peer has proven to be final.
    pub highest_certified: Height,
    pub jobs_failing: usize,
    pub clocks_wrong: usize,
    pub double_signers: usize,
    pub roots_differing: usize,
    pub links_saturated: usize,
    /// The messages and bytes of each kind.
    pub sent: std::collections::BTreeMap<&'static str, (u64, u64)>,
    /// The transactions of this node's clients that wait for the links.
    pub gossip_backlog: usize,
    pub snapshots: SnapshotFigures,
    pub network: p2p::Metrics,
    pub disk: &'a DiskUsage,
    pub alarms: &'a Alarms,
    pub absence: &'a AbsenceWatch,
    pub instruments: &'a Instruments,
}

pub struct SnapshotFigures {
    pub taken_total: u64,
    /// Snapshots that were skipped because the disk was too slow.
    pub skipped_total: u64,
    /// The longest time that a snapshot has delayed the replica's thread, in microseconds.
    pub pause_us_max: u64,
}

/// All metrics as text. This can block for some milliseconds.
pub fn text(figures: &NodeFigures<'_>) -> String {
    let mut page = MetricsPage::new();
    figures.chain(&mut page);
    figures.consensus(&mut page);
    figures.validators(&mut page);
    figures.snapshots(&mut page);
    figures.health(&mut page);
    figures.network(&mut page);
    figures.disk(&mut page);
    figures.process(&mut page);
    page.text()
}

fn label(name: &'static str, value: &str) -> Labels {
    vec![(name, value.into())]
}

impl NodeFigures<'_> {
    fn chain(&self, page: &mut MetricsPage) {
        let status = self.status;
        let help = "The protocol version of the last committed block; 0 without a state";
        page.gauge("protocol", help, self.protocol);
        let help = "The highest protocol version that this binary supports";
        page.gauge("protocol_supported", help, self.protocol_supported);
        page.gauge("height", "The last committed height", status.height.0);
        // A node that follows some spaces is meant to be up to one snapshot interval behind.
        if status.spaces.is_empty() {
            let help = "How many blocks peers have proven that this node does not have yet";
            let behind = self.highest_certified.0.saturating_sub(status.height.0);
            page.gauge("blocks_behind", help, behind);
        }
        let help = "Pending transactions";
        page.gauge("mempool_transactions", help, status.mempool);
        let help = "Transactions committed since the start, without the reports of nodes";
        page.counter("transactions", help, self.transactions_total);
        let help = "The first block that the node has";
        let earliest = status.earliest_block.unwrap_or_default();
        page.gauge("earliest_block", help, earliest.0);
    }

    fn consensus(&self, page: &mut MetricsPage) {
        let (status, instruments) = (self.status, self.instruments);
        let help = "The time between two blocks, by the clocks of their proposers";
        let intervals = instruments.block_interval.clone();
        page.add("block_interval_seconds", help, intervals);
        let help = "The time from a transaction's entry into the mempool until its block is final";
        page.add("finality_seconds", help, instruments.finality.clone());
        let help = "The time that syncing the write-ahead log or the block log takes";
        page.add("fsync_seconds", help, instruments.fsync.clone());
        let help = "The round of the height that is being decided, from 0";
        page.gauge("round", help, status.round.0);
        let help = "Rounds that ended without a block, counted when their height is decided";
        page.add("rounds_failed", help, instruments.rounds_failed.clone());
        let help = "Whether this node is a validator of the next height";
        page.gauge("validator", help, status.validator);
        let help = "Whether this node is a validator and votes";
        page.gauge("voting", help, status.voting);
        let votes = status.votes_included;
        let help = "The latest certificates made by other validators that were searched for this validator's vote";
        page.gauge("votes_checked", help, votes.map_or(0, |v| v.certificates));
        let help = "How many of these certificates contain the vote. 0 of many: this validator's votes do not count";
        page.gauge("votes_included", help, votes.map_or(0, |v| v.included));
    }

    /// What is unknown has no series, so that it cannot be mistaken for zero.
    fn validators(&self, page: &mut MetricsPage) {
        let labels = |address: &Address| -> Labels {
            let (name, address) = (self.alarms.name_of(address), address.to_bech32());
            let name = name.unwrap_or_else(|| address.clone());
            vec![("validator", name), ("address", address)]
        };
        if self.status.validator {
            let missed = self.absence.missed_votes().into_iter();
            let missed = missed.map(|(address, total)| (labels(&address), total));
            let help = "Heights at which no vote of a validator has arrived here, not even late";
            page.counters("validator_missed_votes", help, missed);
        }
        let absence = self.absence.absence();
        let help =
            "Whether this node knows which validators are absent, and how many more may fail";
        // The alerts rely on the spare power whenever this is 1.
        page.gauge("absence_known", help, absence.fault_tolerance.is_some());
        let Some(absent) = absence.absent_validators else {
            return;
        };
        let validators = self.absence.validators();
        let is_absent = |address| u64::from(absent.iter().any(|v| v.address == address));
        let each = validators.iter().map(|validator| validator.address);
        let each = each.map(|address| (labels(&address), is_absent(address)));
        page.gauges("validator_absent", "Whether a validator is absent", each);
        let help = "The number of absent validators";
        page.gauge("absent_validators", help, absent.len());
        let help = "The voting power of all validators";
        page.gauge("total_power", help, validators.total().0);
        let help = "The voting power of the absent validators";
        let absent_power: u64 = absent.iter().map(|one| one.power.0).sum();
        page.gauge("absent_power", help, absent_power);
        let Some(tolerance) = absence.fault_tolerance else {
            return;
        };
        let help = "How much more voting power may fail; negative if the chain is stalled";
        page.gauge("spare_power", help, tolerance.spare_power);
        let help = "How many more validators may fail, whichever they are";
        page.gauge("spare_validators", help, tolerance.spare_validators);
    }

    fn snapshots(&self, page: &mut MetricsPage) {
        let (newest, figures) = (self.status.snapshot.as_ref(), &self.snapshots);
        let help = "The height of the newest complete snapshot";
        page.gauge("snapshot_height", help, newest.map_or(0, |s| s.height.0));
        let help = "Snapshots taken since the start";
        page.counter("snapshots_taken", help, figures.taken_total);
        let help = "Snapshots skipped because the disk was too slow";
        page.counter("snapshots_skipped", help, figures.skipped_total);
        let help = "The longest time that taking a snapshot has delayed blocks since the start, in microseconds";
        page.gauge(
            "snapshot_pause_microseconds_max",
            help,
            figures.pause_us_max,
        );
    }

    fn health(&self, page: &mut MetricsPage) {
        let (status, alarms) = (self.status, self.alarms);
        page.gauge("ready", "Whether the node follows the chain", status.ready);
        let help = "State roots attested by peers that agree with this node's";
        page.counter("attestations_agreed", help, self.attestations_agreed);
        let totals = alarms.totals();
        let help =
            "Alarms since the start. The same alarm about the same node counts once in ten minutes";
        page.counter("alarms", help, totals.values().sum());
        let by_kind = totals.into_iter().map(|(kind, n)| (label("kind", kind), n));
        page.counters("alarms_by_kind", "The same alarms, by their name", by_kind);
        let help =
            "Time since the last block, if the chain is stalled rather than idle; otherwise 0";
        let seconds = status.stands_still_seconds.unwrap_or(0);
        page.gauge("stands_still_seconds", help, seconds);
        let help = "Whether this node's execution disagrees with the chain";
        page.gauge("diverged", help, status.alarm.is_some());
        let help = "Whether the chain has switched to a protocol that this binary does not support";
        page.gauge("needs_upgrade", help, alarms.needs_upgrade().is_some());
        let help = "The number of problems in the node's status";
        page.gauge("problems", help, status.problems.len());
        let help = "The number of background jobs that fail";
        page.gauge("jobs_failing", help, self.jobs_failing);
        let help =
            "The number of clocks that this node finds wrong: its own, or those of validators";
        page.gauge("clocks_wrong", help, self.clocks_wrong);
        let help =
            "The number of validators against which this node has evidence of double signing";
        page.gauge("double_signers", help, self.double_signers);
        let help = "The number of validators whose last attested state root is not this node's";
        page.gauge("roots_differing", help, self.roots_differing);
    }

    fn network(&self, page: &mut MetricsPage) {
        let network = &self.network;
        page.gauge("peers", "Connected peers", self.status.peers);
        let help = "Connections to peers that were opened";
        page.counter("peer_connections", help, network.connections_opened);
        let help = "Attempts to reach a peer that failed";
        page.counter("peer_dials_failed", help, network.dials_failed);
        let help = "Peers that were blocked for their faults";
        page.counter("peers_blocked", help, network.peers_blocked);
        let help =
            "Peers for which transactions have been waiting for seconds, because the link is full";
        page.gauge("links_saturated", help, self.links_saturated);
        let help = "Transactions of this node's clients that wait for room on the links";
        page.gauge("gossip_backlog_transactions", help, self.gossip_backlog);
        let sent = || {
            self.sent
                .iter()
                .map(|(kind, sent)| (label("kind", kind), *sent))
        };
        let help = "Messages sent to peers";
        page.counters(
            "sent_messages",
            help,
            sent().map(|(kind, (count, _))| (kind, count)),
        );
        let help = "Bytes sent to peers, without framing";
        page.counters(
            "sent_bytes",
            help,
            sent().map(|(kind, (_, bytes))| (kind, bytes)),
        );
        let help = "Gossip messages dropped";
        page.counter("gossip_dropped", help, network.messages_dropped);
        let dropped = self.instruments.dropped().chain([
            ("rate_limited", network.messages_dropped),
            ("slow_peer", network.messages_missed),
            ("request_refused", network.requests_in_refused),
        ]);
        let dropped = dropped.map(|(reason, total)| (label("reason", reason), total));
        let help = "Messages from or to peers that were dropped";
        page.counters("messages_dropped", help, dropped);
    }

    fn disk(&self, page: &mut MetricsPage) {
        let folders = self.disk.folders.iter();
        let folders = folders.map(|folder| (label("folder", folder.name), folder.bytes));
        let help = "The space that a folder of the node takes";
        page.gauges("disk_used_bytes", help, folders);
        let volumes = |bytes: fn(&VolumeUsage) -> u64| {
            let all = self.disk.volumes.iter();
            all.map(move |volume| (label("volume", volume.label()), bytes(volume)))
        };
        let help = "The free space of a volume that the node writes to";
        page.gauges("disk_free_bytes", help, volumes(|v| v.free_bytes));
        let help = "The size of this volume";
        page.gauges("disk_size_bytes", help, volumes(|v| v.total_bytes));
        let help = "The free space of this volume below which the node warns";
        page.gauges(
            "disk_reserve_bytes",
            help,
            volumes(VolumeUsage::reserve_bytes),
        );
    }

    fn process(&self, page: &mut MetricsPage) {
        let version = &self.instruments.version;
        let (version, commit) = version.split_once('+').unwrap_or((version, "unknown"));
        let build = vec![("version", version.into()), ("commit", commit.into())];
        page.gauges("build_info", "The version of the binary", [(build, 1)]);
        let (name, chain) = (self.status.name.clone(), self.status.chain_id.to_string());
        let node = vec![("name", name), ("chain_id", chain)];
        page.gauges("node_info", "The node's name and its chain", [(node, 1)]);
        if let Some(bytes) = platform::resident_bytes() {
            let help = "The memory that the process uses";
            page.gauge("resident_memory_bytes", help, bytes);
        }
        if let Some(usage) = StateMemory::of_process().map(StateMemory::usage) {
            let help = "The setting state.memory, or its default";
            page.gauge("state_budget_bytes", help, usage.budget_bytes);
            let help = "The memory of a state that is larger than its budget; 0 if it fits";
            page.gauge("state_cache_bytes", help, usage.memory_bytes);
            let help = "What the scratch file has of such a state";
            page.gauge("state_scratch_bytes", help, usage.scratch_bytes);
            let help = "Pieces of the state that were read from the scratch file";
            page.counter("state_scratch_reads", help, usage.reads);
            let help = "Pieces of the state that were written to the scratch file";
            page.counter("state_scratch_writes", help, usage.writes);
            let help = "Pieces of the state that were kept in memory outside the budget; always 0";
            page.counter("state_pieces_borrowed", help, usage.borrowed);
        }
    }
}
