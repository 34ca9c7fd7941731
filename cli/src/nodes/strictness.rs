//! The rule of all commands that verify: exit code 0 means that everything was checked.

use super::context::Context;
use crate::failure::{Exit, Failure, Result};
use clap::Args;
use recovery::{restore::replay::Recovery, trust::Trust};
use serde_json::json;

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct StrictArgs {
    /// Fail with exit code 4 if something could not be checked. This is the default
    #[arg(long, overrides_with = "no_strict")]
    strict: bool,
    /// Succeed if the checks that were possible have found no fault
    #[arg(long)]
    no_strict: bool,
}

/// The error for missing evidence. What was not checked may be right or wrong.
pub fn unchecked(message: impl Into<String>, remedy: impl Into<String>) -> Failure {
    Failure::new(Exit::Disagreement, "unchecked", message).help(remedy.into())
}

impl StrictArgs {
    pub const fn is_strict(self) -> bool {
        !self.no_strict
    }

    /// Fails with the [`unchecked`] error, if there is one and the user has not accepted that.
    pub fn check(self, unchecked: Option<Failure>) -> Result {
        let Some(failure) = unchecked.filter(|_| self.is_strict()) else {
            return Ok(());
        };
        let help = format!("{}; --no-strict accepts a partial check", failure.help);
        Err(failure.help(help))
    }

    /// Fails if an archive or a backup was checked only against its own validators, whom a forger
    /// can choose.
    pub fn check_trusted(self, context: &Context, recovery: &Recovery) -> Result {
        self.check(matches!(recovery.trust, Trust::SelfSigned).then(|| {
            let message = format!(
                "the data is consistent, but could be forged: {} has no genesis.json of chain {:.12}",
                context.dir.display(),
                recovery.last.chain_id
            );
            let remedy = "pass the chain's genesis with --genesis FILE, or a block with --trust HEIGHT:HASH";
            unchecked(message, remedy).with_details(&json!({"ok": false, "trusted": false}))
        }))
    }
}
