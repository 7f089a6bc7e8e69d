//! The input of `cluster map`: files, standard input or directories, uploaded as one dataset.

mod directory;
mod files;
mod item_list;
mod local_table;
mod parquet_parts;
mod placeholders;
mod sample_sheet;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use sdk::{CallError, Client, ReadOptions};
use shared::api::{Column, DataFormat, DatasetItems, DatasetView};
use shared::ids::{DatasetId, Digest32};
use ureq::http::Method;

use crate::connection::upload::{FileResult, Pieces, Uploader, rejection};
use crate::job::advice;
use crate::job::delivery::Destination;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;
pub(crate) use directory::{files_in, name_in};
use files::NamesFrom;
pub(crate) use files::expand;
use sample_sheet::Sheets;

const CHUNK_BYTES: usize = 64 << 10;
/// The most items that the server returns at once.
const PAGE_ITEMS: u64 = 10_000;
const STDIN: &str = "-";
/// The `--format` that makes each file one item. The server does not know it.
const FILES_FORMAT: &str = "files";

#[derive(Debug, clap::Args)]
pub(crate) struct InputArgs {
    /// The data: files (also .gz or .zst), glob patterns, directories, or - for standard input. Several are concatenated (required)
    #[arg(long, value_name = "PATH", num_args = 1..)]
    pub(crate) input: Vec<String>,
    /// Input format: csv, ndjson, json, xlsx, parquet, lines, or files to make each file one item [default: detected from the name and content]
    #[arg(long)]
    format: Option<String>,
    /// A column whose cells are paths; each file is sent with its row (repeatable)
    #[arg(long, value_name = "NAME")]
    file_column: Vec<String>,
    /// Column types, like zip:text,price:number (also boolean, date) [default: inferred]
    #[arg(long)]
    types: Option<String>,
    /// Line number of the header row, or none [default: detected]
    #[arg(long, value_name = "LINE")]
    header: Option<String>,
    /// Cell separator: one character, or tab [default: detected]
    #[arg(long, value_name = "CHARACTER")]
    delimiter: Option<String>,
    /// Cell quoting: double, or none to read " as an ordinary character [default: auto, which is double with a check for stray quotes]
    #[arg(long, value_name = "STYLE")]
    quote: Option<String>,
    /// Skip lines that start with this character, such as '#'
    #[arg(long, value_name = "CHARACTER")]
    comment: Option<String>,
    /// Text encoding, such as utf-8, windows-1252 or shift_jis [default: detected]
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    /// Worksheet to read from an XLSX file [default: the first with a table]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
}

impl InputArgs {
    pub(crate) fn stdin_count(&self) -> usize {
        self.input.iter().filter(|path| *path == STDIN).count()
    }
}

/// The way in which the input becomes items.
#[derive(Debug)]
enum Kind {
    /// The server parses each file.
    Rows,
    /// Each file is an item.
    Files(NamesFrom),
    /// Rows, with the files that these columns name.
    SampleSheet(Vec<String>),
    /// The rows of all Parquet files in directories.
    ParquetParts,
}

#[derive(Debug)]
pub(crate) struct Input {
    paths: Vec<PathBuf>,
    kind: Kind,
    options: ReadOptions,
    /// The texts in which placeholders are filled in.
    templates: Vec<String>,
    /// See [`Self::keep_names`].
    origins: Vec<PathBuf>,
}

/// The input after it has become a dataset on the server.
#[derive(Debug)]
pub(crate) struct Uploaded {
    pub(crate) dataset: DatasetId,
    /// An identifier that is stable for the same content and options, unlike the dataset's id.
    pub(crate) fingerprint: String,
    /// The number of files that were left out because of an error.
    pub(crate) failed_files: u64,
}

