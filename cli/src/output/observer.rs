//! Shows what an export or a restore does.

use super::{
    Output,
    interrupt::{self, UnfinishedWork},
};
use crate::failure::Exit;
use indicatif::{ProgressBar, ProgressStyle};
use recovery::{archive::loaded::store_failure, observer::Observer};
use snapshot::store::OnLostChunk;
use std::path::Path;

/// For a workspace. It only gives notes, which are the same with `--json`.
pub const NOTES: &Output = &Output::new(false);

/// The name of this work for [`interrupt::set_unfinished`].
const WORK: &str = "file";

impl Observer for Output {
    fn note(&self, text: &str) {
        Self::note(*self, text);
    }

    fn progress(&self, bytes: u64) -> Box<dyn Fn(u64) + Sync> {
        if !self.has_progress() {
            return Box::new(|_| ());
        }
        // A bar erases itself when it is dropped.
        let bar = ProgressBar::new(bytes);
        let template = "{wide_bar} {bytes} of {total_bytes}, {bytes_per_sec}, {eta} left";
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        Box::new(move |bytes| bar.inc(bytes))
    }

    fn partial_file(&self, path: Option<&Path>) {
        let Some(path) = path else {
            return interrupt::clear_unfinished(WORK);
        };
        let work = UnfinishedWork {
            partial_file: Some(path.to_owned()),
            ..UnfinishedWork::default()
        };
        interrupt::set_unfinished(WORK, work);
    }

    /// The next command removes what this one has written.
    fn on_lost_chunk(&self) -> OnLostChunk {
        |_, error| {
            let is_json = std::env::args().any(|argument| argument == "--json");
            Self::new(is_json).failure(&store_failure(error).into());
            std::process::exit(i32::from(Exit::Failed as u8))
        }
    }
}
