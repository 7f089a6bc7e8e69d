//! Estimates of a program's memory use and start time, from its language and files.

use super::program::{Program, WHEELS};
use crate::language::Language;

const MB: u64 = 1_000_000;

/// Memory of an executor that runs plain JavaScript, in MB.
pub const SCRIPT_MEMORY_MB: u32 = 20;

/// Memory per byte of a wheel. scikit-learn's 22 MB take 240 MB once imported.
const WHEEL_FACTOR: f64 = 11.0;

/// Memory per byte of any other file, based on what ONNX Runtime needs for a model.
const FILE_FACTOR: f64 = 3.3;

/// Time to import a megabyte of wheels, and to download and read one of other files, in milliseconds.
const WHEEL_MS: u64 = 500;
const FILE_MS: u64 = 100;

impl Program {
    /// Returns the memory that one executor is expected to take, in MB. It limits slots but excludes no device.
    pub fn planned_memory_mb(&self) -> u32 {
        let base = match self.language {
            Language::Javascript => SCRIPT_MEMORY_MB,
            Language::Python => 150,
            Language::Wasm => 60,
        };
        let (wheels, others) = self.file_bytes();
        let bytes = wheels as f64 * WHEEL_FACTOR + others as f64 * FILE_FACTOR;
        let estimate = base.saturating_add((bytes / MB as f64) as u32);
        self.memory_mb.unwrap_or(estimate)
    }

    /// Returns the time that a cold device is expected to need before its first shard, in milliseconds.
    pub fn estimated_start_ms(&self) -> u64 {
        let base = if self.language.needs_interpreter() {
            1000
        } else {
            0
        };
        let (wheels, others) = self.file_bytes();
        base + (wheels * WHEEL_MS + others * FILE_MS) / MB
    }

    /// Returns the total sizes of the wheels and of the other files.
    pub fn file_bytes(&self) -> (u64, u64) {
        let sum = |is_wheel| {
            let files = self.files.iter();
            let files = files.filter(|(name, _)| name.starts_with(WHEELS) == is_wheel);
            files.map(|(_, file)| file.bytes).sum()
        };
        (sum(true), sum(false))
    }
}
