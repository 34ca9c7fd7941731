//! The functions that a program imports from the module `tintype`. `docs/internals/formats-programs.md` lists
//! them.
//!
//! A function that returns bytes of unknown length keeps them, and returns the length. The program
//! then makes room, and gets them with `take`. A function that fails ends the call.

use super::{
    Call, Ledger, Stop, Usage, out_of_fuel,
    shortage::{Limiter, guarded},
};
use crate::{
    hash::Address,
    program::{
        METHOD_RULE, address_of, is_method_name,
        limits::{
            EVENTS_MAX, MESSAGE_BYTES_MAX, OUTPUT_BYTES_MAX, WRITES_MAX, WRITTEN_BYTES_MAX, fuel,
        },
        receipt::{CallReceipt, ProgramErrorKind as Kind, ProgramEvent},
    },
    transaction::SPACE_NAME_BYTES_MAX,
    units::Amount,
};
use wasmi::{AsContextMut, Caller, Engine, Error, Extern, Func, Instance, Memory, Module, Store};

pub(super) const MEMORY: &str = "memory";
pub(super) const OUTSIDE_OF_MEMORY: &str =
    "the program has used an address outside of its memory, perhaps because its own stack is full";
/// What a receipt needs for a call, an event or an entry of a list, besides their texts.
const CALL_BYTES: usize = 80;
const ITEM_BYTES: usize = 24;

type Result<T = ()> = std::result::Result<T, Error>;
type Guest<'c, 'a> = Caller<'c, Host<'a>>;

pub(super) struct Host<'a> {
    call: Call<'a>,
    /// `None` while a module is only checked.
    ledger: Option<&'a mut dyn Ledger>,
    limiter: Limiter,
    memory: Option<Memory>,
    /// What `take` copies.
    kept: Vec<u8>,
    /// Its fuel is out of date while the call runs: the store counts that.
    pub usage: Usage,
    pub receipt: CallReceipt,
}

impl<'a> Host<'a> {
    pub(super) fn store<'l: 'a>(
        engine: &Engine,
        call: Call<'a>,
        ledger: Option<&'a mut (dyn Ledger + 'l)>,
        usage: Usage,
    ) -> Store<Self> {
        let host = Self {
            call,
            ledger: ledger.map(|ledger| ledger as &mut dyn Ledger),
            limiter: Limiter::new(),
            memory: None,
            kept: Vec::new(),
            usage,
            receipt: CallReceipt::default(),
        };
        let mut store = Store::new(engine, host);
        store.limiter(|host| &mut host.limiter);
        store
    }
}

/// Instantiates or calls a module. Returns only if the host had memory for all of it.
pub(super) fn run<'a, T>(
    store: &mut Store<Host<'a>>,
    work: impl FnOnce(&mut Store<Host<'a>>) -> Result<T>,
) -> Result<T> {
    let ended = guarded(|| work(store));
    store.data().limiter.check_host();
    ended
}

pub(super) fn begin_receipt(store: &mut Store<Host<'_>>) -> Result {
    let program = store.data().call.program;
    store.data_mut().receipt.program = program.to_owned();
    count_output(store, CALL_BYTES + program.len())
}

pub(super) fn instantiate(store: &mut Store<Host<'_>>, module: &Module) -> Result<Instance> {
    let mut imports = Vec::new();
    for import in module.imports() {
        let (from, name) = (import.module(), import.name());
        let function = function(store, name).filter(|_| from == "tintype");
        let unknown = || Error::new(format!("it imports the unknown `{name}` from `{from}`"));
        imports.push(Extern::Func(function.ok_or_else(unknown)?));
    }
    let instance = Instance::new(&mut *store, module, &imports)?;
    store.data_mut().memory = instance.get_memory(&*store, MEMORY);
    Ok(instance)
}

fn function(store: &mut Store<Host<'_>>, name: &str) -> Option<Func> {
    Some(match name {
        "arguments" => Func::wrap(store, arguments),
        "take" => Func::wrap(store, take),
        "caller" => Func::wrap(store, caller),
        "owner" => Func::wrap(store, owner),
        "address" => Func::wrap(store, address),
        "amount" => Func::wrap(store, amount),
        "height" => Func::wrap(store, height),
        "time" => Func::wrap(store, time),
        "balance" => Func::wrap(store, balance),
        "get" => Func::wrap(store, get),
        "put" => Func::wrap(store, put),
        "delete" => Func::wrap(store, delete),
        "pay" => Func::wrap(store, pay),
        "emit" => Func::wrap(store, emit),
        "result" => Func::wrap(store, result),
        "fail" => Func::wrap(store, fail),
        _ => return None,
    })
}

