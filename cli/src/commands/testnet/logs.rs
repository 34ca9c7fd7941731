//! `tintype testnet logs NAME`: shows a node's log.

use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
    output::table::visible,
    testnet::process,
};
use clap::Args;
use serde_json::json;
use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Seek},
    os::unix::fs::MetadataExt,
    path::Path,
    time::Duration,
};

#[derive(Clone, Debug, Args)]
pub struct LogsArgs {
    /// Name of the node
    pub name: String,
    /// Keep showing new lines
    #[arg(long, short)]
    pub follow: bool,
    /// Number of lines to show from the end
    #[arg(long, value_name = "N", default_value_t = 200)]
    pub lines: usize,
}

/// How much of the log's end is read at most.
const TAIL_BYTES: u64 = 4 << 20;
/// A longer line is shown in parts.
const LINE_BYTES_MAX: usize = 64 << 10;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub fn run(context: &Context, args: &LogsArgs) -> Result {
    let node = context.testnet()?.node(&args.name)?;
    let path = node.dir.log_file();
    let failed = |e: io::Error| Failure::io("cannot read", &path, &e);
    let (file, mut tail) = process::tail(&path, TAIL_BYTES).map_err(failed)?;
    let finished = tail
        .iter()
        .rposition(|&b| b == b'\n')
        .map_or(0, |at| at + 1);
    let unfinished = tail.split_off(if args.follow { finished } else { tail.len() });
    let text = String::from_utf8_lossy(&tail);
    let lines: Vec<&str> = text.lines().collect();
    let last = &lines[lines.len().saturating_sub(args.lines)..];
    if !args.follow {
        let document =
            json!({"name": node.name, "file": path.display().to_string(), "lines": last});
        context.out.result(&document, || {
            let lines: Vec<_> = last.iter().map(|line| visible(line)).collect();
            lines.join("\n")
        });
        return Ok(());
    }
    for line in last {
        print_line(context, line);
    }
    follow(context, &path, file, unfinished).map_err(failed)
}

/// Prints new lines, beginning with the unfinished `line`. Like `tail -F`, it follows the name.
fn follow(context: &Context, path: &Path, file: File, mut line: Vec<u8>) -> io::Result<()> {
    let mut reader = BufReader::new(file);
    while !context.out.is_stdout_closed() {
        let room = LINE_BYTES_MAX.saturating_sub(line.len()) as u64;
        let read = reader.by_ref().take(room).read_until(b'\n', &mut line)?;
        if line.ends_with(b"\n") || line.len() >= LINE_BYTES_MAX {
            print_line(context, String::from_utf8_lossy(&line).trim_end());
            line.clear();
        } else if read == 0 && is_replaced(path, &mut reader)? {
            let note = format!("{} was replaced; following the new log", path.display());
            context.out.note(&note);
            reader = BufReader::new(File::open(path)?);
            line.clear();
        } else if read == 0 {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    Ok(())
}

/// Whether the log was emptied, or another one has its name, as after `--fresh`.
fn is_replaced(path: &Path, reader: &mut BufReader<File>) -> io::Result<bool> {
    let Ok(named) = fs::metadata(path) else {
        return Ok(false);
    };
    Ok(named.ino() != reader.get_ref().metadata()?.ino()
        || named.len() < reader.stream_position()?)
}

fn print_line(context: &Context, line: &str) {
    context
        .out
        .result(&json!({"line": line}), || visible(line).into_owned());
}
