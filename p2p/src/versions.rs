//! What two peers tell each other about their binaries, and the version of the peer protocol.
//!
//! A node shows that it speaks a version by listing a request protocol with that number in its
//! identify message.

use ledger::{hash::ChainId, protocol};
use libp2p::StreamProtocol;

/// The version of the peer protocol. Peers that lack it are refused.
pub const PEER_PROTOCOL: u32 = 10;
/// The number in the topic, the identify message, a status, and the protocol on which requests are
/// sent. It is the same in all versions of the peer protocol.
pub const NAME_VERSION: u32 = 4;

/// The most characters that are kept of the version that a peer announces.
const VERSION_CHARS_MAX: usize = 64;

/// The program that a node claims to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Software {
    /// Such as `0.1.7+bffdfee`.
    pub version: String,
    /// The highest version of the chain protocol that it can execute.
    pub chain_protocol: u32,
}

impl Default for Software {
    fn default() -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            chain_protocol: protocol::NEWEST,
        }
    }
}

impl Software {
    /// The agent in an identify message, such as `tintype/0.1.0 chain/6`.
    pub(crate) fn to_agent(&self) -> String {
        format!("tintype/{} chain/{}", self.version, self.chain_protocol)
    }

    /// Reads a peer's agent. Unknown words are ignored, so later programs can add some.
    pub(crate) fn from_agent(agent: &str) -> Self {
        let field = |name| agent.split(' ').find_map(|word| word.strip_prefix(name));
        let version = field("tintype/").unwrap_or("unknown").chars();
        let chain_protocol = field("chain/").and_then(|number| number.parse().ok());
        Self {
            version: version
                .filter(char::is_ascii_graphic)
                .take(VERSION_CHARS_MAX)
                .collect(),
            chain_protocol: chain_protocol.unwrap_or(protocol::OLDEST),
        }
    }
}

/// The protocol version that peers of this chain announce.
pub(crate) fn chain_name(chain: &ChainId) -> String {
    format!("tintype/{NAME_VERSION}/{chain}")
}

pub(crate) fn request_protocol(version: u32, chain: &ChainId) -> String {
    format!("/tintype/{version}/{chain}/request")
}

/// Whether a peer with these protocols offers a version on a chain.
pub(crate) fn offers(theirs: &[StreamProtocol], version: u32, chain: &ChainId) -> bool {
    let name = request_protocol(version, chain);
    theirs.iter().any(|protocol| protocol.as_ref() == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_of_older_and_newer_programs_are_understood() {
        let own = Software::default();
        assert_eq!(Software::from_agent(&own.to_agent()), own);
        assert_eq!(Software::from_agent("tintype/0.1.0").chain_protocol, 5);
        let newer = Software::from_agent("tintype/2\u{1b} more/1 chain/9");
        assert_eq!((newer.version.as_str(), newer.chain_protocol), ("2", 9));
    }
}
