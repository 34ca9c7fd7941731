//! What a state needs of a disk when it is larger than memory. `store::scratch` provides it.

use std::any::Any;

/// Where pieces go that do not fit into memory. Nothing in it has to survive the process.
///
/// The tree has no answer without its entries. So a method that fails must not return: it ends the
/// process or panics.
pub trait Scratch: Any + Send + Sync {
    fn write(&self, bytes: Vec<u8>) -> Extent;
    /// Returns exactly the bytes that were written.
    fn read(&self, extent: Extent) -> Vec<u8>;
    /// Begins to fetch bytes that will be read soon. It does not wait for them.
    fn read_ahead(&self, _: Extent) {}
    /// Whether reads may wait for the disk. Otherwise reading ahead only costs time.
    fn is_cold(&self) -> bool {
        true
    }
    /// Fails, because bytes that it has returned are not the piece that they should be.
    fn reject(&self) -> !;
    fn free(&self, extent: Extent);
}

/// What a [`Scratch`] needs to find a piece again. Only it gives the fields a meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Extent {
    pub offset: u64,
    pub len: u32,
    pub checksum: u32,
}
