//! A sliding window over a file, decoded to UTF-8.

use std::fs::File;
use std::io::{Seek, SeekFrom};

use encoding_rs::{Decoder, DecoderResult, UTF_8};

use crate::encoding::{Charset, chunk_size, fill};
use crate::error::DatasetError;

pub(crate) struct Text<'f> {
    file: &'f File,
    /// Read size in bytes.
    chunk: usize,
    /// `None` for UTF-8, which [`crate::encoding::detect`] has checked.
    decoding: Option<Decoding>,
    buffer: Vec<u8>,
    from: usize,
    to: usize,
    is_whole: bool,
}

struct Decoding {
    decoder: Decoder,
    encoding: &'static str,
    raw: Vec<u8>,
    /// Line breaks so far, for the line number in errors.
    lines: u64,
}

impl<'f> Text<'f> {
    /// Opens the text at its start, after any byte order mark.
    pub(crate) fn open(mut file: &'f File, charset: &Charset) -> Result<Self, DatasetError> {
        file.seek(SeekFrom::Start(charset.bom_bytes))?;
        let chunk = chunk_size(file)?;
        let decoding = (charset.encoding != UTF_8).then(|| Decoding {
            decoder: charset.encoding.new_decoder_without_bom_handling(),
            encoding: charset.encoding.name(),
            raw: vec![0; chunk],
            lines: 0,
        });
        Ok(Self {
            file,
            chunk,
            decoding,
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
        self.buffer.copy_within(self.from..self.to, 0);
        self.to -= self.from;
        self.from = 0;
        let remaining = match &self.decoding {
            Some(decoding) => {
                let most = &decoding.decoder;
                let most = most.max_utf8_buffer_length_without_replacement(self.chunk);
                most.unwrap_or(4 * self.chunk)
            }
            None => self.chunk,
        };
        if self.buffer.len() < self.to + remaining {
            self.buffer.resize(self.to + remaining, 0);
        }
        let free = &mut self.buffer[self.to..];
        let Some(decoding) = &mut self.decoding else {
            let read = fill(self.file, free)?;
            self.to += read;
            self.is_whole = read < free.len();
            return Ok(());
        };
        let read = fill(self.file, &mut decoding.raw)?;
        self.is_whole = read < self.chunk;
        let raw = &decoding.raw[..read];
        let decoder = &mut decoding.decoder;
        let (result, _, written) =
            decoder.decode_to_utf8_without_replacement(raw, free, self.is_whole);
        decoding.lines += memchr::memchr_iter(b'\n', &free[..written]).count() as u64;
        if result != DecoderResult::InputEmpty {
            return Err(DatasetError::Encoding {
                line: decoding.lines + 1,
                encoding: decoding.encoding,
            });
        }
        self.to += written;
        Ok(())
    }
}
