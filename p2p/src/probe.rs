//! Finds out which node listens at an address, without becoming its peer.

use crate::{
    peer::Peer,
    transport::{self, FlowControl},
};
use libp2p::{
    Multiaddr, Transport,
    core::{
        Endpoint,
        transport::{DialOpts, PortUse},
    },
    identity::Keypair,
};
use std::time::Duration;

/// Enough for a handshake between continents with one lost packet.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// The node that proves its key at an IP address and port. The handshake uses a throwaway key, so
/// it displaces no connection. A private chain refuses that key only after the handshake.
pub async fn node_at(address: Multiaddr) -> Option<Peer> {
    let mut transport =
        transport::new(&Keypair::generate_ed25519(), FlowControl::default()).ok()?;
    let options = DialOpts {
        role: Endpoint::Dialer,
        port_use: PortUse::New,
    };
    let dial = transport.dial(address, options).ok()?;
    let (id, _) = tokio::time::timeout(PROBE_TIMEOUT, dial).await.ok()?.ok()?;
    Peer::from_id(id)
}
