//! Uploads the input of `cluster map` to the server as one dataset.

use std::io::{self, Read};
use std::path::Path;

use http_api::{Column, DataFormat, DatasetSummary, DatasetView, Doubt, OptionStyle, UploadLimits};
use sdk::{Client, ReadOptions};
use shared::ids::{DatasetId, Digest32};
use ureq::http::Method;

use super::joined_tables::JoinedTables;
use super::kind::{Kind, options_for};
use super::report::{note_partition, report, report_items};
use super::sample_sheet::Sheets;
use super::{
    CHUNK_BYTES, Input, STDIN, compressed, files, local_table, parquet_parts, placeholders,
};
use crate::connection::secret_search::SecretSearch;
use crate::connection::upload::{FileError, FileResult, Pieces, Uploader, rejection};
use crate::job::delivery::Destination;
use crate::job::limits;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// The most doubts that are printed as notes.
const MAX_DOUBT_NOTES: usize = 20;

/// The input after it has become a dataset on the server.
#[derive(Debug)]
pub(crate) struct Uploaded {
    pub(crate) dataset: DatasetId,
    /// An identifier that is stable for the same content and options, unlike the dataset's id.
    pub(crate) fingerprint: String,
    /// The number of files that were left out because of an error.
    pub(crate) failed_files: u64,
    pub(crate) items: u64,
    /// The number of columns, if the input is one table.
    pub(crate) columns: usize,
    doubts: Vec<Doubt>,
}

impl Uploaded {
    fn new(dataset: &DatasetView, fingerprint: String, failed_files: u64) -> Self {
        Self {
            dataset: dataset.dataset,
            fingerprint,
            failed_files,
            items: dataset.items,
            columns: dataset.columns.len(),
            doubts: dataset.doubts.clone(),
        }
    }

    /// Prints the doubts about the input, once the server has found that none of them concerns the program.
    pub(crate) fn note_doubts(&self) {
        for doubt in self.doubts.iter().take(MAX_DOUBT_NOTES) {
            output::err(&format!("Note: {}", output::one_line(&doubt.message)));
        }
    }
}

impl Input {
    /// Uploads the input and reports how it was read. The output is left out of input directories.
    pub(crate) fn upload(
        &self,
        client: &Client,
        limits: &UploadLimits,
        destination: &Destination,
    ) -> Result<Uploaded, Failure> {
        let progress = Progress::of("files");
        let mut joined = JoinedTables::new(self.allows_mixed_columns);
        let (pieces, failed_files) = match (&self.kind, self.paths.as_slice()) {
            (Kind::Files(origin), paths) => files::upload(
                client,
                limits,
                &progress,
                paths,
                (*origin, &self.origins),
                destination,
            )?,
            (Kind::SampleSheet(columns), _) => {
                let (sheets, failed_sheets) = self.read_sheets(columns, &mut joined)?;
                let (pieces, failed) = sheets.upload(client, limits, &progress, destination)?;
                (pieces, failed_sheets + failed)
            }
            (Kind::ParquetParts, paths) => {
                let options = local_table::options_of(&ReadOptions {
                    advice: Some(OptionStyle::LOCAL_FLAGS),
                    ..self.options.clone()
                });
                let options = options.map_err(|error| Failure::usage(error.to_string()))?;
                let mut pieces = Pieces::new(Uploader::new(client, &progress));
                let table = parquet_parts::read(
                    paths,
                    destination.path(),
                    &options,
                    &mut pieces,
                    &mut joined,
                )?;
                report_items(
                    table.rows,
                    DataFormat::Parquet,
                    &table.columns,
                    &table.notes,
                    "",
                );
                (pieces.finish()?, table.failed)
            }
            (Kind::Grid(text), _) => {
                let mut pieces = Pieces::new(Uploader::new(client, &progress));
                pieces.push(text.as_bytes())?;
                let pieces = pieces.finish()?;
                let options = ReadOptions {
                    format: Some(DataFormat::Grid),
                    ..ReadOptions::default()
                };
                let create = || {
                    client
                        .create_dataset(&pieces, &options)
                        .map(Ok)
                        .or_else(|error| rejection(error).map(Err))
                };
                let dataset = Uploader::new(client, &progress).retry(create);
                progress.clear();
                let dataset =
                    dataset?.map_err(|error| Failure::usage(output::one_line(&error.reason)))?;
                report(&dataset);
                return Ok(Uploaded::new(&dataset, text.clone(), 0));
            }
            (Kind::Rows, [path]) => {
                let read = self.read_file(client, limits, path)?;
                let (dataset, fingerprint) =
                    read.map_err(|error| Failure::message(error.describe(path)))?;
                report(&dataset);
                note_partition(path, dataset.format, &dataset.columns);
                return Ok(Uploaded::new(&dataset, fingerprint, 0));
            }
            (Kind::Rows, _) => self.concatenate(client, limits, &progress, &mut joined)?,
        };
        let options = ReadOptions {
            format: Some(DataFormat::Ndjson),
            doubts: joined.into_doubts(),
            ..ReadOptions::default()
        };
        let dataset =
            Uploader::new(client, &progress).retry(|| client.create_dataset(&pieces, &options));
        progress.clear();
        let dataset: DatasetView = dataset?;
        let count = |noun| output::counted(dataset.items, noun);
        if matches!(self.kind, Kind::Files(_)) {
            output::err(&format!("Read {}", count("file")));
        } else if self.paths.len() > 1 {
            output::err(&format!("Read {} in total", count("item")));
        }
        Ok(Uploaded::new(&dataset, format!("{pieces:?}"), failed_files))
    }

