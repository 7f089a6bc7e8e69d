//! The output flags, and the destination that they select.

use std::path::{Path, PathBuf};

use datasets::export::TableFormat;
use http_api::{CommandFields, RESULT_FORMATS};
use indicatif::HumanCount;
use shared::limits::{MAX_ARCHIVE_ITEMS, MAX_SHEET_ROWS, MAX_TABLE_COLUMNS};
use shared::outputs::{Layout, NameTemplate};

use super::csv::CsvOptions;
use super::format::Format;
use super::joined::{is_joined, is_stdout_the_result};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The destination of a job's results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Destination {
    Stdout(Format),
    File(PathBuf, Format),
    /// One file per result.
    Directory(PathBuf, Option<NameTemplate>),
    /// A ZIP file with one entry per result.
    Archive(PathBuf, NameTemplate),
    /// A PNG file that joins the results' tiles.
    Picture(PathBuf),
    /// One file with the standard output of all items.
    Joined(PathBuf),
}

impl Destination {
    /// Returns the destination that the flags and `--format` select. `from_files` is set if the items have files.
    pub(crate) fn read(
        args: &OutputArgs,
        format: Option<&str>,
        from_files: bool,
    ) -> Result<Self, Failure> {
        let template = args.output_name.as_deref().map(NameTemplate::new);
        let template = template.transpose().map_err(invalid_name)?;
        let is_for_files = from_files || template.is_some();
        let destination = Self::parse(args.output.as_deref(), format, is_for_files)?;
        destination.check_csv(args.csv)?;
        match (destination, template) {
            (destination, None) => Ok(destination),
            (Self::Directory(path, _), template) => Ok(Self::Directory(path, template)),
            (Self::File(path, Format::Whole("zip")), Some(template)) => {
                Ok(Self::Archive(path, template))
            }
            (Self::Joined(path), template) => Ok(Self::Directory(path, template)),
            (Self::Stdout(_) | Self::File(..) | Self::Picture(_) | Self::Archive(..), Some(_)) => {
                Err(Failure::usage(
                    "--output-name needs --output with a directory or a .zip file",
                ))
            }
        }
    }

    /// Returns where the selection of an unfinished job goes: `best.csv` becomes `best.partial.csv`.
    pub(crate) fn for_partial_result(&self) -> Self {
        let Self::File(path, format) = self else {
            return self.clone();
        };
        let partial = path.with_extension("partial");
        Self::File(
            partial.with_added_extension(path.extension().unwrap_or_default()),
            *format,
        )
    }

    /// As [`Self::read`], for a job with one result, which can be a file of any type.
    pub(crate) fn read_single(args: &OutputArgs) -> Result<Self, Failure> {
        let output = args.output.as_deref().filter(|output| {
            *output != "-"
                && !output.ends_with(std::path::is_separator)
                && args.output_name.is_none()
        });
        let file = (output.map(Path::new)).filter(|it| !it.is_dir() && Format::of(it).is_none());
        let Some((parent, name)) = file.and_then(|it| it.parent().zip(it.file_name()?.to_str()))
        else {
            return Self::read(args, None, false);
        };
        let template = NameTemplate::new(name)
            .map_err(|problem| Failure::usage(format!("--output {problem}")))?;
        let is_bare = parent.is_empty();
        let parent = if is_bare { Path::new(".") } else { parent };
        let destination = Self::Directory(parent.to_owned(), Some(template));
        destination.check_csv(args.csv)?;
        Ok(destination)
    }

    fn parse(
        output: Option<&str>,
        format: Option<&str>,
        is_for_files: bool,
    ) -> Result<Self, Failure> {
        let format = format.map(|format| {
            let known = format.parse();
            known.map_err(|()| Failure::usage(format!("--format must be one of: {RESULT_FORMATS}")))
        });
        let format: Option<Format> = format.transpose()?;
        let Some(output) = output.filter(|output| *output != "-") else {
            return Ok(Self::Stdout(format.unwrap_or(Format::Ndjson)));
        };
        let path = Path::new(output);
        let format = format.or_else(|| Format::of(path));
        if path.is_dir()
            || output.ends_with(std::path::is_separator)
            || (is_for_files && format.is_none() && !is_joined(path))
        {
            return Ok(Self::Directory(path.to_owned(), None));
        }
        // Fail before the job runs, not when its results arrive.
        if path
            .parent()
            .is_some_and(|directory| directory != Path::new("") && !directory.is_dir())
        {
            return Err(Failure::usage(format!(
                "--output {output}: there is no such directory"
            )));
        }
        match format {
            Some(format) => Ok(Self::File(path.to_owned(), format)),
            None if is_joined(path) => Ok(Self::Joined(path.to_owned())),
            None if path
                .extension()
                .is_some_and(|it| it.eq_ignore_ascii_case("png")) =>
            {
                Ok(Self::Picture(path.to_owned()))
            }
            None => Err(Failure::usage(format!(
                "--output {output}: end the name in one of {}, to choose the format, or in / for a directory",
                Format::endings()
            ))),
        }
    }

