//! Programs in WebAssembly's text format, on a chain without a network.

mod blocks;
mod calls;
mod chain;
mod fees;
mod limits;
mod long;
mod movements;
mod vectors;