    /// Reads tables with file columns. Also returns the number of tables that failed.
    fn read_sheets(
        &self,
        columns: &[String],
        joined: &mut JoinedTables,
    ) -> Result<(Sheets<'_>, u64), Failure> {
        let (mut sheets, mut failed) = (Sheets::default(), 0);
        let is_only = self.paths.len() == 1;
        for path in &self.paths {
            let options = options_for(path, &self.options);
            match sheets.add(path, &options, columns) {
                Ok(mut table) => self.take_note_of((path, &options), &mut table, joined)?,
                Err(error) if is_only => return Err(Failure::message(error.describe(path))),
                Err(error) => {
                    output::err(&error.describe(path));
                    failed += 1;
                }
            }
        }
        match failed < self.paths.len() {
            true => Ok((sheets, failed as u64)),
            false => Err(Failure::message("None of the input files could be read")),
        }
    }

    /// Makes a dataset of one file. Also returns its fingerprint.
    fn read_file(
        &self,
        client: &Client,
        limits: &UploadLimits,
        path: &Path,
    ) -> FileResult<(DatasetView, String)> {
        let options = options_for(path, &self.options);
        if let Err(error) = check_size(path, &options, limits) {
            return Ok(Err(error));
        }
        let progress = Progress::of("files");
        let secrets = SecretSearch::new(Some(client.key())).of_rows();
        let content = match compressed::open_searched(path, &options, limits, secrets)? {
            Ok(content) => content,
            Err(error) => return Ok(Err(error)),
        };
        let length = (path != STDIN && path.is_file()).then(|| limits::size_of(path));
        let mut pieces = Pieces::new(Uploader::new(client, &progress));
        if let Err(error) = push_all(&mut pieces, &progress, content, length)? {
            return Ok(Err(error));
        }
        let pieces = pieces.finish()?;
        let create = || {
            client
                .create_dataset(&pieces, &options)
                .map(Ok)
                .or_else(|error| rejection(error).map(Err))
        };
        let dataset = Uploader::new(client, &progress).retry(create);
        progress.clear();
        let dataset: Result<DatasetView, _> = dataset?;
        if let Ok(view) = &dataset {
            placeholders::check_hidden(&self.templates, &view.columns)
                .inspect_err(|_| discard(client, view.dataset))?;
        }
        Ok(dataset.map(|mut dataset| {
            let notes = self.placeholder_notes((path, &options), dataset.format, &dataset.columns);
            dataset.notes.extend(notes);
            (dataset, format!("{pieces:?}{options:?}"))
        }))
    }

