//! Keys from `tintype testnet --seed` are public, so a sender uses them only on this host.

use crate::{Client, Error, Result};
use ledger::keys::SecretKey;

/// The first secret bytes of such a key. A random key has them with a probability of 2^-128.
pub const SEEDED_KEY_MARK: &[u8; 16] = b"tintype testnet!";

/// Whether the key is from `tintype testnet --seed`, so that anybody can sign with it.
pub fn is_seeded_key(key: &SecretKey) -> bool {
    key.try_seed()
        .is_some_and(|seed| seed.starts_with(SEEDED_KEY_MARK))
}

pub(super) fn check(key: &SecretKey, nodes: &[Client]) -> Result {
    if is_seeded_key(key)
        && let Some(node) = nodes.iter().find(|node| !node.is_on_loopback())
    {
        let message = format!(
            "the key is from `testnet --seed`, so it is public; {} is not on this host",
            node.name()
        );
        return Err(Error::failed("seeded_key", message)
            .help("use a key of your own, such as one from `tintype keys add NAME`"));
    }
    Ok(())
}
