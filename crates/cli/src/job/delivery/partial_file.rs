//! A resumable `.part` file that is renamed to its destination when it is complete.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use super::replace::{open_new, replace};
use crate::disk;

/// The most bytes of one line that are held in memory.
const HEAD_BYTES: u64 = 1 << 20;

/// An output file in progress. Opening it again after an interruption keeps its content.
#[derive(Debug)]
pub(crate) struct PartialFile {
    file: BufWriter<File>,
    partial_path: PathBuf,
    destination: PathBuf,
}

impl PartialFile {
    pub(crate) fn open(destination: &Path, job: &str) -> io::Result<Self> {
        let mut partial_path = OsString::from(destination);
        partial_path.push(format!(".{job}.part"));
        let partial_path = PathBuf::from(partial_path);
        let file = open_new(&partial_path, destination)?;
        Ok(Self {
            file: BufWriter::new(file),
            partial_path,
            destination: destination.to_owned(),
        })
    }

    /// Truncates the file before the first line that is incomplete or that `keeps` rejects. Of a long line, `keeps` gets
    /// only the start, without a line break.
    pub(crate) fn keep(&mut self, mut keeps: impl FnMut(&[u8]) -> bool) -> io::Result<()> {
        let mut reader = BufReader::new(self.file.get_ref());
        reader.rewind()?;
        let (mut head, mut rest, mut kept) = (Vec::new(), Vec::new(), 0);
        let mut read = |part: &mut Vec<u8>| {
            part.clear();
            reader.by_ref().take(HEAD_BYTES).read_until(b'\n', part)
        };
        loop {
            let (mut length, mut is_whole) = (read(&mut head)?, head.ends_with(b"\n"));
            while !is_whole && read(&mut rest)? > 0 {
                (length, is_whole) = (length + rest.len(), rest.ends_with(b"\n"));
            }
            if !is_whole || !keeps(&head) {
                break;
            }
            kept += length as u64;
        }
        self.file.get_ref().set_len(kept)?;
        self.file.seek(SeekFrom::Start(kept)).map(drop)
    }

    /// Returns the path of the `.part` file.
    pub(crate) fn path(&self) -> &Path {
        &self.partial_path
    }

    pub(super) fn discard(self) -> io::Result<()> {
        fs::remove_file(self.partial_path)
    }

    /// Syncs the file, and replaces its destination with it.
    pub(crate) fn finish(self) -> io::Result<()> {
        let file = self.file.into_inner()?;
        disk::sync(&file)?;
        replace(&self.partial_path, &self.destination)
    }
}

impl Write for PartialFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_line_is_judged_by_its_start_if_it_is_whole() {
        let directory = tempfile::tempdir().unwrap();
        let mut part = PartialFile::open(&directory.path().join("out"), "j").unwrap();
        let long = "x".repeat(3 * HEAD_BYTES as usize);
        write!(part, "{long}\n{long}")
            .and_then(|()| part.flush())
            .unwrap();
        part.keep(|head| head.len() as u64 == HEAD_BYTES).unwrap();
        assert_eq!(fs::metadata(part.path()).unwrap().len(), 3 * HEAD_BYTES + 1);
    }

    #[test]
    fn partial_file_resumes_after_an_interruption() {
        let directory = tempfile::tempdir().unwrap();
        let destination = directory.path().join("out");
        fs::write(&destination, "old").unwrap();
        let mut part = PartialFile::open(&destination, "j").unwrap();
        part.write_all(b"1\n2\n3").unwrap();
        assert!(
            PartialFile::open(&destination, "j").is_err(),
            "the file is locked"
        );
        drop(part);
        let mut part = PartialFile::open(&destination, "j").unwrap();
        part.keep(|line| line != b"2\n").unwrap();
        part.write_all(b"b\n").unwrap();
        assert_eq!(fs::read(&destination).unwrap(), b"old", "not replaced yet");
        part.finish().unwrap();
        assert_eq!(fs::read(&destination).unwrap(), b"1\nb\n");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
