//! Writes the generated part of `docs/benchmarks.md` and its plots from the results.

use crate::{
    Figures, PARTS,
    plot::{Line, draw, short},
};
use anyhow::{Context, Result};
use serde_json::Value;
use std::{fmt::Write as _, fs, path::Path};

/// Writes the page and draws the plots.
pub fn write(root: &Path, figures: &Figures) -> Result<()> {
    let plots = root.join("docs/plots");
    fs::create_dir_all(&plots)?;
    let path = root.join("docs/benchmarks.md");
    let old = fs::read_to_string(&path)?;
    let (by_hand, _) = old
        .split_once(MARKER)
        .with_context(|| format!("{} lacks the line {MARKER}", path.display()))?;
    let mut page = format!("{by_hand}{MARKER}\n");
    writeln!(
        page,
        "Measured on: {}; {}.
",
        machine(),
        commits(figures)
    )?;
    tree(&mut page, figures, &plots)?;
    proofs(&mut page, figures)?;
    store(&mut page, figures, &plots)?;
    index(&mut page, figures)?;
    system(&mut page, figures, &plots)?;
    flame(&mut page, figures)?;
    fs::write(path, page)?;
    Ok(())
}

/// The line of the page after which everything is generated.
const MARKER: &str = "<!-- `just figures` writes everything below this line. -->\n";

fn number(figure: &Value, name: &str) -> f64 {
    figure[name].as_f64().unwrap_or(0.0)
}

fn points(figures: &[&Value], name: &str) -> Vec<(f64, f64)> {
    let point = |f: &&Value| (number(f, "entries"), number(f, name));
    figures.iter().map(point).collect()
}

