//! Follows one node after the other, and keeps the follower's place in the chain.

use super::Follower;
use crate::{
    Client, Error, ErrorKind, ProofChecker, Result, Retry, SeenBlock, WENT_BACK_CODE, paths,
    pool::LagWatch, transaction::with_proof,
};
use api_types::{Alarm, BlockEvent, Event, EventPosition, Status};
use ledger::{
    block::Header,
    hash::{BlockHash, ChainId},
    units::Height,
};
use serde::Deserialize;
use serde_json::json;
use std::{
    collections::VecDeque,
    ops::ControlFlow,
    time::{Duration, Instant},
};

/// The pause after every node was tried.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long to wait for the nodes that do not answer, if another one refuses the next block.
const REFUSED_WAIT: Duration = Duration::from_secs(if cfg!(test) { 1 } else { 60 });

/// Why the stream of one node has ended.
enum StreamEnd {
    /// The caller wants no more events.
    Stopped,
    /// The node has closed the stream, or is behind.
    Closed,
    /// These nodes have blocks that it does not get.
    LeftBehind(Vec<Client>),
    /// It has sent an event that cannot be accepted, and would send it again.
    Rejected(Error),
}

impl Follower {
    /// Like [`Follower::run`]. If `on_event` fails, the event is requested from another node.
    pub(super) fn try_run(
        &mut self,
        mut nodes: impl FnMut() -> Vec<Client>,
        mut on_event: impl FnMut(Event) -> Result<ControlFlow<()>>,
    ) -> Result {
        let mut refused_since: Option<Instant> = None;
        loop {
            let first = self.next;
            let listed = nodes();
            let refreshes = self.refreshes_nodes;
            let has_choice = refreshes || listed.len() > 1;
            let mut all = || if refreshes { nodes() } else { listed.clone() };
            let mut untried = VecDeque::from(listed.clone());
            let mut refusals = Vec::new();
            let mut attempts = 0;
            while let Some(node) = untried.pop_front() {
                if self.is_cancelled() {
                    return Ok(());
                }
                attempts += 1;
                match self.follow(&node, has_choice.then_some(&mut all), &mut on_event) {
                    Ok(StreamEnd::Stopped) => return Ok(()),
                    Ok(StreamEnd::LeftBehind(ahead)) => {
                        untried = ahead.into();
                        refusals.clear();
                    }
                    Ok(StreamEnd::Rejected(error)) | Err(error) if error.code == WENT_BACK_CODE => {
                        return Err(error);
                    }
                    Ok(StreamEnd::Rejected(error)) => refusals.push(error),
                    Err(error) if self.is_refusal(&error) => refusals.push(error),
                    Ok(StreamEnd::Closed) | Err(_) => {}
                }
            }
            let is_stuck = self.next == first && !refusals.is_empty();
            refused_since = is_stuck.then(|| refused_since.unwrap_or_else(Instant::now));
            let has_waited = refused_since.is_some_and(|since| since.elapsed() >= REFUSED_WAIT);
            // One node may lack old blocks that others still have.
            if refusals.len() == attempts || has_waited {
                let is_false_answer = |error: &Error| error.kind == ErrorKind::NotVerified;
                let refusal = refusals.into_iter().max_by_key(is_false_answer);
                return refusal.map_or(Ok(()), Err);
            }
            std::thread::sleep(RETRY_DELAY);
        }
    }

    fn is_refusal(&self, error: &Error) -> bool {
        // A proxy answers with a page of its own while its node restarts. Before the first contact,
        // such a page means that the address is wrong.
        error.retry() != Retry::Later || error.kind == ErrorKind::Failed && !self.knows_chain()
    }

    fn knows_chain(&self) -> bool {
        self.seen
            .is_some_and(|seen| seen.chain != ChainId::default())
    }

