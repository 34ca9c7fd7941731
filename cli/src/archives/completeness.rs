//! Fails if sources lack committed data, and warns if they lack pending transactions.

use crate::{
    failure::{Exit, Failure, Result},
    names::Names,
    nodes::context::Context,
};
use clap::Args;
use ledger::hash::Address;
use recovery::archive::completeness::Completeness;

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct CompletenessArgs {
    /// Fail with exit code 4 if anything is missing, even a node's report or a pending transaction
    #[arg(long, overrides_with = "allow_incomplete")]
    pub require_complete: bool,
    /// Continue although committed blocks are missing, or damage may hide some
    #[arg(long)]
    pub allow_incomplete: bool,
}

impl CompletenessArgs {
    /// Returns whether a source is complete, and warns if it is not.
    ///
    /// # Errors
    /// `incomplete` if committed data is missing, or anything with `--require-complete`.
    pub fn check(self, context: &Context, found: &Completeness) -> Result<bool> {
        let list = |nodes: &[Address]| Names::of(&context.dir).list(nodes);
        let mut found = found.clone();
        found.expect_followers(|node| context.dir.has_left(node));
        let gone = Vec::from_iter(found.silent_followers.difference(&found.missing).copied());
        if !gone.is_empty() {
            context.out.note(&format!(
                "note: the picture is without followers that have left the testnet: {}",
                list(&gone)
            ));
        }
        let gaps = found.gaps(list);
        if gaps.is_empty() {
            return Ok(true);
        }
        let message = format!("the data is incomplete: {}", gaps.join("; "));
        let help = if !found.losses().is_empty() && !self.allow_incomplete {
            "add a backup or the folder of a node that has these blocks, or accept the loss with --allow-incomplete"
        } else if self.require_complete {
            "use another height, node or source, or accept the loss without --require-complete"
        } else {
            context.out.note(&format!("warning: {message}"));
            return Ok(false);
        };
        Err(Failure::new(Exit::Disagreement, "incomplete", message)
            .help(help)
            .with_details(&serde_json::json!({"complete": false})))
    }
}
