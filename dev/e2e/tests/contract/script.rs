//! The scripts that the table submits. The native worker recognises each by its text.

/// Returns its args.
pub(crate) const ECHO: &str = "return args";
/// Returns fields for the `sum` reducer.
pub(crate) const HITS: &str = "return {hits: __BRAIN__.shardId, samples: __BRAIN__.units}";
/// Like [`HITS`], but shards after the first two are held until released.
pub(crate) const HALF: &str = "if (__BRAIN__.shardId > 1) await word(); return {hits: __BRAIN__.shardId, samples: __BRAIN__.units}";
/// Is held until released.
pub(crate) const HELD: &str = "await word()";
/// Returns a value that decreases with the shard index.
pub(crate) const VALUES: &str = "return {value: 7 - (globalThis.__BRAIN__?.shardId ?? 0)}";
/// Returns a string where a number is expected.
pub(crate) const TEXTS: &str = "return {hits: '5'}";
/// Prints and returns.
pub(crate) const LOGS: &str =
    "console.log('half way'); console.warn({n: 1}); return {hits: 785, samples: 1000}";
/// Returns nothing.
pub(crate) const NOTHING: &str = "args.seen = true";
/// Throws.
pub(crate) const THROWS: &str = "throw new Error('boom')";
/// Times out.
pub(crate) const ENDLESS: &str = "for (;;);";
/// Terminates its own executor.
pub(crate) const BREAKS: &str = "close(); await new Promise(() => {})";
