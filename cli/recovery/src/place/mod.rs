//! Where a backup's objects are: in a folder, or under a prefix in a bucket.

#[cfg_attr(not(feature = "s3"), path = "no_bucket.rs")]
mod bucket;
pub mod location;
#[cfg(any(feature = "s3", test))]
mod s3_settings;

use crate::{
    error::{io_error, not_found, store_error, usage},
    trust::invalid_snapshot,
};
use bucket::Bucket;
use client::Result;
use ledger::{store::disk, units::Height};
use location::Location;
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use std::{
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

/// Each object is stored whole or not at all, and is durable when [`Self::put`] returns.
#[derive(Clone, Debug)]
pub enum BackupPlace {
    Folder(PathBuf),
    Bucket(Arc<Bucket>, Location),
}

impl BackupPlace {
    /// Opens an S3 URL or a path. Nothing is read or created yet.
    pub fn open(text: &str) -> Result<Self> {
        // A backup would otherwise go into a local folder named `https:`.
        if text.contains("://") && client::is_node_address(text) && !Path::new(text).exists() {
            return Err(usage(format!("{text} is not a file, a folder or a bucket")).help(
                "name a node with --node, and a bucket as s3://BUCKET/PREFIX with its server in AWS_ENDPOINT",
            ));
        }
        Ok(match Location::parse(text)? {
            Some(location) => Self::Bucket(Arc::new(Bucket::open(&location)?), location),
            None => Self::Folder(text.into()),
        })
    }

    /// The height that the URL names.
    pub const fn height(&self) -> Option<Height> {
        match self {
            Self::Folder(_) => None,
            Self::Bucket(_, location) => location.height,
        }
    }

    pub fn name(&self) -> String {
        match self {
            Self::Folder(path) => path.display().to_string(),
            Self::Bucket(_, location) => location.folder_url(),
        }
    }

    pub fn name_at(&self, height: Height) -> String {
        match self {
            Self::Folder(path) => format!("{} at height {height}", path.display()),
            Self::Bucket(_, location) => location.url_of(height),
        }
    }

    /// Passes the names and sizes of the objects in `folder` to `on_object`, in any order.
    pub fn list(&self, folder: &str, on_object: &mut dyn FnMut(&str, u64)) -> Result {
        let path = match self {
            Self::Folder(path) => path.join(folder),
            Self::Bucket(bucket, _) => return bucket.list(folder, on_object),
        };
        let failed = |error| io_error("cannot read", &path, &error);
        let entries = match fs::read_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(failed)?,
        };
        for entry in entries {
            match entry.and_then(|entry| Ok((entry.file_name(), entry.metadata()?.len()))) {
                Ok((name, bytes)) => on_object(&name.to_string_lossy(), bytes),
                // A running backup has renamed or deleted it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(failed(error)),
            }
        }
        Ok(())
    }

    /// Reads objects, in the order of `names`. A missing one has the code `not_found`.
    pub fn get(&self, names: &[String], bytes_max: usize) -> Vec<Result<Vec<u8>>> {
        match self {
            Self::Folder(path) => names
                .iter()
                .map(|name| read(&path.join(name), bytes_max))
                .collect(),
            Self::Bucket(bucket, _) => bucket.get(names, bytes_max),
        }
    }

    /// Returns `None` if there is no such object.
    pub fn get_one(&self, name: String, bytes_max: usize) -> Result<Option<Vec<u8>>> {
        match self.get(&[name], bytes_max).pop() {
            Some(Err(failure)) if failure.code == "not_found" => Ok(None),
            got => got.transpose(),
        }
    }

    pub fn put(&self, objects: Vec<(String, Vec<u8>)>) -> Result {
        match self {
            Self::Bucket(bucket, _) => bucket.put(objects),
            Self::Folder(root) => objects.par_iter().try_for_each(|(name, bytes)| {
                let path = root.join(name);
                if let Some(folder) = path.parent().filter(|folder| !folder.is_dir()) {
                    disk::create_dir(folder).map_err(store_error)?;
                }
                disk::write_atomic(&path, bytes).map_err(store_error)
            }),
        }
    }

    /// Deletes objects of one folder. It is no error if one does not exist.
    pub fn delete(&self, names: &[String]) -> Result {
        match self {
            Self::Bucket(bucket, _) => bucket.delete(names),
            Self::Folder(root) => {
                let paths: Vec<PathBuf> = names.iter().map(|name| root.join(name)).collect();
                paths
                    .iter()
                    .try_for_each(|path| disk::remove_file(path))
                    .map_err(store_error)?;
                let folder = paths
                    .first()
                    .and_then(|path| path.parent())
                    .filter(|folder| folder.is_dir());
                folder.map_or(Ok(()), disk::fsync_dir).map_err(store_error)
            }
        }
    }
}

fn read(path: &Path, bytes_max: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| file.take(bytes_max as u64 + 1).read_to_end(&mut bytes))
    {
        Ok(count) if count > bytes_max => Err(invalid_snapshot(
            &path.to_string_lossy(),
            &"it is too large",
        )),
        Ok(_) => Ok(bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(not_found(format!("{} is missing", path.display())))
        }
        Err(error) => Err(io_error("cannot read", path, &error)),
    }
}
