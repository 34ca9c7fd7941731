//! The state of a height at which another node has a different one, kept in memory so that the two can be compared.
//!
//! At most one such state is kept, and for a limited time. It can take as much memory as a whole state, once everything in the newest
//! state has changed. A validator can cause this cost with a false root, but the alarm names it.

use ledger::{state::State, units::Height};

/// Blocks after which the state is dropped.
const KEPT_BLOCKS: u64 = 10_000;

/// A state that differs from another node's state at the same height.
pub struct Disputed {
    state: State,
    /// Whether the chain disagrees with this node, and not only a single peer.
    diverged: bool,
}

impl Disputed {
    /// The state that this node computed where the chain has another one. It takes precedence over a dispute with a peer.
    pub const fn own(state: State) -> Self {
        Self {
            state,
            diverged: true,
        }
    }

    /// A state that differs from a peer's. It replaces one of a lower height, but never this node's own divergence.
    pub fn by_a_peer(before: Option<Self>, state: State) -> Self {
        let new = Self {
            state,
            diverged: false,
        };
        match before {
            Some(before) if before.diverged || before.state.height() >= new.state.height() => {
                before
            }
            _ => new,
        }
    }

    pub fn into_state(self) -> State {
        self.state
    }

    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Whether it has been kept long enough, now that the chain is at `height`.
    pub fn is_over(&self, height: Height) -> bool {
        height.0.saturating_sub(self.state.height().0) > KEPT_BLOCKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::chain_view::validator_sets::tests::state as some_state;

    fn state(height: u64) -> State {
        let tree = some_state(1).tree().clone();
        State::from_parts(ledger::protocol::NEWEST, Height(height), tree).unwrap()
    }

    #[test]
    fn the_latest_dispute_is_kept_unless_this_node_has_diverged() {
        let kept = |before: Option<Disputed>, height| Disputed::by_a_peer(before, state(height));
        let first = kept(None, 300);
        let later = kept(Some(first), 500);
        assert_eq!(later.state().height(), Height(500));
        let earlier = kept(Some(later), 400);
        assert_eq!(earlier.state().height(), Height(500));
        let diverged = Disputed::own(state(200));
        assert_eq!(kept(Some(diverged), 600).state().height(), Height(200));
        assert!(!earlier.is_over(Height(10_500)) && earlier.is_over(Height(10_501)));
    }
}
