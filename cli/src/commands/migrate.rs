//! `tintype migrate`: converts a testnet or a node's folder of release `a1a4e2f`.

use crate::{
    archives::{
        completeness::CompletenessArgs,
        restored::{print, warn},
        trust::TrustArgs,
    },
    failure::{Failure, Result},
    nodes::context::Context,
    output::table::counted,
    testnet::{ORIGINALS, create::Migration},
};
use clap::Args;
use ledger::units::Height;
use recovery::{
    RecoveryOptions,
    files::workspace::Workspace,
    restore::{
        replay::recover,
        report::{REPORT_FILE, RestoreReport},
    },
};
use serde_json::Value;

#[derive(Debug, Args)]
pub struct MigrateArgs {
    /// Also read blocks from these folders of other nodes, if they have newer ones. The folders are
    /// not modified
    #[arg(value_name = "FOLDER")]
    pub more: Vec<String>,
    /// Continue after this block [default: the last one]
    #[arg(long, value_name = "H")]
    pub to_height: Option<u64>,
    /// Verify everything and show what would happen, without changing anything
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub trust: TrustArgs,
    #[command(flatten)]
    pub completeness: CompletenessArgs,
}

pub fn run(context: &Context, args: &MigrateArgs) -> Result {
    let migration = Migration::of(&context.dir)
        .map_err(|failure| failure.help("name the folder to migrate with --dir"))?;
    let _locks = (!args.dry_run).then(|| migration.lock()).transpose()?;
    let next = format!(
        "The original files are in {}.\nStart the nodes as before. Clients need the new genesis.json.",
        context.dir.join(ORIGINALS).display()
    );
    if let Some(path) = migration.earlier_report()? {
        let read = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        let report: Value = read.map_err(|error| Failure::io("cannot read", &path, &error))?;
        let mut text = format!(
            "An earlier run has made the chain {} from height {}.",
            report["chain_id"], report["known_until"]
        );
        if let Some(count) = report["undone"]["count"].as_u64() {
            let undone = counted(count, "committed transaction");
            text += &format!(" It has undone {undone}: see `undone` in {REPORT_FILE}.");
        }
        if !args.dry_run {
            migration.finish()?;
        }
        context.out.result(&report, || {
            if args.dry_run {
                text
            } else {
                format!("{text}\n{next}")
            }
        });
        return Ok(());
    }
    let load = |workspace: Option<&mut Workspace>| -> Result<_> {
        let sources = [&[context.dir.display().to_string()], &args.more[..]].concat();
        let options = RecoveryOptions {
            to_height: args.to_height.map(Height),
            allows_incomplete: args.completeness.allow_incomplete,
            is_own_data: true,
            is_for_restore: false,
            ..args.trust.for_recovery(context)?
        };
        let mut recovery = recover(&sources, &options, workspace)?;
        let genesis = migration.genesis(&mut recovery)?;
        warn(context, &mut recovery, args.completeness).map(|()| (recovery, genesis))
    };
    if args.dry_run {
        let (recovery, genesis) = load(None)?;
        let mut report = RestoreReport::new(&recovery, &genesis)?;
        // A testnet's genesis has the time of the real run.
        report.chain_id.take_if(|_| genesis.time != recovery.time);
        print(context, &report, None);
        return Ok(());
    }
    let report = migration.build(|workspace| load(Some(workspace)))?;
    migration.finish()?;
    print(context, &report, Some(&next));
    Ok(())
}
