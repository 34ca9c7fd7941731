//! Tells a manifest of a newer program from one whose version is damaged.

use super::{FORMAT, ManifestId, UntrustedManifest, error::ManifestError};
use ledger::{block::CertifiedHeader, codec, genesis::PROTOCOL_VERSION, newer::NewerData};

/// Whether the first five bytes of an encoded manifest name a newer format or protocol.
pub(crate) fn newer_version(start: &[u8]) -> Option<NewerData> {
    match start.split_first()? {
        (&FORMAT, header) => NewerData::protocol(header, PROTOCOL_VERSION),
        (&other, _) => NewerData::version("manifest format", other, FORMAT),
    }
}

/// Fails if the manifest names a newer version. Call this first, because the rest may not decode.
pub(super) fn check(bytes: &[u8]) -> Result<(), ManifestError> {
    match (newer_version(bytes), bytes) {
        (None, _) => Ok(()),
        (Some(found), [FORMAT, content @ ..]) if certifies_known_protocol(content) => {
            Err(ManifestError::DamagedVersion(found))
        }
        (Some(found), _) => Err(ManifestError::Newer(found)),
    }
}

/// Whether the certificate is for the same header with a version that this program knows.
fn certifies_known_protocol(content: &[u8]) -> bool {
    codec::decode_first(content).is_ok_and(|mut certified: CertifiedHeader| {
        (1..=PROTOCOL_VERSION).any(|version| {
            certified.header.protocol_version = version;
            certified.header.hash() == certified.certificate.block
        })
    })
}

impl UntrustedManifest {
    /// Like [`Self::decode`], for a manifest that is stored under its id. The id covers the format,
    /// so it shows if only that byte is damaged. The caller still compares the ids.
    pub fn decode_named(bytes: &[u8], id: ManifestId) -> Result<Self, ManifestError> {
        let has_id = |content: &[u8]| {
            Self::decode(&[&[FORMAT], content].concat()).is_ok_and(|m| m.id() == id)
        };
        match (Self::decode(bytes), bytes) {
            (Err(ManifestError::Newer(found)), [_, content @ ..]) if has_id(content) => {
                Err(ManifestError::DamagedVersion(found))
            }
            (decoded, _) => decoded,
        }
    }
}
