//! Lets an answer wait for its turn on the uplink.

use super::NetworkDriver;
use crate::runtime::lock;
use ledger::keys::PublicKey;
use node_network::{ANSWER_WAIT_MAX, NetworkInput};
use std::sync::Arc;
use tokio::{sync::oneshot, time::timeout};

/// Keeps room for one answer. Drop it when the answer is written.
pub struct AnswerTurn {
    driver: Arc<NetworkDriver>,
    peer: PublicKey,
    ticket: u64,
    /// The answer gets no further block or transaction once it has so many bytes.
    pub bytes_max: u64,
}

impl AnswerTurn {
    pub fn begin(&self, bytes: u64) {
        self.driver.step(NetworkInput::AnswerBegan {
            peer: self.peer,
            ticket: self.ticket,
            bytes,
        });
    }
}

impl NetworkDriver {
    /// `None` if the uplink has had no room in time.
    pub async fn answer_turn(
        self: &Arc<Self>,
        peer: PublicKey,
        is_for_joining: bool,
    ) -> Option<AnswerTurn> {
        let (sender, granted) = oneshot::channel();
        let ticket = {
            let state = &mut *lock(&self.state);
            state.last_ticket += 1;
            state.answers.insert(state.last_ticket, sender);
            state.last_ticket
        };
        let mut turn = AnswerTurn {
            driver: Arc::clone(self),
            peer,
            ticket,
            bytes_max: 0,
        };
        self.step(NetworkInput::AnswerWaits {
            peer,
            ticket,
            is_for_joining,
        });
        // A joining node asks for four chunks at once, which take turns.
        let wait = ANSWER_WAIT_MAX * if is_for_joining { 4 } else { 1 };
        turn.bytes_max = timeout(wait, granted).await.ok()?.ok()?;
        Some(turn)
    }
}

impl Drop for AnswerTurn {
    fn drop(&mut self) {
        lock(&self.driver.state).answers.remove(&self.ticket);
        self.driver.step(NetworkInput::AnswerEnded {
            peer: self.peer,
            ticket: self.ticket,
        });
    }
}
