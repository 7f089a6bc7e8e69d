//! The input of `cluster map`: files, standard input or directories, uploaded as one dataset.

mod args;
mod compressed;
mod directory;
mod files;
mod item_list;
mod joined_tables;
mod kind;
pub(crate) mod local_table;
mod parquet_parts;
mod placeholders;
mod report;
mod sample_sheet;
mod upload;

use std::path::{Path, PathBuf};

use sdk::ReadOptions;

use crate::job::delivery::FileId;
use crate::terminal::failure::Failure;
use crate::terminal::output;
pub(crate) use args::InputArgs;
pub(crate) use directory::{empty_directories_in, files_in, name_in};
use files::NamesFrom;
pub(crate) use files::{expand, normalised};
pub(crate) use item_list::upload_files;
use kind::Kind;
pub(crate) use upload::{Unclaimed, discard};

const CHUNK_BYTES: usize = 64 << 10;
const STDIN: &str = "-";

#[derive(Debug)]
pub(crate) struct Input {
    paths: Vec<PathBuf>,
    kind: Kind,
    options: ReadOptions,
    allows_mixed_columns: bool,
    /// The texts in which placeholders are filled in.
    templates: Vec<String>,
    /// See [`Self::keep_names`].
    origins: Vec<PathBuf>,
}

impl Input {
    /// `needs_file` is set for a command with `{in}`.
    pub(crate) fn read(
        args: &InputArgs,
        needs_file: bool,
        templates: Vec<String>,
    ) -> Result<Self, Failure> {
        if args.input.is_empty() && args.grid.is_empty() {
            return Err(Failure::usage(
                "Missing --input, the file or directory with your data; - is standard input. A command takes its values after :::",
            ));
        }
        let options = args.read_options()?;
        let paths = Vec::from_iter(args.input.iter().flat_map(|it| files::expand(it)));
        let kind = Kind::detect(args, &paths, &options, needs_file)?;
        Ok(Self {
            paths,
            kind,
            options,
            allows_mixed_columns: args.mixed_columns,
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

    /// Suggests `--file-column` if a cell of `item` names a local file, and `:::` if files were read as lines.
    pub(crate) fn note_unsent_files(&self, item: &str) {
        let has_braces = self.templates.iter().any(|it| it.contains("{}"));
        if matches!(self.kind, Kind::Rows) && has_braces && item.starts_with('"') {
            output::err(
                "Note: with --input FILE, {} is a line of the file. To run the program on each file, write `PROGRAM ARGUMENTS ::: FILES`",
            );
        }
        let tables = Vec::from_iter(self.paths.iter().map(PathBuf::as_path));
        if !matches!(self.kind, Kind::Files(_))
            && let Some(note) = placeholders::file_column_note(item, &tables)
        {
            output::err(&output::one_line(&format!("Note: {note}")));
        }
    }

    /// Returns the directories from which the names of the items' files may start.
    pub(crate) fn directories(&self) -> Vec<PathBuf> {
        if !self.has_files() {
            return Vec::new();
        }
        let parent = files::common_parent(&self.paths);
        let directories = self.paths.iter().filter(|it| it.is_dir());
        let all = directories
            .map(PathBuf::as_path)
            .chain([&parent, Path::new(".")]);
        all.map(normalised).collect()
    }

    /// Returns whether the items have files, so that results are likely to be files too.
    pub(crate) fn has_files(&self) -> bool {
        !matches!(self.kind, Kind::Rows | Kind::ParquetParts | Kind::Grid(_))
    }

    /// Fails if the results would replace an input.
    pub(crate) fn check_output(&self, output: &Path) -> Result<(), Failure> {
        // A terminal may be both input and output, so only files and directories are compared.
        let output = FileId::of(output).filter(|_| output.is_file() || output.is_dir());
        let is_output = |path: &&PathBuf| output.is_some() && FileId::of(path) == output;
        match self.paths.iter().find(is_output) {
            None => Ok(()),
            Some(path) => Err(Failure::usage(format!(
                "--output is the same as --input {}, which would be lost: give it another name",
                path.display()
            ))),
        }
    }
}
