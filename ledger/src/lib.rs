//! The types and rules that every part of Tintype shares. This is all of [`ledger_core`], with
//! execution.
//!
//! **Internal**, except for [`light`] and the types that it and `tintype-client` expose.

#[doc(inline)]
pub use ledger_core::*;
