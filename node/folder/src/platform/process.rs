//! What the system says about a process: from `/proc` on Linux, and from `ps` elsewhere.

use super::{bytes_of, uses_linux};
use rustix::process::{Pid, Signal, kill_process};
use std::{
    fs,
    process::{Command, Stdio},
};

/// `PF_EXITING` and `PF_SIGNALED` among the flags in `/proc/PID/stat`.
const ENDING_FLAGS: u64 = 0x4 | 0x400;
/// SIGKILL among the pending signals there.
const KILL_PENDING: u64 = 1 << 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    pub pid: u32,
    /// When it started, in kernel clock ticks since boot, or 0 without `/proc`. Pids are reused.
    pub started_ticks: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessState {
    Running,
    /// Suspended with SIGSTOP.
    Paused,
    /// Killed or exiting. A thread can still wait for the disk, and the process keeps its locks and
    /// ports until then.
    Ending,
}

impl Process {
    /// A process in another PID namespace, which has no id here and can get no signal.
    pub const HIDDEN: Self = Self {
        pid: 0,
        started_ticks: 0,
    };

    /// The process that has this id at present.
    pub fn with_id(pid: u32) -> Self {
        let stat = uses_linux().then(|| read_stat(pid)).flatten();
        let started_ticks = stat.map_or(0, |(_, ticks)| ticks);
        Self { pid, started_ticks }
    }

    /// `None` if it has ended, also if its parent has not reaped it yet.
    pub fn state(self) -> Option<ProcessState> {
        if !uses_linux() {
            return parse_ps_state(&ps(self.pid, "stat")?);
        }
        let (state, ticks) = read_stat(self.pid)?;
        [0, ticks].contains(&self.started_ticks).then_some(state)
    }

    /// Whether it is known to have another network namespace than this process.
    pub fn has_other_network(self) -> bool {
        let own = fs::read_link("/proc/self/ns/net");
        let its = fs::read_link(format!("/proc/{}/ns/net", self.pid));
        matches!((own, its), (Ok(own), Ok(its)) if own != its)
    }

    pub fn is_alive(self) -> bool {
        self.state().is_some()
    }

    pub fn signal(self, signal: Signal) -> rustix::io::Result<()> {
        let pid = i32::try_from(self.pid).ok().and_then(Pid::from_raw);
        kill_process(pid.ok_or(rustix::io::Errno::SRCH)?, signal)
    }
}

/// The arguments of a process, separated by spaces. Empty if it has ended.
pub fn command_line(pid: u32) -> String {
    if !uses_linux() {
        return ps(pid, "args").unwrap_or_default();
    }
    let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    String::from_utf8_lossy(&line).replace('\0', " ")
}

/// A process of this machine, as far as this user may see it.
#[derive(Clone, Debug)]
pub struct ListedProcess {
    pub process: Process,
    pub group: u32,
    /// The arguments and then the environment, separated by spaces.
    pub words: String,
}

pub fn list_processes() -> Vec<ListedProcess> {
    if !uses_linux() {
        // `e` adds the environment to the command, on both systems.
        let text = run_ps(&["axeww", "-o", "pid=", "-o", "pgid=", "-o", "command="]);
        return text
            .iter()
            .flat_map(|text| text.lines())
            .filter_map(parse_ps_line)
            .collect();
    }
    let read = |entry: fs::DirEntry| {
        let pid: u32 = entry.file_name().to_str()?.parse().ok()?;
        let process = Process::with_id(pid);
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        // Field 5, see `parse_stat`.
        let group = stat.rsplit_once(')')?.1.split_whitespace().nth(2)?;
        let environment = fs::read(entry.path().join("environ")).ok()?;
        Some(ListedProcess {
            process,
            group: group.parse().ok()?,
            words: command_line(pid) + &String::from_utf8_lossy(&environment).replace('\0', " "),
        })
    };
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(read).collect()
}

fn parse_ps_line(line: &str) -> Option<ListedProcess> {
    let (pid, rest) = line.trim_start().split_once(' ')?;
    let (group, words) = rest.trim_start().split_once(' ')?;
    Some(ListedProcess {
        process: Process::with_id(pid.parse().ok()?),
        group: group.parse().ok()?,
        words: words.to_owned(),
    })
}

