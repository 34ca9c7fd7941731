//! Finds the commit that the program is built from, for `tintype --version`.
//!
//! A build without the git folder, such as that of a package, can set `TINTYPE_COMMIT`.

use std::{env, path::Path, process::Command};

fn main() {
    println!("cargo::rerun-if-env-changed=TINTYPE_COMMIT");
    let commit = env::var("TINTYPE_COMMIT").ok().or_else(commit_of_checkout);
    let commit = commit.unwrap_or_else(|| "unknown".to_owned());
    println!("cargo::rustc-env=TINTYPE_BUILD_COMMIT={commit}");
}

fn commit_of_checkout() -> Option<String> {
    // Unpacked sources may lie inside the repository of another project.
    if !Path::new("../.git").exists() {
        return None;
    }
    // One of these changes with each commit or checkout. Cargo takes a missing file for changed.
    let branch = git(&["rev-parse", "--symbolic-full-name", "HEAD"])?;
    for name in ["HEAD", "logs/HEAD", &branch] {
        let file = git(&["rev-parse", "--git-path", name])?;
        if Path::new(&file).exists() {
            println!("cargo::rerun-if-changed={file}");
        }
    }
    git(&["rev-parse", "--short=7", "HEAD"])
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
