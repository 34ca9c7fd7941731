//! Which nodes can connect at all.

use super::{Random, Simulation, World};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    Full,
    /// Each observer reaches all validators, and dials so many other observers.
    Followers {
        degree: usize,
    },
    /// The first validators each reach only an observer of their own. All other nodes reach each other.
    Sentries,
    /// Each validator reaches only two observers of its own: one of the first, and one of as many
    /// after them. These sentries reach each other, and further observers reach only them.
    SentryPairs,
    /// The correct nodes form a random tree, and each node dials `degree - 1` more of all nodes.
    Random {
        degree: usize,
    },
}

impl World {
    /// By sender and receiver, whether there is a link. The correct nodes are always connected.
    pub(super) fn cables(&self) -> Vec<Vec<bool>> {
        let count = self.nodes + usize::from(self.twin);
        let validators = self.genesis_validators();
        let random = &mut Random::new(!self.seed);
        let mut cables = vec![vec![false; count]; count];
        let mut connect = |a: usize, b: usize| (cables[a][b], cables[b][a]) = (true, true);
        let pairs = (0..count).flat_map(|a| (0..a).map(move |b| (a, b)));
        match self.topology {
            Topology::Full => pairs.for_each(|(a, b)| connect(a, b)),
            Topology::Followers { degree } => {
                pairs
                    .filter(|(_, b)| *b < validators)
                    .for_each(|(a, b)| connect(a, b));
                let mut followers = Vec::from_iter(validators..count);
                for follower in validators..count {
                    random.shuffle(&mut followers);
                    let others = followers.iter().filter(|other| **other != follower);
                    others
                        .take(degree)
                        .for_each(|other| connect(follower, *other));
                }
            }
            Topology::Sentries => {
                let guarded = validators.min(self.observers);
                pairs
                    .filter(|(a, b)| *b >= guarded || *a == validators + *b)
                    .for_each(|(a, b)| connect(a, b));
            }
            Topology::SentryPairs => {
                let sentries = validators..3 * validators;
                let is_own = |a: usize, b: usize| sentries.contains(&a) && a % validators == b;
                pairs
                    .filter(|(a, b)| sentries.contains(b) || is_own(*a, *b))
                    .for_each(|(a, b)| connect(a, b));
            }
            Topology::Random { degree } => {
                let (mut correct, others): (Vec<_>, Vec<_>) =
                    (0..count).partition(|node| self.is_reliable(*node));
                random.shuffle(&mut correct);
                for (place, node) in correct.iter().enumerate().skip(1) {
                    connect(*node, correct[random.index(place)]);
                }
                for node in others {
                    connect(node, correct[random.index(correct.len())]);
                }
                for node in (0..count).flat_map(|node| std::iter::repeat_n(node, degree - 1)) {
                    connect(node, random.index(count));
                }
            }
        }
        cables
    }

    /// Whether other nodes may depend on this one for their only path.
    fn is_reliable(&self, node: usize) -> bool {
        (self.dishonest()..self.nodes).contains(&node) && !self.is_faulty_relay(node)
    }
}

impl Simulation {
    /// A validator that has lost its data votes again only after the others have proven their
    /// heights to it directly. Without links to them it needs its operator.
    pub(super) fn can_learn_heights(&self, node: usize) -> bool {
        let first_observer = self.world.genesis_validators();
        let observers = first_observer..first_observer + self.world.observers;
        let mut validators = (0..self.world.nodes).filter(|peer| !observers.contains(peer));
        observers.contains(&node) || validators.all(|peer| peer == node || self.cables[node][peer])
    }

    /// Nodes are configured with the validators, and with the sentries that they rely on.
    pub(super) fn is_configured(&self, node: usize, peer: usize) -> bool {
        let validators = self.world.genesis_validators();
        peer < validators
            || match self.world.topology {
                Topology::Sentries => peer == validators + node,
                Topology::SentryPairs => peer < 3 * validators,
                _ => false,
            }
    }
}
