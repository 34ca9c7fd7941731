//! Keeps a program from overflowing the stack of the thread that runs it.
//!
//! An optimised `wasmi` goes from one instruction to the next by a tail call. Under some Cargo
//! profiles these stay ordinary calls, so the stack grows with each instruction: if its helper crates
//! are not optimised, or with debug assertions before Rust 1.93. A library cannot choose its profile,
//! and the feature `portable-dispatch` would slow every build that shares it. So a probe finds out
//! whether this build is affected, and only then does a call get a stack that outlasts its fuel.

use super::shortage;
use crate::program::limits::TRANSACTION_FUEL_MAX;
use std::sync::OnceLock;
use wasmi::{Caller, Config, Engine, Func, Instance, Module, Store, TrapCode};

/// The stack for each unit of fuel. A loop of stores takes 75 bytes under Rust 1.89. Only the pages
/// that a call reaches take memory.
const BYTES_PER_FUEL: u64 = 256;

/// Notes the depth of the stack before and after some instructions. The test has it as text.
const PROBE: &[u8] = b"\
    \x00\x61\x73\x6d\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x02\x05\x01\x00\x00\x00\x00\x03\x03\
    \x02\x00\x00\x04\x05\x01\x70\x01\x01\x01\x05\x03\x01\x00\x01\x06\x06\x01\x7f\x01\x41\x01\x0b\
    \x08\x01\x02\x09\x09\x01\x02\x00\x41\x00\x0b\x00\x01\x01\x0a\x36\x02\x02\x00\x0b\x31\x00\x10\
    \x00\x03\x40\x10\x01\x23\x00\x28\x02\x00\x11\x00\x00\x0b\x23\x00\x23\x00\x23\x00\xfc\x0b\x00\
    \x41\x00\x40\x00\x23\x00\x6e\x24\x00\x23\x00\x23\x00\x2b\x03\x00\x9f\xb1\x37\x03\x00\x10\x00\
    \x0b";

pub(super) fn with_room<T>(
    call: impl FnOnce() -> Result<T, wasmi::Error>,
) -> Result<T, wasmi::Error> {
    static GROWS: OnceLock<bool> = OnceLock::new();
    let grows = match GROWS.get() {
        Some(grows) => *grows,
        // The probe fails only for lack of memory, which the caller handles.
        None => stack_grows().map(|grows| *GROWS.get_or_init(|| grows))?,
    };
    match usize::try_from(TRANSACTION_FUEL_MAX * BYTES_PER_FUEL) {
        Ok(bytes) if grows => {
            // `stacker` panics if it gets no memory.
            shortage::check_room(bytes).map_err(|_| TrapCode::OutOfSystemMemory)?;
            stacker::grow(bytes, call)
        }
        _ => call(),
    }
}

fn stack_grows() -> Result<bool, wasmi::Error> {
    let engine = Engine::new(Config::default().consume_fuel(true));
    let mut store = Store::new(&engine, Vec::new());
    store.set_fuel(u64::MAX)?;
    let note = Func::wrap(&mut store, |mut caller: Caller<'_, Vec<usize>>| {
        let depth = (&raw const caller).addr();
        caller.data_mut().push(depth);
    });
    Instance::new(&mut store, &Module::new(&engine, PROBE)?, &[note.into()])?;
    Ok(store.data().first() != store.data().last())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_probe_has_each_family_of_instructions() {
        let text = r#"(module
            (import "" "" (func)) (memory 1) (table funcref (elem 1)) (global (mut i32) (i32.const 1))
            (func)
            (func
              (call 0)
              (loop (call 1) (call_indirect (i32.load (global.get 0))))
              (memory.fill (global.get 0) (global.get 0) (global.get 0))
              (global.set 0 (i32.div_u (memory.grow (i32.const 0)) (global.get 0)))
              (i64.store (global.get 0) (i64.trunc_f64_u (f64.sqrt (f64.load (global.get 0)))))
              (call 0))
            (start 2))"#;
        assert_eq!(wat::parse_str(text).unwrap(), PROBE);
    }

    #[test]
    fn the_profiles_of_this_workspace_need_no_other_stack() {
        assert!(!stack_grows().unwrap());
    }
}