    /// Reads each file separately, since each has its own header and encoding, and uploads their items as one NDJSON
    /// stream. Returns its pieces, and the number of files that failed.
    fn concatenate(
        &self,
        client: &Client,
        limits: &UploadLimits,
        progress: &Progress,
        joined: &mut JoinedTables,
    ) -> Result<(Vec<Digest32>, u64), Failure> {
        let mut all = Pieces::new(Uploader::new(client, progress));
        let (mut has_read, mut failed) = (false, 0);
        for path in &self.paths {
            let options = options_for(path, &self.options);
            let read = check_size(path, &options, limits)
                .and_then(|()| local_table::to_ndjson(path, &options, limits));
            let (items, mut table) = match read {
                Ok(read) => read,
                Err(error) => {
                    output::err(&error.describe(path));
                    failed += 1;
                    continue;
                }
            };
            self.take_note_of((path, &options), &mut table, joined)?;
            if !std::mem::replace(&mut has_read, true) {
                note_partition(path, table.format, &table.columns);
            }
            push_all(&mut all, progress, items, Some(table.bytes + table.items))?
                .map_err(|error| Failure::message(error.describe(path)))?;
            progress.clear();
        }
        match has_read {
            true => Ok((all.finish()?, failed)),
            false => Err(Failure::message("None of the input files could be read")),
        }
    }

    /// Checks and reports a table that this machine has read.
    fn take_note_of(
        &self,
        (path, options): (&Path, &ReadOptions),
        table: &mut DatasetSummary,
        joined: &mut JoinedTables,
    ) -> Result<(), Failure> {
        placeholders::check_hidden(&self.templates, &table.columns)?;
        joined.add(path, table.format, &table.columns, &table.doubts);
        let notes = self.placeholder_notes((path, options), table.format, &table.columns);
        table.notes.extend(notes);
        let prefix = match self.paths.len() {
            1 => String::new(),
            _ => format!("{}: ", path.display()),
        };
        report_items(
            table.items,
            table.format,
            &table.columns,
            &table.notes,
            &prefix,
        );
        Ok(())
    }

    fn placeholder_notes(
        &self,
        table: (&Path, &ReadOptions),
        format: DataFormat,
        columns: &[Column],
    ) -> Vec<String> {
        placeholders::notes(
            &self.templates,
            columns,
            (format == DataFormat::Csv).then_some(table),
        )
    }
}

/// Frees the quota of a dataset that no job will use. If this fails, the dataset expires later.
pub(crate) fn discard(client: &Client, dataset: DatasetId) {
    let _ = client.ask(Method::DELETE, &format!("/api/datasets/{dataset}"), None);
}

/// A dataset that is discarded unless a job gets it.
pub(crate) struct Unclaimed<'a> {
    client: &'a Client,
    dataset: Option<DatasetId>,
}

impl<'a> Unclaimed<'a> {
    pub(crate) const fn new(client: &'a Client, dataset: DatasetId) -> Self {
        Self {
            client,
            dataset: Some(dataset),
        }
    }

    pub(crate) fn keep(mut self) {
        self.dataset = None;
    }
}

impl Drop for Unclaimed<'_> {
    fn drop(&mut self) {
        if let Some(dataset) = self.dataset {
            discard(self.client, dataset);
        }
    }
}

fn check_size(path: &Path, options: &ReadOptions, limits: &UploadLimits) -> Result<(), FileError> {
    let is_workbook = match options.format {
        Some(format) => format == DataFormat::Xlsx,
        None => (path.extension()).is_some_and(|it| it.eq_ignore_ascii_case("xlsx")),
    };
    let checked = limits.check_table(limits::size_of(path), is_workbook);
    checked.map_err(|problem| FileError::too_large(&problem))
}

fn push_all(
    pieces: &mut Pieces<'_>,
    progress: &Progress,
    mut content: impl Read,
    length: Option<u64>,
) -> FileResult<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut sent = 0;
    loop {
        match content.read(&mut chunk) {
            Ok(0) => return Ok(Ok(())),
            Ok(read) => {
                pieces.push(&chunk[..read])?;
                sent += read as u64;
                progress.sent(sent, length);
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Ok(Err(error.into())),
        }
    }
}