    /// Fails if `--output-name` has a column that the `first` item, a JSON text, lacks.
    pub(crate) fn check_name(
        &self,
        first: impl FnOnce() -> Result<Option<String>, Failure>,
    ) -> Result<(), Failure> {
        let Some(template) = self.template() else {
            return Ok(());
        };
        let name = template.name(0, first()?.as_deref().unwrap_or("null"));
        name.map(drop).map_err(invalid_name)
    }

    /// Fails if the format cannot hold this many results, beside this many columns of the input.
    pub(crate) fn check_capacity(&self, results: u64, columns: usize) -> Result<(), Failure> {
        let is_archive = self.has_files() && !matches!(self, Self::Directory(..));
        if is_archive && results > MAX_ARCHIVE_ITEMS {
            return Err(Failure::usage(format!(
                "The job would have {} results, and the limit for a ZIP archive is {}; use --output with a directory, \
                 or with results.ndjson",
                HumanCount(results),
                HumanCount(MAX_ARCHIVE_ITEMS)
            )));
        }
        if self.is_table() && columns > MAX_TABLE_COLUMNS {
            return Err(Failure::usage(format!(
                "The input has {} columns, and the limit for a table of results is {}; use --output results.ndjson",
                HumanCount(columns as u64),
                HumanCount(MAX_TABLE_COLUMNS as u64)
            )));
        }
        // This is not certain, because a generator may yield no row for an item.
        if self.table_format() == Some("xlsx") && results >= MAX_SHEET_ROWS {
            output::err(&format!(
                "Note: an XLSX sheet holds {} rows, and the job has {} results; unless it yields fewer rows, use \
                 --output results.csv",
                HumanCount(MAX_SHEET_ROWS - 1),
                HumanCount(results)
            ));
        }
        Ok(())
    }

    /// Returns the path that the bytes of an item's result would get; `None` unless results go to a directory.
    pub(crate) fn result_path(&self, index: u64, item: &str) -> Option<PathBuf> {
        Some(self.path().join(self.result_name(index, item)?))
    }

    /// The same, relative to the directory.
    pub(crate) fn result_name(&self, index: u64, item: &str) -> Option<String> {
        let Self::Directory(_, template) = self else {
            return None;
        };
        Some(Layout::new(template.clone(), false).name(index, item))
    }

    fn template(&self) -> Option<&NameTemplate> {
        match self {
            Self::Directory(_, template) => template.as_ref(),
            Self::Archive(_, template) => Some(template),
            Self::Stdout(_) | Self::File(..) | Self::Picture(_) | Self::Joined(_) => None,
        }
    }

    /// Returns whether the format is tabular, such as CSV or XLSX.
    pub(super) fn is_table(&self) -> bool {
        !self.has_files()
            && !matches!(self, Self::Picture(_) | Self::Joined(_))
            && self.check_single_result().is_err()
    }

    /// Returns whether the output has something of the job's items: their columns, or their names.
    pub(crate) fn shows_items(&self) -> bool {
        self.is_table() || self.has_files()
    }

    /// Returns whether each result is written as its own file.
    pub(crate) fn has_files(&self) -> bool {
        matches!(
            self,
            Self::Directory(..)
                | Self::Archive(..)
                | Self::File(_, Format::Whole("zip"))
                | Self::Stdout(Format::Whole("zip"))
        )
    }

