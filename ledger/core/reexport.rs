//! The types and rules that every part of Tintype shares. This is all of [`ledger_core`], with
//! execution.

#[doc(inline)]
pub use ledger_core::*;
