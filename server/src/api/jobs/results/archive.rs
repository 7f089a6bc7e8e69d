//! Results as a streamed ZIP archive, with the files that the CLI would write into a directory.

use std::collections::VecDeque;
use std::io::{self, Cursor, Read, Write};
use std::ops::Range;
use std::sync::mpsc;

use axum::body::Bytes;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use datasets::export::csv::CsvOptions;
use datasets::export::{InlineFiles, in_named_format};
use http_api::ProblemKind;
use shared::ids::Digest32;
use shared::limits::MAX_ARCHIVE_ITEMS;
use shared::outputs::{Layout, MAX_RESULT_BYTES, NameTemplate, Piece, Placement};
use store::StoreError;
use store::blobs::ReadableFiles;
use zip::write::{SimpleFileOptions, StreamWriter};
use zip::{CompressionMethod, ZipWriter};

use super::source::{self, Entry, Input, Source};
use crate::api::jobs::missing_inputs::DATASET_GONE;
use crate::http::problem::ApiError;

/// Memory limit of the ZIP index, and the size of an entry without its name.
const MAX_INDEX_BYTES: usize = 128 << 20;
const INDEX_ENTRY_BYTES: usize = 400;
/// Input for one chunk of the response. A multiple of 3, so that base64 needs no padding between chunks.
const CHUNK_BYTES: u64 = 3 << 17;
/// The file that says why an archive's files have no names but their indexes.
const MISSING_INPUT: &str = "missing-input.txt";

/// Checks a request for the items in `range` before the response starts, and parses its `name` template.
pub(super) async fn check(
    name: Option<&String>,
    input: Input,
    range: Range<u64>,
) -> Result<Option<NameTemplate>, ApiError> {
    let count = range.end.saturating_sub(range.start);
    if count > MAX_ARCHIVE_ITEMS {
        return Err(ApiError::Refused(
            ProblemKind::NeedsNdjson,
            format!(
                "An archive holds {MAX_ARCHIVE_ITEMS} items, not {count}; use format=ndjson, or request a range with from and limit."
            ),
        ));
    }
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    let invalid = |problem| ApiError::BadRequest(format!("name {problem}."));
    let template = NameTemplate::new(name).map_err(invalid)?;
    let items = match input {
        Input::None | Input::Indexes => None,
        Input::Items(items) => Some(items),
        Input::Gone => return Ok(Some(template.by_index())),
    };
    let first = source::read(move || {
        let mut text = Vec::new();
        if let Some(items) = items.filter(|items| items.count() > 0) {
            items.read_into(0..1, &mut text)?;
        }
        Ok(String::from_utf8(text).unwrap_or_default())
    });
    template.name(0, &first.await?).map_err(invalid)?;
    Ok(Some(template))
}

enum Step {
    Start(String),
    Open { hash: Digest32, is_base64: bool },
    Copy(Box<dyn Read + Send>, bool),
}

/// One archive that is being sent.
pub(super) struct Archive {
    source: Source,
    layout: Layout,
    csv_options: CsvOptions,
    steps: VecDeque<Step>,
    /// The stored files that `steps` name.
    files: ReadableFiles,
    /// The files that are within the JSON of their result.
    inline: Option<InlineFiles>,
    index_bytes: usize,
    /// `None` once the archive is complete.
    zip: Option<ZipWriter<StreamWriter<Sink>>>,
    written: mpsc::Receiver<Vec<u8>>,
}

