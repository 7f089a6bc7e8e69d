//! The corpus: `corpus/NAME.txt` holds one base64 input per line. A `#` line describes the bug that the next
//! input found.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;

use crate::Target;

/// The line limit of a corpus file, because every test run replays all of it.
const MAX_LINES: usize = 150;

/// Returns the path of a target's corpus file.
pub fn file(target: &Target) -> PathBuf {
    let directory = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("corpus");
    directory.join(target.name).with_extension("txt")
}

/// Returns a target's seeds, followed by the inputs in its corpus file.
pub fn of(target: &Target) -> Vec<Vec<u8>> {
    let kept = fs::read_to_string(file(target)).unwrap_or_default();
    let lines = kept.lines().filter(|line| !line.starts_with('#'));
    let kept = lines.map(|line| BASE64.decode(line).expect("a line of base64"));
    (target.seeds)().into_iter().chain(kept).collect()
}

/// Encodes an input as a line of a corpus file.
pub fn line(input: &[u8]) -> String {
    BASE64.encode(input)
}

/// Writes each input to its own file in `directory`, as libFuzzer expects.
pub fn unpack(target: &Target, directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    for (index, input) in of(target).iter().enumerate() {
        fs::write(directory.join(format!("known-{index}")), input)?;
    }
    Ok(())
}

/// Appends the new inputs in `directory` to the corpus file, shortest first, up to [`MAX_LINES`] lines.
pub fn keep(target: &Target, directory: &Path) -> io::Result<()> {
    let known: HashSet<Vec<u8>> = of(target).into_iter().collect();
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let input = fs::read(entry?.path())?;
        if !known.contains(&input) {
            found.push(input);
        }
    }
    found.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
    let mut kept = fs::read_to_string(file(target)).unwrap_or_default();
    let free_lines = MAX_LINES.saturating_sub(kept.lines().count());
    for input in found.iter().take(free_lines) {
        kept.push_str(&line(input));
        kept.push('\n');
    }
    fs::create_dir_all(file(target).with_file_name(""))?;
    fs::write(file(target), kept)
}