/// The memory that this process uses. This can block for some milliseconds.
pub fn resident_bytes() -> Option<u64> {
    if !uses_linux() {
        return resident_bytes_by_ps();
    }
    bytes_of(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")
}

fn resident_bytes_by_ps() -> Option<u64> {
    let kib: u64 = ps(std::process::id(), "rss")?.parse().ok()?;
    Some(kib << 10)
}

/// One column of `ps` for a process.
fn ps(pid: u32, column: &str) -> Option<String> {
    run_ps(&["-ww", "-o", &format!("{column}="), "-p", &pid.to_string()])
}

fn run_ps(arguments: &[&str]) -> Option<String> {
    let output = Command::new("ps")
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    output.status.success().then(|| text.trim().to_owned())
}

fn parse_ps_state(letters: &str) -> Option<ProcessState> {
    match letters.chars().next()? {
        // Linux adds `l` while other threads are left.
        'Z' | 'X' => letters.contains('l').then_some(ProcessState::Ending),
        // macOS adds `E` while a process exits.
        _ if letters.contains('E') => Some(ProcessState::Ending),
        'T' | 't' => Some(ProcessState::Paused),
        _ => Some(ProcessState::Running),
    }
}

fn read_stat(pid: u32) -> Option<(ProcessState, u64)> {
    parse_stat(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

/// The state and the start time of a process that has not ended.
fn parse_stat(text: &str) -> Option<(ProcessState, u64)> {
    // Field 2 is the program's name in parentheses. It can contain spaces and parentheses itself.
    let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();
    // The fields are numbered as in proc_pid_stat(5).
    let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
    let flags = field(9)?;
    let threads = field(20)?;
    let started_ticks = field(22)?;
    let pending = field(31)?;
    // The state is that of the first thread.
    let state = match *fields.first()? {
        "Z" | "X" if threads <= 1 => return None,
        "Z" | "X" => ProcessState::Ending,
        _ if flags & ENDING_FLAGS != 0 || pending & KILL_PENDING != 0 => ProcessState::Ending,
        "T" | "t" => ProcessState::Paused,
        _ => ProcessState::Running,
    };
    Some((state, started_ticks))
}

#[cfg(test)]
mod tests {
    use super::{ProcessState::*, *};

    #[test]
    fn a_killed_process_is_ending_until_its_last_thread_has_ended() {
        let state = |letter: char, flags: u64, threads: u64, pending: u64| {
            let line = format!(
                "12 (a) b (c) {letter} 4 5 6 7 8 {flags} 10 11 12 13 14 15 16 17 18 19 {threads} \
                 21 4711 23 24 25 26 27 28 29 30 {pending} 32"
            );
            parse_stat(&line)
        };
        assert_eq!(state('S', 0x40_0000, 17, 0), Some((Running, 4711)));
        assert_eq!(state('T', 0x40_0000, 17, 1 << 14), Some((Paused, 4711)));
        assert_eq!(state('D', 0x40_0000, 17, 256), Some((Ending, 4711)));
        assert_eq!(state('R', 0x40_0004, 1, 0), Some((Ending, 4711)));
        assert_eq!(state('Z', 0x40_0004, 2, 0), Some((Ending, 4711)));
        assert_eq!(state('Z', 0x40_0004, 1, 0), None);
        assert_eq!(parse_stat("12 (a) S 1"), None);
    }

    #[test]
    fn the_letters_of_ps_are_read_for_both_systems() {
        let states = ["Ss+", "U", "TN", "Tl", "?E", "Zl", "Z+", ""].map(parse_ps_state);
        let known = [Running, Running, Paused, Paused, Ending, Ending].map(Some);
        assert_eq!(states[..6], known);
        assert_eq!(states[6..], [None, None]);
    }

    #[test]
    fn memory_is_reported_in_bytes() {
        let bytes = resident_bytes();
        assert!(bytes.is_some_and(|bytes| bytes > 1 << 20), "{bytes:?}");
    }
}
