#!/bin/sh
# Stands before the compiler when `cargo xtask fuzz` builds, and has those crates count where they come by that read
# inputs. Every counter is looked at after each input, and every comparison that is told is a call: hashes, checksums and
# the guessing of encodings would take most of the time, and lead the fuzzer nowhere. Generic code counts as its user does.
# Cargo does not notice a change here; remove `target/fuzz` after one.

edges="-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=3"
edges="$edges -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table"

# Without a target it is something that runs during the build.
case " $* " in
*" --target "*) ;;
*) exec "$@" ;;
esac

case "$CARGO_PKG_NAME" in
shared | http-api | setup | datasets | cluster-server)
    exec "$@" $edges -Cllvm-args=-sanitizer-coverage-trace-compares ;;
fuzz | base64 | bip39 | calamine | flate2 | http | ipnet | miniz_oxide | postcard | quick-xml | serde_json | zip | zlib-rs)
    exec "$@" $edges ;;
*)
    exec "$@" ;;
esac
