//! The data that a program works on: a file, standard input, or a folder, on its way to becoming a data set.

mod directory;

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use sdk::{Client, ReadOptions};
use shared::api::{DataFormat, DatasetView};
use shared::ids::{DatasetId, Digest32};

use crate::failure::Failure;
use crate::output;
use crate::progress::Progress;
use crate::upload::{Pieces, Uploader, unreadable};

/// Bytes that are read at a time.
const CHUNK_BYTES: usize = 64 << 10;

#[derive(Debug, clap::Args)]
pub(crate) struct InputArgs {
    /// The data: a file, a directory, or - for standard input (required)
    #[arg(long, value_name = "PATH")]
    pub(crate) input: Option<String>,
    /// Input format: csv, ndjson, json, xlsx or lines [default: detected from the name and content]
    #[arg(long)]
    format: Option<String>,
    /// Column types, like zip:text,price:number (also boolean, date) [default: inferred]
    #[arg(long)]
    types: Option<String>,
    /// Line number of the header row, or none [default: detected]
    #[arg(long, value_name = "LINE")]
    header: Option<String>,
    /// Cell separator: one character, or tab [default: detected]
    #[arg(long, value_name = "CHARACTER")]
    delimiter: Option<String>,
    /// Worksheet to read from an XLSX file [default: the first with a table]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
}

/// What was typed.
#[derive(Debug)]
pub(crate) struct Input {
    source: Source,
    reading: ReadOptions,
}

#[derive(Debug)]
enum Source {
    Stdin,
    File(PathBuf),
    Directory(PathBuf),
}

impl Input {
    pub(crate) fn read(args: &InputArgs) -> Result<Self, Failure> {
        let path = args.input.as_deref().ok_or_else(|| {
            Failure::usage(
                "Missing --input, the file or folder with your data; - is standard input",
            )
        })?;
        let format = args.format.as_deref().map(str::parse).transpose();
        let format = format.map_err(|error| Failure::usage(format!("--format {error}")))?;
        let source = match Path::new(path) {
            _ if path == "-" => Source::Stdin,
            path if path.is_dir() => Source::Directory(path.to_owned()),
            path => Source::File(path.to_owned()),
        };
        let format = format.or(match &source {
            Source::File(path) => format_of(path),
            Source::Directory(_) => Some(DataFormat::Ndjson),
            Source::Stdin => None,
        });
        Ok(Self {
            source,
            reading: ReadOptions {
                format,
                types: args.types.clone(),
                header: args.header.clone(),
                delimiter: args.delimiter.clone(),
                sheet: args.sheet.clone(),
            },
        })
    }

    pub(crate) fn is_directory(&self) -> bool {
        matches!(self.source, Source::Directory(_))
    }

    /// Sends it, has the server read it, and tells how that was understood.
    pub(crate) fn send(&self, client: &Client) -> Result<DatasetId, Failure> {
        let progress = Progress::of("files");
        let pieces = match &self.source {
            Source::Stdin => {
                send_stream(client, &progress, Path::new("-"), io::stdin().lock(), None)
            }
            Source::File(path) => {
                let file = File::open(path).map_err(|error| unreadable(path, &error))?;
                let length = file.metadata().ok().map(|it| it.len());
                send_stream(client, &progress, path, file, length)
            }
            Source::Directory(path) => directory::send(client, &progress, path),
        }?;
        let mut uploader = Uploader::new(client, &progress);
        let dataset = uploader.retry(|| client.create_dataset(&pieces, &self.reading));
        progress.clear();
        let dataset: DatasetView = dataset?;
        match &self.source {
            Source::Directory(_) => output::err(&format!("Read {} files", dataset.items)),
            Source::Stdin | Source::File(_) => tell(&dataset),
        }
        Ok(dataset.dataset)
    }
}

fn send_stream(
    client: &Client,
    progress: &Progress,
    path: &Path,
    mut content: impl Read,
    length: Option<u64>,
) -> Result<Vec<Digest32>, Failure> {
    let mut pieces = Pieces::new(Uploader::new(client, progress));
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut sent = 0;
    loop {
        match content.read(&mut chunk) {
            Ok(0) => return pieces.finish(),
            Ok(read) => {
                pieces.push(&chunk[..read])?;
                sent += read as u64;
                progress.sent(sent, length);
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(unreadable(path, &error)),
        }
    }
}

/// What a name says for sure. All else is for the server to find out.
fn format_of(path: &Path) -> Option<DataFormat> {
    let ending = path.extension()?.to_str()?.to_lowercase();
    match ending.as_str() {
        "csv" | "tsv" => Some(DataFormat::Csv),
        "ndjson" | "jsonl" => Some(DataFormat::Ndjson),
        "txt" | "log" => Some(DataFormat::Lines),
        _ => None,
    }
}

fn tell(dataset: &DatasetView) {
    let columns = dataset.columns.iter();
    let columns: Vec<_> = columns
        .map(|column| format!("{} ({})", column.name, column.kind))
        .collect();
    let columns = match columns.as_slice() {
        [] => String::new(),
        columns => format!(": {}", columns.join(", ")),
    };
    let items = output::counted(dataset.items, "item");
    let line = format!("Read {items} of {}{columns}", dataset.format);
    output::err(&output::one_line(&line));
    for note in &dataset.notes {
        output::err(&format!("Note: {}", output::one_line(note)));
    }
}
