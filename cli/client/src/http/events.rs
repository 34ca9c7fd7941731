//! Reads server-sent events.

use super::{
    Client, RESPONSE_BYTES_MAX,
    watched_stream::{PROBE_INTERVAL, WatchedStream},
};
use crate::{Error, ErrorKind, Result, paths};
use std::io::{BufRead, BufReader, Read};
use ureq::Body;

/// A stream that a node has accepted.
pub(crate) struct OpenEvents {
    node: Client,
    body: Body,
}

impl Client {
    /// Passes the id and the data of each event to `on_event` until that returns false or the stream ends. Both can be empty. `query` is the
    /// query string, see `/openapi.json`. Nothing is verified: use a [`Follower`](crate::Follower) for that.
    ///
    /// # Errors
    /// [`ErrorKind::Unreachable`], or `pruned` if the node does not have the first block.
    pub fn events(&self, query: &str, on_event: impl FnMut(&str, &str) -> bool) -> Result {
        self.open_events(query)?.read(|| true, on_event)
    }

    pub(crate) fn open_events(&self, query: &str) -> Result<OpenEvents> {
        let path = format!("{}{query}", paths::EVENTS);
        let answer = self.open(&path, None)?;
        if !answer.status().is_success() {
            let (status, body) = self.read_response(&path, answer)?;
            return Err(self.error_from(&path, status, &body));
        }
        Ok(OpenEvents {
            node: self.clone().with_deadline(None),
            body: answer.into_body(),
        })
    }
}

impl OpenEvents {
    /// Like [`Client::events`], but asks `keeps_waiting` whenever the stream is quiet.
    pub fn read(
        self,
        keeps_waiting: impl FnMut() -> bool,
        mut on_event: impl FnMut(&str, &str) -> bool,
    ) -> Result {
        let Self { node, body } = self;
        let mut reader = BufReader::new(WatchedStream {
            body: body.into_reader(),
            is_node_alive: || node.fetch("/health", PROBE_INTERVAL).is_ok(),
            keeps_waiting,
        });
        let (mut id, mut data) = (String::new(), String::new());
        loop {
            let mut line = Vec::new();
            let read = (&mut reader)
                .take(RESPONSE_BYTES_MAX)
                .read_until(b'\n', &mut line);
            if line.len() as u64 >= RESPONSE_BYTES_MAX {
                let message = format!("an event of {} is larger than 64 MiB", node.label());
                return Err(Error::new(ErrorKind::Refused, "too_large", message).help(
                    "read the next block with `tintype query block`, and continue after it; or follow without details and filters",
                ));
            }
            if read.is_err() || !line.ends_with(b"\n") {
                return Ok(());
            }
            // Invalid UTF-8 must not look like a lost connection, which is tried again for ever.
            let line = String::from_utf8_lossy(&line);
            let line = line.trim_end_matches(['\r', '\n']);
            match line.split_once(':') {
                Some(("id", text)) => text.trim_start().clone_into(&mut id),
                Some(("data", text)) => text.trim_start().clone_into(&mut data),
                // An empty line ends the event. Other fields are comments or names.
                None if line.is_empty() => {
                    let is_event = !(id.is_empty() && data.is_empty());
                    if is_event && !on_event(&id, &data) {
                        return Ok(());
                    }
                    id.clear();
                    data.clear();
                }
                _ => {}
            }
        }
    }
}
