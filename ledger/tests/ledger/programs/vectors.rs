//! What protocol 9 must never change: fuel, where the stack ends, the bits of a NaN, and the root.

use super::chain::*;
use ledger::program::{address_of, vm::Compiled};

const ALL_SORTS: &str = r#"
    (table 2 funcref)
    (elem (i32.const 0) $deep $deep)
    (global $depth (mut i32) (i32.const 0))
    (func $deep (param i32)
        (global.set $depth (i32.add (global.get $depth) (i32.const 1)))
        (if (local.get 0) (then (call_indirect (param i32) (i32.sub (local.get 0) (i32.const 1)) (i32.const 1)))))
    (func (export "fits") (call $deep (i32.const 510)))
    (func (export "overflows") (call $deep (i32.const 511)))
    (func (export "mixed") (local $zero f64)
        (drop (memory.grow (i32.const 2)))
        (memory.fill (i32.const 100) (i32.const 65) (i32.const 100000))
        (f64.store (i32.const 100) (f64.div (local.get $zero) (local.get $zero)))
        (call $put (i32.const 0) (i32.const 3) (i32.const 100) (i32.const 8))
        (drop (call $get (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 3)))
        (call $emit (i32.const 0) (i32.const 3) (i32.const 200) (i32.const 2)))"#;

#[test]
fn fuel_and_roots_are_pinned_and_do_not_depend_on_the_cache() {
    for forgets in [false, true] {
        let mut chain = Chain::with(&module(ALL_SORTS));
        let used = ["fits", "overflows", "mixed"].map(|method| {
            if forgets {
                Compiled::forget_all();
            }
            let (_, receipt) = chain.send(&bob(), vec![call("p", method, 1, b"")]);
            (receipt.fuel, receipt.error.is_none())
        });
        assert_eq!(used, [(15_318, true), (15_328, false), (19_760, true)]);
        let nan = chain.state.record("p", b"key").unwrap().value;
        assert_eq!(nan, 0x7ff8_0000_0000_0000_u64.to_le_bytes());
        assert_eq!(
            chain.state.root().to_string(),
            "8c7248879016140cfe273e355884d376e43ba127fe8ffb143f56fcf8b9e86733"
        );
    }
    assert_eq!(
        address_of("counter").to_string(),
        "088050fc17b5529d30bb4dc8b839eb2faf92c3922df08528bc66b7679d5a1ea3"
    );
}
