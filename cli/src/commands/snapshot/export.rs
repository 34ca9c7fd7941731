//! `snapshot export`: copies a node's snapshot to a file or an object store, with the picture of its height.

use crate::{
    archives::{completeness::CompletenessArgs, download::open_on_any_node, trust::TrustArgs},
    failure::{Failure, Result},
    nodes::context::Context,
};
use clap::Args;
use recovery::{
    archive::{
        export::{Destination, Exporter},
        report::{ArchiveReport, VALID},
    },
    backup::{Backup, BackupProgress},
    fetch::node_snapshot::SnapshotHeight,
    place::BackupPlace,
};

#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Height of the snapshot, or `latest` for the newest one with a picture of the waiting transactions
    pub height: SnapshotHeight,
    /// Output file, or s3://BUCKET/PREFIX; only missing chunks are uploaded
    #[arg(value_name = "FILE|URL")]
    pub to: String,
    /// Overwrite an existing file, or upload all chunks again
    #[arg(long)]
    pub force: bool,
    /// Continue until Ctrl-C, and export the newest snapshot each time the chain has N more blocks. FILE is then a folder
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub every: Option<u64>,
    /// Keep only the newest COUNT exports, and delete older ones. Don't export anything else to the same place
    #[arg(long, value_name = "COUNT", requires = "every", value_parser = clap::value_parser!(u64).range(1..))]
    pub keep: Option<u64>,
    #[command(flatten)]
    pub trust: TrustArgs,
    #[command(flatten)]
    pub completeness: CompletenessArgs,
}

/// # Errors
/// If the node does not have the snapshot or sends invalid data, or if writing fails. No incomplete snapshot is left under the final name.
pub fn run(context: &Context, args: &ExportArgs) -> Result {
    if args.to == "-" {
        return Err(
            Failure::usage("an archive cannot be written to standard output").help("name a file"),
        );
    }
    let trust = args.trust.resolve(context)?;
    let place = BackupPlace::open(&args.to)?;
    let exporter = Exporter {
        to: match (place.clone(), args.every) {
            (BackupPlace::Folder(path), None) => Destination::File(path),
            (BackupPlace::Folder(path), Some(_)) => Destination::Files(path),
            (bucket, _) => Destination::Objects(bucket),
        },
        force: args.force,
        observer: &context.out,
        judge: &|found| Ok(args.completeness.check(context, found)?),
    };
    if let Some(every) = args.every {
        let backup = Backup {
            exporter,
            trust,
            every,
            keep: args.keep,
            nodes: &|| Ok(context.clients_best_first()?),
            known_nodes: context.selection()?.without_found().nodes.len(),
            progress: &|progress| {
                if let BackupProgress::Snapshot(report) = progress {
                    print(context, report);
                }
            },
        };
        return Ok(backup.follow_snapshots(args.height)?);
    }
    let mut snapshot = open_on_any_node(context, |node| args.height.resolve(node), &trust)?;
    let height = snapshot.manifest.height();
    if place.height().is_some_and(|named| named != height) {
        let url = place.name_at(height);
        let message = format!(
            "the URL names another height; the snapshot at height {height} is exported to {url}"
        );
        return Err(Failure::usage(message).help("remove the height from the URL"));
    }
    if let Some(report) = exporter.export(&mut snapshot)? {
        print(context, &report);
    }
    Ok(())
}

fn print(context: &Context, report: &ArchiveReport) {
    let partly = "only the uploaded chunks; verify all of them with `tintype snapshot verify`";
    context.out.result(report, || {
        report.text(if report.verified { VALID } else { partly })
    });
}
