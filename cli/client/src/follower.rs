//! Follows the events of a chain through restarts and changes of the node. It misses no block,
//! repeats none, goes on after a restore, and notices when the chain goes back. It trusts the nodes.

use crate::{Client, ErrorKind, Result, Retry, SeenBlock, WENT_BACK_CODE, paths, pool::LagWatch};
use api_types::{Alarm, Event, EventPosition, Status};
use ledger::{
    hash::{Address, ChainId},
    units::Height,
};
use std::{collections::VecDeque, ops::ControlFlow, time::Duration};

/// The pause after every node was tried.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Follows a chain's events.
///
/// ```no_run
/// # use client::{Client, Follower};
/// # use std::ops::ControlFlow;
/// let node = Client::new("node0", "localhost:26001");
/// let mut follower = Follower::after_head(&node)?.space("notes", None);
/// follower.run(|| vec![node.clone()], |event| {
///     println!("{event:?}");
///     ControlFlow::Continue(())
/// })?;
/// # Ok::<(), client::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct Follower {
    next: Height,
    /// The highest known block. A filter may select none, so it begins as the node's head.
    seen: Option<SeenBlock>,
    /// Only the height of the block before `next` is known, and no event has come yet.
    has_only_height: bool,
    account: Option<Address>,
    space: Option<(String, Option<String>)>,
    details: bool,
    failed_calls: bool,
    refreshes_nodes: bool,
}

impl Follower {
    /// Begins with the block of this height. If a restore has replaced the block before it, the
    /// first event is the alarm [`Alarm::BLOCKS_UNDONE`]. To continue, prefer [`Follower::after`].
    pub const fn from_height(first: Height) -> Self {
        Self {
            next: first,
            seen: None,
            has_only_height: true,
            account: None,
            space: None,
            details: false,
            failed_calls: false,
            refreshes_nodes: false,
        }
    }

    /// Begins with the node's next block.
    ///
    /// # Errors
    /// [`ErrorKind::Unreachable`].
    pub fn after_head(node: &Client) -> Result<Self> {
        let head = SeenBlock::from(&node.get::<Status>(paths::STATUS)?);
        Ok(Self::after_block(head))
    }

    /// Continues after a block of an earlier stream. [`Follower::run`] fails with
    /// [`WENT_BACK_CODE`] if the chain does not have it any more.
    pub fn after(position: EventPosition) -> Self {
        Self::after_block(SeenBlock {
            // The first node tells it.
            chain: ChainId::default(),
            height: position.height,
            hash: position.hash,
            time: position.time,
        })
    }

    fn after_block(seen: SeenBlock) -> Self {
        Self {
            seen: Some(seen),
            has_only_height: false,
            ..Self::from_height(seen.height.next())
        }
    }

    /// Selects only transactions that this account sent or received.
    #[must_use]
    pub fn account(self, address: Address) -> Self {
        let account = Some(address);
        Self { account, ..self }
    }

    /// Selects only changes in this space, and with a prefix only those of matching keys.
    #[must_use]
    pub fn space(self, name: &str, key_prefix: Option<&str>) -> Self {
        let space = Some((name.to_owned(), key_prefix.map(str::to_owned)));
        Self { space, ..self }
    }

    /// Sets whether blocks come with what their transactions do, and with their receipts. With a
    /// filter they always do.
    #[must_use]
    pub fn details(self, details: bool) -> Self {
        Self { details, ..self }
    }

    /// Sets whether a space without a prefix also selects the failed transactions that call, deploy
    /// or renounce its program.
    #[must_use]
    pub fn failed_calls(self, failed_calls: bool) -> Self {
        Self {
            failed_calls,
            ..self
        }
    }

    /// Sets whether [`Follower::run`] also calls `nodes` every few seconds while its node gets no
    /// blocks. Use this if the list changes, for example because it has only the nodes that answer.
    #[must_use]
    pub fn refreshing_nodes(self, refreshes_nodes: bool) -> Self {
        Self {
            refreshes_nodes,
            ..self
        }
    }

    /// The height to give to [`Follower::from_height`] to continue later.
    pub const fn next_height(&self) -> Height {
        self.next
    }

