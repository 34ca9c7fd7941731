//! The option `--state-memory`, as far as it is saved for nodes.

use crate::{failure::Result, testnet::LocalNode};
use clap::Args;
use node::config::{StateSettings, parse_bytes};

/// A type of its own, because every `u64` argument is parsed as a plain number first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemorySize(pub u64);

impl std::str::FromStr for MemorySize {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        match parse_bytes(text)? {
            0 => Err("it must be at least 1; leave the option out for the default".into()),
            bytes => Ok(Self(bytes)),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct MemoryArgs {
    /// Memory for a node's state, such as 2GiB; the rest is on disk. Saved in tintype.toml
    /// [default: half of the machine's]
    // It has the name of the global option, so the command itself keeps to the budget, too.
    #[arg(long, value_name = "SIZE", allow_negative_numbers = true)]
    state_memory: Option<MemorySize>,
}

impl MemoryArgs {
    /// `before` with the budget, if one is given.
    pub fn over(self, before: StateSettings) -> StateSettings {
        let given = self.state_memory.map(|size| size.0);
        StateSettings::with_memory(given.or(before.memory))
    }

    /// Writes the budget, if one is given, into the configuration of the nodes.
    pub fn apply(self, nodes: &[LocalNode]) -> Result {
        for node in nodes.iter().filter(|_| self.state_memory.is_some()) {
            let mut config = node.dir.config()?;
            config.state = self.over(config.state);
            node.dir.write_config(&config)?;
        }
        Ok(())
    }
}
