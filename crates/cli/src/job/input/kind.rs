//! Decides from the input paths and the flags how the input of `cluster map` is split into dataset items.

use std::fs;
use std::path::{Path, PathBuf};

use http_api::{DataFormat, OptionStyle};
use sdk::ReadOptions;

use super::files::NamesFrom;
use super::{InputArgs, STDIN, local_table};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The way in which the input becomes items.
#[derive(Debug)]
pub(super) enum Kind {
    /// The rows of tables. The server parses a single one, and this machine several.
    Rows,
    /// Each file is an item.
    Files(NamesFrom),
    /// Rows, with the files that these columns name.
    SampleSheet(Vec<String>),
    /// The rows of all Parquet files in directories.
    ParquetParts,
    /// The server generates the items from this text, which has one parameter per line.
    Grid(String),
}

impl Kind {
    /// `needs_file` is set for a command with `{in}`.
    pub(super) fn detect(
        args: &InputArgs,
        paths: &[PathBuf],
        options: &ReadOptions,
        needs_file: bool,
    ) -> Result<Self, Failure> {
        let is_directory = |path: &&PathBuf| *path != STDIN && path.is_dir();
        let directories = paths.iter().filter(is_directory).count();
        let is_parsed = *options != ReadOptions::default() || !args.file_column.is_empty();
        let parquet = ReadOptions {
            format: Some(DataFormat::Parquet),
            ..ReadOptions::default()
        };
        let kind = if !args.grid.is_empty() {
            if is_parsed || args.has_files_format() {
                return Err(Failure::usage(
                    "--grid reads no file, so it takes no reading options",
                ));
            }
            Self::Grid(args.grid.join("\n"))
        } else if args.has_files_format() {
            if is_parsed || args.stdin_count() > 0 {
                return Err(Failure::usage(
                    "--format files passes files to the program unparsed, so it takes neither standard input nor \
                     --file-column or other reading options",
                ));
            }
            Self::Files(NamesFrom::CommonParent)
        } else if directories > 0
            && *options == parquet
            && args.file_column.is_empty()
            && args.stdin_count() == 0
        {
            Self::ParquetParts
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
            Self::Files(NamesFrom::EachDirectory)
        } else if needs_file && !is_parsed && paths.iter().all(|path| lacks_in(path)) {
            output::err(
                "Note: the arguments have {in}, so each input file is one item, as with --format files",
            );
            Self::Files(NamesFrom::CommonParent)
        } else if directories > 0 {
            return Err(Failure::usage(
                "--input mixes files and directories. A file's items are its rows, and a directory's items are its \
                 files: give only one kind, or --format files",
            ));
        } else if args.file_column.is_empty() {
            Self::Rows
        } else {
            Self::SampleSheet(args.file_column.clone())
        };
        Ok(kind)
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

/// Adds a file's name, from which the reader takes a format that is not given.
pub(super) fn options_for(path: &Path, options: &ReadOptions) -> ReadOptions {
    ReadOptions {
        advice: Some(OptionStyle::LOCAL_FLAGS),
        name: path.file_name().map(|name| name.to_string_lossy().into()),
        ..options.clone()
    }
}
