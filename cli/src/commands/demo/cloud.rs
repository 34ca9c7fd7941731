//! `tintype demo cloud`: devices move items between stores.
//!
//! A move has two steps. The first one takes items out of a store and records them as under way. The second one delivers them. Each step
//! is one transaction, and fails if another device has changed the store since it was read. A device that loses its node reads from
//! another one where its items are, and continues there.
//!
//! Whoever counts the stores one after the other gets wrong totals, because items move meanwhile. A picture shows all at one moment.

use super::{
    participant::{Participant, delete, put, read},
    stage::{Demo, Moment, Records},
};
use client::{Client, Result};
use std::sync::{
    Mutex, PoisonError,
    atomic::{AtomicU64, Ordering},
};

const STORES: usize = 4;
const DEVICES: usize = 6;
const ITEMS_PER_STORE: u64 = 250;
const ITEMS: u64 = STORES as u64 * ITEMS_PER_STORE;
/// Items that a device moves at once.
const ITEMS_MOVED: u64 = 7;
/// This participant moves nothing, and counts the stores one after the other.
const COUNTER: &str = "counter";
const UNDER_WAY: &str = "under way: ";

#[derive(Default)]
pub struct Cloud {
    moves: AtomicU64,
    /// The totals that the counter got.
    totals: Mutex<Vec<u64>>,
}

fn store(number: usize) -> String {
    format!("store {}", number % STORES)
}

fn items(text: &str) -> u64 {
    let count = text.split(' ').next().unwrap_or_default();
    count.parse().unwrap_or(0)
}

impl Cloud {
    fn count_one_by_one(&self, node: &Client) -> Result {
        let mut total = 0;
        for number in 0..STORES {
            total += items(&read(node, &store(number))?.text);
        }
        for number in 0..DEVICES {
            total += items(&read(node, &under_way(number))?.text);
        }
        let mut totals = self.totals.lock().unwrap_or_else(PoisonError::into_inner);
        totals.push(total);
        Ok(())
    }
}

fn under_way(device: usize) -> String {
    format!("{UNDER_WAY}device {device}")
}

impl Demo for Cloud {
    fn name(&self) -> &'static str {
        "cloud"
    }

    fn guarantee(&self) -> &'static str {
        "stores and transfers together always hold 1000 items"
    }

    fn participants(&self) -> Vec<String> {
        let devices = (0..DEVICES).map(|number| format!("device {number}"));
        devices.chain([COUNTER.to_owned()]).collect()
    }

    fn records(&self) -> Records {
        let full = |number| (store(number), ITEMS_PER_STORE.to_string());
        (0..STORES).map(full).collect()
    }

    fn step(&self, device: &Participant, node: &Client) -> Result {
        if device.name == COUNTER {
            return self.count_one_by_one(node);
        }
        let load_key = under_way(device.index);
        let load = read(node, &load_key)?;
        if let Some((count, to)) = load.text.split_once(" to ") {
            let there = read(node, to)?;
            let total = items(&there.text) + items(count);
            let deliver = [
                delete(&load_key, load.version),
                put(to, total.to_string(), Some(there.version)),
            ];
            device.send(node, &deliver)?;
            self.moves.fetch_add(1, Ordering::Relaxed);
        } else {
            let turn = device.index + usize::try_from(load.version.0).unwrap_or(0);
            let turn = turn + usize::try_from(self.moves.load(Ordering::Relaxed)).unwrap_or(0);
            let (from, to) = (store(turn), store(turn + 1 + device.index % (STORES - 1)));
            let here = read(node, &from)?;
            let count = ITEMS_MOVED.min(items(&here.text));
            let left = items(&here.text) - count;
            let take = [
                put(&from, left.to_string(), Some(here.version)),
                put(&load_key, format!("{count} to {to}"), Some(load.version)),
            ];
            device.send(node, &take)?;
        }
        Ok(())
    }

    fn check(&self, moment: &Moment) -> std::result::Result<(), String> {
        let total: u64 = moment.records.values().map(|text| items(text)).sum();
        match total {
            ITEMS => Ok(()),
            _ => Err(format!("there are {total} items instead of {ITEMS}")),
        }
    }

    fn draw(&self, records: &Records) -> String {
        let line = |(key, text): (&String, &String)| {
            let bar = "#".repeat(usize::try_from(items(text) / 10).unwrap_or(0));
            format!("{key:<22} {text:<14} {bar}\n")
        };
        records.iter().map(line).collect()
    }

    fn figures(&self, _: &[Moment]) -> Vec<(&'static str, String)> {
        let totals = self.totals.lock().unwrap_or_else(PoisonError::into_inner);
        let wrong: Vec<u64> = totals.iter().copied().filter(|t| *t != ITEMS).collect();
        let range = match (wrong.iter().min(), wrong.iter().max()) {
            (Some(least), Some(most)) => format!(", with totals from {least} to {most}"),
            _ => String::new(),
        };
        vec![
            ("moves", self.moves.load(Ordering::Relaxed).to_string()),
            (
                "counts without a picture",
                format!("{} of {} were wrong{range}", wrong.len(), totals.len()),
            ),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_items_are_noticed() {
        let cloud = Cloud::default();
        let mut moment = Moment::of(1, cloud.records());
        assert_eq!(cloud.check(&moment), Ok(()));
        moment.records.insert(store(0), "240".into());
        assert!(cloud.check(&moment).unwrap_err().contains("990"));
        let load = "10 to store 3".to_owned();
        moment.records.insert(under_way(2), load);
        assert_eq!(cloud.check(&moment), Ok(()));
    }
}
