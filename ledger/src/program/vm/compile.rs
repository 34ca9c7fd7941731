//! Checks and compiles a module.

use super::{Call, Usage, host, shortage::guarded};
use crate::program::{
    is_method_name,
    limits::{
        CALL_DEPTH_MAX, CODE_BYTES_MAX, MEMORY_BYTES_MAX, STACK_BYTES_MAX, TABLE_ELEMENTS_MAX, fuel,
    },
};
use std::fmt;
use wasmi::{
    CompilationMode, Config, CustomFuelCosts, EnforcedLimits, Engine, ExternType, Module,
    OperatorCost,
};
use wasmparser::{Parser, Payload};

const PAGE_BYTES: u64 = 64 << 10;
/// A module with one function, whose only instruction drops a value that is not there.
const INVALID_FUNCTION: &[u8] =
    b"\0asm\x01\0\0\0\x01\x04\x01\x60\0\0\x03\x02\x01\0\x0a\x05\x01\x03\0\x1a\x0b";

/// A valid module, ready to run.
pub struct Compiled {
    /// An engine frees code only when it is dropped, so each module has its own.
    pub(super) engine: Engine,
    pub(super) module: Module,
    size: ModuleSize,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}{}", detail.as_ref().map(|text| format!(": {text}")).unwrap_or_default())]
pub struct InvalidCode {
    /// All nodes agree on this text.
    pub reason: String,
    /// What the engine says.
    pub detail: Option<String>,
}

impl InvalidCode {
    fn new(reason: impl fmt::Display) -> Self {
        Self {
            reason: reason.to_string(),
            detail: None,
        }
    }

    fn from_engine(error: impl fmt::Display) -> Self {
        Self {
            detail: Some(error.to_string()),
            ..Self::new("the code is not a WebAssembly module that this chain can run")
        }
    }
}

impl Compiled {
    /// Checks code as a deployment does. Ends the process if memory is short, except in a
    /// [`trial`](super::trial).
    pub fn new(code: &[u8]) -> Result<Self, InvalidCode> {
        if code.len() > CODE_BYTES_MAX {
            let bytes = code.len();
            let reason = format_args!("the code has {bytes} bytes, allowed are {CODE_BYTES_MAX}");
            return Err(InvalidCode::new(reason));
        }
        let size = ModuleSize::of(code).map_err(InvalidCode::from_engine)?;
        size.check()?;
        let engine = Engine::new(&config());
        let module = guarded(|| Module::new(&engine, code)).map_err(InvalidCode::from_engine)?;
        // An engine keeps the compiler's buffers for the next function: 17 MiB after nested loops.
        // It lets go of them only when a function fails to compile.
        let _ = guarded(|| Module::new(&engine, INVALID_FUNCTION));
        if !matches!(module.get_export(host::MEMORY), Some(ExternType::Memory(_))) {
            return Err(InvalidCode::new("the module does not export its `memory`"));
        }
        // Finds imports that do not exist, and segments that do not fit. No code runs.
        let mut store = host::Host::store(&engine, Call::default(), None, Usage::default());
        store.set_fuel(u64::MAX).map_err(InvalidCode::from_engine)?;
        let instance = host::run(&mut store, |store| host::instantiate(store, &module));
        instance.map_err(InvalidCode::from_engine)?;
        Ok(Self {
            size,
            engine,
            module,
        })
    }

    /// What [`Self::new`] costs for this code, also if it fails.
    pub(crate) fn fuel_to_compile(code: &[u8]) -> u64 {
        let size = ModuleSize::of(code)
            .ok()
            .filter(|size| size.check().is_ok());
        size.unwrap_or_else(|| ModuleSize::empty(code))
            .compile_fuel()
    }

    pub(crate) fn compile_fuel(&self) -> u64 {
        self.size.compile_fuel()
    }

    /// What each call pays before its first instruction.
    pub(super) fn instance_fuel(&self) -> u64 {
        self.size.instance_fuel()
    }

    pub(crate) const fn code_bytes(&self) -> usize {
        self.size.code_bytes
    }

    /// The exported functions without parameters and results, sorted.
    pub fn methods(&self) -> Vec<&str> {
        let names = self.module.exports().map(|export| export.name());
        let mut methods: Vec<&str> = names.filter(|name| self.has_method(name)).collect();
        methods.sort();
        methods
    }

    pub(super) fn has_method(&self, name: &str) -> bool {
        let Some(ExternType::Func(function)) = self.module.get_export(name) else {
            return false;
        };
        is_method_name(name) && function.params().is_empty() && function.results().is_empty()
    }
}

