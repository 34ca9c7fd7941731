//! The limits of programs, and what their work costs in fuel. All of this belongs to protocol 9: a
//! change of any number takes a new version.
//!
//! Most WebAssembly instructions cost one unit. The other prices keep the time for a unit in the
//! same range, whatever a program does. `ledger/benches/programs.rs` measures the worst blocks.

/// The code of a program. It fits into a transaction of the default size.
pub const CODE_BYTES_MAX: usize = 240 << 10;
/// The code of all programs that one transaction calls. A node may have to compile it.
pub const CALLED_CODE_BYTES_MAX: usize = 320 << 10;
/// The arguments of one call.
pub const ARGUMENTS_BYTES_MAX: usize = 64 << 10;
/// The name of a method or an event.
pub const NAME_BYTES_MAX: usize = 64;
/// The linear memory of a call.
pub const MEMORY_BYTES_MAX: usize = 2 << 20;
/// The elements of a module's table.
pub const TABLE_ELEMENTS_MAX: usize = 10_000;
/// How deep functions may call each other.
pub const CALL_DEPTH_MAX: usize = 512;
/// The locals and operands of all running functions.
pub const STACK_BYTES_MAX: usize = 256 << 10;
/// The writes, deletions and payments of one transaction's calls.
pub const WRITES_MAX: usize = 256;
/// The values that one transaction's calls write.
pub const WRITTEN_BYTES_MAX: usize = 256 << 10;
/// The events of one transaction.
pub const EVENTS_MAX: usize = 64;
/// The results, events, written keys and payees of one transaction, which its receipt lists.
pub const OUTPUT_BYTES_MAX: usize = 64 << 10;
/// A longer message of a failing program is cut.
pub const MESSAGE_BYTES_MAX: usize = 1 << 10;

/// The fuel of one transaction, and of one query.
pub const TRANSACTION_FUEL_MAX: u64 = 10_000_000;
/// A block takes no further transaction with programs once it has used this much fuel. Compiling each
/// program that it calls counts once, too, although no transaction pays for that.
pub const BLOCK_FUEL_MAX: u64 = 20_000_000;
/// Nor does it once its receipts have this size.
pub const BLOCK_RECEIPTS_BYTES_MAX: usize = 512 << 10;

pub(crate) mod fuel {
    /// An instruction that loads from the memory, which may miss the processor's caches.
    pub const LOAD: u8 = 6;
    /// A product, quotient or root of floats. Processors take long for subnormal ones.
    pub const SLOW_FLOAT: u8 = 16;
    /// Calling a function, rounding a float, and growing, filling or copying a memory or a table.
    pub const SLOW_INSTRUCTION: u8 = 5;
    /// Any operation on a program.
    pub const OPERATION: u64 = 2_000;
    /// Compiling any module, besides its bytes.
    pub const MODULE: u64 = 10_000;
    pub const COMPILED_BYTE: u64 = 32;
    /// Bytes of memory that are allocated, filled or copied for one unit.
    pub const BYTES_PER_UNIT: u32 = 32;
    /// Each call creates the module's functions, globals, elements and segments anew.
    pub const MODULE_ITEM: u64 = 8;
    pub const IMPORT_OR_EXPORT: u64 = 96;
    /// Any function of the host.
    pub const HOST_CALL: u64 = 50;
    pub const READ: u64 = 1_000;
    pub const WRITE: u64 = 4_000;
    pub const WRITTEN_BYTE: u64 = 4;
    pub const OUTPUT_BYTE: u64 = 8;
}
