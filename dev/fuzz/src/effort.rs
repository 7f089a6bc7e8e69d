//! Resource bounds for parsing one input: peak memory, and CPU time under libFuzzer.

use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Returns the peak bytes allocated during `work`. Other threads must not allocate meanwhile.
pub fn peak_bytes(work: impl FnOnce()) -> usize {
    MEMORY.reset_peak_usage();
    let before = MEMORY.current_usage();
    work();
    MEMORY.peak_usage().saturating_sub(before)
}

/// Returns the memory limit for an input of `length` bytes. The constant part covers short inputs that cause a lot of
/// work, such as a misspelt word that is compared with a word list.
pub const fn max_bytes(length: usize) -> usize {
    (16 << 20) + 400 * length
}

/// Returns the CPU time limit for an input of `length` bytes. Only the fuzzer checks it; tests count instructions
/// instead.
#[cfg(feature = "engine")]
pub const fn max_micros(length: usize) -> u64 {
    50_000 + 20 * length as u64
}

/// Returns the CPU time that this thread spends in `work`, in microseconds.
#[cfg(feature = "engine")]
pub fn micros(work: impl FnOnce()) -> u64 {
    use rustix::time::{ClockId, clock_gettime};
    let now = || {
        let time = clock_gettime(ClockId::ThreadCPUTime);
        time.tv_sec.unsigned_abs() * 1_000_000 + time.tv_nsec.unsigned_abs() / 1000
    };
    let start = now();
    work();
    now() - start
}
