//! The options that are meant for one start only.
//!
//! A supervisor repeats its command line at every start, and on every fresh volume. So these options
//! can also be put into the file `start-once` in the folder, which the start removes.

use crate::failure::{Failure, Result};
use clap::{Args, Parser};
use node::config::{NodeDir, decode_text, read_bytes};
use std::io::ErrorKind;

pub const FILE: &str = "start-once";
/// Far more than all options together.
const FILE_BYTES_MAX: u64 = 4096;

#[derive(Debug, Default, Args)]
pub struct OnceArgs {
    /// Vote from this height on, even though this validator lost its data. Without this option, it
    /// first learns a safe height from the other validators. Danger: if its key has signed votes at
    /// this height or above, it signs conflicting ones
    #[arg(long, value_name = "HEIGHT")]
    pub vote_from: Option<u64>,
    /// Use this once, at the first start of a folder that was restored from a copy. A validator
    /// then votes only after it has learnt a safe height from the others
    #[arg(long)]
    pub from_backup: bool,
    /// Set this node's blocks aside, and get everything after its newest snapshot from other nodes. Use this if the node's data is wrong
    #[arg(long)]
    pub resync: bool,
    /// Check all blocks, and set damaged ones aside. The node then downloads the missing blocks, if
    /// its peers have them
    #[arg(long)]
    pub repair: bool,
    /// Start even if a restore has replaced this node's chain, and remove that mark. Danger: both
    /// chains then run
    #[arg(long)]
    pub resume_replaced: bool,
}

#[derive(Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
struct OnceFile {
    #[command(flatten)]
    options: OnceArgs,
}

pub fn read_file(dir: &NodeDir) -> Result<Option<OnceArgs>> {
    let path = dir.path().join(FILE);
    let text = match read_bytes(&path, FILE_BYTES_MAX).and_then(decode_text) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::io("cannot read", &path, &error)),
    };
    let file = OnceFile::try_parse_from(text.split_whitespace()).map_err(|error| {
        let message = format!("{} has invalid options: {}", path.display(), error.kind());
        Failure::failed("config_malformed", message)
            .help("it may have --vote-from HEIGHT, --from-backup, --repair, --resync and --resume-replaced")
    })?;
    Ok(Some(file.options))
}
