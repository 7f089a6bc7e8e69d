//! This machine's memory, which browsers round, cap or do not report.

use std::fs;
use std::path::Path;
use std::process::Command;

pub(super) fn total_gib() -> Option<f64> {
    let bytes = if cfg!(target_os = "macos") {
        printed_by("/usr/sbin/sysctl", &["-n", "hw.memsize"])
    } else if cfg!(windows) {
        let query = "(Get-CimInstance Win32_ComputerSystem).TotalPhysicalMemory";
        printed_by(
            "powershell",
            &["-NoProfile", "-NonInteractive", "-Command", query],
        )
    } else {
        of_linux(|path| fs::read_to_string(path).ok())
    }?;
    Some((bytes as f64 / f64::from(1 << 30) * 10.0).round() / 10.0)
}

fn printed_by(program: &str, arguments: &[&str]) -> Option<u64> {
    let output = Command::new(program).args(arguments).output().ok()?;
    String::from_utf8(output.stdout).ok()?.trim().parse().ok()
}

/// The installed bytes, or the lowest limit of a container or service that this process runs in.
fn of_linux(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let info = read("/proc/meminfo".as_ref())?;
    let total = info.lines().find_map(|it| it.strip_prefix("MemTotal:"))?;
    let kib: u64 = total.split_whitespace().next()?.parse().ok()?;
    let groups = read("/proc/self/cgroup".as_ref()).unwrap_or_default();
    let own = groups.lines().find_map(|it| it.strip_prefix("0::/"));
    let root = Path::new("/sys/fs/cgroup");
    let files = Path::new(own.unwrap_or_default())
        .ancestors()
        .map(|it| root.join(it).join("memory.max"));
    let files = files.chain([root.join("memory/memory.limit_in_bytes")]);
    let limits = files.filter_map(|it| read(&it)?.trim().parse().ok());
    Some(limits.fold(kib * 1024, u64::min))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_of_an_enclosing_cgroup_lowers_the_memory() {
        for (limit, expected) in [("max\n", 8192), ("5000\n", 5000)] {
            let files = [
                ("/proc/meminfo", "MemTotal:   8 kB\nMemFree: 1 kB"),
                ("/proc/self/cgroup", "0::/lab.slice/join.service\n"),
                ("/sys/fs/cgroup/lab.slice/memory.max", limit),
            ];
            let read =
                |path: &Path| Some(files.iter().find(|it| Path::new(it.0) == path)?.1.into());
            assert_eq!(of_linux(read), Some(expected));
        }
    }
}
