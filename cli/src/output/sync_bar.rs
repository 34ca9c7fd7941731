//! The progress bar of a node that syncs.

use super::{Output, table::visible};
use client::api;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use ledger::units::Height;

pub fn progress_bar(out: Output) -> ProgressBar {
    if !out.has_progress() {
        return ProgressBar::hidden();
    }
    // A bar of length 0 would look complete from the start.
    let bar = ProgressBar::new(1);
    if let Ok(style) = ProgressStyle::with_template("{wide_msg} [{bar:10}] {eta:>3}") {
        bar.set_style(style);
    }
    bar
}

pub fn update_bar(bar: &ProgressBar, status: &api::Status, highest: Option<Height>) {
    let BarState { text, done, total } = BarState::of(status, highest);
    bar.set_length(total.max(1));
    bar.set_position(done.min(total));
    bar.set_message(visible(&text).into_owned());
    bar.tick();
}

/// The sync progress: in bytes of a snapshot, or else in blocks.
#[derive(Debug, PartialEq, Eq)]
struct BarState {
    text: String,
    done: u64,
    total: u64,
}

impl BarState {
    fn of(status: &api::Status, highest: Option<Height>) -> Self {
        let name = &status.name;
        let height = status.height;
        match &status.sync {
            Some(sync) if sync.bytes_total > 0 => {
                let done = sync.bytes_done;
                let total = sync.bytes_total;
                let text = format!(
                    "{name}: {}/{} chunks of {}, {}/s from {} peers",
                    sync.chunks_done,
                    sync.chunks_total,
                    HumanBytes(total),
                    HumanBytes(sync.bytes_per_second),
                    sync.peers
                );
                Self { text, done, total }
            }
            sync => {
                let goal = sync.as_ref().map(|sync| sync.height).max(highest);
                let goal_text = goal.map_or_else(|| "?".into(), |h| h.to_string());
                Self {
                    text: format!("{name}: height {height} of {goal_text}"),
                    done: height.0,
                    total: goal.unwrap_or_default().0,
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn status(sync: &serde_json::Value) -> api::Status {
        let mut status = crate::nodes::fake_node::status("node4", 0, false, &[]);
        status["sync"] = sync.clone();
        serde_json::from_value(status).unwrap()
    }

    #[test]
    fn progress_starts_at_zero_and_counts_downloaded_bytes() {
        let initial = BarState::of(&status(&json!(null)), Some(Height(230)));
        assert_eq!((initial.done, initial.total), (0, 230));
        assert_eq!(initial.text, "node4: height 0 of 230");
        let sync = |mode: &str, bytes_total: u64| {
            let sync = json!({
                "mode": mode, "height": 240, "chunks_done": 1, "chunks_total": 4,
                "bytes_done": bytes_total / 4, "bytes_total": bytes_total, "peers": 3,
            });
            BarState::of(&status(&sync), Some(Height(230)))
        };
        let blocks = sync("blocks", 0);
        assert_eq!((blocks.done, blocks.total), (0, 240));
        let snapshot = sync("snapshot", 4096);
        assert_eq!((snapshot.done, snapshot.total), (1024, 4096));
        assert!(snapshot.text.contains("1/4 chunks"), "{}", snapshot.text);
    }
}
