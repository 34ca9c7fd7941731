//! The options that limit how much of its past a node keeps.

use super::nodes::limit;
use crate::{
    failure::{Failure, Result},
    output::Output,
    testnet::LocalNode,
};
use clap::Args;
use node::config::{Retention, parse_bytes};

/// The largest whole number of TOML.
const BLOCKS_MAX: u64 = i64::MAX.unsigned_abs();

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct KeepArgs {
    /// Delete the oldest blocks when blocks and indexes take more than this, such as 10GiB or
    /// 500MB; saved in tintype.toml
    #[arg(long, value_name = "SIZE", value_parser = parse_size, allow_negative_numbers = true)]
    keep_bytes: Option<Size>,
    /// Delete all but about this many of the newest blocks; saved in tintype.toml
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=BLOCKS_MAX))]
    keep_blocks: Option<u64>,
}

/// A type of its own, because every `u64` argument is parsed as a plain number first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Size(u64);

fn parse_size(text: &str) -> std::result::Result<Size, String> {
    match parse_bytes(text)? {
        0 => Err("it must be at least 1; leave the option out to keep everything".into()),
        bytes => Ok(Size(bytes)),
    }
}

impl KeepArgs {
    /// The given limits, and those of `before` where none is given.
    fn over(self, before: Retention) -> Retention {
        Retention {
            keep_bytes: self.keep_bytes.map(|size| size.0).or(before.keep_bytes),
            keep_blocks: self.keep_blocks.or(before.keep_blocks),
        }
    }

    /// The given limits. Warns of those that were probably meant in another unit.
    pub fn retention(self, out: Output) -> Retention {
        let given = self.over(Retention::default());
        for warning in given.warnings() {
            out.note(&format!("warning: {warning}"));
        }
        given
    }

    /// Writes the given limits into the configuration of all nodes, or of none if one is invalid.
    pub fn apply(self, out: Output, nodes: &[LocalNode]) -> Result {
        if self.retention(out).keeps_all() {
            return Ok(());
        }
        let mut configs = Vec::new();
        for node in nodes {
            let mut config = node.dir.config()?;
            let retention = self.over(config.ledger);
            limit(&mut config, retention);
            let checked = config.check(&node.dir.config_file());
            checked.map_err(|error| Failure::usage(error.to_string()))?;
            configs.push(config);
        }
        let mut changed = nodes.iter().zip(&configs);
        Ok(changed.try_for_each(|(node, config)| node.dir.write_config(config))?)
    }
}

/// The limits that all these nodes have. None if they differ.
pub fn shared_retention(nodes: &[LocalNode]) -> Retention {
    let configs = nodes.iter().filter_map(|node| node.dir.config().ok());
    let mut limits = configs.map(|config| config.ledger);
    let first = limits.next().unwrap_or_default();
    match limits.all(|other| other == first) {
        true => first,
        false => Retention::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testnet::{
        Testnet,
        create::{Plan, add_node, ensure},
    };
    use node::config::Sync;

    #[test]
    fn limits_reach_all_nodes_of_a_testnet() {
        let folder = tempfile::tempdir().unwrap();
        let testnet = Testnet::at(folder.path());
        ensure(&testnet, &Plan::default()).unwrap();
        let apply = |keep_bytes: Option<&str>, keep_blocks| {
            let keep_bytes = keep_bytes.map(|text| parse_size(text).unwrap());
            let args = KeepArgs {
                keep_bytes,
                keep_blocks,
            };
            args.apply(Output::new(true), &testnet.nodes().unwrap())
        };
        apply(Some("1MiB"), None).unwrap();
        apply(None, Some(20)).unwrap();
        let nodes = testnet.nodes().unwrap();
        let shared = shared_retention(&nodes);
        assert_eq!(
            (shared.keep_bytes, shared.keep_blocks),
            (Some(1 << 20), Some(20))
        );
        assert_eq!(nodes[0].dir.config().unwrap().snapshots.keep, 3);

        add_node(&testnet, None, Sync::default(), Retention::default()).unwrap();
        apply(None, Some(30)).unwrap();
        assert_eq!(shared_retention(&nodes).keep_blocks, Some(30));
        assert!(shared_retention(&testnet.nodes().unwrap()).keeps_all());
        parse_size("0 GB").unwrap_err();
    }
}
