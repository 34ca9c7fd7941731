//! Deploys, calls and renounces programs.
//!
//! The caller pays the deposits for whatever a call creates, and is the writer of its records. So a
//! program's balance changes only by what it is paid and what it pays.

use super::{
    Execution,
    attempt::{Abort, Attempt},
};
use crate::{
    hash::Address,
    movement::MovementKind,
    program::{
        Action, Program, address_of,
        limits::{CALLED_CODE_BYTES_MAX, fuel},
        receipt::{ProgramError, ProgramErrorKind as Kind, Receipt},
        vm::{Call, Compiled, Ledger, Stop},
    },
    state::{
        State,
        entries::{Account, Entry, Record},
        read::UnreadableEntry,
    },
    units::{Amount, TimestampMs, Version},
};
use std::sync::Arc;

impl State {
    /// Runs a method as in a next block of this time, but fails if it writes or pays.
    pub fn query(
        &self,
        (program, method): (&str, &str),
        arguments: &[u8],
        caller: Address,
        time: TimestampMs,
    ) -> Result<Receipt, UnreadableEntry> {
        let execution = Execution::new(self).at(time);
        let mut attempt = Attempt::new(&execution, caller);
        attempt.run.is_query = true;
        let call = Action::Call {
            method,
            amount: Amount(0),
            arguments,
        };
        let error = match attempt.run_action(program, call) {
            Ok(()) => None,
            Err(Abort::Program(error)) => Some(error),
            Err(Abort::Failed(outcome)) => Some(Kind::Trap.because(outcome.message())),
            Err(Abort::Unreadable(entry)) => return Err(entry),
            Err(Abort::StepEnded) => unreachable!("a query has no steps"),
        };
        Ok(Receipt {
            fuel: attempt.run.usage.fuel,
            calls: attempt.run.calls,
            error,
            ..Receipt::default()
        })
    }
}

impl Attempt<'_, '_> {
    pub(super) fn run_action(&mut self, name: &str, action: Action<'_>) -> Result<(), Abort> {
        self.run.usage.burn(fuel::OPERATION)?;
        let missing = || Kind::NotFound.because(format_args!("there is no program {name}"));
        match (action, self.program(name)?) {
            (Action::Deploy { code }, before) => self.deploy(name, code, before.as_ref()),
            (_, None) => Err(missing().into()),
            (Action::Renounce, Some(program)) => {
                self.check_owner(name, &program)?;
                let owner = None;
                self.write_program(name, &Program { owner, ..program })
            }
            (
                Action::Call {
                    method,
                    amount,
                    arguments,
                },
                Some(program),
            ) => {
                let first_step = self.step.as_ref();
                let call = Call {
                    program: name,
                    method,
                    arguments,
                    caller: self.account,
                    owner: program.owner,
                    amount,
                    height: first_step.map_or(self.execution.height, |first| first.height),
                    time: first_step.map_or(self.execution.time, |first| first.time),
                };
                self.call(call, &program)
            }
        }
    }

    pub(super) fn program(&self, name: &str) -> Result<Option<Program>, UnreadableEntry> {
        let record_name = Program::record_name(name);
        let record: Option<Record> = self.read(&record_name)?;
        let program = record.map(|record| self.execution.programs.decode(record.value));
        let unreadable = |_| UnreadableEntry(Record::key(&record_name).place());
        program.transpose().map_err(unreadable)
    }

    fn check_owner(&self, name: &str, program: &Program) -> Result<(), ProgramError> {
        Err(Kind::NotTheOwner.because(match program.owner {
            Some(owner) if owner == self.account => return Ok(()),
            Some(_) => format!("the program {name} belongs to another account"),
            None => format!("the program {name} has no owner, and its code is final"),
        }))
    }

    fn deploy(&mut self, name: &str, code: &[u8], before: Option<&Program>) -> Result<(), Abort> {
        let (sender, address) = (self.account, address_of(name));
        match before {
            Some(before) => self.check_owner(name, before)?,
            None => {
                self.open_account(sender, address)?;
                self.create_space((address, sender), name, &[])?;
            }
        }
        self.run.usage.burn(Compiled::fuel_to_compile(code))?;
        let program = Program::new(sender, code);
        compiled(&program, || Ok(code.to_vec()))?;
        for record in before.iter().flat_map(|before| before.code_records(name)) {
            let part: Option<Record> = self.read(&record)?;
            part.iter()
                .try_for_each(|part| self.refund(part.writer, part.deposit))?;
            self.remove::<Record>(&record);
        }
        for (record, part) in program
            .code_records(name)
            .zip(code.chunks(Program::PART_BYTES))
        {
            self.write_unlisted(&record, part)?;
        }
        self.write_program(name, &program)
    }

    pub(super) fn write_program(&mut self, name: &str, program: &Program) -> Result<(), Abort> {
        #[expect(clippy::expect_used, reason = "own types encode")]
        let json = serde_json::to_vec(program).expect("own types encode");
        self.write_unlisted(&Program::record_name(name), &json)
    }

    /// Writes a record whose space has no entry. The sender pays the usual deposit.
    fn write_unlisted(&mut self, name: &(String, Vec<u8>), value: &[u8]) -> Result<(), Abort> {
        let before: Option<Record> = self.read(name)?;
        let record = Record {
            deposit: self.settle_deposit(self.account, before.as_ref(), value)?,
            value: value.to_vec(),
            version: Version(1),
            writer: self.account,
            written_at: self.execution.height,
        };
        self.write(name, &record);
        Ok(())
    }

