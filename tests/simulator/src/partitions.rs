//! Faults of links: partitions in both directions or in one, and long delays.
//!
//! The links change at random times, and also right after a vote. Only the latter is likely to
//! fall into the few milliseconds in which some validators are locked and others are not.

use super::{Event, Simulation, Violation, network::Link};

/// How long links stay as they are: up to one of these times.
const LASTS_US_MAX: [u64; 4] = [100_000, 1_000_000, 3_000_000, 8_000_000];
/// The delay of a slow link: up to one of these times. The longest is beyond every timeout.
const DELAYS_US_MAX: [u64; 3] = [500_000, 3_000_000, 15_000_000];
/// The links change after a vote about once in this many rounds.
const ROUNDS_PER_CHANGE: u64 = 4;

/// What happens to the links between two groups of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Partition,
    OneWay,
    Slow,
}

impl Simulation {
    pub(super) fn change_links_again(&mut self) -> Result<(), Violation> {
        let lasts_us_max = self.random.pick(&LASTS_US_MAX);
        let lasts_us = self.random.below(lasts_us_max);
        self.schedule(lasts_us, Event::ChangeLinks);
        self.change_links()
    }

    pub(super) fn change_links_after_vote(&mut self) -> Result<(), Violation> {
        let votes_per_round = 2 * self.nodes.len() as u64;
        match self.random.below(ROUNDS_PER_CHANGE * votes_per_round) {
            0 => self.change_links(),
            _ => Ok(()),
        }
    }

    /// Replaces the faults of the links with up to two others of the kinds that the world has.
    fn change_links(&mut self) -> Result<(), Violation> {
        let kinds = [
            (self.world.partitions, Fault::Partition),
            (self.world.one_way_partitions, Fault::OneWay),
            (self.world.slow_links, Fault::Slow),
        ];
        let kinds: Vec<Fault> = kinds.iter().filter(|k| k.0).map(|k| k.1).collect();
        if kinds.is_empty() {
            return Ok(());
        }
        self.note(format_args!("all links are good"));
        let mut links = self.good_links();
        for _ in 0..self.random.pick(&[0, 0, 1, 1, 2]) {
            let fault = self.random.pick(&kinds);
            self.add_fault(&mut links, fault);
        }
        self.set_links(links)
    }

    fn add_fault(&mut self, links: &mut [Vec<Link>], fault: Fault) {
        let count = self.nodes.len();
        let mut nodes: Vec<usize> = (0..count).collect();
        self.random.shuffle(&mut nodes);
        let (senders, receivers) = nodes.split_at(1 + self.random.index(count - 1));
        // The others reach both groups, so that connections are not transitive.
        let receivers = if self.random.chance(30) {
            &receivers[..=self.random.index(receivers.len())]
        } else {
            receivers
        };
        self.note(format_args!("{fault:?} from {senders:?} to {receivers:?}"));
        let delay_us_max = self.random.pick(&DELAYS_US_MAX);
        for from in senders {
            for to in receivers {
                match fault {
                    Fault::Slow => links[*from][*to].delay_us += self.random.below(delay_us_max),
                    Fault::OneWay | Fault::Partition => links[*from][*to].is_up = false,
                }
                links[*to][*from].is_up &= fault != Fault::Partition;
            }
        }
        *match fault {
            Fault::Partition => &mut self.report.partitions,
            Fault::OneWay => &mut self.report.one_way_partitions,
            Fault::Slow => &mut self.report.slow_links,
        } += 1;
    }

    pub(super) fn good_links(&self) -> Vec<Vec<Link>> {
        let good = |is_up: &bool| Link {
            is_up: *is_up,
            delay_us: self.world.delay_us_min,
        };
        let rows = self.cables.iter();
        rows.map(|row| row.iter().map(good).collect()).collect()
    }

    /// Replaces all links. Two nodes may notice that neither reaches the other any more.
    fn set_links(&mut self, links: Vec<Vec<Link>>) -> Result<(), Violation> {
        let before = std::mem::replace(&mut self.links, links);
        self.reconnect(&before);
        if self.random.chance(50) {
            return Ok(());
        }
        for node in 0..self.nodes.len() {
            for peer in self.others(node) {
                let is_cut = |l: &[Vec<Link>]| !l[node][peer].is_up && !l[peer][node].is_up;
                if is_cut(&self.links) && !is_cut(&before) {
                    self.disconnect(node, peer)?;
                }
            }
        }
        Ok(())
    }
}
