//! Fake server clocks that a test controls.

use std::path::{Path, PathBuf};

/// An offset for a program's clocks, which `libfaketime` reads from a file.
#[derive(Debug)]
pub(crate) struct FakeClock {
    offset: PathBuf,
    library: PathBuf,
}

impl FakeClock {
    /// Creates a clock with offset zero, whose file is in `directory`.
    pub(crate) fn new(directory: &Path) -> Self {
        let clock = Self {
            offset: directory.join("offset"),
            library: library(),
        };
        clock.set("+0");
        clock
    }

    /// Sets the offset. The file is replaced atomically.
    pub(crate) fn set(&self, offset: &str) {
        let draft = self.offset.with_extension("draft");
        std::fs::write(&draft, offset).unwrap();
        std::fs::rename(draft, &self.offset).unwrap();
    }

    /// Returns the environment variables that make a program use this clock.
    pub(crate) fn environment(&self) -> [(&str, &str); 4] {
        [
            ("LD_PRELOAD", self.library.to_str().unwrap()),
            ("FAKETIME_TIMESTAMP_FILE", self.offset.to_str().unwrap()),
            ("FAKETIME_NO_CACHE", "1"),
            ("NO_FAKE_STAT", "1"),
        ]
    }
}

/// Finds the thread-safe build of `libfaketime`. In the other, a thread sometimes reads the time without the offset.
fn library() -> PathBuf {
    let roots = ["/usr/lib", "/usr/local/lib"].map(Path::new);
    let below = |root: &Path| std::fs::read_dir(root).into_iter().flatten().flatten();
    let directories = roots
        .into_iter()
        .flat_map(|root| below(root).map(|entry| entry.path()));
    let mut candidates: Vec<_> = directories
        .flat_map(|directory| [directory.join("faketime"), directory])
        .map(|directory| directory.join("libfaketimeMT.so.1"))
        .filter(|path| path.is_file())
        .collect();
    candidates.sort();
    let found = candidates.into_iter().next();
    found.expect("this test needs libfaketime: install `faketime`")
}
