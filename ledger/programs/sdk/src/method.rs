//! Turns functions into methods: reads their arguments, and passes their results on.

use crate::{Error, Result, host};
use serde::{Serialize, de::DeserializeOwned};

/// Makes these functions the program's methods.
///
/// Each takes one argument that can be read from JSON, or none, and returns a [`Result`] of something
/// that can be written as JSON. A call without arguments gives `{}`, or else `null`.
#[macro_export]
macro_rules! methods {
    ($($name:ident),+ $(,)?) => {$(
        const _: () = {
            #[cfg_attr(target_arch = "wasm32", unsafe(export_name = stringify!($name)))]
            #[allow(dead_code)]
            extern "C" fn exported() {
                $crate::run($name);
            }
        };
    )+};
}

/// A function with one argument or none. `A` only keeps the two implementations apart.
pub trait Method<A> {
    fn call(self, arguments: &[u8]) -> Result<Vec<u8>>;
}

impl<F: FnOnce() -> Result<R>, R: Serialize> Method<()> for F {
    fn call(self, arguments: &[u8]) -> Result<Vec<u8>> {
        match arguments.trim_ascii() {
            b"" | b"null" | b"{}" => Ok(serde_json::to_vec(&self()?)?),
            _ => Err("this method takes no arguments".into()),
        }
    }
}

impl<F: FnOnce(A) -> Result<R>, A: DeserializeOwned, R: Serialize> Method<(A,)> for F {
    fn call(self, arguments: &[u8]) -> Result<Vec<u8>> {
        let read = |json: &[u8]| serde_json::from_slice(json);
        let argument = match arguments {
            b"" => read(b"{}").or_else(|why| read(b"null").map_err(|_| why)),
            given => read(given),
        };
        let argument = argument.map_err(|why| format!("invalid arguments: {why}"))?;
        Ok(serde_json::to_vec(&self(argument)?)?)
    }
}

pub fn run<A>(method: impl Method<A>) {
    std::panic::set_hook(Box::new(|panic| {
        host::fail(&panic.to_string().replace('\n', " "))
    }));
    match method.call(&host::arguments()) {
        Ok(json) => host::result(&json),
        Err(Error(message)) => host::fail(&message),
    }
}