/// The writer's output. `ZipWriter` does not lend its inner writer, so the bytes leave through a channel.
struct Sink(mpsc::Sender<Vec<u8>>);

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // An archive that is dropped early still writes its index, which must not look like an error.
        let _ = self.0.send(bytes.to_vec());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Archive {
    pub(super) fn new(
        source: Source,
        template: Option<NameTemplate>,
        csv_options: CsvOptions,
    ) -> Self {
        let (sink, written) = mpsc::channel();
        let mut steps = VecDeque::new();
        if matches!(source.input, Input::Gone) {
            let text = format!(
                "{DATASET_GONE} So the results are named by their items' indexes, from 0.\n"
            );
            steps.extend([
                Step::Start(MISSING_INPUT.into()),
                step_of(Piece::Bytes(text.into())),
            ]);
        }
        Self {
            source,
            // The archive may be unpacked on any system.
            layout: Layout::new(template, true),
            csv_options,
            steps,
            files: ReadableFiles::default(),
            inline: None,
            index_bytes: 0,
            zip: Some(ZipWriter::new_stream(Sink(sink))),
            written,
        }
    }

    /// Returns the next chunk of the response, or `None` after the last.
    pub(super) async fn chunk(mut self) -> Result<Option<(Bytes, Self)>, StoreError> {
        while self.zip.is_some() {
            if self.steps.is_empty()
                && let Some((entry, inline)) = self.source.next_with_files().await?
            {
                self.inline = inline;
                self = self.queue(entry).await?;
                continue;
            }
            self = source::read(move || self.advance().map(|()| self)).await?;
            let bytes = self.written.try_iter().collect::<Vec<_>>().concat();
            if !bytes.is_empty() {
                return Ok(Some((bytes.into(), self)));
            }
        }
        Ok(None)
    }

    /// Adds the steps that write an item's files, or else its error.
    async fn queue(mut self, entry: Entry) -> Result<Self, StoreError> {
        let Entry {
            index,
            item,
            outcome,
        } = entry;
        let name = self.layout.name(index, item.as_deref().unwrap_or("null"));
        let (mut this, name, placed) = source::read(move || {
            let placed = outcome.and_then(|value| {
                let placed = self.layout.place(index, &name, &value);
                placed
                    .and_then(|it| in_named_format(it, &value, self.csv_options))
                    .map_err(|reason| source::unavailable(&reason))
            });
            Ok((self, name, placed))
        })
        .await?;
        let checked = match placed {
            Ok(placed) => {
                let checked =
                    check_files(&this.source.export, this.inline.as_ref(), &placed).await?;
                checked.map(|files| {
                    this.files = files;
                    placed
                })
            }
            Err(message) => Err(message),
        };
        let placed = checked.unwrap_or_else(|error| this.layout.place_error(index, &name, &error));
        for file in placed.files {
            this.index_bytes += INDEX_ENTRY_BYTES + 2 * file.path.len();
            this.steps.push_back(Step::Start(file.path));
            this.steps.extend(file.pieces.into_iter().map(step_of));
        }
        if this.index_bytes > MAX_INDEX_BYTES {
            tracing::warn!("too many files for one ZIP archive; use from and limit");
            return Err(StoreError::Failed);
        }
        Ok(this)
    }

    /// Writes about one chunk. Finishes the archive if no steps are queued.
    fn advance(&mut self) -> io::Result<()> {
        if self.steps.is_empty() {
            self.zip.take().map(ZipWriter::finish).transpose()?;
        }
        let mut done = 0;
        while done < CHUNK_BYTES
            && let (Some(zip), Some(step)) = (&mut self.zip, self.steps.pop_front())
        {
            match step {
                Step::Start(path) => {
                    // Some tools cannot unpack streamed entries that are not compressed.
                    let options = SimpleFileOptions::default()
                        .compression_method(CompressionMethod::Deflated)
                        .compression_level(Some(1));
                    zip.start_file(path, options)?;
                }
                Step::Open { hash, is_base64 } => {
                    let inline = self.inline.as_ref().map(|it| it.read(hash)).transpose()?;
                    let content: Box<dyn Read + Send> = match inline.flatten() {
                        Some(bytes) => Box::new(Cursor::new(bytes)),
                        None => Box::new(self.files.get(hash)?.open()?),
                    };
                    self.steps.push_front(Step::Copy(content, is_base64));
                }
                Step::Copy(mut content, is_base64) => {
                    let mut bytes = Vec::new();
                    let read = content.by_ref().take(CHUNK_BYTES).read_to_end(&mut bytes)? as u64;
                    match is_base64 {
                        true => zip.write_all(BASE64.encode(bytes).as_bytes())?,
                        false => zip.write_all(&bytes)?,
                    }
                    if read == CHUNK_BYTES {
                        self.steps.push_front(Step::Copy(content, is_base64));
                    }
                    done += read;
                }
            }
        }
        Ok(())
    }
}

fn step_of(piece: Piece) -> Step {
    match piece {
        Piece::Bytes(bytes) => Step::Copy(Box::new(Cursor::new(bytes)), false),
        Piece::File(hash) => Step::Open {
            hash,
            is_base64: false,
        },
        Piece::Base64(hash) => Step::Open {
            hash,
            is_base64: true,
        },
    }
}

/// Checks that the key may read every stored file of a result, and bounds their size, so that no entry needs ZIP64.
async fn check_files(
    export: &source::Export,
    inline: Option<&InlineFiles>,
    placed: &Placement,
) -> Result<Result<ReadableFiles, String>, StoreError> {
    let (mut files, mut total) = (ReadableFiles::default(), 0);
    for file in &placed.files {
        for piece in &file.pieces {
            if let Piece::File(hash) | Piece::Base64(hash) = piece {
                if let Some(bytes) = inline.and_then(|it| it.size(*hash)) {
                    total += bytes;
                } else {
                    match export.file(*hash).await? {
                        Ok(file) => {
                            total += file.bytes();
                            files.insert(file);
                        }
                        Err(message) => return Ok(Err(message)),
                    }
                }
            }
            if total > MAX_RESULT_BYTES {
                let reason = format!("its files exceed {MAX_RESULT_BYTES} bytes");
                return Ok(Err(source::unavailable(&reason)));
            }
        }
    }
    Ok(Ok(files))
}
