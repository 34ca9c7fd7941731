//! The options that say what a snapshot is verified with.

use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
};
use clap::Args;
use ledger::light::Checkpoint;
use recovery::{
    RecoveryOptions,
    trust::{Trust, read_genesis},
};
use std::path::PathBuf;

#[derive(Clone, Debug, Default, Args)]
pub struct TrustArgs {
    /// Trust this block, not the genesis, to verify the snapshot (repeatable)
    #[arg(long, value_name = "HEIGHT:HASH")]
    pub trust: Vec<Checkpoint>,
    /// Verify the snapshot with this genesis [default: genesis.json in the folder set with --dir]
    #[arg(long, value_name = "FILE", conflicts_with = "trust")]
    pub genesis: Option<PathBuf>,
}

impl TrustArgs {
    /// The trust given by the options, if any.
    ///
    /// # Errors
    /// If the genesis cannot be read.
    pub fn given(&self) -> Result<Option<Trust>> {
        match (&self.genesis, self.trust.split_first()) {
            (_, Some((first, more))) => Ok(Some(Trust::Blocks(*first, more.to_vec()))),
            (Some(path), None) => Ok(Some(Trust::Genesis(Box::new(read_genesis(path)?)))),
            (None, None) => Ok(None),
        }
    }

    /// For a network that may no longer exist, so the local genesis may be of another one.
    pub fn for_recovery(&self, context: &Context) -> Result<RecoveryOptions> {
        Ok(RecoveryOptions {
            trust: self.given()?,
            local_genesis: read_genesis(&context.dir.files().genesis_file()).ok(),
            is_for_restore: true,
            ..RecoveryOptions::default()
        })
    }

    /// The trust given by the options, or else the local genesis.
    pub fn resolve(&self, context: &Context) -> Result<Trust> {
        if let Some(trust) = self.given()? {
            return Ok(trust);
        }
        let file = context.dir.files().genesis_file();
        let genesis = read_genesis(&file).map_err(|error| {
            if file.exists() {
                return error.into();
            }
            let dir = context.dir.display();
            let is_chosen = context.dir.exists() && context.dir_given;
            let message = match is_chosen {
                true => format!("cannot verify the snapshot: there is no genesis.json in {dir}"),
                false => format!("no testnet in {dir}, so there is no genesis.json to verify a snapshot with"),
            };
            let failure = Failure {
                names_missing_testnet: !is_chosen,
                ..Failure::usage(message)
            };
            failure.help("set --dir to the folder with the chain's genesis.json, --genesis to the file, or --trust to a block")
        })?;
        Ok(Trust::Genesis(Box::new(genesis)))
    }
}
