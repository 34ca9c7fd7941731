//! Prints the warnings and the report of `restore` and `migrate`.

use super::completeness::CompletenessArgs;
use crate::{failure::Result, names::Names, nodes::context::Context};
use recovery::restore::{replay::Recovery, report::RestoreReport};

/// Prints the faults of the sources, and fails if the user does not accept a loss.
pub fn warn(context: &Context, recovery: &mut Recovery, completeness: CompletenessArgs) -> Result {
    (recovery.completeness).expect_followers(|node| context.dir.has_left(node));
    for why in &recovery.warnings {
        context.out.note(&format!("warning: {why}"));
    }
    completeness.check(context, &recovery.completeness)?;
    for why in recovery.access_warnings() {
        context.out.note(&format!("warning: {why}"));
    }
    Ok(())
}

/// `next` says what to do now. A dry run has none.
pub fn print(context: &Context, report: &RestoreReport, next: Option<&str>) {
    let names = Names::of(&context.dir);
    let dir = next.map(|_| &*context.dir);
    context.out.result(report, || {
        report.text(dir, |nodes| names.list(nodes)) + next.unwrap_or_default()
    });
}
