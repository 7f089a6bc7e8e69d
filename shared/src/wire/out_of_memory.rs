//! Recognition of a failed allocation among a program's errors.

use super::{FailureKind, ResultStatus, ShardResult};

/// Lower-case parts of the messages of browsers, Python, Emscripten, and the allocators of compiled languages.
const MESSAGES: [&str; 19] = [
    "out of memory",
    "outofmemory",
    "memoryerror",
    "not enough memory",
    "insufficient memory",
    "memory exhausted",
    "(oom)",
    "bad_alloc",
    "malloc failed",
    "allocation failed",
    "allocation failure",
    "memory allocation of",
    "cannot allocate",
    "could not allocate",
    "failed to allocate",
    "unable to allocate",
    "cannot enlarge memory",
    "failed to grow memory",
    "unable to grow instance memory",
];

impl ShardResult {
    /// Returns the kind of a failed run: that which the runtime has named, or else that which the result shows.
    pub fn failure_kind(&self) -> FailureKind {
        let named = self.details.as_ref().map_or_default(|it| it.kind);
        match self.status {
            ResultStatus::TimedOut if self.is_load_timeout() => FailureKind::LoadTimeout,
            ResultStatus::TimedOut => FailureKind::Timeout,
            ResultStatus::Threw if !named.is_other() => named,
            ResultStatus::Threw if self.is_out_of_memory() => FailureKind::OutOfMemory,
            ResultStatus::Threw | ResultStatus::Returned | ResultStatus::ExecutorFailed => {
                FailureKind::Other
            }
        }
    }

    /// Whether the run seems to have failed for lack of memory. Job code can fake that, so it may only earn a limited
    /// number of further attempts.
    pub fn is_out_of_memory(&self) -> bool {
        let error = self.details.as_ref().and_then(|it| it.error.as_ref());
        let Some(error) = error.filter(|_| self.status == ResultStatus::Threw) else {
            return false;
        };
        // Libraries wrap the error in their own. A Python traceback then has the cause on a line without indentation.
        let stack = error.stack.as_deref().unwrap_or_default();
        let mut causes = stack.lines().filter(|it| !it.starts_with(' '));
        is_out_of_memory(&error.message) || causes.any(is_out_of_memory)
    }
}

/// Whether an error message says that an allocation has failed.
pub fn is_out_of_memory(message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    MESSAGES.iter().any(|it| message.contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn threw(message: &str, stack: &str) -> ShardResult {
        let mut result = ShardResult::failed(ResultStatus::Threw, 1, message.into());
        let error = result.details.as_mut().unwrap().error.as_mut().unwrap();
        error.stack = Some(stack.into());
        result
    }

    #[test]
    fn failed_allocations_of_each_language_are_recognised() {
        for message in [
            "RangeError: Array buffer allocation failed",
            "RangeError: WebAssembly.Memory(): could not allocate memory",
            "RangeError: WebAssembly.Memory.grow(): Unable to grow instance memory",
            "RangeError: failed to grow memory",
            "RangeError: Out of memory",
            "_ArrayMemoryError: Unable to allocate 700. MiB for an array",
            "MemoryError: the device has no more memory for this",
            "RuntimeError: unreachable: memory allocation of 734003200 bytes failed",
            "ExitCode: 2: fatal error: out of memory",
        ] {
            assert!(threw(message, "").is_out_of_memory(), "{message}");
        }
        let chain = "Traceback (most recent call last):\n  File \"a.py\"\nMemoryError\n\nImportError: numpy";
        assert!(threw("ImportError: numpy", chain).is_out_of_memory());
    }

    #[test]
    fn other_errors_are_the_programs_own() {
        for (message, stack) in [
            ("RangeError: Invalid array length", ""),
            ("RuntimeError: memory access out of bounds", ""),
            (
                "KeyError: 1",
                "    raise kinds[1] or MemoryError\nKeyError: 1",
            ),
        ] {
            assert!(!threw(message, stack).is_out_of_memory(), "{message}");
        }
    }
}