impl Input {
    /// `needs_file` is set for a command with `{in}`.
    pub(crate) fn read(
        args: &InputArgs,
        needs_file: bool,
        templates: Vec<String>,
    ) -> Result<Self, Failure> {
        if args.input.is_empty() {
            return Err(Failure::usage(
                "Missing --input, the file or directory with your data; - is standard input",
            ));
        }
        let is_files = args.format.as_deref() == Some(FILES_FORMAT);
        let format = args.format.as_deref().filter(|_| !is_files);
        let format = format.map(str::parse).transpose();
        let options = ReadOptions {
            format: format
                .map_err(|error| Failure::usage(format!("--format {error}, {FILES_FORMAT}")))?,
            types: args.types.clone(),
            header: args.header.clone(),
            delimiter: args.delimiter.clone(),
            sheet: args.sheet.clone(),
            encoding: args.encoding.clone(),
            quote: args.quote.clone(),
            comment: args.comment.clone(),
        };
        let paths = Vec::from_iter(args.input.iter().flat_map(|it| files::expand(it)));
        let is_directory = |path: &&PathBuf| *path != STDIN && path.is_dir();
        let directories = paths.iter().filter(is_directory).count();
        let is_parsed = options != ReadOptions::default() || !args.file_column.is_empty();
        let parquet = ReadOptions {
            format: Some(DataFormat::Parquet),
            ..ReadOptions::default()
        };
        let kind = if is_files {
            if is_parsed || args.stdin_count() > 0 {
                return Err(Failure::usage(
                    "--format files passes files to the program unparsed, so it takes neither standard input nor \
                     --file-column or other reading options",
                ));
            }
            Kind::Files(NamesFrom::CommonParent)
        } else if directories > 0
            && options == parquet
            && args.file_column.is_empty()
            && args.stdin_count() == 0
        {
            Kind::ParquetParts
        } else if directories == paths.len() {
            if options.format == parquet.format {
                return Err(Failure::usage(
                    "A directory of Parquet files takes no other reading options and no --file-column; remove them, and \
                     convert values in the program",
                ));
            }
            if is_parsed {
                return Err(Failure::usage(
                    "Reading options other than --format parquet do not apply to a directory, whose files are passed to \
                     the program unparsed. To read their rows, list them: --input DIRECTORY/*.csv",
                ));
            }
            Kind::Files(NamesFrom::EachDirectory)
        } else if needs_file && !is_parsed && paths.iter().all(|path| lacks_in(path)) {
            output::err(
                "Note: the arguments have {in}, so each input file is one item, as with --format files",
            );
            Kind::Files(NamesFrom::CommonParent)
        } else if directories > 0 {
            return Err(Failure::usage(
                "--input mixes files and directories. A file's items are its rows, and a directory's items are its \
                 files: give only one kind, or --format files",
            ));
        } else if args.file_column.is_empty() {
            Kind::Rows
        } else {
            Kind::SampleSheet(args.file_column.clone())
        };
        Ok(Self {
            paths,
            kind,
            options,
            templates,
            origins: Vec::new(),
        })
    }

    /// Names selected files from the first of these directories that contains them, and adds this run's to the list.
    pub(crate) fn keep_names(&mut self, origins: &mut Vec<PathBuf>) {
        if matches!(self.kind, Kind::Files(NamesFrom::CommonParent)) {
            let parent = files::common_parent(&self.paths);
            if !origins.iter().any(|it| parent.starts_with(it)) {
                origins.push(parent);
            }
            self.origins.clone_from(origins);
        }
    }

