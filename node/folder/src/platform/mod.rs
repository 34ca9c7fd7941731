//! What differs between Linux and macOS.
//!
//! | | Linux | portable |
//! |---|---|---|
//! | state, arguments, environment and memory of a process | `/proc` | `ps` |
//! | free and total memory, limits of a container | `/proc` | unknown |
//! | priority of background threads | lower | unchanged |
//! | a paused node whose launcher dies | is resumed, and stops | gets SIGHUP as an orphan |
//!
//! With the environment variable [`PORTABLE`], Linux takes the portable path, so that tests run it.
//! Locks, signals and `File::sync_all` (`F_FULLFSYNC` on macOS) serve both systems as they are.

mod process;

pub use process::{
    ListedProcess, Process, ProcessState, command_line, list_processes, resident_bytes,
};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::{fs, os::fd::AsFd, path::Path, sync::LazyLock};

/// If this environment variable is set, nothing is used that only Linux has.
pub const PORTABLE: &str = "TINTYPE_PORTABLE";

/// The program that opens a URL in the user's browser.
pub const BROWSER_OPENER: &str = if cfg!(target_os = "macos") {
    "open"
} else {
    "xdg-open"
};

fn uses_linux() -> bool {
    static USES_LINUX: LazyLock<bool> =
        LazyLock::new(|| cfg!(target_os = "linux") && std::env::var_os(PORTABLE).is_none());
    *USES_LINUX
}

/// Raises the niceness of the calling thread by `niceness` (sched(7)), which lowers its priority.
pub fn lower_priority(niceness: i32) {
    // Elsewhere, niceness belongs to the whole process.
    if uses_linux() {
        // If the call fails, other threads only lose some time.
        let _ = rustix::process::nice(niceness);
    }
}

/// Asks the kernel to resume this process if it is paused when its parent dies.
pub fn resume_when_parent_dies() {
    #[cfg(target_os = "linux")]
    if uses_linux() {
        let resume = Some(rustix::process::Signal::CONT);
        let _ = rustix::process::set_parent_process_death_signal(resume);
    }
}

/// The memory that programs can still use, if the system reports it.
pub fn free_memory_bytes() -> Option<u64> {
    let text = uses_linux().then(|| fs::read_to_string("/proc/meminfo"))?;
    bytes_of(&text.ok()?, "MemAvailable:")
}

/// The memory of the machine, or the limit of this process's control groups if that is less.
pub fn total_memory_bytes() -> Option<u64> {
    uses_linux().then(|| total_memory_from(&read_file))?
}

fn total_memory_from(read: &ReadFile) -> Option<u64> {
    let total = bytes_of(&read(Path::new("/proc/meminfo"))?, "MemTotal:")?;
    // Above `memory.high` the kernel slows a process down until it is useless.
    let files = ["memory.max", "memory.high", "memory.limit_in_bytes"];
    Some(group_limit(read, "memory", &files).map_or(total, |limit| limit.min(total)))
}

/// How many threads and processes this process's control groups allow, if they have a limit.
pub fn threads_max_of_group() -> Option<u64> {
    uses_linux().then(|| group_limit(&read_file, "pids", &["pids.max"]))?
}

type ReadFile<'a> = dyn Fn(&Path) -> Option<String> + 'a;

fn read_file(path: &Path) -> Option<String> {
    fs::read_to_string(path).ok()
}

/// The lowest number in these files of this process's control groups, of version 1 or 2.
fn group_limit(read: &ReadFile, controller: &str, files: &[&str]) -> Option<u64> {
    let mut limits = Vec::new();
    for line in read(Path::new("/proc/self/cgroup"))?.lines() {
        let (root, group) = match *line.splitn(3, ':').collect::<Vec<_>>() {
            [_, name, group] if name.is_empty() || name == controller => (name, group),
            _ => continue,
        };
        // The limits of all parents count. A container may see its own group as the root.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let folder = Path::new("/sys/fs/cgroup").join(root).join(group);
            let limit = |file| read(&folder.join(file))?.trim().parse::<u64>().ok();
            limits.extend(files.iter().filter_map(limit));
        }
    }
    limits.into_iter().min()
}

/// Reads a line such as `VmRSS:  64 kB` from a file in `/proc`.
fn bytes_of(text: &str, label: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(label))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib << 10)
}

/// Whether the reader of a pipe, socket or terminal has gone away.
pub fn is_reader_gone(output: &impl AsFd) -> bool {
    // Linux reports a closed pipe as `ERR`. macOS reports `HUP`, and only if an event is asked for.
    // It cannot poll terminals, and its `NVAL` for them says nothing about the reader.
    let mut watched = [PollFd::new(output, PollFlags::OUT)];
    let is_gone = |fd: &PollFd| fd.revents().intersects(PollFlags::ERR | PollFlags::HUP);
    poll(&mut watched, Some(&Timespec::default())).is_ok() && watched.iter().any(is_gone)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_control_group_is_the_total_memory() {
        let total = |groups: &str| {
            total_memory_from(&|path| {
                let text = match path.to_str()? {
                    "/proc/meminfo" => "MemTotal:  100 kB\n",
                    "/proc/self/cgroup" => groups,
                    "/sys/fs/cgroup/a/b/memory.max" => "max\n",
                    "/sys/fs/cgroup/a/memory.max" => "5000\n",
                    "/sys/fs/cgroup/memory/memory.limit_in_bytes" => "7000\n",
                    "/sys/fs/cgroup/a/c/memory.high" => "3000\n",
                    _ => return None,
                };
                Some(text.to_owned())
            })
        };
        let totals = ["0::/other\n", "0::/a/b\n", "3:cpu:/a\n2:memory:/c\n"].map(total);
        assert_eq!(totals, [102_400, 5000, 7000].map(Some));
        assert_eq!(total("0::/a/c\n"), Some(3000));
    }

    #[test]
    fn memory_is_read_in_bytes() {
        let text = "MemTotal:  100 kB\nMemAvailable:     64 kB\n";
        assert_eq!(bytes_of(text, "MemAvailable:"), Some(65_536));
        assert_eq!(bytes_of(text, "VmRSS:"), None);
    }

    #[test]
    fn a_reader_that_goes_away_is_noticed() {
        let (reader, writer) = std::os::unix::net::UnixStream::pair().unwrap();
        assert!(!is_reader_gone(&writer));
        // Unlike closing, this also holds for a copy in a child that another test is starting.
        reader.shutdown(std::net::Shutdown::Both).unwrap();
        assert!(is_reader_gone(&writer));
    }
}
