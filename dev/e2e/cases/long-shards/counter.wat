;; A WASI command with the arguments STEPS and MS. Each step sleeps MS milliseconds, folds four random bytes into a
;; checksum, prints `step N` (from 1) to standard error and saves a checkpoint. The checksum goes to standard output.
(module
  (import "wasi_snapshot_preview1" "args_get" (func $args (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "random_get" (func $random (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_open"
    (func $path_open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_rename" (func $rename (param i32 i32 i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  ;; 0: the state, as steps done and checksum. 8: a descriptor. 12: scratch. 16: an iovec. 128: a clock subscription.
  ;; 192: its event. Before 320: digits. 512: argv.
  (data (i32.const 32) "checkpoint")
  (data (i32.const 48) "state")
  (data (i32.const 64) "step ")
  (data (i32.const 320) "\n")

  (func $check (param $errno i32)
    (if (local.get $errno) (then unreachable)))

  (func $iovec (param $at i32) (param $length i32) (result i32)
    (i32.store (i32.const 16) (local.get $at))
    (i32.store (i32.const 20) (local.get $length))
    (i32.const 16))

  (func $put (param $fd i32) (param $at i32) (param $length i32)
    (call $check
      (call $write (local.get $fd) (call $iovec (local.get $at) (local.get $length)) (i32.const 1) (i32.const 12))))

  (func $put_line (param $fd i32) (param $number i32) (local $at i32)
    (local.set $at (i32.const 320))
    (loop $digit
      (local.set $at (i32.sub (local.get $at) (i32.const 1)))
      (i32.store8 (local.get $at) (i32.add (i32.const 48) (i32.rem_u (local.get $number) (i32.const 10))))
      (br_if $digit (local.tee $number (i32.div_u (local.get $number) (i32.const 10)))))
    (call $put (local.get $fd) (local.get $at) (i32.sub (i32.const 321) (local.get $at))))

  (func $argument (param $index i32) (result i32) (local $at i32) (local $number i32)
    (local.set $at (i32.load offset=512 (i32.shl (local.get $index) (i32.const 2))))
    (loop $digit
      (local.set $number
        (i32.add (i32.mul (local.get $number) (i32.const 10)) (i32.sub (i32.load8_u (local.get $at)) (i32.const 48))))
      (br_if $digit (i32.load8_u (local.tee $at (i32.add (local.get $at) (i32.const 1))))))
    (local.get $number))

  ;; Opens a file in the working directory for reading and writing.
  (func $open (param $path i32) (param $length i32) (param $flags i32) (result i32)
    (call $path_open (i32.const 3) (i32.const 0) (local.get $path) (local.get $length) (local.get $flags)
      (i64.const 66) (i64.const 0) (i32.const 0) (i32.const 8)))

  (func $restore
    (if (call $open (i32.const 32) (i32.const 10) (i32.const 0)) (then return))
    (call $check
      (call $read (i32.load (i32.const 8)) (call $iovec (i32.const 0) (i32.const 8)) (i32.const 1) (i32.const 12)))
    (call $check (call $close (i32.load (i32.const 8)))))

  (func $save
    (call $check (call $open (i32.const 48) (i32.const 5) (i32.const 1)))
    (call $put (i32.load (i32.const 8)) (i32.const 0) (i32.const 8))
    (call $check (call $close (i32.load (i32.const 8))))
    (call $check (call $rename (i32.const 3) (i32.const 48) (i32.const 5) (i32.const 3) (i32.const 32) (i32.const 10))))

  (func $step
    (call $check (call $poll (i32.const 128) (i32.const 192) (i32.const 1) (i32.const 12)))
    (call $check (call $random (i32.const 12) (i32.const 4)))
    (i32.store (i32.const 4) (i32.add (i32.mul (i32.load (i32.const 4)) (i32.const 31)) (i32.load (i32.const 12))))
    (i32.store (i32.const 0) (i32.add (i32.load (i32.const 0)) (i32.const 1)))
    (call $put (i32.const 2) (i32.const 64) (i32.const 5))
    (call $put_line (i32.const 2) (i32.load (i32.const 0))))

  (func (export "_start")
    (call $check (call $args (i32.const 512) (i32.const 1024)))
    (i64.store (i32.const 152) (i64.mul (i64.extend_i32_u (call $argument (i32.const 2))) (i64.const 1000000)))
    (call $restore)
    (loop $steps
      (if (i32.lt_u (i32.load (i32.const 0)) (call $argument (i32.const 1)))
        (then (call $step) (call $save) (br $steps))))
    (call $put_line (i32.const 1) (i32.load (i32.const 4)))))
