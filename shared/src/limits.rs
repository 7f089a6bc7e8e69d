//! Protocol limits: every size, count and duration as a named constant with its unit and reason.
//!
//! Operator settings are in the server's configuration.

/// JavaScript's `Number.MAX_SAFE_INTEGER`: 2^53 - 1.
pub const MAX_SAFE_INTEGER: u64 = 9_007_199_254_740_991;

/// Largest magnitude of an `add` operand.
pub const MAX_ADD_OPERAND: i64 = 1_000_000_000;

/// Maximum attempts in one assignment frame, so that a frame stays near 8 KiB.
pub const MAX_ATTEMPTS_PER_LEAF: usize = 1024;

/// Maximum jobs in one assignment.
pub const MAX_JOBS_PER_LEAF: usize = 16;

/// Maximum size of an encoded leaf: 1,024 pairs of ten-byte varints, 16 job headers, and some slack.
pub const MAX_LEAF_BYTES: usize = 32 * 1024;

/// Maximum leaves under one signature, which bounds an inclusion path to 12 hashes.
pub const MAX_LEAVES_PER_TREE: usize = 4096;

/// Maximum size of a JWS. An RSA-8192 signature takes 1,366 characters of it.
pub const MAX_JWS_BYTES: usize = 4096;

/// Smallest RSA modulus that is accepted, in bits.
pub const MIN_RSA_BITS: usize = 2048;

/// Largest RSA modulus that is accepted, in bits: verification must stay cheap on a phone.
pub const MAX_RSA_BITS: usize = 8192;

/// Longest time between signing and start, in milliseconds (largest `SIGNED_JOB_TTL_SEC`).
pub const MAX_SIGNED_TTL_MS: u64 = 900_000;

/// Tolerated clock skew: how far in the future a signature may be dated, in milliseconds.
pub const MAX_FUTURE_SKEW_MS: u64 = 30_000;

/// Capacity of a worker's nonce cache; when it is full, assignments are rejected. At two frames a second and
/// the longest lifetime, 1,800 are live; the rest is for bursts.
pub const NONCE_CACHE_CAPACITY: usize = 65_536;

/// A time response that took longer than this is discarded, in milliseconds.
pub const MAX_TIME_ROUND_TRIP_MS: u64 = 10_000;

/// Interval at which a worker resynchronises its clock, in milliseconds.
pub const TIME_RESYNC_MS: u64 = 600_000;

/// The same for a dormant worker, which needs only the session token that comes with the time.
pub const DORMANT_TIME_RESYNC_MS: u64 = 3_600_000;

/// Drift between wall and monotonic clock that forces a resynchronisation, in milliseconds.
pub const MAX_CLOCK_DRIFT_MS: u64 = 5_000;

/// Contents (code, args) up to this size are inlined in the assignment, in bytes.
pub const INLINE_CONTENT_BYTES: usize = 4096;

/// Results without a disposition at which a worker stops granting credit.
pub const MAX_UNDISPOSED_RESULTS: usize = 4096;

/// Total size of such results at which a worker stops granting credit, in bytes.
pub const MAX_UNDISPOSED_BYTES: usize = 8 * 1024 * 1024;

/// How often a worker renews its leases, in milliseconds.
pub const BEAT_INTERVAL_MS: u64 = 15_000;

/// Silence after which a worker probes the server with a time request, in milliseconds.
pub const LONG_SILENCE_MS: u64 = 60_000;

/// Silence after which a worker reconnects, in milliseconds, because a network outage closes no socket. It
/// leaves time for the largest frame to arrive ahead of the probe's response.
pub const MAX_SILENCE_MS: u64 = 90_000;

/// Duration of a lease without a heartbeat, in milliseconds.
pub const LEASE_MS: u64 = 90_000;

/// How long a worker that lost its socket keeps its attempts, in milliseconds.
pub const RESUME_GRACE_MS: u64 = 30_000;

/// How long an assignment should keep a worker busy, in milliseconds.
pub const BATCH_TARGET_MS: u64 = 300;

