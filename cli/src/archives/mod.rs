//! The options, warnings and reports of the commands that read snapshots, archives and backups.

pub mod completeness;
pub mod download;
pub mod name;
pub mod restored;
pub mod trust;

/// Help on S3 URLs, shown below the commands that accept them.
pub const S3_HELP: &str = "\
S3 object stores:
  s3://BUCKET/PREFIX is the newest snapshot under this prefix, s3://BUCKET/PREFIX@HEIGHT the one at HEIGHT.
  Set the server and credentials with AWS_ENDPOINT, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  What they leave open comes from the profile AWS_PROFILE in ~/.aws.
  Set AWS_ALLOW_HTTP=true for a server without TLS.
  Requires a build with `cargo build --release --features s3`.";