    /// Follows one node until its stream ends, or until some of `all` nodes have left it behind.
    fn follow(
        &mut self,
        node: &Client,
        mut all: Option<impl FnMut() -> Vec<Client>>,
        on_event: &mut impl FnMut(Event) -> Result<ControlFlow<()>>,
    ) -> Result<StreamEnd> {
        let status = match self.seen {
            Some(seen) if self.knows_chain() => seen.check_across_restores(node)?,
            Some(seen) => {
                let chain = node.get::<Status>(paths::STATUS)?.chain_id;
                SeenBlock { chain, ..seen }.check(node)?
            }
            None => node.get(paths::STATUS)?,
        };
        let mut seen = self.seen.unwrap_or_else(|| SeenBlock::from(&status));
        seen.chain = status.chain_id;
        // Such a node cannot be checked yet. One that follows only spaces refuses the request.
        if status.height < seen.height && status.spaces.is_empty() {
            return Ok(StreamEnd::Closed);
        }
        let checker = match &self.checker {
            Some(checker) => checker.asking(node),
            None => ProofChecker::for_hints(node),
        };
        let query = self.selection.query(self.next);
        let events = if checker.has_trust() {
            node.open_events(&with_proof(&query))?
        } else {
            checker.report_unproven("there is no genesis to check it against")?;
            node.open_events(&query)?
        };
        let mut watch = LagWatch::new(seen.chain, status.height);
        let mut ahead = Vec::new();
        let cancel = self.cancel.clone().unwrap_or_default();
        let keeps_waiting = || {
            if let Some(all) = all.as_mut().filter(|_| !cancel.is_cancelled()) {
                ahead = watch.nodes_ahead(node, all);
            }
            ahead.is_empty() && !cancel.is_cancelled()
        };
        let mut handled = Ok(ControlFlow::Continue(()));
        let followed = events.read(keeps_waiting, |_, data| {
            if cancel.is_cancelled() {
                return false;
            }
            handled = self.handle((&checker, node), &mut seen, data, on_event);
            matches!(handled, Ok(ControlFlow::Continue(())))
        });
        self.seen = Some(seen);
        followed?;
        Ok(match handled {
            Ok(ControlFlow::Break(())) => StreamEnd::Stopped,
            // Verifying can take further requests, and the node may have stopped meanwhile.
            Err(error) if error.code == "unverified" && node.head(Duration::ZERO).is_none() => {
                StreamEnd::Closed
            }
            Err(error) => StreamEnd::Rejected(error),
            Ok(_) if cancel.is_cancelled() => StreamEnd::Stopped,
            Ok(_) if ahead.is_empty() => StreamEnd::Closed,
            Ok(_) => StreamEnd::LeftBehind(ahead),
        })
    }

    /// Checks one event, and passes it on. The follower moves on only if both succeed.
    fn handle(
        &mut self,
        (checker, node): (&ProofChecker<'_>, &Client),
        seen: &mut SeenBlock,
        data: &str,
        on_event: &mut impl FnMut(Event) -> Result<ControlFlow<()>>,
    ) -> Result<ControlFlow<()>> {
        let mut block = match parse(node, data)? {
            Some(Event::Block(block)) if block.height >= self.next => block,
            Some(Event::Alarm(alarm)) if alarm.alarm == Alarm::BLOCKS_UNDONE => {
                // The node cannot know that this follower has checked its block.
                if self.has_only_height {
                    return Err(undone(node, &alarm));
                }
                return Ok(ControlFlow::Continue(()));
            }
            Some(Event::Block(_)) | None => return Ok(ControlFlow::Continue(())),
            Some(other) => return on_event(other),
        };
        let header = self.selection.verify(checker, &mut block)?;
        if block.height > self.next.max(Height(1)) && !self.selection.has_filter() {
            return Err(checker.invalid_answer(&format!("it leaves out block {}", self.next)));
        }
        check_successor(node, seen, &block, header.as_ref())?;
        let position = block.position;
        let flow = on_event(Event::Block(block))?;
        if position.height > seen.height {
            (seen.height, seen.hash, seen.time) = (position.height, position.hash, position.time);
        }
        (self.next, self.has_only_height) = (position.height.next(), false);
        Ok(flow)
    }
}

/// `None` for an event without data, and for one of a kind that only a later release knows.
fn parse(node: &Client, data: &str) -> Result<Option<Event>> {
    #[derive(Deserialize)]
    struct Kind {
        event: String,
    }
    let is_unknown = |kind: Kind| !Event::NAMES.contains(&&*kind.event);
    match serde_json::from_str(data) {
        Ok(event) => Ok(Some(event)),
        Err(_) if data.is_empty() || serde_json::from_str(data).is_ok_and(is_unknown) => Ok(None),
        Err(why) => {
            let message = format!("{} has sent an unreadable event: {why}", node.label());
            Err(Error::failed("bad_answer", message).help("ask another node, or update the client"))
        }
    }
}

/// The node's word about `seen` was checked before the stream began. This checks its blocks.
fn check_successor(
    node: &Client,
    seen: &SeenBlock,
    block: &BlockEvent,
    header: Option<&Header>,
) -> Result {
    let in_its_place = match header {
        _ if block.height == seen.height => block.hash,
        Some(header) if block.height == seen.height.next() => header.parent,
        _ => return Ok(()),
    };
    if seen.height == Height::GENESIS || [in_its_place, BlockHash::default()].contains(&seen.hash) {
        return Ok(());
    }
    Err(seen.went_back(node, block.height, "and has another block in its place"))
}

/// The error for a follower that has only a height, which a restore has used again.
fn undone(node: &Client, alarm: &Alarm) -> Error {
    let block = SeenBlock::fetch(node, ChainId::default(), alarm.height).ok();
    let position = block.map(|it| EventPosition::after_block(it.height, it.hash, it.time));
    let first: Option<Height> = alarm.subject.parse().ok();
    let message = format!("the chain went back: {}", alarm.message);
    Error::new(ErrorKind::NotVerified, WENT_BACK_CODE, message)
        .help("start again at `first_undone`, or continue after `position` if you saw nothing of the old chain; both are in the details")
        .with_details(&json!({"seen_height": alarm.height, "first_undone": first, "position": position}))
}