    /// Passes each event to `on_event` until that breaks. `nodes` is asked again whenever all of
    /// its nodes have been tried; an empty list ends the call, too. The stream moves to another
    /// node if its own fails, or gets no blocks for some seconds while others do.
    ///
    /// # Errors
    /// [`WENT_BACK_CODE`], or a refusal such as `pruned` or a bad certificate if every node refuses.
    pub fn run(
        &mut self,
        mut nodes: impl FnMut() -> Vec<Client>,
        mut on_event: impl FnMut(Event) -> ControlFlow<()>,
    ) -> Result {
        loop {
            let listed = nodes();
            let refreshes = self.refreshes_nodes;
            let has_choice = refreshes || listed.len() > 1;
            let mut all = || if refreshes { nodes() } else { listed.clone() };
            let mut untried = VecDeque::from(listed.clone());
            let mut refusals = Vec::new();
            let mut attempts = 0;
            while let Some(node) = untried.pop_front() {
                attempts += 1;
                match self.follow(&node, has_choice.then_some(&mut all), &mut on_event) {
                    Ok(ControlFlow::Break(())) => return Ok(()),
                    Ok(ControlFlow::Continue(ahead)) if !ahead.is_empty() => {
                        untried = ahead.into();
                        refusals.clear();
                    }
                    Err(error) if error.code == WENT_BACK_CODE => return Err(error),
                    Err(error) if error.retry() != Retry::Later => refusals.push(error),
                    // A proxy answers with a page of its own while its node restarts. Before the
                    // first contact, such a page means that the address is wrong.
                    Err(error) if error.kind == ErrorKind::Failed && !self.knows_chain() => {
                        refusals.push(error);
                    }
                    _ => {}
                }
            }
            // One node may lack old blocks that others still have.
            if refusals.len() == attempts {
                return refusals.pop().map_or(Ok(()), Err);
            }
            std::thread::sleep(RETRY_DELAY);
        }
    }

    fn knows_chain(&self) -> bool {
        self.seen
            .is_some_and(|seen| seen.chain != ChainId::default())
    }

    /// Follows one node until its stream ends, or until some of `all` nodes have left it behind. It
    /// then returns those.
    fn follow(
        &mut self,
        node: &Client,
        mut all: Option<impl FnMut() -> Vec<Client>>,
        on_event: &mut impl FnMut(Event) -> ControlFlow<()>,
    ) -> Result<ControlFlow<(), Vec<Client>>> {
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
        let mut flow = ControlFlow::Continue(());
        // Such a node cannot be checked yet. One that follows only spaces refuses the request.
        if status.height < seen.height && status.spaces.is_empty() {
            return Ok(ControlFlow::Continue(Vec::new()));
        }
        let mut watch = LagWatch::new(seen.chain, status.height);
        let mut ahead = Vec::new();
        let keeps_waiting = || {
            if let Some(all) = &mut all {
                ahead = watch.nodes_ahead(node, all);
            }
            ahead.is_empty()
        };
        let followed = node.events_while(&self.query(), keeps_waiting, |id, data| {
            // The data is empty if the filter selected nothing up to this id. A newer node may
            // also send events that this version does not know.
            let mut event = serde_json::from_str::<Event>(data).ok();
            if let Some(Event::Block(block)) = &mut event {
                block.derive_facts();
            }
            let is_news = std::mem::take(&mut self.has_only_height);
            let event = event.filter(|event| {
                is_news || !matches!(event, Event::Alarm(one) if one.alarm == Alarm::BLOCKS_UNDONE)
            });
            if let Ok(height) = id.parse::<Height>() {
                match &event {
                    _ if height <= seen.height => {}
                    Some(Event::Block(block)) => {
                        (seen.height, seen.hash, seen.time) = (height, block.hash, block.time);
                    }
                    _ => match SeenBlock::fetch(node, seen.chain, height) {
                        Ok(block) => seen = block,
                        Err(_) => return false,
                    },
                }
                self.next = height.next();
            }
            flow = event.map_or(flow, &mut *on_event);
            flow.is_continue()
        });
        self.seen = Some(seen);
        followed.map(|()| flow.map_continue(|()| ahead))
    }

    fn query(&self) -> String {
        let mut query = format!("?from={}&details={}", self.next, self.details);
        if let Some(account) = &self.account {
            query += &format!("&account={account}");
        }
        if let Some((space, prefix)) = &self.space {
            query += &format!("&space={}", paths::encoded(space));
            query.extend(prefix.iter().map(|p| format!("&key={}", paths::encoded(p))));
            query.extend(self.failed_calls.then_some("&failed=true"));
        }
        query
    }
}
