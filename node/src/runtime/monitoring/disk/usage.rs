//! Measures a node's folders and the volumes that they are on.

use crate::{
    config::{NodeDir, format_bytes},
    earlier_logs,
};
use ledger::store::volume::is_set_aside;
use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// The folders that are measured one by one. Each may be on a volume of its own.
const FOLDERS: [&str; 8] = [
    "ledger",
    "index",
    "history",
    "movements",
    "snapshots",
    "wal",
    "past",
    "scratch",
];
/// Files that a node has set aside and never reads again.
const SET_ASIDE: &str = "set_aside";
/// The node's folder itself, among the folders of a volume.
const NODE: &str = "node";
/// The reserve is a tenth of a volume, within these bounds.
const RESERVE_BYTES_MIN: u64 = 1 << 30;
const RESERVE_BYTES_MAX: u64 = 5 << 30;
/// No store nests its folders deeper.
const DEPTH_MAX: u32 = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskUsage {
    pub folders: Vec<FolderUsage>,
    pub volumes: Vec<VolumeUsage>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FolderUsage {
    /// The name of a folder, `set_aside`, or `other` for the rest of the node's folder.
    pub name: &'static str,
    /// The space that it takes on the disk, as `du` counts it.
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeUsage {
    /// The first of its folders.
    pub path: PathBuf,
    /// The folders on this volume. `node` is the node's folder itself.
    pub folders: Vec<&'static str>,
    /// What a user other than root can still write.
    pub free_bytes: u64,
    pub total_bytes: u64,
}

impl DiskUsage {
    /// Looks at every file of the node, which may be running.
    pub fn measure(dir: &NodeDir) -> Self {
        Self {
            folders: measure_folders(dir),
            volumes: measure_volumes(dir),
        }
    }

    /// The bytes of the folders with these names.
    pub fn bytes_of(&self, names: &[&str]) -> u64 {
        let named = self.folders.iter().filter(|f| names.contains(&f.name));
        named.map(|folder| folder.bytes).sum()
    }

    /// Tells the operator what can be deleted without harm, if there is anything.
    pub fn set_aside_advice(&self) -> Option<String> {
        let bytes = self.bytes_of(&[SET_ASIDE]);
        (bytes > 0).then(|| {
            format!(
                "the node does not use the {} in `*.set-aside-*`, `*.damaged-*` and \
                 `snapshots/damaged`, but it needs any such folder that contains a file `{}`, \
                 and takes older blocks from `ledger.set-aside-*` until its backfill is complete",
                format_bytes(bytes),
                earlier_logs::MARK
            )
        })
    }
}

impl VolumeUsage {
    /// The volume that `path` is on, without folders.
    pub fn of(path: &Path) -> io::Result<Self> {
        let space = rustix::fs::statvfs(path)?;
        Ok(Self {
            path: path.to_owned(),
            folders: Vec::new(),
            free_bytes: space.f_bavail.saturating_mul(space.f_frsize),
            total_bytes: space.f_blocks.saturating_mul(space.f_frsize),
        })
    }

    /// A short name that no other volume of the node has.
    pub fn label(&self) -> &'static str {
        self.folders.first().copied().unwrap_or(NODE)
    }

    /// With less free space than this, a volume is low. A small one need not stay mostly empty.
    pub fn reserve_bytes(&self) -> u64 {
        let tenth = (self.total_bytes / 10).clamp(RESERVE_BYTES_MIN, RESERVE_BYTES_MAX);
        tenth.min(self.total_bytes / 4)
    }

    pub fn is_low(&self) -> bool {
        self.free_bytes < self.reserve_bytes()
    }

    /// Work that can wait stops here, so that it does not make the volume low.
    pub fn is_nearly_low(&self) -> bool {
        self.free_bytes < self.reserve_bytes() + self.reserve_bytes() / 4
    }
}

/// Leaves out folders that are missing or cannot be read. The stores report those themselves.
pub(super) fn measure_volumes(dir: &NodeDir) -> Vec<VolumeUsage> {
    let own = (NODE, dir.path().to_owned());
    let folders = FOLDERS.map(|name| (name, dir.path().join(name)));
    let mut volumes: Vec<(u64, VolumeUsage)> = Vec::new();
    for (name, path) in [own].into_iter().chain(folders) {
        let (Ok(metadata), Ok(mut found)) = (fs::metadata(&path), VolumeUsage::of(&path)) else {
            continue;
        };
        found.folders.push(name);
        // Folders of one device can have quotas of their own, which show as its size.
        let is_same = |(device, volume): &&mut (u64, VolumeUsage)| {
            *device == metadata.dev() && volume.total_bytes == found.total_bytes
        };
        match volumes.iter_mut().find(is_same) {
            Some((_, volume)) => volume.folders.push(name),
            None => volumes.push((metadata.dev(), found)),
        }
    }
    volumes.into_iter().map(|(_, volume)| volume).collect()
}

pub(super) fn measure_folders(dir: &NodeDir) -> Vec<FolderUsage> {
    let mut set_aside = 0;
    let mut measure = |name, path: &Path, skipped: &[&str]| FolderUsage {
        name,
        bytes: bytes_in(path, skipped, &mut set_aside, DEPTH_MAX),
    };
    let mut folders = Vec::from(FOLDERS.map(|name| measure(name, &dir.path().join(name), &[])));
    folders.push(measure("other", dir.path(), &FOLDERS));
    for earlier in earlier_logs::folders(&dir.ledger()) {
        let bytes = bytes_in(&earlier, &[], &mut set_aside, DEPTH_MAX);
        let ledger = folders.iter_mut().find(|folder| folder.name == "ledger");
        ledger.into_iter().for_each(|ledger| ledger.bytes += bytes);
    }
    folders.push(FolderUsage {
        name: SET_ASIDE,
        bytes: set_aside,
    });
    folders
}

/// The bytes of the files in a folder. Those that are set aside are added to `set_aside` instead.
/// Files come and go while a node runs, so one that cannot be read counts as empty.
fn bytes_in(folder: &Path, skipped: &[&str], set_aside: &mut u64, depth_max: u32) -> u64 {
    let mut used = 0;
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let bytes = match entry.metadata() {
            _ if skipped.contains(&&*name) => 0,
            _ if is_set_aside(&name) && earlier_logs::is_marked(&entry.path()) => 0,
            Ok(file) if !file.is_dir() => file.blocks().saturating_mul(512),
            Ok(_) if depth_max > 0 => bytes_in(&entry.path(), &[], set_aside, depth_max - 1),
            _ => 0,
        };
        match is_set_aside(&name) || name == "damaged" {
            true => *set_aside += bytes,
            false => used += bytes,
        }
    }
    used
}
