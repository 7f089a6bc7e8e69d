//! A sliding window over a file, decoded to UTF-8.

use std::fs::File;
use std::io::{Read, Seek};

use encoding_rs::{Decoder, DecoderResult, Encoding};

use crate::error::DatasetError;

/// Read size: large enough to amortize system calls, small enough for the CPU cache.
const CHUNK_BYTES: u64 = 256 * 1024;

pub(crate) struct Text<'f> {
    file: &'f File,
    decoder: Decoder,
    raw: Vec<u8>,
    /// The numbers of LF and of CR so far, for the line number in errors. A file may end its lines with either.
    line_ends: [u64; 2],
    buffer: Vec<u8>,
    from: usize,
    to: usize,
    is_whole: bool,
}

impl<'f> Text<'f> {
    /// Opens the text at its start, after any byte order mark.
    pub(crate) fn open(
        mut file: &'f File,
        encoding: &'static Encoding,
    ) -> Result<Self, DatasetError> {
        file.rewind()?;
        Ok(Self {
            file,
            decoder: encoding.new_decoder_with_bom_removal(),
            raw: Vec::new(),
            line_ends: [0; 2],
            buffer: Vec::new(),
            from: 0,
            to: 0,
            is_whole: false,
        })
    }

    /// Returns the text that has been read and not yet consumed.
    pub(crate) fn ahead(&self) -> &[u8] {
        &self.buffer[self.from..self.to]
    }

    /// Whether [`Self::ahead`] reaches to the end of the file.
    pub(crate) fn is_whole(&self) -> bool {
        self.is_whole
    }

    pub(crate) fn consume(&mut self, bytes: usize) {
        self.from += bytes;
    }

    /// Reads the next chunk and appends it to [`Self::ahead`].
    pub(crate) fn more(&mut self) -> Result<(), DatasetError> {
        if self.is_whole {
            return Ok(());
        }
        self.buffer.copy_within(self.from..self.to, 0);
        self.to -= self.from;
        self.from = 0;
        self.raw.clear();
        let read = self.file.take(CHUNK_BYTES).read_to_end(&mut self.raw)?;
        self.is_whole = (read as u64) < CHUNK_BYTES;
        let most = self
            .decoder
            .max_utf8_buffer_length_without_replacement(read);
        let end = self.to + most.expect("a chunk is small");
        if self.buffer.len() < end {
            self.buffer.resize(end, 0);
        }
        let free = &mut self.buffer[self.to..];
        let (result, _, written) =
            self.decoder
                .decode_to_utf8_without_replacement(&self.raw, free, self.is_whole);
        for (count, end) in self.line_ends.iter_mut().zip(*b"\n\r") {
            *count += memchr::memchr_iter(end, &free[..written]).count() as u64;
        }
        if result != DecoderResult::InputEmpty {
            return Err(DatasetError::Encoding {
                line: self.line_ends[0].max(self.line_ends[1]) + 1,
                encoding: self.decoder.encoding().name(),
            });
        }
        self.to += written;
        Ok(())
    }
}