fn tree(page: &mut String, figures: &Figures, plots: &Path) -> Result<()> {
    // The part "jmt" measures these cases again, so keep only the first result of each size.
    let once = |case| {
        let mut found = figures.of("tree", case);
        found.dedup_by_key(|f| f["entries"].as_u64());
        found
    };
    let (one_kept, eight_kept) = (once("held"), once("roots8"));
    let (memory, ratio) = (figures.of("tree", "memory"), figures.of("tree", "ratio"));
    page.push_str("\
## State tree

Each batch applies 10,000 random updates and computes the new root, on two cores: once while a snapshot of an older state is kept, and once with
the last 8 states kept. *Quiet* uses the fastest of several rounds for each batch, so other load on the machine matters less. `jmt` is the
Jellyfish Merkle tree of the crate with this name. It stores its nodes in a hash map in memory and gets the same batches (`just peers`).

| entries | snapshot kept, updates/s | quiet | 8 states kept, updates/s | quiet | memory per entry, bytes | times as fast as `jmt` |
|---|---|---|---|---|---|---|
");
    let with = |list: &[&Value], size: &Value, name: &str| {
        let found = list.iter().find(|f| f["entries"] == *size);
        found.map_or("-".into(), |f| short(number(f, name)))
    };
    for f in &one_kept {
        let size = &f["entries"];
        writeln!(
            page,
            "| {} | {} | {} | {} | {} | {} | {} |",
            short(number(f, "entries")),
            short(number(f, "updates_per_second")),
            short(number(f, "quiet_updates_per_second")),
            with(&eight_kept, size, "updates_per_second"),
            with(&eight_kept, size, "quiet_updates_per_second"),
            with(&memory, size, "bytes_per_entry"),
            with(&ratio, size, "times_jmt"),
        )?;
    }
    draw_update_time(plots, &one_kept, &eight_kept)?;
    page.push_str("\n![time of an update](plots/tree-cost.svg)\n\n");
    Ok(())
}

/// Draws the time of one update over the size of the tree.
fn draw_update_time(plots: &Path, one_kept: &[&Value], eight_kept: &[&Value]) -> Result<()> {
    let nanoseconds = |list: &[&Value]| -> Vec<(f64, f64)> {
        let points = points(list, "quiet_updates_per_second");
        points.into_iter().map(|(x, y)| (x, 1e9 / y)).collect()
    };
    let cost = nanoseconds(one_kept);
    // The growth with log2(entries / batch), starting at the first size that is larger than a batch.
    let levels = |x: f64| (x / 10_000.0).log2().max(1.0);
    let from = cost.iter().find(|(x, _)| *x > 10_000.0).copied();
    let bound = from.map(|(x0, y0)| {
        let sizes = cost.iter().filter(|(x, _)| *x >= x0);
        sizes
            .map(|(x, _)| (*x, y0 * levels(*x) / levels(x0)))
            .collect::<Vec<_>>()
    });
    draw(
        &plots.join("tree-cost.svg"),
        "Time of one update in a batch of 10,000 (quiet)",
        "nanoseconds",
        &[
            Line {
                name: "snapshot kept",
                points: cost,
            },
            Line {
                name: "8 states kept",
                points: nanoseconds(eight_kept),
            },
            Line {
                name: "growing as log(entries / batch)",
                points: bound.unwrap_or_default(),
            },
        ],
    )
}

fn proofs(page: &mut String, figures: &Figures) -> Result<()> {
    page.push_str(
        "\
## Proofs

`cargo bench -p tintype-ledger --bench proofs`, for the largest tree. A range of 1,000 has this many records of a space, and a proof that none is
missing.

| proof | entries in the tree | bytes | time to create, µs | time to verify, µs |
|---|---|---|---|---|
",
    );
    for case in [
        "inclusion",
        "absence",
        "range of 1",
        "range of 100",
        "range of 1000",
    ] {
        if let Some(f) = figures.of("proof", case).last() {
            writeln!(
                page,
                "| {case} | {} | {} | {:.1} | {:.1} |",
                short(number(f, "entries")),
                number(f, "bytes"),
                number(f, "prove_us"),
                number(f, "verify_us"),
            )?;
        }
    }
    page.push('\n');
    Ok(())
}

fn store(page: &mut String, figures: &Figures, plots: &Path) -> Result<()> {
    let (first, load) = (
        figures.of("store", "first snapshot"),
        figures.of("store", "load"),
    );
    let changed = figures.of("store", "1% changed");
    page.push_str("\
## Snapshots on disk

`cargo bench -p tintype-snapshot --bench store`. The *limit* is the time to write the same bytes to one file and sync it, or to read and hash the
chunks once.

| entries | first snapshot, s (limit) | loading it, s (limit) | next one after 1 % changed, s (limit) | bytes written per byte of changed entries | chunks changed |
|---|---|---|---|---|---|
");
    for ((f, l), c) in first.iter().zip(&load).zip(&changed) {
        let limited = |f: &Value| {
            format!(
                "{:.3} ({:.3})",
                number(f, "seconds"),
                number(f, "limit_seconds")
            )
        };
        writeln!(
            page,
            "| {} | {} | {} | {} | {:.2} | {} of {} |",
            short(number(f, "entries")),
            limited(f),
            limited(l),
            limited(c),
            number(c, "times_changed"),
            number(c, "chunks_touched"),
            number(c, "chunks"),
        )?;
    }
    let per_second = |list: &[&Value]| points(list, "entries_per_second");
    draw(
        &plots.join("snapshots.svg"),
        "Whole snapshots",
        "entries a second",
        &[
            Line {
                name: "written",
                points: per_second(&first),
            },
            Line {
                name: "loaded and verified",
                points: per_second(&load),
            },
        ],
    )?;
    page.push_str("\n![whole snapshots](plots/snapshots.svg)\n\nA hundred snapshots in a row, with 1 % of the entries changed before each. Three are kept:\n\n");
    page.push_str("| entries | time for each, s | bytes written per byte of changed entries | peak disk space per byte of the state |\n|---|---|---|---|\n");
    for f in figures.of("store", "100 snapshots, 1% changed each") {
        writeln!(
            page,
            "| {} | {:.3} | {:.2} | {:.2} |",
            short(number(f, "entries")),
            number(f, "seconds_each"),
            number(f, "times_changed"),
            number(f, "disk_times_state"),
        )?;
    }
    page.push('\n');
    Ok(())
}

fn index(page: &mut String, figures: &Figures) -> Result<()> {
    let of = |case: &str| figures.of("index", case);
    page.push_str("\
## The index

`cargo bench -p tintype-ledger --bench index`: inserts transactions in batches of 32,200, as a node does under load, and looks them up by id. The
*limit* is the time to append the same bytes to a file and sync it.

| entries | time of one core to insert one, µs (limit) | time to find one, µs | time to miss one, µs | bytes on disk per entry |
|---|---|---|---|---|
");
    let micros = |f: &Value| number(f, "cpu_ns_each") / 1e3;
    let rows = of("put").into_iter().zip(of("limit"));
    let reads = of("get").into_iter().zip(of("get none")).zip(of("disk"));
    for ((put, limit), ((get, none), disk)) in rows.zip(reads) {
        writeln!(
            page,
            "| {} | {:.1} ({:.1}) | {:.0} | {:.0} | {:.0} |",
            short(number(put, "entries")),
            micros(put),
            micros(limit),
            1e6 / number(get, "reads_per_second"),
            1e6 / number(none, "reads_per_second"),
            number(disk, "bytes_per_entry"),
        )?;
    }
    page.push('\n');
    Ok(())
}

fn system(page: &mut String, figures: &Figures, plots: &Path) -> Result<()> {
    let megabytes = |f: &Value| format!("{:.0}", number(f, "memory_most_bytes") / 1e6);
    let (restart, join) = (
        figures.of("system", "restart"),
        figures.of("system", "join"),
    );
    page.push_str("\
## The whole system

These are real nodes, started by `tintype testnet --entries N`. *Restart* is the time of one node after `kill -9`, from `testnet start` to its first
answer. *Join* is the time of a new node that fetches a snapshot from three others on the same two cores, until it has verified the state root and
until it follows the chain. *Peak memory* is that of the whole process. A node that restarts with a large state loads it in the background after
the first answer, and its memory is measured after that.

| entries | first block, s | restart, s | memory per entry, bytes | peak memory, MB | join: state verified, s | entries/s | join: follows the chain, s | peak memory, MB |
|---|---|---|---|---|---|---|---|---|
");
    for f in &restart {
        let joined = join.iter().find(|j| j["entries"] == f["entries"]);
        let of_join = |name: &str| joined.map_or("-".into(), |j| short(number(j, name)));
        writeln!(
            page,
            "| {} | {:.2} | {:.2} | {:.0} | {} | {} | {} | {} | {} |",
            short(number(f, "entries")),
            number(f, "first_block_seconds"),
            number(f, "seconds"),
            number(f, "memory_bytes_per_entry"),
            megabytes(f),
            of_join("fetch_seconds"),
            of_join("entries_per_second"),
            of_join("seconds"),
            joined.map_or("-".into(), |j| megabytes(j)),
        )?;
    }
    draw(
        &plots.join("starts.svg"),
        "Until a node serves",
        "seconds",
        &[
            Line {
                name: "restart from its snapshot",
                points: points(&restart, "seconds"),
            },
            Line {
                name: "join from three peers",
                points: points(&join, "seconds"),
            },
        ],
    )?;
    page.push_str("\n![until a node serves](plots/starts.svg)\n\n");
    for f in figures.of("system", "replay") {
        writeln!(
            page,
            "A chain of {} transfers: a new node follows it after {:.1} s by snapshot and after {:.1} s by executing every block, {:.1} times as long.\n",
            short(number(f, "entries")),
            number(f, "snapshot_seconds"),
            number(f, "blocks_seconds"),
            number(f, "ratio"),
        )?;
    }
    load(page, figures)?;
    pauses(page, figures)
}

/// The throughput of four validators.
fn load(page: &mut String, figures: &Figures) -> Result<()> {
    page.push_str("Four validators and their client under load, on the same two cores. `tintype bench --seconds 20` ran four times with each setting, alternating, on one chain; these are the medians. The difference is within the noise ([what features cost](#what-features-cost)):\n\n");
    page.push_str("| entries | snapshot every | transfers/s | lost | share of what signature checks allow |\n|---|---|---|---|---|\n");
    for f in figures.of("system", "load") {
        let interval = interval(f);
        writeln!(
            page,
            "| {} | {interval} | {} | {} | {:.2} of {} |",
            short(number(f, "entries")),
            short(number(f, "committed_per_second")),
            number(f, "lost"),
            number(f, "fraction_of_ceiling"),
            short(number(f, "ceiling_per_second")),
        )?;
    }
    Ok(())
}

/// How much snapshots delay transfers.
fn pauses(page: &mut String, figures: &Figures) -> Result<()> {
    page.push_str("\nHow much snapshots delay transfers: one validator, 300 transfers/s for 20 s. *Longest pause* is the longest time that the thread which commits blocks spent on one snapshot.\n\n");
    page.push_str("| entries | snapshot every | snapshots taken | longest pause, ms | latency p50, ms | p99, ms |\n|---|---|---|---|---|---|\n");
    for f in figures.of("system", "pause") {
        let interval = interval(f);
        writeln!(
            page,
            "| {} | {interval} | {} | {:.2} | {:.1} | {:.1} |",
            short(number(f, "entries")),
            number(f, "snapshots"),
            number(f, "pause_us_max") / 1e3,
            number(f, "p50_ms"),
            number(f, "p99_ms"),
        )?;
    }
    Ok(())
}

fn flame(page: &mut String, figures: &Figures) -> Result<()> {
    let shares: Vec<&Value> = figures.all("flame");
    if shares.is_empty() {
        return Ok(());
    }
    page.push_str("\
\nWhere four validators and their client spend their time under full load, with a snapshot every 20 blocks. These are the shares of all samples that
`perf` took while a core was not idle. A stack counts for the first row that matches.

| part | share |
|---|---|
");
    for f in shares {
        let (what, share) = (f["case"].as_str().unwrap_or_default(), number(f, "share"));
        writeln!(page, "| {what} | {:.0} % |", share * 100.0)?;
    }
    page.push_str("\n![flame graph](plots/flame.svg)\n");
    Ok(())
}

/// How often a snapshot was taken.
fn interval(figure: &Value) -> String {
    match number(figure, "snapshot_interval") {
        blocks if blocks >= 1e6 => "-".to_owned(),
        blocks => format!("{blocks} blocks"),
    }
}

fn machine() -> String {
    let info = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = info
        .lines()
        .find_map(|line| line.strip_prefix("model name")?.split(": ").nth(1));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    format!(
        "{} x {}",
        cores,
        model.unwrap_or("a processor of unknown model")
    )
}

/// The commit that each part was measured on.
fn commits(figures: &Figures) -> String {
    let of = |part: &&str| {
        let figure = figures.of("commit", part).into_iter().next()?;
        Some(format!("{part} at {}", figure["commit"].as_str()?))
    };
    PARTS.iter().filter_map(of).collect::<Vec<_>>().join(", ")
}
