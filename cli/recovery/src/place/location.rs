//! Parses the location of a snapshot outside a node: a file, or `s3://BUCKET/PREFIX[@HEIGHT]`. Without a height, the newest snapshot under
//! the prefix is meant.

use crate::error::usage;
use client::Result;
use ledger::{text::parse_number, units::Height};

const SCHEME: &str = "s3://";

/// A snapshot in an object store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    pub bucket: String,
    /// The prefix in the bucket, without a slash at either end. May be empty.
    pub prefix: String,
    /// The snapshot's height. `None` means the newest one.
    pub height: Option<Height>,
}

impl Location {
    /// Parses an S3 URL. `None` if the text is no URL, but the name of a file.
    pub fn parse(text: &str) -> Result<Option<Self>> {
        let Some(rest) = text.strip_prefix(SCHEME) else {
            return Ok(None);
        };
        let (rest, height) = match rest.rsplit_once('@') {
            Some((rest, digits)) => match parse_number(digits) {
                Ok(height) => (rest, Some(Height(height))),
                Err(_) => (text.trim_start_matches(SCHEME), None),
            },
            None => (rest, None),
        };
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.is_empty() {
            return Err(usage(format!("{text} has no bucket")).help(
                "use s3://BUCKET/PREFIX, and add @HEIGHT for a snapshot that is not the newest",
            ));
        }
        Ok(Some(Self {
            bucket: bucket.to_owned(),
            prefix: prefix.trim_matches('/').to_owned(),
            height,
        }))
    }

    pub fn folder_url(&self) -> String {
        let Self { bucket, prefix, .. } = self;
        match prefix.as_str() {
            "" => format!("{SCHEME}{bucket}"),
            prefix => format!("{SCHEME}{bucket}/{prefix}"),
        }
    }

    pub fn url_of(&self, height: Height) -> String {
        format!("{}@{height}", self.folder_url())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_have_a_bucket_a_prefix_and_an_optional_height() {
        let parse = |text: &str| Location::parse(text).unwrap();
        let at = |prefix: &str, height: Option<u64>| {
            Some(Location {
                bucket: "b".into(),
                prefix: prefix.into(),
                height: height.map(Height),
            })
        };
        assert_eq!(parse("state.tintype"), None);
        assert_eq!(parse("s3://b"), at("", None));
        assert_eq!(parse("s3://b@7"), at("", Some(7)));
        assert_eq!(parse("s3://b@1,000"), at("", Some(1000)));
        assert_eq!(parse("s3://b/x/y/@7"), at("x/y", Some(7)));
        assert_eq!(parse("s3://b/me@home"), at("me@home", None));
        assert_eq!(parse("s3://b/me@home@7"), at("me@home", Some(7)));
        for nothing in ["s3://", "s3:///x", "s3://@7"] {
            assert!(Location::parse(nothing).is_err(), "{nothing}");
        }
        let url = at("x", Some(7)).unwrap().url_of(Height(9));
        assert_eq!(url, "s3://b/x@9");
    }
}
