//! Uploads the input of `cluster map` to the server as one dataset.

use std::io::{self, Read};
use std::path::Path;

use http_api::{Column, DataFormat, DatasetItems, DatasetView, Doubt, OptionStyle, UploadLimits};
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

/// The most items that the server returns at once.
const PAGE_ITEMS: u64 = 10_000;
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
                report(&dataset, "");
                return Ok(Uploaded::new(&dataset, text.clone(), 0));
            }
            (Kind::Rows, [path]) => {
                let read = self.read_file(client, limits, path)?;
                let (dataset, fingerprint) =
                    read.map_err(|error| Failure::message(error.describe(path)))?;
                report(&dataset, "");
                note_partition(path, &dataset);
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
            match sheets.add(path, path == STDIN, &options, columns) {
                Ok(mut read) => {
                    placeholders::check_hidden(&self.templates, &read.columns)?;
                    joined.add(path, read.format, &read.columns, &read.doubts);
                    read.notes.extend(self.placeholder_notes(
                        (path, &options),
                        read.format,
                        &read.columns,
                    ));
                    let prefix = format!("{}: ", path.display());
                    let prefix = if is_only { "" } else { &prefix };
                    report_items(read.items, read.format, &read.columns, &read.notes, prefix);
                }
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
        let is_workbook = options.format.map_or_else(
            || {
                path.extension()
                    .is_some_and(|it| it.eq_ignore_ascii_case("xlsx"))
            },
            |format| format == DataFormat::Xlsx,
        );
        if let Err(problem) = limits.check_table(limits::size_of(path), is_workbook) {
            return Ok(Err(FileError::too_large(&problem)));
        }
        let progress = Progress::of("files");
        let secrets = SecretSearch::new(Some(client.key())).of_rows();
        let content = match compressed::open_searched(path, &options, limits, secrets)? {
            Ok(content) => content,
            Err(error) => return Ok(Err(error)),
        };
        let length = (path != STDIN && path.is_file()).then(|| limits::size_of(path));
        let pieces = match upload_file(client, &progress, content, length)? {
            Ok(pieces) => pieces,
            Err(error) => return Ok(Err(error)),
        };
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

    /// Has the server read each file separately, since each has its own header and encoding, and uploads their items as
    /// one NDJSON stream. Returns its pieces, and the number of files that failed.
    fn concatenate(
        &self,
        client: &Client,
        limits: &UploadLimits,
        progress: &Progress,
        joined: &mut JoinedTables,
    ) -> Result<(Vec<Digest32>, u64), Failure> {
        let mut uploader = Uploader::new(client, progress);
        let mut all = Pieces::new(Uploader::new(client, progress));
        let (mut has_read, mut failed) = (false, 0);
        for path in &self.paths {
            let dataset = match self.read_file(client, limits, path)? {
                Ok((dataset, _)) => dataset,
                Err(error) => {
                    output::err(&error.describe(path));
                    failed += 1;
                    continue;
                }
            };
            report(&dataset, &format!("{}: ", path.display()));
            if !std::mem::replace(&mut has_read, true) {
                note_partition(path, &dataset);
            }
            joined.add(path, dataset.format, &dataset.columns, &dataset.doubts);
            let (id, mut next) = (dataset.dataset.to_string(), Some(0));
            while let Some(from) = next {
                let page: DatasetItems =
                    uploader.retry(|| client.dataset_items(&id, from, PAGE_ITEMS))?;
                for item in &page.items {
                    all.push(item.get().as_bytes())?;
                    all.push(b"\n")?;
                }
                next = page.next;
            }
            discard(client, dataset.dataset);
        }
        match has_read {
            true => Ok((all.finish()?, failed)),
            false => Err(Failure::message("None of the input files could be read")),
        }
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

fn upload_file(
    client: &Client,
    progress: &Progress,
    mut content: impl Read,
    length: Option<u64>,
) -> FileResult<Vec<Digest32>> {
    let mut pieces = Pieces::new(Uploader::new(client, progress));
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut sent = 0;
    loop {
        match content.read(&mut chunk) {
            Ok(0) => return pieces.finish().map(Ok),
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
