//! The node's alarms since its start: counted, logged, and published to subscribers.
//!
//! Other nodes can cause alarms as often as they like, so each kind of alarm about one node is reported at most once in ten minutes. A
//! problem that lasts raises its alarm repeatedly, so it is reported again when that time is over.

use crate::runtime::lock;
use crate::{handle::Event, replica::Alarm};
use api_types::Outage;
use ledger::{
    genesis::Genesis, hash::Address, keys::PublicKey, state::ValidatorNames, units::Height,
};
use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::sync::broadcast;

/// The minimum time between two reports of the same alarm about the same node.
const REPEATED_AFTER: Duration = Duration::from_secs(600);
/// How many alarms are remembered to suppress repetitions; more than there are validators. The oldest is forgotten first.
const REMEMBERED_MAX: usize = 1024;

pub struct Alarms {
    own: Address,
    names: Mutex<ValidatorNames>,
    events: broadcast::Sender<Arc<Event>>,
    /// How many alarms were reported, by their name.
    totals: Mutex<HashMap<&'static str, u64>>,
    recent: Mutex<RecentAlarms>,
    /// Why this node disagrees with the chain, if it does.
    diverged: Mutex<Option<String>>,
    /// The lowest known block whose rules this program lacks, and the text of its alarm.
    needs_upgrade: Mutex<Option<(Height, String)>>,
}

impl Alarms {
    pub fn new(own: &PublicKey, genesis: &Genesis, events: broadcast::Sender<Arc<Event>>) -> Self {
        Self {
            own: own.address(),
            names: Mutex::new(ValidatorNames::of_genesis(genesis)),
            events,
            totals: Mutex::new(Alarm::NAMES.map(|name| (name, 0)).into()),
            recent: Mutex::default(),
            diverged: Mutex::default(),
            needs_upgrade: Mutex::default(),
        }
    }

    /// Reports and counts an alarm, unless the same one was reported a short time ago.
    pub fn raise(&self, alarm: Alarm) {
        let subject = alarm.subject().unwrap_or(self.own);
        if matches!(alarm, Alarm::Diverged { .. }) {
            *lock(&self.diverged) = Some(alarm.to_string());
        }
        if let Alarm::NeedsUpgrade { height, .. } = &alarm {
            let mut lowest = lock(&self.needs_upgrade);
            if lowest.as_ref().is_none_or(|(known, _)| height < known) {
                *lowest = Some((*height, alarm.to_string()));
            }
        }
        if !lock(&self.recent).is_due(alarm.name(), subject, Instant::now()) {
            return;
        }
        *lock(&self.totals).entry(alarm.name()).or_default() += 1;
        let who = self.name_of(&subject);
        tracing::error!(who, alarm = alarm.name(), "ALARM: {alarm}");
        // Nobody may be listening.
        let _ = self.events.send(Arc::new(Event::Alarm(alarm.into())));
    }

    /// Reports the end of an outage. The validator's next one is reported at once.
    pub fn end_absence(&self, outage: &Outage, is_validator: bool) {
        let (address, height) = (outage.address, outage.to_height.unwrap_or_default());
        lock(&self.recent).0.remove(&("validator_absent", address));
        let who = outage.name.clone().unwrap_or_else(|| address.to_bech32());
        let end = match is_validator {
            true => "votes again",
            false => "was removed",
        };
        let from = outage.from_height;
        let message =
            format!("validator {who} {end}, after an absence from height {from} to {height}");
        tracing::info!(who, alarm = "validator_back", "{message}");
        let _ = self.events.send(Arc::new(Event::Alarm(api_types::Alarm {
            alarm: "validator_back".into(),
            height,
            message,
            own_root: None,
            other_root: None,
            subject: address.to_string(),
        })));
    }

    /// How many alarms were reported, for each name.
    pub fn totals(&self) -> HashMap<&'static str, u64> {
        lock(&self.totals).clone()
    }

    /// Why this node disagrees with the chain, if it does.
    pub fn diverged(&self) -> Option<String> {
        lock(&self.diverged).clone()
    }

    /// Which version the chain needs, if this program lacks it.
    pub fn needs_upgrade(&self) -> Option<String> {
        lock(&self.needs_upgrade).clone().map(|(_, text)| text)
    }

    /// Pretends that enough time has passed for every alarm to be reported again.
    #[cfg(test)]
    pub fn forget_recent(&self) {
        *lock(&self.recent) = RecentAlarms::default();
    }

    pub fn name_of(&self, validator: &Address) -> Option<String> {
        lock(&self.names).get(validator).map(Into::into)
    }

    /// A validator's name, or else its address.
    pub fn label_of(&self, validator: &Address) -> String {
        self.name_of(validator)
            .unwrap_or_else(|| validator.to_bech32())
    }

    /// Replaces the names of the genesis, or earlier ones, with those of the newest state.
    pub fn set_names(&self, names: ValidatorNames) {
        *lock(&self.names) = names;
    }
}

/// When each alarm was last reported, by its name and the node it is about.
#[derive(Debug, Default)]
struct RecentAlarms(HashMap<(&'static str, Address), Instant>);

impl RecentAlarms {
    /// Whether an alarm is to be reported now. If so, records it as reported.
    fn is_due(&mut self, name: &'static str, subject: Address, now: Instant) -> bool {
        let last = self.0.get(&(name, subject));
        if last.is_some_and(|last| now.duration_since(*last) < REPEATED_AFTER) {
            return false;
        }
        self.0.insert((name, subject), now);
        if self.0.len() > REMEMBERED_MAX {
            let oldest = self.0.iter().min_by_key(|(_, at)| **at);
            if let Some(oldest) = oldest.map(|(key, _)| *key) {
                self.0.remove(&oldest);
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_alarms_are_reported_now_and_then_and_hide_no_others() {
        let mut recent = RecentAlarms::default();
        let begun = Instant::now();
        let one = Address([1; 32]);
        assert!(recent.is_due("equivocation", one, begun));
        assert!(!recent.is_due("equivocation", one, begun + REPEATED_AFTER / 2));
        assert!(recent.is_due("peer_differs", one, begun));
        assert!(recent.is_due("equivocation", Address([2; 32]), begun));
        assert!(recent.is_due("equivocation", one, begun + REPEATED_AFTER));
        for n in 0..2_000_u16 {
            let mut subject = [3; 32];
            subject[..2].copy_from_slice(&n.to_be_bytes());
            recent.is_due("equivocation", Address(subject), begun);
        }
        assert_eq!(recent.0.len(), REMEMBERED_MAX);
    }
}