    /// Suggests `--file-column` if a cell of `item` names a local file.
    pub(crate) fn note_unsent_files(&self, item: &str) {
        let tables = Vec::from_iter(self.paths.iter().map(PathBuf::as_path));
        if !matches!(self.kind, Kind::Files(_))
            && let Some(note) = placeholders::file_column_note(item, &tables)
        {
            output::err(&output::one_line(&format!("Note: {note}")));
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

    /// Returns whether the items have files, so that results are likely to be files too.
    pub(crate) fn has_files(&self) -> bool {
        !matches!(self.kind, Kind::Rows | Kind::ParquetParts)
    }

    /// Fails if the results would replace an input.
    pub(crate) fn check_output(&self, output: &Path) -> Result<(), Failure> {
        let Ok(output) = fs::canonicalize(output) else {
            return Ok(());
        };
        // A terminal may be both input and output, so only files and directories are compared.
        let is_stored = output.is_file() || output.is_dir();
        let is_output =
            |path: &&PathBuf| is_stored && fs::canonicalize(path).is_ok_and(|it| it == output);
        match self.paths.iter().find(is_output) {
            None => Ok(()),
            Some(path) => Err(Failure::usage(format!(
                "--output is the same as --input {}, which would be lost: give it another name",
                path.display()
            ))),
        }
    }

    /// Uploads the input and reports how it was read. The output is left out of input directories.
    pub(crate) fn upload(
        &self,
        client: &Client,
        destination: &Destination,
    ) -> Result<Uploaded, Failure> {
        let progress = Progress::of("files");
        let (pieces, failed_files) = match (&self.kind, self.paths.as_slice()) {
            (Kind::Files(origin), paths) => files::upload(
                client,
                &progress,
                paths,
                (*origin, &self.origins),
                destination,
            )?,
            (Kind::SampleSheet(columns), _) => {
                let (sheets, failed_sheets) = self.read_sheets(columns)?;
                let (pieces, failed) = sheets.upload(client, &progress, destination)?;
                (pieces, failed_sheets + failed)
            }
            (Kind::ParquetParts, paths) => {
                let options = local_table::options_of(&self.options);
                let options = options.map_err(|error| Failure::usage(error.to_string()))?;
                let mut pieces = Pieces::new(Uploader::new(client, &progress));
                let table = parquet_parts::read(paths, destination.path(), &options, &mut pieces)?;
                report_items(
                    table.rows,
                    DataFormat::Parquet,
                    &table.columns,
                    &table.notes,
                    "",
                );
                (pieces.finish()?, table.failed)
            }
            (Kind::Rows, [path]) => {
                let read = self.read_file(client, path)?;
                let (dataset, fingerprint) =
                    read.map_err(|error| Failure::message(error.describe(path)))?;
                report(&dataset, "");
                note_partition(path, &dataset);
                return Ok(Uploaded {
                    dataset: dataset.dataset,
                    fingerprint,
                    failed_files: 0,
                });
            }
            (Kind::Rows, _) => self.concatenate(client, &progress)?,
        };
        let options = ReadOptions {
            format: Some(DataFormat::Ndjson),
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
        Ok(Uploaded {
            dataset: dataset.dataset,
            fingerprint: format!("{pieces:?}"),
            failed_files,
        })
    }

    /// Reads tables with file columns. Also returns the number of tables that failed.
    fn read_sheets(&self, columns: &[String]) -> Result<(Sheets<'_>, u64), Failure> {
        let (mut sheets, mut failed) = (Sheets::default(), 0);
        let is_only = self.paths.len() == 1;
        for path in &self.paths {
            let mut options = options_for(path, &self.options);
            options.format = options.format.filter(|it| *it != DataFormat::Lines);
            match sheets.add(path, path == STDIN, &options, columns) {
                Ok(mut read) => {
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
    fn read_file(&self, client: &Client, path: &Path) -> FileResult<(DatasetView, String)> {
        let progress = Progress::of("files");
        let pieces = match upload_file(client, &progress, path)? {
            Ok(pieces) => pieces,
            Err(error) => return Ok(Err(error)),
        };
        let options = options_for(path, &self.options);
        let create = || {
            client
                .create_dataset(&pieces, &options)
                .map(Ok)
                .or_else(|error: CallError| {
                    let mut error = rejection(error)?;
                    error.reason = advice::with_flags(&error.reason);
                    Ok(Err(error))
                })
        };
        let dataset = Uploader::new(client, &progress).retry(create);
        progress.clear();
        Ok(dataset?.map(|mut dataset: DatasetView| {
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
        progress: &Progress,
    ) -> Result<(Vec<Digest32>, u64), Failure> {
        let mut uploader = Uploader::new(client, progress);
        let mut all = Pieces::new(Uploader::new(client, progress));
        let (mut first, mut failed) = (None, 0);
        for path in &self.paths {
            let dataset = match self.read_file(client, path)? {
                Ok((dataset, _)) => dataset,
                Err(error) => {
                    output::err(&error.describe(path));
                    failed += 1;
                    continue;
                }
            };
            report(&dataset, &format!("{}: ", path.display()));
            if first.is_none() {
                note_partition(path, &dataset);
            }
            let (first_path, columns) =
                first.get_or_insert_with(|| (path, dataset.columns.clone()));
            if columns.len() != dataset.columns.len()
                || !columns.iter().all(|it| dataset.columns.contains(it))
            {
                output::err(&output::one_line(&format!(
                    "Note: {} and {} have different columns or column types; --types sets a type for all files",
                    first_path.display(),
                    path.display()
                )));
            }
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
        match first {
            Some(_) => Ok((all.finish()?, failed)),
            None => Err(Failure::message("None of the input files could be read")),
        }
    }
}

/// Returns whether no item of an input could fill in `{in}`. A pipe cannot be examined, as that would empty it.
fn lacks_in(path: &Path) -> bool {
    match fs::metadata(path) {
        _ if path == Path::new(STDIN) => false,
        Ok(target) if target.is_file() => {
            !local_table::has_in(path, &options_for(path, &ReadOptions::default()))
        }
        Ok(target) => target.is_dir(),
        Err(_) => true,
    }
}

/// Adds the format that a file's extension implies. Without one, the format is detected from the content.
fn options_for(path: &Path, options: &ReadOptions) -> ReadOptions {
    let name = path.file_name().and_then(|name| name.to_str());
    let name = name.unwrap_or_default().to_lowercase();
    let name = name.trim_end_matches(".gz").trim_end_matches(".zst");
    let ReadOptions {
        types,
        header,
        delimiter,
        quote,
        ..
    } = options;
    let is_table = [types, header, delimiter, quote]
        .iter()
        .any(|it| it.is_some());
    let implied = match name.rsplit_once('.').map_or("", |(_, extension)| extension) {
        "csv" | "tsv" => Some(DataFormat::Csv),
        "ndjson" | "jsonl" => Some(DataFormat::Ndjson),
        "json" => Some(DataFormat::Json),
        "txt" | "log" if !is_table => Some(DataFormat::Lines),
        _ => None,
    };
    ReadOptions {
        format: options.format.or(implied),
        ..options.clone()
    }
}

/// Frees the quota of a dataset that no job will use. If this fails, the dataset expires later.
pub(crate) fn discard(client: &Client, dataset: DatasetId) {
    let _ = client.ask(Method::DELETE, &format!("/api/datasets/{dataset}"), None);
}

fn upload_file(client: &Client, progress: &Progress, path: &Path) -> FileResult<Vec<Digest32>> {
    let (mut content, length): (Box<dyn Read>, _) = match (path != STDIN).then(|| File::open(path))
    {
        None => (Box::new(io::stdin().lock()), None),
        Some(Ok(file)) => {
            let length = file.metadata().ok().map(|it| it.len());
            (Box::new(file), length)
        }
        Some(Err(error)) => return Ok(Err(error.into())),
    };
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

fn note_partition(path: &Path, dataset: &DatasetView) {
    if let Some(note) = parquet_parts::missing_column_note(path, dataset.format, &dataset.columns) {
        output::err(&note);
    }
}

fn report(dataset: &DatasetView, prefix: &str) {
    report_items(
        dataset.items,
        dataset.format,
        &dataset.columns,
        &dataset.notes,
        prefix,
    );
}

fn report_items(
    items: u64,
    format: DataFormat,
    columns: &[Column],
    notes: &[String],
    prefix: &str,
) {
    let columns: Vec<_> = columns
        .iter()
        .map(|column| format!("{} ({})", column.name, column.kind))
        .collect();
    let columns = match columns.as_slice() {
        [] => String::new(),
        columns => format!(": {}", columns.join(", ")),
    };
    let items = output::counted(items, "item");
    output::err(&output::one_line(&format!(
        "{prefix}Read {items} of {format}{columns}"
    )));
    for note in notes {
        output::err(&output::one_line(&format!(
            "Note: {prefix}{}",
            advice::with_flags(note)
        )));
    }
}
