//! A wrapper for values that came from outside and are not verified yet.
//!
//! Outside this crate, [`Untrusted::claim`] is the only way to the content before a verification has removed the wrapper. It
//! lends the content for reading; it cannot stop a caller from copying it.
//!
//! One other function skips verification: [`UnverifiedBlock::from_own_log`](crate::block::UnverifiedBlock::from_own_log) treats
//! transactions as verified because this node verified them before it wrote them to its log. The log and the write-ahead log
//! return uninterpreted bytes, so no type can tell where a block came from. `tests/tests/tidy/` lists the files that may call that
//! function.

/// A `T` as a peer, a client or a disk sent it. Verification functions consume this and return a `T`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Untrusted<T>(T);

impl<T> Untrusted<T> {
    pub const fn new(value: T) -> Self {
        Self(value)
    }

    /// The unverified content. Use it for sizes, ids and routing only, never to act on it.
    pub const fn claim(&self) -> &T {
        &self.0
    }

    /// Removes the wrapper. Only verification code may call this, after it has verified the content.
    pub(crate) fn into_verified(self) -> T {
        self.0
    }
}
