//! Tells a node that has moved from a copy of it, if it has no configured peers.
//!
//! The first node of a chain often has none, and must dial the others when its address changes. But
//! operators also isolate a copy of a folder by giving it no peers, and a copy that dials would sign
//! with the original's key. So a node remembers how it ran when it last had a peer.

use crate::config::NodeDir;
use futures_util::future::join_all;
use p2p::{ADDRESSES_MAX, HostAddresses, Multiaddr, Peer};
use serde::{Deserialize, Serialize};
use std::{fmt, os::unix::fs::MetadataExt, time::UNIX_EPOCH};

/// Survives a rename and a reboot, unlike the path and the device's number, but not a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FolderStamp {
    inode: u64,
    /// The roots of all volumes have one inode number. Some file systems do not store this time.
    created_seconds: Option<u64>,
}

impl FolderStamp {
    pub(crate) fn of(dir: &NodeDir) -> Option<Self> {
        let metadata = dir.path().metadata().ok()?;
        let created = metadata.created().ok();
        let created = created.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Some(Self {
            inode: metadata.ino(),
            created_seconds: created.map(|since| since.as_secs()),
        })
    }
}

/// How a node ran when it last had a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastContact {
    pub folder: Option<FolderStamp>,
    pub had_configured_peers: bool,
    pub listened_at: Vec<String>,
}

/// Why a node without configured peers does not dial the nodes that it knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Isolation {
    PeersRemoved,
    MayBeCopy,
    OriginalRuns(Multiaddr),
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PeersRemoved => f.write_str("its `p2p.peers` was emptied"),
            Self::MayBeCopy => f.write_str("it has no `p2p.peers`, and its folder may be a copy"),
            Self::OriginalRuns(at) => write!(f, "a node with its key has answered at {at}"),
        }
    }
}

impl LastContact {
    /// `None` if the node may dial. Takes some seconds if the host has lost an address.
    pub(crate) async fn isolation(&self, dir: &NodeDir, own: Peer) -> Option<Isolation> {
        if self.had_configured_peers {
            return Some(Isolation::PeersRemoved);
        }
        if self.folder != FolderStamp::of(dir) {
            return Some(Isolation::MayBeCopy);
        }
        // A clone of the whole disk has the same stamp.
        let host = HostAddresses::read();
        let mut former: Vec<Multiaddr> = self.listened_at.iter().flat_map(|a| a.parse()).collect();
        former.retain(|address| p2p::ip(address).is_some_and(|ip| !host.contains(ip)));
        former.truncate(ADDRESSES_MAX);
        let answers = join_all(former.iter().cloned().map(p2p::node_at)).await;
        let found = former
            .into_iter()
            .zip(answers)
            .find(|(_, node)| *node == Some(own));
        found.map(|(address, _)| Isolation::OriginalRuns(address))
    }
}
