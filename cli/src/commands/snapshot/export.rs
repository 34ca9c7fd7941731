//! `snapshot export`: copies a node's snapshot to a file or an object store, with the picture of its height.

use super::{
    atomic_file::AtomicFile,
    completeness::CompletenessArgs,
    location::Location,
    node_snapshot::NodeSnapshot,
    objects::BucketSnapshot,
    report::{Report, VALID, progress_bar},
    trust::TrustArgs,
};
use crate::{
    api,
    context::Context,
    failure::{Exit, Failure, Result},
};
use clap::Args;
use client::{Client, Lookup, paths};
use ledger::{
    light::{PictureRecord, VerifiedPicture},
    units::Height,
};
use snapshot::archive::{ArchiveError, ArchiveWriter};
use std::{collections::BTreeSet, fs::File, io::BufWriter, path::Path, str::FromStr};

/// `tintype snapshot export`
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

/// Which snapshot of a node is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotHeight {
    Latest,
    At(Height),
}

impl FromStr for SnapshotHeight {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        match text {
            "latest" => Ok(Self::Latest),
            digits => digits
                .parse()
                .map(|height| Self::At(Height(height)))
                .map_err(|_| "expected a height or `latest`".to_owned()),
        }
    }
}

impl SnapshotHeight {
    /// The height of a snapshot to export. `latest` is the newest one with a picture.
    pub fn resolve(self, client: &Client) -> Result<Height> {
        match self {
            Self::At(height) => Ok(height),
            Self::Latest => newest_with_picture(client)?.ok_or_else(|| no_snapshot(client)),
        }
    }
}

pub fn no_snapshot(client: &Client) -> Failure {
    Failure::not_found(format!("{} has no snapshot yet", client.name()))
        .help("take one with `tintype snapshot take`")
}

/// The height of a node's newest snapshot that has a picture. If none has, the height of the newest one. Snapshots that only one node has taken
/// have no picture.
pub fn newest_with_picture(client: &Client) -> Result<Option<Height>> {
    let list: api::Snapshots = client.get(paths::SNAPSHOTS)?;
    let heights = list.snapshots.iter().map(|snapshot| snapshot.height);
    let pictures: BTreeSet<Height> = match client.lookup::<api::PictureList>(paths::PICTURES)? {
        Lookup::Found(list) => list.pictures.heights().collect(),
        Lookup::NotFound(..) => BTreeSet::new(),
    };
    let with_picture = heights.clone().find(|height| pictures.contains(height));
    Ok(with_picture.or_else(|| heights.max()))
}

/// # Errors
/// If the node does not have the snapshot or sends invalid data, or if writing fails. No incomplete snapshot is left under the final name.
pub fn run(context: &Context, args: &ExportArgs) -> Result {
    let trust = args.trust.resolve(context)?;
    let client = context.client()?;
    let height = args.height.resolve(&client)?;
    let source = NodeSnapshot::open(client, height, &trust)?;
    match Location::parse(&args.to)? {
        Some(location) => upload(context, &source, &location, args),
        None => export_to_file(context, &source, Path::new(&args.to), args),
    }
}

/// Exports a snapshot to an object store.
pub fn upload(
    context: &Context,
    source: &NodeSnapshot,
    location: &Location,
    args: &ExportArgs,
) -> Result {
    let height = source.manifest.height();
    let url = location.url_of(height);
    if location.height.is_some_and(|named| named != height) {
        return Err(Failure::usage(format!(
            "the URL names another height; the snapshot at height {height} is exported to {url}"
        ))
        .help("remove the height from the URL"));
    }
    let (picture, complete) = checked_picture(context, source, args)?;
    let blocks_behind = source.blocks_behind()?;
    let bar = progress_bar(context, source.manifest.totals().bytes);
    let uploaded = BucketSnapshot::export(location, source, picture.as_ref(), args.force, &bar);
    bar.finish_and_clear();
    let report = Report::of_upload(&url, &source.manifest, uploaded?);
    let mut report = report.with_picture(picture.as_ref(), complete);
    report.blocks_behind = Some(blocks_behind);
    context.out.result(&report, || {
        report.text(if report.verified {
            VALID
        } else {
            "only the uploaded chunks; verify all of them with `tintype snapshot verify`"
        })
    });
    Ok(())
}

