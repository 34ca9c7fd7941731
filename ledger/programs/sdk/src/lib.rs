//! Write programs for Tintype. A method is a function from JSON to JSON:
//!
//! ```
//! use tintype_sdk::{Result, caller, ensure, get, methods, put};
//!
//! methods!(claim);
//!
//! fn claim(name: String) -> Result<()> {
//!     let holder: Option<String> = get(&name)?;
//!     ensure!(holder.is_none(), "{name} is taken");
//!     put(&name, &caller())
//! }
//! ```
//!
//! An error or a panic undoes the whole transaction, and its sender sees the message. Only records
//! survive a call. The functions here work only inside a call; [`testing`] makes such calls.

mod address;
#[cfg(target_arch = "wasm32")]
mod allocator;
#[cfg(not(target_arch = "wasm32"))]
#[doc(hidden)]
pub mod cargo;
mod host;
mod method;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;

pub use address::Address;
#[doc(hidden)]
pub use method::{Method, run};
pub use serde_json::{Value, json};

use serde::{Serialize, de::DeserializeOwned};
use std::fmt::Display;

/// The message with which a call fails. `?` and `.into()` make one from any text or error.
#[derive(Debug)]
pub struct Error(String);

impl<T: Display> From<T> for Error {
    fn from(message: T) -> Self {
        Self(message.to_string())
    }
}

pub type Result<T = ()> = std::result::Result<T, Error>;

/// Fails with a formatted message unless the condition holds.
#[macro_export]
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        if !$condition {
            return Err(format!($($message)+).into());
        }
    };
}

/// The account that has made this call.
pub fn caller() -> Address {
    host::caller()
}

/// The account that may replace the program. `None` once it has renounced this.
pub fn owner() -> Option<Address> {
    host::owner()
}

/// The program's own account.
pub fn address() -> Address {
    host::address()
}

/// What the caller has paid with this call. It is part of [`balance`] already, and stays with the
/// program unless the call fails.
pub fn amount() -> u64 {
    host::amount()
}

/// The height of this call's block.
pub fn height() -> u64 {
    host::height()
}

/// The time of this call's block, in milliseconds since the Unix epoch. Its proposer chooses it, so
/// use [`height`] for deadlines.
pub fn time() -> u64 {
    host::time()
}

/// What the program has.
pub fn balance() -> u64 {
    balance_of(address())
}

pub fn balance_of(account: Address) -> u64 {
    host::balance(&account)
}

/// Pays from the program's balance. The call fails if that is too low.
pub fn pay(to: Address, amount: u64) {
    host::pay(&to, amount);
}

/// Reads a record of the program's own space as JSON.
pub fn get<T: DeserializeOwned>(key: &str) -> Result<Option<T>> {
    let value = read("", key).map(|bytes| serde_json::from_slice(&bytes));
    value
        .transpose()
        .map_err(|why| format!("cannot read the record {key}: {why}").into())
}

/// Writes a record of the program's own space as JSON. The caller pays its deposit.
pub fn put<T: Serialize + ?Sized>(key: &str, value: &T) -> Result {
    host::put(key, &serde_json::to_vec(value)?);
    Ok(())
}

/// Deletes a record of the program's own space, if it exists.
pub fn delete(key: &str) {
    host::delete(key);
}

/// The value of a record in any space.
pub fn read(space: &str, key: impl AsRef<[u8]>) -> Option<Vec<u8>> {
    host::get(space, key.as_ref())
}

/// Adds an event to the transaction's receipt. Its name has letters, digits and `_`.
pub fn emit<T: Serialize + ?Sized>(name: &str, data: &T) -> Result {
    host::emit(name, &serde_json::to_vec(data)?);
    Ok(())
}

/// The folder `src` of this crate, which `tintype program new` writes into projects.
#[cfg(not(target_arch = "wasm32"))]
#[doc(hidden)]
pub const SOURCES: &[(&str, &str)] = &[
    ("address.rs", include_str!("address.rs")),
    ("allocator.rs", include_str!("allocator.rs")),
    ("cargo.rs", include_str!("cargo.rs")),
    ("host.rs", include_str!("host.rs")),
    ("lib.rs", include_str!("lib.rs")),
    ("method.rs", include_str!("method.rs")),
    ("testing.rs", include_str!("testing.rs")),
];