/// WebAssembly 2.0 without SIMD and multiple values. Blocks with many values are slow to compile.
fn config() -> Config {
    let mut config = Config::default();
    config
        .compilation_mode(CompilationMode::Eager)
        .consume_fuel(true)
        .fuel_cost(CustomFuelCosts {
            bytes_copied_per_fuel: fuel::BYTES_PER_UNIT,
            fuel_per_bytes_translated: 0,
            fuel_per_bytes_validated: 0,
        })
        .operator_cost(instruction_prices())
        .enforced_limits(EnforcedLimits::strict())
        .set_max_recursion_depth(CALL_DEPTH_MAX)
        .set_max_stack_height(STACK_BYTES_MAX)
        // Each cached module would keep the deepest stack that it ever had.
        .set_max_cached_stacks(0)
        .allow_start_fn(false)
        .ignore_custom_sections(true)
        .wasm_multi_value(false)
        .wasm_multi_memory(false)
        .wasm_tail_call(false)
        .wasm_extended_const(false);
    config
}

fn instruction_prices() -> OperatorCost {
    let mut prices = OperatorCost::default();
    macro_rules! set {
        ($price:ident: $($instruction:ident)*) => { $(prices.$instruction = fuel::$price;)* };
    }
    set! { LOAD:
        i32_load i64_load f32_load f64_load i32_load8_s i32_load8_u i32_load16_s i32_load16_u
        i64_load8_s i64_load8_u i64_load16_s i64_load16_u i64_load32_s i64_load32_u
    }
    set! { SLOW_FLOAT: f32_mul f32_div f32_sqrt f64_mul f64_div f64_sqrt }
    set! { SLOW_INSTRUCTION:
        call call_indirect memory_grow memory_init memory_copy memory_fill table_grow table_init
        table_copy table_fill f32_ceil f32_floor f32_trunc f32_nearest f64_ceil f64_floor f64_trunc
        f64_nearest
    }
    prices
}

/// What a module declares. A few bytes can declare much, so this is read before the engine runs.
#[derive(Default)]
struct ModuleSize {
    code_bytes: usize,
    memory_bytes: u64,
    table_elements: u64,
    locals: u64,
    items: u64,
    imports_and_exports: u64,
    data_bytes: u64,
}

impl ModuleSize {
    fn empty(code: &[u8]) -> Self {
        Self {
            code_bytes: code.len(),
            ..Self::default()
        }
    }

    fn of(code: &[u8]) -> wasmparser::Result<Self> {
        let mut size = Self::empty(code);
        for payload in Parser::new(0).parse_all(code) {
            match payload? {
                Payload::ImportSection(all) => size.imports_and_exports += u64::from(all.count()),
                Payload::ExportSection(all) => size.imports_and_exports += u64::from(all.count()),
                Payload::FunctionSection(all) => size.items += u64::from(all.count()),
                Payload::GlobalSection(all) => size.items += u64::from(all.count()),
                Payload::ElementSection(all) => size.items += all.range().len() as u64,
                Payload::DataSection(all) => {
                    size.items += u64::from(all.count());
                    size.data_bytes += all.range().len() as u64;
                }
                Payload::MemorySection(all) => {
                    for memory in all {
                        let bytes = memory?.initial.saturating_mul(PAGE_BYTES);
                        size.memory_bytes = size.memory_bytes.saturating_add(bytes);
                    }
                }
                Payload::TableSection(all) => {
                    for table in all {
                        size.table_elements = size.table_elements.saturating_add(table?.ty.initial);
                    }
                }
                Payload::CodeSectionEntry(body) => {
                    for locals in body.get_locals_reader()? {
                        size.locals += u64::from(locals?.0);
                    }
                }
                _ => {}
            }
        }
        Ok(size)
    }

    /// A local that is used takes two bytes, so only a module that is made to be slow has more.
    fn check(&self) -> Result<(), InvalidCode> {
        let limits = [
            ("bytes of memory", self.memory_bytes, MEMORY_BYTES_MAX),
            ("table elements", self.table_elements, TABLE_ELEMENTS_MAX),
            ("locals", self.locals, self.code_bytes),
        ];
        match limits.iter().find(|(_, found, max)| *found > *max as u64) {
            None => Ok(()),
            Some((what, found, max)) => Err(InvalidCode::new(format_args!(
                "the module declares {found} {what}, allowed are {max}"
            ))),
        }
    }

    /// Compiling makes one instance, to try it.
    fn compile_fuel(&self) -> u64 {
        fuel::MODULE + self.code_bytes as u64 * fuel::COMPILED_BYTE + self.instance_fuel()
    }

    fn instance_fuel(&self) -> u64 {
        (self.memory_bytes + self.data_bytes) / u64::from(fuel::BYTES_PER_UNIT)
            + self.table_elements
            + self.items * fuel::MODULE_ITEM
            + self.imports_and_exports * fuel::IMPORT_OR_EXPORT
    }
}