/// Shards of this length are not queued behind one another in an executor, in milliseconds.
pub const MAX_BATCHED_SHARD_MS: u64 = 50;
/// A revoked shard may run on for as long as replacing a session's executor would take: its start, and this many
/// milliseconds for which a terminated one blocks its slot in Chromium.
pub const REVOKED_GRACE_MS: u64 = 2_000;
/// Shards longer than this are never queued behind a running one, in milliseconds.
pub const MAX_QUEUED_SHARD_MS: u64 = 30_000;

/// Attempts that a shard gets before its job fails, or its last `ok: false` result is folded.
pub const MAX_SHARD_ATTEMPTS: usize = 3;

/// Maximum slots per worker, whatever it reports.
pub const MAX_SLOTS: u16 = 256;

/// Maximum rejections or attempt ranges in one message.
pub const MAX_RANGES_PER_MESSAGE: usize = 8192;

/// Maximum attempts that one message may list or carry results for: twice what a worker can hold. The limit keeps
/// iterating over a message cheap, whatever its ranges claim.
pub const MAX_ATTEMPTS_PER_MESSAGE: usize = 16_384;

/// Minimum frame size that every receiver accepts, in bytes. It fits any worker message except results, such
/// as [`MAX_TICKETS_PER_FRAME`] of the longest tickets.
pub const MIN_FRAME_BYTES: usize = 640 * 1024;

/// Maximum entries in each list of a worker's status.
pub const MAX_STATUS_ENTRIES: usize = 64;

pub const MAX_TICKETS_PER_FRAME: usize = 16;

/// Uncommitted deltas beyond which no credit is granted, in bytes.
pub const MAX_UNCOMMITTED_BYTES: usize = 64 * 1024 * 1024;

/// Age of the oldest uncommitted delta beyond which no credit is granted, in milliseconds.
pub const MAX_UNCOMMITTED_MS: u64 = 2_000;

/// Maximum keys in a reducer's state; more end the job with `reducer_error`.
pub const MAX_REDUCER_KEYS: usize = 4096;

/// Maximum size of a reducer's encoded state; a larger one ends the job with `reducer_error`.
pub const MAX_REDUCER_STATE_BYTES: usize = 256 * 1024;

/// Maximum nesting depth of a result's JSON.
pub const MAX_RESULT_DEPTH: usize = 128;

/// Console lines that a result keeps (the last ones).
pub const MAX_LOG_LINES: usize = 160;

/// Characters of one console line.
pub const MAX_LOG_LINE_CHARS: usize = 280;

/// Maximum length of `output.text`, in UTF-16 code units.
pub const MAX_OUTPUT_CHARS: usize = 28 * 1024;

/// Characters of an error's message that are kept.
pub const MAX_ERROR_CHARS: usize = 4096;

/// Initial and maximum reconnect backoff, in milliseconds. Full jitter is applied to each delay.
pub const RECONNECT_MS: (u64, u64) = (500, 10_000);

/// Maximum reconnect backoff of a dormant worker, in milliseconds. A failed try can cost several kB.
pub const DORMANT_RECONNECT_MS: u64 = 3_600_000;

/// Size of a checkpoint as it is stored, in bytes: 16 MiB and the sandbox's header.
pub const MAX_CHECKPOINT_BYTES: usize = (16 << 20) + 64;

/// Size of a JavaScript or Python program that is a stored file, in bytes. The server and every worker keep it in memory
/// while the job runs.
pub const MAX_PROGRAM_BYTES: u64 = 4 << 20;

/// Different files that one dataset refers to, because each is a row in a single transaction.
pub const MAX_DATASET_FILES: usize = 100_000;

/// Size of an XLSX file that becomes a dataset, in bytes.
pub const MAX_WORKBOOK_BYTES: u64 = 64 << 20;

/// Items in one archive of results, whose ZIP index stays in memory until the end.
pub const MAX_ARCHIVE_ITEMS: u64 = 200_000;

/// Columns of a table of results. Spreadsheets show no more.
pub const MAX_TABLE_COLUMNS: usize = 16_384;

/// Rows of an XLSX sheet, including its header.
pub const MAX_SHEET_ROWS: u64 = 1_048_576;
