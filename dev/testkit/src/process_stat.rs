//! Kernel statistics of a process (Linux, `proc(5)`).

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;

use anyhow::{Context, Result, ensure};

/// CPU time of each thread of a process, in nanoseconds.
#[derive(Debug)]
pub struct CpuTime(BTreeMap<OsString, u64>);

impl CpuTime {
    /// Reads the CPU time used so far by the threads of process `pid`.
    pub fn of(pid: u32) -> Result<Self> {
        let mut threads = BTreeMap::new();
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            let thread = thread?;
            // The thread may have exited since the listing.
            if let Ok(stat) = fs::read_to_string(thread.path().join("schedstat")) {
                let ran = stat.split(' ').next().context("schedstat is empty")?;
                threads.insert(thread.file_name(), ran.parse()?);
            }
        }
        ensure!(!threads.is_empty(), "the kernel counts no time of threads");
        Ok(Self(threads))
    }

    /// Returns the seconds used since `before`, excluding threads that have exited.
    pub fn seconds_since(&self, before: &Self) -> f64 {
        let ran = self.0.iter().map(|(thread, ran)| {
            let before = before.0.get(thread).copied().unwrap_or_default();
            ran.saturating_sub(before)
        });
        ran.sum::<u64>() as f64 / 1e9
    }
}

/// Returns the resident memory of process `pid`.
pub fn resident_bytes(pid: u32) -> Result<u64> {
    status(pid, "VmRSS:")
}

/// Returns the resident memory of process `pid`, without mapped files.
pub fn anonymous_bytes(pid: u32) -> Result<u64> {
    status(pid, "RssAnon:")
}

/// Returns the peak resident memory of process `pid` since [`reset_peak`].
pub fn peak_bytes(pid: u32) -> Result<u64> {
    status(pid, "VmHWM:")
}

/// Resets the peak resident memory of process `pid` to its current value.
pub fn reset_peak(pid: u32) -> Result<()> {
    Ok(fs::write(format!("/proc/{pid}/clear_refs"), "5")?)
}

fn status(pid: u32, name: &str) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let kib: u64 = line
        .and_then(|rest| rest.split_whitespace().next())
        .with_context(|| format!("status has no {name}"))?
        .parse()?;
    Ok(kib * 1024)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn reads_memory_and_cpu_time_of_own_process() {
        let pid = std::process::id();
        assert!(resident_bytes(pid).unwrap() > 100_000);
        let before = CpuTime::of(pid).unwrap();
        let started = Instant::now();
        while CpuTime::of(pid).unwrap().seconds_since(&before) < 0.000_5 {
            assert!(started.elapsed() < Duration::from_secs(60));
        }
    }
}
