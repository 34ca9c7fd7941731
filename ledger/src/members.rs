//! Who may connect to the nodes of a chain. From protocol 10 on, a chain can be *private*: its
//! nodes then accept only validators and *members* as peers.

use crate::keys::PublicKey;
use serde::{Deserialize, Serialize};

/// The most members of a chain. Their keys fit into one record.
pub const MEMBERS_MAX: usize = 1024;

/// A change that validators with more than 2/3 of the power must approve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NetworkChange {
    Private,
    Open,
    AddMember(PublicKey),
    RemoveMember(PublicKey),
}

/// An open chain can have members too, so that they are listed before it is closed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Members {
    pub private: bool,
    /// The keys of their nodes, sorted.
    pub keys: Vec<PublicKey>,
}

impl Members {
    /// A private chain with these members.
    pub fn only(keys: &[PublicKey]) -> Self {
        let keys: std::collections::BTreeSet<PublicKey> = keys.iter().copied().collect();
        Self {
            private: true,
            keys: keys.into_iter().collect(),
        }
    }

    /// `None` if the change has no effect, the list is full, or nobody can own the key.
    pub fn after(&self, change: NetworkChange) -> Option<Self> {
        let mut after = self.clone();
        match change {
            NetworkChange::Private => after.private = true,
            NetworkChange::Open => after.private = false,
            NetworkChange::AddMember(key) => {
                let at = self.keys.binary_search(&key).err()?;
                (self.keys.len() < MEMBERS_MAX && key.can_be_owned()).then_some(())?;
                after.keys.insert(at, key);
            }
            NetworkChange::RemoveMember(key) => after.keys.retain(|other| *other != key),
        }
        (after != *self).then_some(after)
    }
}