    fn call(&mut self, call: Call<'_>, program: &Program) -> Result<(), Abort> {
        let address = address_of(call.program);
        if call.amount.0 > 0 {
            self.pay(MovementKind::Transfer, call.caller, address, call.amount)?;
        }
        let compiled = self.load(call.program, program)?;
        let mut usage = self.run.usage;
        let mut view = ProgramView {
            attempt: self,
            name: call.program,
            address,
            abort: None,
        };
        let ended = compiled.run(call, &mut view, &mut usage);
        let abort = view.abort;
        self.run.usage = usage;
        match ended {
            Ok(receipt) => self.run.calls.push(receipt),
            Err(Stop::Failed(error)) => return Err(error.into()),
            Err(stop @ Stop::Ledger) => {
                return Err(abort.unwrap_or_else(|| Kind::Trap.because(stop).into()));
            }
        }
        Ok(())
    }

    fn load(&mut self, name: &str, program: &Program) -> Result<Arc<Compiled>, Abort> {
        let (hash, called) = (program.code_hash, &self.run.called);
        if let Some(compiled) = called.get(&hash) {
            return Ok(Arc::clone(compiled));
        }
        let bytes: usize = called.values().map(|other| other.code_bytes()).sum();
        if bytes + program.code_bytes > CALLED_CODE_BYTES_MAX {
            let message =
                format_args!("a transaction may call {CALLED_CODE_BYTES_MAX} bytes of code");
            return Err(Kind::Limit.because(message).into());
        }
        let compiled = match self.execution.programs.called.get(&hash) {
            Some(compiled) => Arc::clone(compiled),
            // Only a node whose cache lacks the program reads its code.
            None => compiled(program, || {
                self.execution.uncounted(|| self.code(name, program))
            })?,
        };
        self.run.called.insert(hash, Arc::clone(&compiled));
        Ok(compiled)
    }

    fn code(&self, name: &str, program: &Program) -> Result<Vec<u8>, UnreadableEntry> {
        let mut code = Vec::with_capacity(program.code_bytes);
        for record in program.code_records(name) {
            let part: Option<Record> = self.read(&record)?;
            code.extend(
                part.ok_or_else(|| UnreadableEntry(Record::key(&record).place()))?
                    .value,
            );
        }
        Ok(code)
    }
}

fn compiled(
    program: &Program,
    code: impl FnOnce() -> Result<Vec<u8>, UnreadableEntry>,
) -> Result<Arc<Compiled>, Abort> {
    let compiled = Compiled::cached(program.code_hash, code)?;
    compiled.map_err(|invalid| Kind::InvalidCode.because(invalid.reason).into())
}

/// The state as a program may use it.
struct ProgramView<'v, 'e, 'a> {
    attempt: &'v mut Attempt<'e, 'a>,
    name: &'v str,
    address: Address,
    /// Why the ledger has ended the call.
    abort: Option<Abort>,
}

impl ProgramView<'_, '_, '_> {
    fn or_stop<T>(&mut self, result: Result<T, impl Into<Abort>>) -> Result<T, Stop> {
        result.map_err(|why| {
            self.abort = Some(why.into());
            Stop::Ledger
        })
    }

    fn check_pieces(&mut self) -> Result<(), Stop> {
        self.or_stop(self.attempt.check_pieces())
    }

    fn check_may_write(&self) -> Result<(), ProgramError> {
        match self.attempt.run.is_query {
            true => Err(Kind::Trap.because("a query cannot write or pay: call the method instead")),
            false => Ok(()),
        }
    }
}

impl Ledger for ProgramView<'_, '_, '_> {
    fn get(&mut self, space: &str, key: &[u8]) -> Result<Option<Vec<u8>>, Stop> {
        self.check_pieces()?;
        let record = self
            .attempt
            .read::<Record>(&(space.to_owned(), key.to_vec()));
        Ok(self.or_stop(record)?.map(|record| record.value))
    }

    fn set(&mut self, key: &str, value: Option<&[u8]>) -> Result<(), Stop> {
        self.check_may_write()?;
        let parameters = self.attempt.execution.parent.parameters();
        let (key_max, value_max) = (parameters.key_bytes_max, parameters.value_bytes_max);
        let is_too_large = value.is_some_and(|value| value.len() > value_max as usize);
        if is_too_large || !(1..=key_max as usize).contains(&key.len()) {
            let message =
                format_args!("a key has 1 to {key_max} bytes, and a value up to {value_max}");
            return Err(Kind::Limit.because(message).into());
        }
        self.check_pieces()?;
        let (name, caller) = ((self.name.to_owned(), key.into()), self.attempt.account);
        let changed = match value {
            Some(value) => self.attempt.put((self.address, caller), &name, value, None),
            None if self.get(self.name, key.as_bytes())?.is_none() => Ok(()),
            None => self.attempt.delete(self.address, &name, None),
        };
        self.or_stop(changed)
    }

    fn balance(&mut self, account: &Address) -> Result<Amount, Stop> {
        self.check_pieces()?;
        let account = self.attempt.read::<Account>(account);
        Ok(self.or_stop(account)?.unwrap_or_default().balance)
    }

    fn pay(&mut self, to: Address, amount: Amount) -> Result<(), Stop> {
        self.check_may_write()?;
        let (address, caller) = (self.address, self.attempt.account);
        let balance = self.balance(&address)?;
        if balance < amount {
            let message = format_args!("the program has {balance}, and cannot pay {amount}");
            return Err(Kind::Trap.because(message).into());
        }
        let opened = self.attempt.open_account(caller, to);
        let paid =
            opened.and_then(|()| self.attempt.pay(MovementKind::Payout, address, to, amount));
        self.or_stop(paid)
    }
}
