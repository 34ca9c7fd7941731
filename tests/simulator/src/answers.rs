//! Answers the requests of peers. Bulk data waits for the turn that the node's core gives it.

use super::{
    Event, Simulation, Violation,
    fetching::{Fetch, SyncObject},
    network::{Answer, Packet, bytes_of},
    sync::micros,
};
use node_network::{ANSWER_WAIT_MAX, Fetched, NetworkInput, Wanted};

pub(super) struct OpenAnswer {
    asker: usize,
    request: u64,
    /// `None` once the answer has had its turn.
    wanted: Option<Fetch>,
}

impl Simulation {
    pub(super) fn receive_request(
        &mut self,
        node: usize,
        asker: usize,
        request: u64,
        wanted: Fetch,
    ) -> Result<(), Violation> {
        let is_for_joining = match wanted {
            Fetch::Object(SyncObject::Chunk(_)) => true,
            Fetch::Data(Wanted::Blocks { .. } | Wanted::Bodies(_))
            | Fetch::Object(SyncObject::OldBlocks(..)) => false,
            _ => {
                self.send_answer(node, asker, request, wanted, u64::MAX);
                return Ok(());
            }
        };
        let ticket = self.next_number();
        let open = OpenAnswer {
            asker,
            request,
            wanted: Some(wanted),
        };
        self.nodes[node].driver.answers.insert(ticket, open);
        self.schedule(
            micros(ANSWER_WAIT_MAX),
            Event::GiveUpAnswer { node, ticket },
        );
        let peer = self.nodes[asker].public_key;
        self.drive(
            node,
            NetworkInput::AnswerWaits {
                peer,
                ticket,
                is_for_joining,
            },
        )
    }

    pub(super) fn answer_in_turn(&mut self, node: usize, ticket: u64, bytes_max: u64) {
        let Some(mut open) = self.nodes[node].driver.answers.remove(&ticket) else {
            return;
        };
        if let Some(wanted) = open.wanted.take() {
            let bytes = self.send_answer(node, open.asker, open.request, wanted, bytes_max);
            let peer = self.nodes[open.asker].public_key;
            self.drive_later(
                node,
                0,
                NetworkInput::AnswerBegan {
                    peer,
                    ticket,
                    bytes,
                },
            );
        }
        let is_written = !self.has_queued_answer(node, open.asker, open.request);
        let request = open.request;
        self.nodes[node].driver.answers.insert(ticket, open);
        if is_written {
            self.end_answer(node, request);
        }
    }

    /// The answer to a request has left the node.
    pub(super) fn end_answer(&mut self, node: usize, request: u64) {
        let answers = &mut self.nodes[node].driver.answers;
        let mut all = answers.iter();
        let ended = all.find(|(_, open)| open.request == request && open.wanted.is_none());
        if let Some(ticket) = ended.map(|(ticket, _)| *ticket)
            && let Some(open) = answers.remove(&ticket)
        {
            let peer = self.nodes[open.asker].public_key;
            self.drive_later(node, 0, NetworkInput::AnswerEnded { peer, ticket });
        }
    }

    /// Refuses a request whose answer has had no turn yet.
    pub(super) fn give_up_answer(&mut self, node: usize, ticket: u64) {
        let open = self.nodes[node].driver.answers.get_mut(&ticket);
        if let Some(open) = open
            && let Some(wanted) = open.wanted.take()
        {
            let (asker, request) = (open.asker, open.request);
            if matches!(wanted, Fetch::Data(_)) {
                self.send(
                    node,
                    asker,
                    Packet::Answer(request, Answer::Data(Fetched::Failed)),
                );
            }
            self.end_answer(node, request);
        }
    }

    /// Returns the size of the answer.
    fn send_answer(
        &mut self,
        node: usize,
        asker: usize,
        request: u64,
        wanted: Fetch,
        bytes_max: u64,
    ) -> u64 {
        let mut answer = self.read_answer(node, wanted);
        while let Some(Answer::Data(fetched)) = &mut answer
            && bytes_of(fetched) > bytes_max
        {
            match fetched {
                Fetched::Blocks(blocks) if blocks.len() > 1 => _ = blocks.pop(),
                Fetched::Bodies(bodies) if bodies.len() > 1 => _ = bodies.pop(),
                _ => break,
            }
        }
        let Some(answer) = answer.and_then(|answer| self.falsify_answer(node, answer)) else {
            return 0;
        };
        let packet = Packet::Answer(request, answer);
        let bytes = packet.bytes();
        self.send(node, asker, packet);
        bytes
    }
}
