//! What two peers tell each other about their programs, and the version of the peer protocol that
//! they agree on.
//!
//! A node offers one request protocol for each version, the newest first, and lists them in its
//! identify message. Two peers use the requests of the highest that both have.

use ledger::{hash::ChainId, protocol};
use libp2p::StreamProtocol;
use std::ops::RangeInclusive;

/// The oldest version of the peer protocol that this program speaks. Topics and the identify
/// message carry this number, because programs that speak only this version require it there.
pub const PROTOCOL_VERSION: u32 = 4;
/// All versions that this program speaks. Version 5 adds [`crate::Request::Approvals`],
/// version 6 [`crate::Request::Absence`], version 7 [`crate::Request::Clock`] and
/// [`crate::Request::Certificates`], version 8 [what joining needs](JOINING_VERSION), version 9
/// [flow control](PACING_VERSION), and version 10 [relays](RELAYING_VERSION).
pub const PROTOCOL_VERSIONS: RangeInclusive<u32> = PROTOCOL_VERSION..=10;
/// From this version on, a chunk may come as a patch with its base, and nodes send the genesis,
/// the past and their records.
pub const JOINING_VERSION: u32 = 8;
/// From this version on, direct streams carry envelopes and probes ([`crate::Bulk`]), and a request
/// for blocks says how many bytes it wants.
pub const PACING_VERSION: u32 = 9;
/// From this version on, direct streams also carry heartbeats, and the envelopes of other nodes.
pub const RELAYING_VERSION: u32 = 10;

/// The only chain protocol of the programs that do not announce one.
const UNANNOUNCED_CHAIN_PROTOCOL: u32 = 5;
/// The most characters that are kept of the version that a peer announces.
const VERSION_CHARS_MAX: usize = 64;

/// The program that a node claims to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Software {
    /// Such as `0.1.0+1807688`.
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
            chain_protocol: chain_protocol.unwrap_or(UNANNOUNCED_CHAIN_PROTOCOL),
        }
    }
}

pub(crate) fn request_protocol(version: u32, chain: &ChainId) -> String {
    format!("/tintype/{version}/{chain}/request")
}

/// The highest version that both this program and a peer with these protocols speak on a chain.
pub(crate) fn negotiate(chain: &ChainId, theirs: &[StreamProtocol]) -> Option<u32> {
    PROTOCOL_VERSIONS.rev().find(|version| {
        let ours = request_protocol(*version, chain);
        theirs.iter().any(|protocol| protocol.as_ref() == ours)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_agree_on_the_highest_common_version_of_their_chain() {
        let chain = ChainId([1; 32]);
        let with = |versions: &[u32], of: ChainId| {
            let name = |v: &u32| StreamProtocol::try_from_owned(request_protocol(*v, &of)).unwrap();
            negotiate(&chain, &versions.iter().map(name).collect::<Vec<_>>())
        };
        assert_eq!(with(&[4], chain), Some(4));
        assert_eq!(with(&[4, 5, 99], chain), Some(5));
        assert_eq!(with(&[3, 99], chain), None);
        assert_eq!(with(&[4, 5], ChainId([2; 32])), None);
    }

    #[test]
    fn agents_of_older_and_newer_programs_are_understood() {
        let own = Software::default();
        assert_eq!(Software::from_agent(&own.to_agent()), own);
        assert_eq!(Software::from_agent("tintype/0.1.0").chain_protocol, 5);
        let newer = Software::from_agent("tintype/2\u{1b} more/1 chain/9");
        assert_eq!((newer.version.as_str(), newer.chain_protocol), ("2", 9));
    }
}