fn stop(why: impl Into<Stop>) -> Error {
    Error::host(why.into())
}

fn burn<'a>(mut guest: impl AsContextMut<Data = Host<'a>>, fuel: u64) -> Result {
    let mut store = guest.as_context_mut();
    let left = store.get_fuel()?.checked_sub(fuel);
    store.set_fuel(left.ok_or_else(|| stop(out_of_fuel()))?)
}

fn burn_copy(guest: &mut Guest<'_, '_>, bytes: usize) -> Result {
    let copying = bytes as u64 / u64::from(fuel::BYTES_PER_UNIT);
    burn(guest, fuel::HOST_CALL + copying)
}

/// Adds to a counter of the transaction, unless that exceeds its limit.
fn count(counter: &mut usize, more: usize, max: usize, what: &str) -> Result {
    *counter = counter.saturating_add(more);
    match *counter <= max {
        true => Ok(()),
        false => Err(stop(
            Kind::Limit.because(format_args!("a transaction may have {max} {what}")),
        )),
    }
}

fn count_output<'a>(mut guest: impl AsContextMut<Data = Host<'a>>, bytes: usize) -> Result {
    let what = "bytes of results, events and written keys";
    let mut store = guest.as_context_mut();
    count(
        &mut store.data_mut().usage.output_bytes,
        bytes,
        OUTPUT_BYTES_MAX,
        what,
    )?;
    burn(guest, bytes as u64 * fuel::OUTPUT_BYTE)
}

fn count_write(guest: &mut Guest<'_, '_>, listed_bytes: usize, value_bytes: usize) -> Result {
    let usage = &mut guest.data_mut().usage;
    count(&mut usage.writes, 1, WRITES_MAX, "writes and payments")?;
    count(
        &mut usage.written_bytes,
        value_bytes,
        WRITTEN_BYTES_MAX,
        "bytes of written values",
    )?;
    burn(
        &mut *guest,
        fuel::WRITE + value_bytes as u64 * fuel::WRITTEN_BYTE,
    )?;
    count_output(guest, ITEM_BYTES + listed_bytes)
}

fn span<'g>(guest: &'g mut Guest<'_, '_>, at: u32, length: usize) -> Result<&'g mut [u8]> {
    burn_copy(guest, length)?;
    let all = guest.data().memory.map(|memory| memory.data_mut(guest));
    let found = all.and_then(|all| all.get_mut(at as usize..)?.get_mut(..length));
    found.ok_or_else(|| stop(Kind::Trap.because(OUTSIDE_OF_MEMORY)))
}

fn read(guest: &mut Guest<'_, '_>, at: u32, length: u32) -> Result<Vec<u8>> {
    Ok(span(guest, at, length as usize)?.to_vec())
}

fn read_text(guest: &mut Guest<'_, '_>, at: u32, length: u32) -> Result<String> {
    let why = "names, written keys, events and results must be UTF-8";
    String::from_utf8(read(guest, at, length)?).map_err(|_| stop(Kind::Trap.because(why)))
}

fn read_address(guest: &mut Guest<'_, '_>, at: u32) -> Result<Address> {
    let mut address = Address::default();
    address.0.copy_from_slice(span(guest, at, 32)?);
    Ok(address)
}

fn write(guest: &mut Guest<'_, '_>, at: u32, bytes: &[u8]) -> Result {
    span(guest, at, bytes.len())?.copy_from_slice(bytes);
    Ok(())
}

fn keep(guest: &mut Guest<'_, '_>, bytes: Vec<u8>) -> Result<i32> {
    burn_copy(guest, bytes.len())?;
    let length = i32::try_from(bytes.len()).unwrap_or(i32::MAX);
    guest.data_mut().kept = bytes;
    Ok(length)
}

fn with_ledger<T>(
    guest: &mut Guest<'_, '_>,
    work: impl FnOnce(&mut dyn Ledger) -> std::result::Result<T, Stop>,
) -> Result<T> {
    let ledger = guest.data_mut().ledger.as_mut().ok_or(Stop::Ledger);
    ledger.and_then(|ledger| work(&mut **ledger)).map_err(stop)
}

fn arguments(mut guest: Guest<'_, '_>) -> Result<i32> {
    let arguments = guest.data().call.arguments.to_vec();
    keep(&mut guest, arguments)
}

fn take(mut guest: Guest<'_, '_>, at: u32) -> Result {
    let kept = std::mem::take(&mut guest.data_mut().kept);
    write(&mut guest, at, &kept)
}

fn caller(mut guest: Guest<'_, '_>, at: u32) -> Result {
    let caller = guest.data().call.caller;
    write(&mut guest, at, &caller.0)
}

