//! Streaming decompression of gzip and Zstandard.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, Write};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

use crate::error::DatasetError;
use crate::items::Sink;

const CHUNK_BYTES: usize = 256 * 1024;

/// Decompresses `file` into a temporary file of `sink`. Returns `None` if it is not compressed.
pub(crate) fn decompress(
    mut file: &File,
    max_bytes: u64,
    sink: &mut dyn Sink,
) -> Result<Option<File>, DatasetError> {
    file.rewind()?;
    let mut source = BufReader::new(file);
    let (format, mut decoder): (_, Box<dyn Read>) = match source.fill_buf()? {
        [0x1f, 0x8b, ..] => ("gzip", Box::new(MultiGzDecoder::new(source))),
        // The second pattern is a skippable frame, which pzstd writes first.
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            ("Zstandard", Box::new(Zstd::new(source)))
        }
        _ => return Ok(None),
    };
    let mut plain = sink.temp_file()?;
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut total = 0;
    loop {
        let read = decoder
            .read(&mut chunk)
            .map_err(|error| match error.raw_os_error() {
                Some(_) => DatasetError::Io(error),
                None => DatasetError::Corrupt {
                    format,
                    cause: error.to_string(),
                },
            })?;
        if read == 0 {
            return Ok(Some(plain));
        }
        total += read as u64;
        if total > max_bytes {
            return Err(DatasetError::DecompressedTooLarge { max: max_bytes });
        }
        sink.reserve(read as u64)?;
        plain.write_all(&chunk[..read])?;
    }
}

/// A Zstandard reader. Unlike ruzstd's own, it continues after the first frame and verifies checksums.
pub(crate) struct Zstd<R> {
    source: R,
    frame: FrameDecoder,
}

impl<R: BufRead> Zstd<R> {
    pub(crate) fn new(source: R) -> Self {
        Self {
            source,
            frame: FrameDecoder::new(),
        }
    }

    fn next_frame(&mut self) -> io::Result<()> {
        match self.frame.reset(&mut self.source) {
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => {
                let skipped =
                    io::copy(&mut (&mut self.source).take(length.into()), &mut io::sink())?;
                match skipped == u64::from(length) {
                    true => Ok(()),
                    false => Err(io::ErrorKind::UnexpectedEof.into()),
                }
            }
            result => result.map_err(io::Error::other),
        }
    }
}

impl<R: BufRead> Read for Zstd<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if !self.frame.is_finished() {
                let decoded = self
                    .frame
                    .decode_blocks(&mut self.source, BlockDecodingStrategy::UptoBlocks(1));
                decoded.map_err(io::Error::other)?;
                continue;
            }
            let expected = self.frame.get_checksum_from_data();
            if expected.is_some() && expected != self.frame.get_calculated_checksum() {
                return Err(io::Error::other("checksum mismatch"));
            }
            if self.source.fill_buf()?.is_empty() {
                return Ok(0);
            }
            self.next_frame()?;
        }
        self.frame.read(buffer)
    }
}
