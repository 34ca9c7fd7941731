//! Runs the code of programs on `wasmi`, an interpreter.
//!
//! Each call gets a new instance, so nothing survives it but records. The code is untrusted: it can
//! reach only the functions in `host`, within the [limits](super::limits).
//!
//! # Determinism
//! - A module is compiled whole before it runs, so its fuel does not depend on earlier calls.
//! - Floats have canonical NaNs.
//! - A failed allocation is no result: see `shortage`.
//! - No text of `wasmi` gets into a receipt.
//! - Which modules are valid, and where the stack ends, depend on the engine. So its version is
//!   pinned, and `ledger/tests/ledger/programs/vectors.rs` notices a change.

mod cache;
mod compile;
mod host;
mod native_stack;
mod shortage;

pub use compile::{Compiled, InvalidCode};
pub use shortage::{OutOfMemory, trial};

use super::{
    limits::{CALL_DEPTH_MAX, MEMORY_BYTES_MAX, STACK_BYTES_MAX, TRANSACTION_FUEL_MAX},
    receipt::{CallReceipt, ProgramError, ProgramErrorKind as Kind},
};
use crate::{
    hash::Address,
    units::{Amount, Height, TimestampMs},
};
use host::Host;
use wasmi::TrapCode;

/// What a method can learn about its call.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Call<'a> {
    pub program: &'a str,
    pub method: &'a str,
    pub arguments: &'a [u8],
    pub caller: Address,
    pub owner: Option<Address>,
    pub amount: Amount,
    pub height: Height,
    pub time: TimestampMs,
}

/// What the calls of one transaction have used so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub fuel: u64,
    writes: usize,
    written_bytes: usize,
    events: usize,
    output_bytes: usize,
}

impl Usage {
    pub(crate) fn burn(&mut self, fuel: u64) -> Result<(), ProgramError> {
        self.fuel = self.fuel.saturating_add(fuel);
        if self.fuel > TRANSACTION_FUEL_MAX {
            self.fuel = TRANSACTION_FUEL_MAX;
            return Err(out_of_fuel());
        }
        Ok(())
    }
}

fn out_of_fuel() -> ProgramError {
    Kind::OutOfFuel.because(format_args!(
        "out of fuel: a transaction has {TRANSACTION_FUEL_MAX}"
    ))
}

/// Why a call ends early.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum Stop {
    #[error(transparent)]
    Failed(#[from] ProgramError),
    /// The [`Ledger`] has refused something, and knows why.
    #[error("the ledger has ended the call")]
    Ledger,
}

impl wasmi::errors::HostError for Stop {}

/// The state, as one program sees it during one call.
pub(crate) trait Ledger {
    fn get(&mut self, space: &str, key: &[u8]) -> Result<Option<Vec<u8>>, Stop>;
    /// Writes a record in the program's space. `None` deletes it, if it exists.
    fn set(&mut self, key: &str, value: Option<&[u8]>) -> Result<(), Stop>;
    fn balance(&mut self, account: &Address) -> Result<Amount, Stop>;
    fn pay(&mut self, to: Address, amount: Amount) -> Result<(), Stop>;
}

impl Compiled {
    /// Runs a method. `usage` counts its fuel, also if it fails.
    pub(crate) fn run(
        &self,
        call: Call<'_>,
        ledger: &mut dyn Ledger,
        usage: &mut Usage,
    ) -> Result<CallReceipt, Stop> {
        if !self.has_method(call.method) {
            let Call {
                program, method, ..
            } = call;
            let message = format_args!("the program {program} has no method {method}");
            return Err(Kind::NotFound.because(message).into());
        }
        usage.burn(self.instance_fuel())?;
        let mut store = Host::store(&self.engine, call, Some(ledger), *usage);
        let ended = host::run(&mut store, |store| {
            store.set_fuel(TRANSACTION_FUEL_MAX - usage.fuel)?;
            host::begin_receipt(store)?;
            let instance = host::instantiate(store, &self.module)?;
            let method = instance.get_typed_func::<(), ()>(&*store, call.method)?;
            native_stack::with_room(|| method.call(store, ()))
        });
        let ended = ended.map_err(|error| explain(&error));
        let left = match &ended {
            Err(Stop::Failed(error)) if error.kind == Kind::OutOfFuel => 0,
            _ => store.get_fuel().unwrap_or(0),
        };
        let host = store.into_data();
        *usage = Usage {
            fuel: TRANSACTION_FUEL_MAX - left,
            ..host.usage
        };
        ended.map(|()| host.receipt)
    }
}

fn explain(error: &wasmi::Error) -> Stop {
    if let Some(stop) = error.downcast_ref::<Stop>() {
        return stop.clone();
    }
    let what = match error.as_trap_code() {
        Some(TrapCode::OutOfFuel) => return out_of_fuel().into(),
        Some(TrapCode::StackOverflow) => {
            let message = format_args!(
                "the stack is full: it has room for {CALL_DEPTH_MAX} calls and {STACK_BYTES_MAX} bytes"
            );
            return Kind::Limit.because(message).into();
        }
        Some(TrapCode::GrowthOperationLimited) => {
            let message = format_args!("out of memory: a call has {MEMORY_BYTES_MAX} bytes");
            return Kind::Limit.because(message).into();
        }
        Some(TrapCode::UnreachableCodeReached) => "the program has aborted",
        Some(TrapCode::MemoryOutOfBounds) => host::OUTSIDE_OF_MEMORY,
        Some(TrapCode::IntegerDivisionByZero) => "the program has divided by zero",
        Some(TrapCode::IntegerOverflow | TrapCode::BadConversionToInteger) => {
            "a number does not fit its type"
        }
        _ => "the program has executed an invalid instruction",
    };
    Kind::Trap.because(what).into()
}