fn owner(mut guest: Guest<'_, '_>, at: u32) -> Result<i32> {
    let owner = guest.data().call.owner;
    write(&mut guest, at, &owner.unwrap_or_default().0)?;
    Ok(owner.is_some().into())
}

fn address(mut guest: Guest<'_, '_>, at: u32) -> Result {
    burn(&mut guest, fuel::HOST_CALL)?;
    let address = address_of(guest.data().call.program);
    write(&mut guest, at, &address.0)
}

fn amount(mut guest: Guest<'_, '_>) -> Result<u64> {
    burn(&mut guest, fuel::HOST_CALL).map(|()| guest.data().call.amount.0)
}

fn height(mut guest: Guest<'_, '_>) -> Result<u64> {
    burn(&mut guest, fuel::HOST_CALL).map(|()| guest.data().call.height.0)
}

fn time(mut guest: Guest<'_, '_>) -> Result<u64> {
    burn(&mut guest, fuel::HOST_CALL).map(|()| guest.data().call.time.0)
}

fn balance(mut guest: Guest<'_, '_>, at: u32) -> Result<u64> {
    burn(&mut guest, fuel::READ)?;
    let account = read_address(&mut guest, at)?;
    Ok(with_ledger(&mut guest, |ledger| ledger.balance(&account))?.0)
}

/// Returns -1 if there is no such record. The empty name stands for the program's own space.
fn get(
    mut guest: Guest<'_, '_>,
    space: u32,
    space_length: u32,
    key: u32,
    key_length: u32,
) -> Result<i32> {
    // The key is hashed.
    burn(
        &mut guest,
        fuel::READ + u64::from(key_length) * fuel::WRITTEN_BYTE,
    )?;
    let space = read_text(&mut guest, space, space_length)?;
    let key = read(&mut guest, key, key_length)?;
    let space = match space.len() {
        0 => guest.data().call.program,
        1..=SPACE_NAME_BYTES_MAX => &space,
        _ => return Ok(-1),
    };
    let value = with_ledger(&mut guest, |ledger| ledger.get(space, &key))?;
    value.map_or(Ok(-1), |value| keep(&mut guest, value))
}

fn set(guest: &mut Guest<'_, '_>, key: String, value: Option<&[u8]>) -> Result {
    count_write(guest, key.len(), value.map_or(0, <[u8]>::len))?;
    with_ledger(guest, |ledger| ledger.set(&key, value))?;
    let written = &mut guest.data_mut().receipt.written;
    if !written.contains(&key) {
        written.push(key);
    }
    Ok(())
}

fn put(
    mut guest: Guest<'_, '_>,
    key: u32,
    key_length: u32,
    value: u32,
    value_length: u32,
) -> Result {
    let key = read_text(&mut guest, key, key_length)?;
    let value = read(&mut guest, value, value_length)?;
    set(&mut guest, key, Some(&value))
}

fn delete(mut guest: Guest<'_, '_>, key: u32, key_length: u32) -> Result {
    let key = read_text(&mut guest, key, key_length)?;
    set(&mut guest, key, None)
}

fn pay(mut guest: Guest<'_, '_>, at: u32, amount: u64) -> Result {
    let to = read_address(&mut guest, at)?;
    count_write(&mut guest, 2 * to.0.len(), 0)?;
    with_ledger(&mut guest, |ledger| ledger.pay(to, Amount(amount)))?;
    let paid = &mut guest.data_mut().receipt.paid;
    if !paid.contains(&to) {
        paid.push(to);
    }
    Ok(())
}

fn emit(
    mut guest: Guest<'_, '_>,
    name: u32,
    name_length: u32,
    data: u32,
    data_length: u32,
) -> Result {
    count(&mut guest.data_mut().usage.events, 1, EVENTS_MAX, "events")?;
    let name = read_text(&mut guest, name, name_length)?;
    let data = read_text(&mut guest, data, data_length)?;
    if !is_method_name(&name) {
        return Err(stop(Kind::Trap.because(METHOD_RULE)));
    }
    count_output(&mut guest, ITEM_BYTES + name.len() + data.len())?;
    guest
        .data_mut()
        .receipt
        .events
        .push(ProgramEvent { name, data });
    Ok(())
}

fn result(mut guest: Guest<'_, '_>, at: u32, length: u32) -> Result {
    let text = read_text(&mut guest, at, length)?;
    count_output(&mut guest, text.len())?;
    guest.data_mut().receipt.result = Some(text);
    Ok(())
}

fn fail(mut guest: Guest<'_, '_>, at: u32, length: u32) -> Result {
    let bytes = span(&mut guest, at, MESSAGE_BYTES_MAX.min(length as usize))?;
    let text = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    Err(stop(Kind::Refused.because(text)))
}
