//! Which nodes are connected, and what each knows about its peers.
//!
//! Two running nodes have a stream unless they have noticed that neither reaches the other. When a
//! link comes back, the stream is a new one. Only greetings are never lost on a link that is up.

use super::{Event, Simulation, Violation, network::Link, sync::micros};
use ledger::keys::PublicKey;
use node_network::{Needs, NetworkInput, PeerLink, peers_pause};

impl Simulation {
    /// Gives pairs of nodes a new stream, if both run and one reaches the other.
    pub(super) fn connect(&mut self, pairs: impl Iterator<Item = (usize, usize)>) {
        for (a, b) in pairs {
            let is_reached = self.links[a][b].is_up || self.links[b][a].is_up;
            let both_run = [a, b]
                .iter()
                .all(|node| self.nodes[*node].process.is_some());
            if !is_reached || !both_run || self.nodes[a].public_key == self.nodes[b].public_key {
                continue;
            }
            let number = self.next_number();
            for (node, peer) in [(a, b), (b, a)] {
                let link = PeerLink {
                    key: self.nodes[peer].public_key,
                    is_configured: self.is_configured(node, peer),
                    stream: Some(number),
                    needs: None,
                };
                self.nodes[node]
                    .driver
                    .peers
                    .insert(link.key, (link, number));
                self.schedule_report(node);
            }
        }
    }

    /// Connects the nodes between which a link is up that was down `before`.
    pub(super) fn reconnect(&mut self, before: &[Vec<Link>]) {
        let all = (0..self.nodes.len()).flat_map(|a| (0..a).map(move |b| (a, b)));
        let is_back = |a: usize, b: usize| self.links[a][b].is_up && !before[a][b].is_up;
        let pairs: Vec<_> = all
            .filter(|&(a, b)| is_back(a, b) || is_back(b, a))
            .collect();
        self.connect(pairs.into_iter());
    }

    pub(super) fn disconnect(&mut self, node: usize, peer: usize) -> Result<(), Violation> {
        let key = self.nodes[peer].public_key;
        self.forget_status(node, peer);
        self.nodes[node].driver.peers.remove(&key);
        self.schedule_report(node);
        self.drive(node, NetworkInput::Disconnected(key))
    }

    pub(super) fn receive_greeting(&mut self, from: usize, to: usize, number: u64, needs: Needs) {
        let key = self.nodes[from].public_key;
        let known = self.nodes[to].driver.peers.get_mut(&key);
        if let Some((link, last)) = known.filter(|(_, last)| number > *last) {
            link.needs = Some(needs.into());
            *last = number;
            self.schedule_report(to);
        }
    }

    fn schedule_report(&mut self, node: usize) {
        let driver = &mut self.nodes[node].driver;
        if !std::mem::replace(&mut driver.has_due_report, true) {
            let after_us = driver.report_from_us.saturating_sub(self.now_us);
            self.schedule(after_us, Event::ReportPeers(node));
        }
    }

    pub(super) fn report_peers(&mut self, node: usize) -> Result<(), Violation> {
        let driver = &mut self.nodes[node].driver;
        let mut links = Vec::from_iter(driver.peers.values().map(|(link, _)| link.clone()));
        driver.has_due_report = false;
        driver.report_from_us = self.now_us + micros(peers_pause(links.len()));
        links.extend((0..self.world.silent_peers).map(silent_peer));
        self.drive(node, NetworkInput::Peers(links))
    }
}

const fn silent_peer(number: u8) -> PeerLink {
    PeerLink {
        key: PublicKey([number; 32]),
        is_configured: false,
        stream: None,
        needs: None,
    }
}
