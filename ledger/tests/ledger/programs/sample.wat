;; A program with a method for each thing that a call can do, and for each way to fail. The property
;; tests, the simulator and the fuzz target deploy it.
(module
  (import "tintype" "arguments" (func $arguments (result i32)))
  (import "tintype" "take" (func $take (param i32)))
  (import "tintype" "caller" (func $caller (param i32)))
  (import "tintype" "time" (func $time (result i64)))
  (import "tintype" "get" (func $get (param i32 i32 i32 i32) (result i32)))
  (import "tintype" "put" (func $put (param i32 i32 i32 i32)))
  (import "tintype" "delete" (func $delete (param i32 i32)))
  (import "tintype" "pay" (func $pay (param i32 i64)))
  (import "tintype" "emit" (func $emit (param i32 i32 i32 i32)))
  (import "tintype" "result" (func $result (param i32 i32)))
  (import "tintype" "fail" (func $fail (param i32 i32)))
  ;; 0: names, 16: the time, 32: the caller, 64: the arguments.
  (memory (export "memory") 1)
  (data (i32.const 0) "abcnotes")

  ;; Copies the arguments. Their length chooses the key `a`, `b` or `c`, whose address it returns.
  (func $key (result i32)
    (i32.rem_u (call $arguments) (i32.const 3))
    (call $take (i32.const 64)))

  ;; Stores the time, so that a block has this result at no other time.
  (func $write (export "write")
    (i64.store (i32.const 16) (call $time))
    (call $put (call $key) (i32.const 1) (i32.const 16) (i32.const 8))
    (call $emit (i32.const 0) (i32.const 3) (i32.const 3) (i32.const 5))
    (call $result (i32.const 0) (i32.const 8)))

  (func (export "delete")
    (call $delete (call $key) (i32.const 1)))

  ;; Copies a record of the space `notes`. Without one, it reads outside of its memory.
  (func (export "copy") (local $length i32)
    (local.set $length (call $get (i32.const 3) (i32.const 5) (call $key) (i32.const 1)))
    (call $take (i32.const 64))
    (drop (i32.load (local.get $length)))
    (call $put (i32.const 0) (i32.const 1) (i32.const 64) (local.get $length)))

  ;; Pays the caller, and the account that the arguments spell.
  (func (export "pay")
    (drop (call $key))
    (call $caller (i32.const 32))
    (call $pay (i32.const 32) (i64.const 1))
    (call $pay (i32.const 64) (i64.const 2)))

  ;; These fail after a write, which must be undone.
  (func (export "refuse")
    (call $write)
    (call $fail (i32.const 0) (i32.const 3)))
  (func (export "grow")
    (call $write)
    (drop (memory.grow (i32.const 100))))
  ;; Copying this much would take all fuel, without the time of an endless loop.
  (func (export "burn")
    (call $write)
    (call $result (i32.const 0) (i32.const -1))))
