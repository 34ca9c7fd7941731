//! Safe forms of the functions that a node gives to a program.

use crate::Address;

/// Declares the imports. Outside of WebAssembly they only exist so that tests compile.
macro_rules! imports {
    ($(fn $name:ident($($parameter:ident: $kind:ty),*) $(-> $result:ty)?;)*) => {
        mod raw {
            #[cfg(target_arch = "wasm32")]
            #[link(wasm_import_module = "tintype")]
            unsafe extern "C" {
                $(pub fn $name($($parameter: $kind),*) $(-> $result)?;)*
            }

            $(
                #[cfg(not(target_arch = "wasm32"))]
                pub unsafe fn $name($(_: $kind),*) $(-> $result)? {
                    panic!("this works only inside a call: use `tintype_sdk::testing::Chain`")
                }
            )*
        }
    };
}

imports! {
    fn arguments() -> i32;
    fn take(to: *mut u8);
    fn caller(to: *mut u8);
    fn owner(to: *mut u8) -> i32;
    fn address(to: *mut u8);
    fn amount() -> u64;
    fn height() -> u64;
    fn time() -> u64;
    fn balance(account: *const u8) -> u64;
    fn get(space: *const u8, space_length: usize, key: *const u8, key_length: usize) -> i32;
    fn put(key: *const u8, key_length: usize, value: *const u8, value_length: usize);
    fn delete(key: *const u8, key_length: usize);
    fn pay(to: *const u8, amount: u64);
    fn emit(name: *const u8, name_length: usize, data: *const u8, data_length: usize);
    fn result(text: *const u8, length: usize);
    fn fail(text: *const u8, length: usize);
}

// SAFETY, for all blocks below: the host reads only the given ranges. It writes 32 bytes to an address,
// and with `take` as many as the call before has announced.

fn take(length: i32) -> Option<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(length).ok()?];
    unsafe { raw::take(bytes.as_mut_ptr()) };
    Some(bytes)
}

fn filled<T>(fill: impl FnOnce(*mut u8) -> T) -> (Address, T) {
    let mut address = Address([0; 32]);
    let returned = fill(address.0.as_mut_ptr());
    (address, returned)
}

pub fn arguments() -> Vec<u8> {
    take(unsafe { raw::arguments() }).unwrap_or_default()
}

pub fn caller() -> Address {
    filled(|to| unsafe { raw::caller(to) }).0
}

pub fn owner() -> Option<Address> {
    let (owner, exists) = filled(|to| unsafe { raw::owner(to) });
    (exists != 0).then_some(owner)
}

pub fn address() -> Address {
    filled(|to| unsafe { raw::address(to) }).0
}

pub fn amount() -> u64 {
    unsafe { raw::amount() }
}

pub fn height() -> u64 {
    unsafe { raw::height() }
}

pub fn time() -> u64 {
    unsafe { raw::time() }
}

pub fn balance(account: &Address) -> u64 {
    unsafe { raw::balance(account.0.as_ptr()) }
}

pub fn get(space: &str, key: &[u8]) -> Option<Vec<u8>> {
    take(unsafe { raw::get(space.as_ptr(), space.len(), key.as_ptr(), key.len()) })
}

pub fn put(key: &str, value: &[u8]) {
    unsafe { raw::put(key.as_ptr(), key.len(), value.as_ptr(), value.len()) }
}

pub fn delete(key: &str) {
    unsafe { raw::delete(key.as_ptr(), key.len()) }
}

pub fn pay(to: &Address, amount: u64) {
    unsafe { raw::pay(to.0.as_ptr(), amount) }
}

pub fn emit(name: &str, data: &[u8]) {
    unsafe { raw::emit(name.as_ptr(), name.len(), data.as_ptr(), data.len()) }
}

pub fn result(json: &[u8]) {
    unsafe { raw::result(json.as_ptr(), json.len()) }
}

/// Ends the call.
pub fn fail(message: &str) {
    unsafe { raw::fail(message.as_ptr(), message.len()) }
}