    /// Returns the output path. On Unix, that of standard output resolves to the file it is redirected to.
    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Stdout(_) => Path::new("/dev/stdout"),
            Self::File(path, _)
            | Self::Directory(path, _)
            | Self::Archive(path, _)
            | Self::Joined(path)
            | Self::Picture(path) => path,
        }
    }

    /// Fails if CSV options were given for another format.
    fn check_csv(&self, csv: CsvOptions) -> Result<(), Failure> {
        let is_csv = matches!(
            self,
            Self::Stdout(Format::Whole("csv")) | Self::File(_, Format::Whole("csv"))
        );
        let name = self.template().map_or_default(ToString::to_string);
        let names_csv = matches!(TableFormat::of(&name), Some(TableFormat::Delimited(_)));
        match is_csv || names_csv || csv.query().is_empty() {
            true => Ok(()),
            false => Err(Failure::usage(
                "--bom and --raw-formulas only apply to CSV output, such as --output results.csv",
            )),
        }
    }

    /// Fails unless a job's single result, which is text or JSON, can be written here.
    pub(crate) fn check_single_result(&self) -> Result<(), Failure> {
        match self {
            Self::Stdout(Format::Ndjson | Format::Whole("json"))
            | Self::File(_, Format::Ndjson | Format::Whole("json")) => Ok(()),
            Self::Stdout(_)
            | Self::File(..)
            | Self::Picture(_)
            | Self::Joined(_)
            | Self::Directory(..)
            | Self::Archive(..) => Err(Failure::usage(
                "The job has one result, not one per item, so it cannot be written as a table or a directory. \
                 Use --output result.json, or omit --output",
            )),
        }
    }

    /// Fails if the output is to be joined, and the results are not the standard output of a command.
    pub(crate) fn check_joined(&self, command: &CommandFields) -> Result<(), Failure> {
        match self {
            Self::Joined(path) if !is_stdout_the_result(command) => {
                Err(Failure::usage(output::one_line(&format!(
                    "--output {}: only the standard output of a command is joined into such a file. End the name in one of {}, \
                     or in / for a directory",
                    path.display(),
                    Format::endings()
                ))))
            }
            Self::Stdout(_)
            | Self::File(..)
            | Self::Directory(..)
            | Self::Archive(..)
            | Self::Picture(_)
            | Self::Joined(_) => Ok(()),
        }
    }

    /// Fails unless the rows that a sweep or search selects can be written here.
    pub(crate) fn check_selection(&self) -> Result<(), Failure> {
        match self.table_format().is_some() || self.check_single_result().is_ok() {
            true => Ok(()),
            false => Err(Failure::usage(
                "The selected rows can be written as JSON or as a table. Use --output best.csv, or omit --output",
            )),
        }
    }

    /// Returns the name of the format if it is one of the tables that the server writes.
    pub(crate) fn table_format(&self) -> Option<&'static str> {
        let (Self::Stdout(Format::Whole(name)) | Self::File(_, Format::Whole(name))) = self else {
            return None;
        };
        self.is_table().then_some(*name)
    }

    pub(crate) fn is_stdout(&self) -> bool {
        matches!(self, Self::Stdout(_))
    }

    /// Returns the flags that select this destination, quoted for a suggested command.
    pub(crate) fn option(&self) -> String {
        if self.is_stdout() {
            return String::new();
        }
        let path = output::shell_quoted(&self.path().to_string_lossy());
        let name = self.template().map(|template| {
            format!(
                " --output-name {}",
                output::shell_quoted(&template.to_string())
            )
        });
        format!(" --output {path}{}", name.unwrap_or_default())
    }
}

fn invalid_name(problem: String) -> Failure {
    Failure::usage(output::one_line(&format!("--output-name {problem}")))
}

#[derive(Debug, clap::Args)]
pub(crate) struct OutputArgs {
    #[arg(long, value_name = "PATH", help = output_help())]
    pub(crate) output: Option<String>,
    /// Name of each item's file in the output directory, like '{stem}.png'; also {name}, {index}, {} and {COLUMN}. Text
    /// results are then written as text
    #[arg(long, value_name = "TEMPLATE")]
    pub(crate) output_name: Option<String>,
    #[command(flatten)]
    pub(crate) csv: CsvOptions,
}

fn output_help() -> String {
    format!(
        "Where to write the results: a file ending in {} (use .xlsx for spreadsheets), a .png file that joins tiles, a .tsv or .txt file that joins a command's standard output (any name after :::), a directory, or - for standard output [default: -]",
        Format::endings()
    )
}
