//! Links with a limited bandwidth.
//!
//! A packet waits at the *bottleneck* of its link, if that has one. The connections through a
//! bottleneck take turns, one segment each, as those of TCP share a link. Each keeps its order, so a
//! vote waits behind all that was sent to the same peer before it. Only answers to requests have a
//! queue of their own, as they have a stream of their own. Nothing is lost.

use super::{Event, Simulation, network::Packet};
use std::collections::{BTreeMap, VecDeque};

/// The payload of a turn.
const SEGMENT_BYTES: u64 = 4 * 1448;
/// What TCP, IP and Ethernet add to each 1448 bytes, and Noise and Yamux to each packet.
const TCP_HEADER_BYTES: u64 = 66;
const FRAME_HEADER_BYTES: u64 = 35;

/// Which links are limited, to how many bits a second.
#[derive(Clone, Copy, Debug, Default)]
pub enum Bandwidth {
    #[default]
    Unlimited,
    /// All that a node sends shares one link.
    Uplinks(u64),
    /// The same, but only for the last node.
    LastUplink(u64),
    /// All that the last node receives shares one link.
    LastDownlink(u64),
    /// The two halves of the nodes are joined by one link in each direction.
    TwoSites(u64),
}

impl Bandwidth {
    /// The number and the rate of the bottleneck between two nodes.
    fn bottleneck(self, from: usize, to: usize, nodes: usize) -> Option<(usize, u64)> {
        let site = |node| node * 2 / nodes;
        match self {
            Self::Unlimited => None,
            Self::Uplinks(rate) => Some((from, rate)),
            Self::LastUplink(rate) => (from + 1 == nodes).then_some((0, rate)),
            Self::LastDownlink(rate) => (to + 1 == nodes).then_some((0, rate)),
            Self::TwoSites(rate) => (site(from) != site(to)).then_some((site(from), rate)),
        }
    }
}

#[derive(Debug)]
struct QueuedPacket {
    packet: Packet,
    bytes_left: u64,
    delay_us: u64,
}

/// The sender, the receiver, and whether it carries answers.
type Flow = (usize, usize, bool);

#[derive(Debug, Default)]
pub(super) struct Bottleneck {
    bits_per_second: u64,
    queues: BTreeMap<Flow, VecDeque<QueuedPacket>>,
    /// The flows that have packets, in the order of their turns.
    turns: VecDeque<Flow>,
    is_busy: bool,
}

impl Simulation {
    /// Lets a packet arrive `delay_us` after it has passed the bottleneck of its link.
    pub(super) fn transmit(&mut self, from: usize, to: usize, packet: Packet, delay_us: u64) {
        let limited = self.world.bandwidth.bottleneck(from, to, self.nodes.len());
        let Some((number, bits_per_second)) = limited else {
            if self.has_load() {
                self.record_sent(from, with_headers(packet.bytes() + FRAME_HEADER_BYTES));
            }
            return self.schedule(delay_us, Event::Arrive { from, to, packet });
        };
        let flow = (from, to, matches!(packet, Packet::Answer(..)));
        let bottleneck = self.bottlenecks.entry(number).or_default();
        bottleneck.bits_per_second = bits_per_second;
        let queue = bottleneck.queues.entry(flow).or_default();
        if queue.is_empty() {
            bottleneck.turns.push_back(flow);
        }
        queue.push_back(QueuedPacket {
            bytes_left: packet.bytes() + FRAME_HEADER_BYTES,
            packet,
            delay_us,
        });
        if !bottleneck.is_busy {
            self.send_segment(number);
        }
    }

    /// Whether the answer to a request waits at a bottleneck.
    pub(super) fn has_queued_answer(&self, from: usize, to: usize, request: u64) -> bool {
        let queues = self
            .bottlenecks
            .values()
            .filter_map(|one| one.queues.get(&(from, to, true)));
        let is_it = |queued: &QueuedPacket| matches!(queued.packet, Packet::Answer(number, _) if number == request);
        queues.flatten().any(is_it)
    }

    /// Gives the next flow of a bottleneck its turn.
    pub(super) fn send_segment(&mut self, number: usize) {
        let bottleneck = self.bottlenecks.entry(number).or_default();
        let next = bottleneck.turns.pop_front();
        bottleneck.is_busy = next.is_some();
        let Some(flow @ (from, to, _)) = next else {
            return;
        };
        let queue = bottleneck.queues.entry(flow).or_default();
        let mut bytes = 0;
        let mut arrivals = Vec::new();
        while bytes < SEGMENT_BYTES
            && let Some(mut first) = queue.pop_front()
        {
            let part = first.bytes_left.min(SEGMENT_BYTES - bytes);
            bytes += part;
            first.bytes_left -= part;
            if first.bytes_left == 0 {
                arrivals.push((first.packet, first.delay_us));
                continue;
            }
            if let Packet::Answer(request, _) = &first.packet {
                let progress = Packet::AnswerPart(*request, part);
                arrivals.push((progress, first.delay_us));
            }
            queue.push_front(first);
        }
        if !queue.is_empty() {
            bottleneck.turns.push_back(flow);
        }
        let bytes = with_headers(bytes);
        let took_us = bytes * 8_000_000 / bottleneck.bits_per_second;
        self.record_sent(from, bytes);
        for (packet, delay_us) in arrivals {
            if let Packet::Answer(request, _) = packet {
                self.end_answer(from, request);
            }
            self.schedule(took_us + delay_us, Event::Arrive { from, to, packet });
        }
        self.schedule(took_us, Event::SendSegment(number));
    }
}

const fn with_headers(bytes: u64) -> u64 {
    bytes + bytes.div_ceil(1448) * TCP_HEADER_BYTES
}
