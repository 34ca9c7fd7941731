//! Describes data that only a newer program can read. Such data is refused, and is never damage.

/// What is too new about some data. The text follows the words "FILE has".
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NewerData {
    #[error("{what} {found}, but this binary supports up to {supported}")]
    Version {
        /// What the number counts, such as "format version".
        what: &'static str,
        found: u32,
        supported: u32,
    },
    /// Transactions have no version. This one does not decode, although its signature is valid.
    #[error(
        "a transaction of a later protocol version, but this binary supports up to {supported}"
    )]
    Transaction { supported: u32 },
}

impl NewerData {
    /// Returns `None` unless `found` is above `supported`.
    pub fn version<N: Into<u32>>(what: &'static str, found: N, supported: N) -> Option<Self> {
        let (found, supported) = (found.into(), supported.into());
        (found > supported).then_some(Self::Version {
            what,
            found,
            supported,
        })
    }

    /// Reads the protocol version from the start of an encoded block header, where every version
    /// has it. Decodes nothing else.
    pub fn protocol(header: &[u8], supported: u32) -> Option<Self> {
        let found = u32::from_be_bytes(*header.first_chunk()?);
        Self::version("protocol version", found, supported)
    }
}
