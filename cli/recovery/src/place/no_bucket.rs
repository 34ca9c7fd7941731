//! Replaces `bucket` in builds without the feature `s3`. Opening a bucket fails with a message, and all other code still compiles.

use crate::place::location::Location;
use client::{Error, Result};

/// Has no values, since [`Bucket::open`] always fails.
#[derive(Debug)]
pub enum Bucket {}

impl Bucket {
    /// # Errors
    /// Always `no_s3`.
    pub fn open(location: &Location) -> Result<Self> {
        let message = format!(
            "cannot open {}: this binary was built without S3 support",
            location.folder_url()
        );
        Err(Error::failed("no_s3", message)
            .help("build it with `cargo build --release --features s3`"))
    }

    pub fn list(&self, _: &str, _: &mut dyn FnMut(&str, u64)) -> Result {
        match *self {}
    }

    pub fn get(&self, _: &[String], _: usize) -> Vec<Result<Vec<u8>>> {
        match *self {}
    }

    pub fn delete(&self, _: &[String]) -> Result {
        match *self {}
    }

    pub fn put(&self, _: Vec<(String, Vec<u8>)>) -> Result {
        match *self {}
    }
}
