//! Decides whether an archive has everything that was waiting, and says so if it has not.

use crate::{
    context::Context,
    failure::{Exit, Failure, Result},
    names::Names,
    table::counted,
};
use clap::Args;
use ledger::light::VerifiedPicture;

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct CompletenessArgs {
    /// Fail with exit code 4 unless the archive has every node's report and every transaction that was waiting
    #[arg(long)]
    pub require_complete: bool,
}

impl CompletenessArgs {
    /// Returns whether an archive with this picture is complete, and warns if it is not.
    ///
    /// # Errors
    /// `incomplete` instead of the warning, with `--require-complete`.
    pub fn check(self, context: &Context, picture: Option<&VerifiedPicture>) -> Result<bool> {
        let gaps = gaps(picture, &Names::of(&context.dir));
        if gaps.is_empty() {
            return Ok(true);
        }
        let message = format!("the archive is incomplete: {}", gaps.join("; "));
        if self.require_complete {
            return Err(Failure::new(Exit::Disagreement, "incomplete", message)
                .help("use an export of another height or node, or accept the loss without --require-complete")
                .with_details(&serde_json::json!({"complete": false})));
        }
        context.out.note(&format!("warning: {message}"));
        Ok(false)
    }
}

fn gaps(picture: Option<&VerifiedPicture>, names: &Names) -> Vec<String> {
    let Some(picture) = picture else {
        return vec!["it has no readable picture of the waiting transactions".into()];
    };
    let mut gaps = Vec::new();
    let absent = picture.unknown.len() + picture.unknown_prefixes.len();
    if absent > 0 {
        let listed = counted(
            (absent + picture.transactions.len()) as u64,
            "waiting transaction",
        );
        gaps.push(format!("it lacks {absent} of {listed}"));
    }
    let nodes = picture.missing();
    if !nodes.is_empty() {
        gaps.push(format!("a report of {} is missing", names.list(&nodes)));
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::{
        hash::TxId,
        picture::{Picture, TxIdPrefix},
        test_chain::{keys, validator_set},
        units::Height,
    };

    #[test]
    fn transactions_known_only_by_id_or_prefix_are_a_gap() {
        let mut picture = VerifiedPicture {
            picture: Picture::new(Height(1), &validator_set(&keys(1, 1)), &[]),
            parts: vec![],
            transactions: vec![],
            unknown: [].into(),
            unknown_prefixes: [].into(),
        };
        let names = Names::of("/nowhere".as_ref());
        assert!(gaps(Some(&picture), &names).is_empty());
        picture.unknown.insert(TxId([1; 32]));
        picture.unknown_prefixes.insert(TxIdPrefix([2; 16]));
        assert_eq!(
            gaps(Some(&picture), &names),
            ["it lacks 2 of 2 waiting transactions"]
        );
    }
}
