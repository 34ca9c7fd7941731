//! Orders the requests that wait for the replica's thread: consensus first, then transactions and queries.

use crate::{
    replica::{Answers, Input, message::Message},
    runtime::services::replica_handle::ReplicaRequest,
};
use ledger::transaction::VerifiedTransaction;
use std::{
    collections::VecDeque,
    sync::mpsc::{Receiver, RecvTimeoutError},
    time::Duration,
};
use tokio::sync::oneshot;

/// After this many consensus requests in a row another request gets a turn, so that a flood of one kind cannot block the other.
const CONSENSUS_IN_A_ROW_MAX: usize = 64;
/// A proposal lets up to this many earlier requests go first, since they may bring the transactions that it contains.
const BEFORE_PROPOSAL_MAX: usize = 64;

/// A client's transactions, and the way to answer it.
pub type Submission = (Vec<VerifiedTransaction>, oneshot::Sender<Answers>);

/// The requests that wait, in two queues.
pub struct RequestQueue {
    receiver: Receiver<ReplicaRequest>,
    /// The most requests in the two queues. The channel may hold as many again.
    waiting_max: usize,
    /// Each request has a number, which gives the order of arrival.
    consensus: VecDeque<(u64, ReplicaRequest)>,
    others: VecDeque<(u64, ReplicaRequest)>,
    received: u64,
    consensus_in_a_row: usize,
    before_proposal: usize,
}

fn is_consensus(request: &ReplicaRequest) -> bool {
    match request {
        ReplicaRequest::FromPeer { input, .. } | ReplicaRequest::Input(input) => !matches!(
            input,
            Input::ValidatorTransactions { .. }
                | Input::FollowerTransactions { .. }
                | Input::Announced { .. }
                | Input::Wanted { .. }
        ),
        ReplicaRequest::Bodies { urgent, .. } => *urgent,
        ReplicaRequest::Submit { .. } | ReplicaRequest::NextNonce { .. } => false,
        ReplicaRequest::Proposal { .. }
        | ReplicaRequest::Fetched(_)
        | ReplicaRequest::CorruptBalance(_)
        | ReplicaRequest::Wake => true,
    }
}

fn is_proposal(request: &ReplicaRequest) -> bool {
    let ReplicaRequest::FromPeer { input, .. } = request else {
        return false;
    };
    matches!(
        input,
        Input::Message {
            message: Message::Proposal(..),
            ..
        }
    )
}

impl RequestQueue {
    pub fn new(receiver: Receiver<ReplicaRequest>, waiting_max: usize) -> Self {
        Self {
            receiver,
            waiting_max,
            consensus: VecDeque::new(),
            others: VecDeque::new(),
            received: 0,
            consensus_in_a_row: 0,
            before_proposal: 0,
        }
    }

    /// Returns the next request, if one arrives within the given time.
    pub fn next(&mut self, within: Duration) -> Result<ReplicaRequest, RecvTimeoutError> {
        self.receive();
        match self.pop() {
            Some(request) => Ok(request),
            None => self.receiver.recv_timeout(within),
        }
    }

    /// Returns the next request of those besides consensus.
    pub fn next_other(&mut self) -> Option<ReplicaRequest> {
        self.receive();
        self.others.pop_front().map(|(_, request)| request)
    }

    /// Returns the next request of those besides consensus, if it is a submission.
    pub fn next_submission(&mut self) -> Option<Submission> {
        self.receive();
        match self.others.pop_front()? {
            (
                _,
                ReplicaRequest::Submit {
                    transactions,
                    answer,
                },
            ) => Some((transactions, answer)),
            other => {
                self.others.push_front(other);
                None
            }
        }
    }

    fn receive(&mut self) {
        while self.consensus.len() + self.others.len() < self.waiting_max
            && let Ok(request) = self.receiver.try_recv()
        {
            self.received += 1;
            let queue = if is_consensus(&request) {
                &mut self.consensus
            } else {
                &mut self.others
            };
            queue.push_back((self.received, request));
        }
    }

    fn pop(&mut self) -> Option<ReplicaRequest> {
        let others_first = match (self.consensus.front(), self.others.front()) {
            (Some((number, request)), Some((other, _))) => {
                let is_before_proposal = is_proposal(request) && other < number;
                let goes_first = is_before_proposal && self.before_proposal < BEFORE_PROPOSAL_MAX;
                self.before_proposal += usize::from(goes_first);
                goes_first || self.consensus_in_a_row >= CONSENSUS_IN_A_ROW_MAX
            }
            (Some(_), None) => false,
            (None, _) => true,
        };
        let (_, request) = if others_first {
            self.consensus_in_a_row = 0;
            self.others.pop_front()?
        } else {
            self.consensus_in_a_row += 1;
            self.before_proposal = 0;
            self.consensus.pop_front()?
        };
        Some(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::Timer;
    use ledger::units::Height;
    use std::sync::mpsc::sync_channel;

    fn vote() -> ReplicaRequest {
        ReplicaRequest::Input(Input::Timer(Timer::Announce))
    }

    fn envelope() -> ReplicaRequest {
        ReplicaRequest::Input(Input::ValidatorTransactions {
            transactions: vec![],
            epoch: Height::GENESIS,
        })
    }

    /// The order in which the requests are processed: `c` for consensus, `t` for transactions.
    fn order(requests: Vec<ReplicaRequest>) -> String {
        let (sender, receiver) = sync_channel(requests.len());
        for request in requests {
            sender.try_send(request).unwrap();
        }
        let mut queue = RequestQueue::new(receiver, 10_000);
        std::iter::from_fn(|| queue.next(Duration::ZERO).ok())
            .map(|request| if is_consensus(&request) { 'c' } else { 't' })
            .collect()
    }

    #[test]
    fn a_vote_does_not_wait_behind_transactions() {
        let mut requests: Vec<ReplicaRequest> = (0..1000).map(|_| envelope()).collect();
        requests.push(vote());
        let order = order(requests);
        assert!(order.starts_with("ct"));
        assert_eq!(order.len(), 1001);
    }

    #[test]
    fn submissions_are_taken_together_up_to_another_request() {
        let submission = || ReplicaRequest::Submit {
            transactions: vec![],
            answer: oneshot::channel().0,
        };
        let (sender, receiver) = sync_channel(5);
        for request in [submission(), vote(), submission(), envelope(), submission()] {
            assert!(sender.try_send(request).is_ok());
        }
        let mut queue = RequestQueue::new(receiver, 10);
        assert_eq!(std::iter::from_fn(|| queue.next_submission()).count(), 2);
        assert_eq!((queue.consensus.len(), queue.others.len()), (1, 2));
    }

    #[test]
    fn transactions_get_their_turn_during_a_flood_of_consensus_messages() {
        let mut requests: Vec<ReplicaRequest> = (0..1000).map(|_| vote()).collect();
        requests.push(envelope());
        assert_eq!(order(requests).find('t'), Some(CONSENSUS_IN_A_ROW_MAX));
    }
}