/// Exports a snapshot to a file. If the export fails or is interrupted, no file is left.
pub fn export_to_file(
    context: &Context,
    source: &NodeSnapshot,
    path: &Path,
    args: &ExportArgs,
) -> Result {
    let mut output = AtomicFile::create(path, args.force)?;
    let (picture, complete) = checked_picture(context, source, args)?;
    let blocks_behind = source.blocks_behind()?;
    let bytes = write(context, source, picture.as_ref(), output.file(), path)?;
    output.commit()?;
    let report = Report::of(&path.display().to_string(), &source.manifest, bytes);
    let mut report = report.with_picture(picture.as_ref(), complete);
    report.blocks_behind = Some(blocks_behind);
    context.out.result(&report, || report.text(VALID));
    Ok(())
}

/// Writes a snapshot to `file`. `path` is its final name, for errors.
fn write(
    context: &Context,
    source: &NodeSnapshot,
    picture: Option<&PictureRecord>,
    file: &mut File,
    path: &Path,
) -> Result<u64> {
    let failed = |error: &std::io::Error| Failure::io("cannot write", path, error);
    let archive_failure = |error: ArchiveError| match error {
        ArchiveError::Io(error) => failed(&error),
        error => Failure::failed("io", error.to_string()),
    };
    let mut writer =
        ArchiveWriter::begin(BufWriter::new(file), &source.manifest, picture.is_some())
            .map_err(archive_failure)?;
    let bar = progress_bar(context, source.manifest.totals().bytes);
    for chunk in source.manifest.chunks() {
        let (verified, bytes) = source.fetch(chunk)?;
        writer.put(&verified, &bytes).map_err(archive_failure)?;
        bar.inc(chunk.totals.bytes);
    }
    bar.finish_and_clear();
    if let Some(picture) = picture {
        writer.put_picture(picture).map_err(archive_failure)?;
    }
    let (file, bytes) = writer.finish().map_err(archive_failure)?;
    let file = file.into_inner().map_err(|error| failed(error.error()))?;
    file.sync_all().map_err(|error| failed(&error))?;
    Ok(bytes)
}

/// The picture to export, and whether the archive is complete with it.
fn checked_picture(
    context: &Context,
    source: &NodeSnapshot,
    args: &ExportArgs,
) -> Result<(Option<PictureRecord>, bool)> {
    let (record, verified) = picture(context, source)?.unzip();
    Ok((record, args.completeness.check(context, verified.as_ref())?))
}

/// The picture of the snapshot's height. A node that lacks the blocks after this height cannot show it, so the others are asked, too. If none
/// returns it, the snapshot is exported without it.
fn picture(
    context: &Context,
    source: &NodeSnapshot,
) -> Result<Option<(PictureRecord, VerifiedPicture)>> {
    match source.picture() {
        Err(failure) if failure.exit != Exit::Disagreement => {
            let others = context.clients().unwrap_or_default();
            let mut others = others.iter();
            let found = others.find_map(|other| source.picture_from(other).ok().flatten());
            if found.is_some() {
                return Ok(found);
            }
            let why = failure.message;
            let note = format!("exporting without the waiting transactions: {why}");
            context.out.note(&note);
            Ok(None)
        }
        Ok(None) => {
            let height = source.manifest.height();
            context.out.note(&format!(
                "exporting without the waiting transactions: there is no picture of height {height}, because not all nodes took this snapshot"
            ));
            Ok(None)
        }
        picture => picture,
    }
}
