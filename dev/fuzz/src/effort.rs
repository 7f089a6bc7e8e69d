//! What it takes to read an input: processor time of this thread, and memory at its highest.

use peak_alloc::PeakAlloc;
use rustix::time::{ClockId, clock_gettime};

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// What any input may take, in microseconds and bytes: some are a few bytes that stand for a lot of work, such as a
/// misspelt word that is compared with a list.
const ANY: Effort = Effort {
    micros: 50_000,
    bytes: 16 << 20,
};
/// What it may take for each of its bytes beside that. The tests are not optimised throughout.
const A_BYTE: Effort = Effort {
    micros: 20,
    bytes: 400,
};

/// Time and memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Effort {
    /// Microseconds of the processor.
    pub micros: u64,
    /// Bytes that were allocated at the same time.
    pub bytes: usize,
}

/// Measures `work`. Other threads must not allocate meanwhile.
pub fn of(work: impl FnOnce()) -> Effort {
    MEMORY.reset_peak_usage();
    let (before, since) = (MEMORY.current_usage(), micros());
    work();
    Effort {
        micros: micros() - since,
        bytes: MEMORY.peak_usage().saturating_sub(before),
    }
}

fn micros() -> u64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec.unsigned_abs() * 1_000_000 + time.tv_nsec.unsigned_abs() / 1000
}

impl Effort {
    /// What was too much for an input of `length` bytes.
    pub fn fault(self, length: usize) -> Option<String> {
        let most = Self {
            micros: ANY.micros + A_BYTE.micros * length as u64,
            bytes: ANY.bytes + A_BYTE.bytes * length,
        };
        let is_too_much = self.micros > most.micros || self.bytes > most.bytes;
        is_too_much.then(|| format!("{length} bytes took {self:?}, more than {most:?}"))
    }
}
