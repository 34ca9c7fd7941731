//! Shared by the benchmarks of this crate: the sizes to run, and where to write the measurements.

use std::io::Write;

/// Names a file to which each measurement is appended as a line of JSON.
const OUT: &str = "TINTYPE_BENCH_OUT";

pub fn append(line: &str) {
    let Some(path) = std::env::var_os(OUT) else {
        return;
    };
    let file = std::fs::File::options()
        .create(true)
        .append(true)
        .open(path);
    let written = file.and_then(|mut file| writeln!(file, "{line}"));
    written.unwrap_or_else(|error| panic!("{OUT}: {error}"));
}

/// Runs `measure` for each size in `ENTRIES`. If there are several, each runs in its own process, so that none inherits the heap
/// of another.
pub fn each_size(default: &str, measure: impl Fn(u64)) {
    let sizes = std::env::var("ENTRIES").unwrap_or_else(|_| default.to_owned());
    let sizes: Vec<u64> = sizes
        .split(',')
        .map(|size| size.trim().parse())
        .collect::<Result<_, _>>()
        .unwrap_or_else(|error| panic!("ENTRIES={sizes}: {error}"));
    if let [entries] = sizes[..] {
        return measure(entries);
    }
    for entries in sizes {
        let program = std::env::current_exe();
        let run = program.and_then(|program| {
            let mut command = std::process::Command::new(program);
            command.env("ENTRIES", entries.to_string()).status()
        });
        match run {
            Ok(status) if status.success() => {}
            other => panic!("{entries} entries: {other:?}"),
        }
    }
}
