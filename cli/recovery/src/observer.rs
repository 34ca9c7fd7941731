//! What a recovery leaves to the program that runs it: talking to people, and ending the process.

use snapshot::store::OnLostChunk;
use std::path::Path;

pub trait Observer: Sync {
    /// Something that a person should know, although the work goes on.
    fn note(&self, text: &str);

    /// A transfer of `bytes` begins. The result is called with the size of each piece that is
    /// done, and is dropped at the end.
    fn progress(&self, bytes: u64) -> Box<dyn Fn(u64) + Sync>;

    /// Names the file to delete if the process is interrupted. `None` once there is no such file.
    fn partial_file(&self, path: Option<&Path>);

    /// What to do if a chunk in the workspace cannot be read any more. That happens in the middle
    /// of reading the state, which has no way to fail.
    fn on_lost_chunk(&self) -> OnLostChunk;
}

#[cfg(test)]
pub(crate) struct Nobody;

#[cfg(test)]
impl Observer for Nobody {
    fn note(&self, _: &str) {}

    fn progress(&self, _: u64) -> Box<dyn Fn(u64) + Sync> {
        Box::new(|_| ())
    }

    fn partial_file(&self, _: Option<&Path>) {}

    fn on_lost_chunk(&self) -> OnLostChunk {
        |_, error| panic!("{error}")
    }
}
