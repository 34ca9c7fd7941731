//! Which nodes of a testnet are linked: all with all, or each validator only with its sentry.
//!
//! `sentries.json` maps each validator's name to its sentry's. A testnet without that file is a
//! mesh, whatever its nodes are called. A role belongs to the name, so a node that is set up anew
//! gets its role back.

use super::{Testnet, separates};
use crate::failure::{Failure, Result};
use client::api::Partition;
use ledger::store::disk::write_atomic;
use node::config::Config;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

pub(super) const SENTRIES_FILE: &str = "sentries.json";
pub(super) const SENTRY_SUFFIX: &str = "-sentry";

#[derive(Clone, Debug, Default)]
pub struct Layout {
    sentries: BTreeMap<String, String>,
}

impl Layout {
    /// # Errors
    /// If `sentries.json` cannot be read.
    pub fn of(testnet: &Testnet) -> Result<Self> {
        let file = testnet.dir().join(SENTRIES_FILE);
        if !file.is_file() {
            return Ok(Self::default());
        }
        let bytes = fs::read(&file).map_err(|e| Failure::io("cannot read", &file, &e))?;
        let sentries = serde_json::from_slice(&bytes).map_err(|error| {
            Failure::failed(
                "config_malformed",
                format!("{} is invalid: {error}", file.display()),
            )
            .help(r#"list each validator with its sentry, as in {"node0": "node0-sentry"}"#)
        })?;
        Ok(Self { sentries })
    }

    pub(super) fn save(&self, testnet: &Testnet) -> Result {
        let file = testnet.dir().join(SENTRIES_FILE);
        if !self.has_sentries() {
            return super::remove(&file);
        }
        let text = serde_json::to_vec_pretty(&self.sentries).unwrap_or_default();
        Ok(write_atomic(&file, &text)?)
    }

    pub(super) fn forget(&mut self, validator: &str) {
        self.sentries.remove(validator);
    }

    /// The validator that is behind a sentry.
    pub fn guarded_by(&self, sentry: &str) -> Option<&str> {
        let (validator, _) = self.sentries.iter().find(|(_, one)| *one == sentry)?;
        Some(validator)
    }

    /// Puts a validator behind a sentry, and returns the sentry's name.
    pub(super) fn guard(&mut self, validator: &str) -> String {
        let entry = self.sentries.entry(validator.to_owned());
        entry
            .or_insert_with(|| format!("{validator}{SENTRY_SUFFIX}"))
            .clone()
    }

    pub fn has_sentries(&self) -> bool {
        !self.sentries.is_empty()
    }

    pub fn sentry_of(&self, validator: &str) -> Option<&str> {
        self.sentries.get(validator).map(String::as_str)
    }

    pub fn is_sentry(&self, name: &str) -> bool {
        self.guarded_by(name).is_some()
    }

    /// Whether `from` has `to` in its list of peers.
    pub(super) fn dials(&self, from: &str, to: &str) -> bool {
        match self.sentry_of(from) {
            _ if from == to => false,
            Some(sentry) => sentry == to,
            None => !self.has_sentries() || self.is_sentry(to) || self.sentry_of(to) == Some(from),
        }
    }

    pub fn are_linked(&self, a: &str, b: &str) -> bool {
        self.dials(a, b) || self.dials(b, a)
    }

    /// `from`, and the `running` nodes that it reaches directly or through other running nodes.
    pub fn reached<'a>(
        &self,
        from: &'a str,
        running: &[&'a str],
        partition: &Partition,
    ) -> BTreeSet<&'a str> {
        let (mut reached, mut queue) = (BTreeSet::from([from]), vec![from]);
        let mut others = running.to_vec();
        while let Some(node) = queue.pop() {
            let is_peer = |other: &mut &str| {
                self.are_linked(node, other) && !separates(partition, node, other)
            };
            queue.extend(others.extract_if(.., is_peer));
            reached.insert(node);
        }
        reached
    }

    /// Applies the settings of the node's role, except its peers.
    pub(super) fn configure(&self, config: &mut Config) {
        let is_sentry = self.is_sentry(&config.name);
        config.p2p.discovery &= !is_sentry && self.sentry_of(&config.name).is_none();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_validator_is_reached_only_through_its_sentry() {
        let mut layout = Layout::default();
        let whole = Partition::default();
        assert_eq!(layout.reached("api", &["a", "b"], &whole).len(), 3);
        layout.guard("a");
        layout.guard("b");
        let reached = layout.reached("api", &["a", "b", "a-sentry", "other"], &whole);
        assert_eq!(Vec::from_iter(reached), ["a", "a-sentry", "api", "other"]);
        let mut cut = Partition::default();
        cut.groups.push(vec!["a-sentry".into()]);
        let reached = layout.reached("a", &["b", "a-sentry", "b-sentry"], &cut);
        assert_eq!(Vec::from_iter(reached), ["a"]);
    }
}
