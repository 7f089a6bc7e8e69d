;; Prints how many traces of an earlier shard it finds, leaves one of each kind, and traps if its item is 1.
;; What stands in angle brackets differs between programs.
(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_open"
    (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "environ_sizes_get" (func $variables (param i32 i32) (result i32)))
  (memory (export "memory") <pages> <maximum>)
  (global $used (mut i32) (i32.const 0))
  (table 1 funcref)
  (elem (i32.const 0) $fresh)
  (elem declare func $stale)
  ;; Buffers for output and input, the output, the path of a file, and what the program changes later.
  (data (i32.const 0) "\10\00\00\00\0a\00\00\00")
  (data (i32.const 16) "{\"seen\":0}")
  (data (i32.const 32) "\40\00\00\00\09\00\00\00")
  (data (i32.const 128) "data/note")
  (data (i32.const 200) "s")
  (data $passive "x")

  (func $fresh (result i32) (i32.const 0))
  (func $stale (result i32) (i32.const 1))
  (func $see (param $trace i32)
    (i32.store8 (i32.const 24) (i32.add (i32.load8_u (i32.const 24)) (i32.ne (local.get $trace) (i32.const 0)))))
  <fields>

  (func (export "_start")
    (call $see (global.get $used))
    (call $see (i32.ne (i32.load8_u (i32.const 200)) (i32.const 0x73)))
    (call $see (i32.load (i32.const 40000)))
    (call $see (i32.load8_u (i32.const 65535)))
    (call $see (i32.ne (memory.size) (i32.const <pages>)))
    (call $see (call_indirect (result i32) (i32.const 0)))
    (call $see (i32.ne (table.size) (i32.const 1)))
    (drop (call $open (i32.const 3) (i32.const 0) (i32.const 128) (i32.const 9)
      (i32.const 0) (i64.const 0) (i64.const 0) (i32.const 0) (i32.const 48)))
    (call $see (i32.ne (i32.load (i32.const 48)) (i32.const 4)))
    ;; Traps where it was dropped.
    (memory.init $passive (i32.const 300) (i32.const 0) (i32.const 1))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 40)))

    (global.set $used (i32.const 1))
    (i32.store8 (i32.const 200) (i32.const 0))
    (i32.store (i32.const 40000) (i32.const 1))
    (i32.store8 (i32.const 65535) (i32.const 1))
    (table.set (i32.const 0) (ref.func $stale))
    (drop (table.grow (ref.null func) (i32.const 1)))
    (data.drop $passive)
    <end>
    (drop (call $read (i32.const 0) (i32.const 32) (i32.const 1) (i32.const 40)))
    ;; The input begins with `{"item":`.
    (if (i32.eq (i32.load8_u (i32.const 72)) (i32.const 0x31)) (then (unreachable)))))
