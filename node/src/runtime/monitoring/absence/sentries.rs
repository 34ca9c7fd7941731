//! What a sentry tells its peers, in the place of a validator's report in its heartbeats.
//!
//! A *sentry* is a follower with a peer that is a validator, but is not connected to a quorum. That
//! validator sees all votes, but only its own links. The sentry sees the links to the other
//! sentries, so it computes the fault tolerance for its validator and for the followers behind it.
//!
//! # Trust
//! Nothing in a report is signed. A node believes the list of absent validators only if the sentry
//! is a configured peer. Like a greeting, the rest can change only the reported tolerance.

use super::reports::{AbsenceReport, VALID_FOR};
use ledger::hash::Address;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentryReport {
    pub absence: AbsenceReport,
    /// How many more nodes may fail, by the links that the sentry sees.
    pub spare_nodes: Option<u32>,
    /// The followers among its peers that are connected to a validator.
    pub relays: BTreeSet<Address>,
}

/// This node's part in a network with sentries, as the last check of the links has found it.
#[derive(Default)]
pub struct SentryRole {
    /// The peers to believe if validators with a third of the power do not report.
    pub witnesses: Vec<Address>,
    /// Whether this node is a sentry, or reaches the validators through followers.
    pub wants_reports: bool,
    /// Set on a sentry that knows who is absent.
    pub report: Option<SentryReport>,
}

/// The last report of each sentry among the peers, and when it arrived.
#[derive(Default)]
pub(super) struct SentryReports(BTreeMap<Address, (Instant, SentryReport)>);

impl SentryReports {
    pub fn record(&mut self, sentry: Address, report: Option<SentryReport>, now: Instant) {
        match report {
            Some(report) => self.0.insert(sentry, (now, report)),
            None => self.0.remove(&sentry),
        };
    }

    pub fn valid(&mut self, now: Instant) -> BTreeMap<Address, SentryReport> {
        self.0.retain(|_, (at, _)| now < *at + VALID_FOR);
        let reports = self.0.iter();
        reports
            .map(|(from, (_, one))| (*from, one.clone()))
            .collect()
    }
}
