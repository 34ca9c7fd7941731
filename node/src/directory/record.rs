//! What a node signs of itself, and which of its addresses another node may use.

use crate::config::{is_name, is_plain_url};
use ledger::{
    certificate::SignedContent,
    codec,
    hash::{ChainId, Domain},
    keys::{InvalidSignature, PublicKey, SecretKey, Signature},
    units::TimestampMs,
    untrusted::Untrusted,
};
use p2p::{ADDRESSES_MAX, Multiaddr};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Sets these signatures apart from the other statements of a node.
const LABEL: &[u8] = b"node record";
/// Room for the longest name, URL and addresses.
const ENCODED_BYTES_MAX: usize = 2 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeRecord {
    pub key: PublicKey,
    /// Of two records of one node, the later one counts.
    pub time: TimestampMs,
    pub name: String,
    pub p2p: Vec<String>,
    /// Whether the operator has set `p2p`. Otherwise it has the addresses of the interfaces.
    pub is_advertised: bool,
    /// The URL of the API. An unspecified IP address stands for the node's host.
    pub http: Option<String>,
}

impl SignedContent for NodeRecord {
    const DOMAIN: Domain = Domain::NodeCertificate;

    fn sign_bytes(&self, chain: &ChainId) -> Vec<u8> {
        [&chain.0, LABEL, &codec::encode(self)].concat()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRecord {
    pub record: NodeRecord,
    signature: Signature,
}

impl SignedRecord {
    pub(crate) fn new(record: NodeRecord, chain: &ChainId, key: &SecretKey) -> Self {
        let signature = record.sign(chain, key);
        Self { record, signature }
    }

    /// `None` if no honest node sends these bytes.
    pub fn decode(bytes: &[u8]) -> Option<Untrusted<Self>> {
        let signed: Self = codec::decode(bytes, ENCODED_BYTES_MAX).ok()?;
        let is_valid = is_name(&signed.record.name) && signed.record.p2p.len() <= ADDRESSES_MAX;
        is_valid.then(|| Untrusted::new(signed))
    }

    pub(crate) fn verify(
        claimed: &Untrusted<Self>,
        chain: &ChainId,
    ) -> Result<Self, InvalidSignature> {
        let Self { record, signature } = claimed.claim();
        record.verify(chain, &record.key, signature)?;
        Ok(claimed.claim().clone())
    }
}

/// A verified record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoredRecord {
    pub signed: SignedRecord,
    /// The other end of the last connection to its node. Behind NAT, the node does not know this.
    pub seen_at: Option<IpAddr>,
}

impl StoredRecord {
    fn may_use(&self, ip: IpAddr) -> bool {
        let is_same_host = self
            .seen_at
            .is_some_and(|seen| seen.to_canonical().is_loopback());
        match ip.to_canonical() {
            ip if ip.is_loopback() => is_same_host,
            ip if ip.is_unspecified() || ip.is_multicast() => false,
            IpAddr::V4(ip) => !ip.is_link_local() && !ip.is_broadcast(),
            IpAddr::V6(ip) => !ip.is_unicast_link_local(),
        }
    }

    /// The addresses at which the node may accept peers, the most likely first.
    pub fn p2p(&self) -> Vec<Multiaddr> {
        let record = &self.signed.record;
        let mut all: Vec<Multiaddr> = record.p2p.iter().flat_map(|text| text.parse()).collect();
        let at_seen = |seen| {
            let listed = all.iter().find(|one| p2p::ip(one) == Some(seen));
            p2p::with_ip(listed.or(all.first())?, seen)
        };
        if let Some(seen) = self
            .seen_at
            .filter(|ip| !ip.is_loopback())
            .and_then(at_seen)
        {
            all.retain(|other| *other != seen);
            all.insert(if record.is_advertised { all.len() } else { 0 }, seen);
        }
        all.retain(|one| p2p::can_advertise(one) && p2p::ip(one).is_none_or(|ip| self.may_use(ip)));
        all
    }

    /// The URL of the node's API, if this host may use it. A name could resolve to anything, so it
    /// counts only with TLS, where the host must prove it.
    pub fn http(&self) -> Option<String> {
        let url = self
            .signed
            .record
            .http
            .as_ref()
            .filter(|url| is_plain_url(url))?;
        let (scheme, rest) = url.split_once("://")?;
        let authority = rest.split('/').next()?;
        let with_port = authority.parse::<SocketAddr>().ok();
        let bare = authority.trim_matches(['[', ']']).parse().ok();
        match with_port.map(|at| at.ip()).or(bare) {
            Some(any) if any.is_unspecified() => {
                let mut hosts = self
                    .p2p()
                    .into_iter()
                    .filter_map(|one| p2p::ip(&one))
                    .chain(self.seen_at);
                let fits = |ip: &IpAddr| {
                    self.may_use(*ip) && (ip.is_ipv4() || any != Ipv4Addr::UNSPECIFIED)
                };
                Some(format!(
                    "{scheme}://{}",
                    SocketAddr::new(hosts.find(fits)?, with_port?.port())
                ))
            }
            Some(ip) => self.may_use(ip).then(|| url.clone()),
            None => (scheme == "https" && is_foreign_name(authority)).then(|| url.clone()),
        }
    }
}

/// Whether `HOST:PORT` has a name, and neither `localhost` nor a number such as `0x7f.1`.
fn is_foreign_name(authority: &str) -> bool {
    let host = authority.split(':').next().unwrap_or_default();
    let last = host
        .trim_end_matches('.')
        .rsplit('.')
        .next()
        .unwrap_or_default();
    last.starts_with(|c: char| c.is_ascii_alphabetic()) && !last.eq_ignore_ascii_case("localhost")
}
