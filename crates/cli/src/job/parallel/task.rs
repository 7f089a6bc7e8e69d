//! One command line: its arguments, and the paths that it may read and write.

use std::fs;
use std::path::{Component, Path, PathBuf};

use glob::{MatchOptions, Pattern};

use super::layout::{Layout, LocalFile, Version, is_stream};
use super::template::{Template, Word};
use crate::connection::upload::unreadable;
use crate::job::device_path;
use crate::job::input::{expand, normalised};
use crate::terminal::failure::Failure;
use crate::terminal::output;

const AS_IN_A_SHELL: MatchOptions = MatchOptions {
    case_sensitive: true,
    require_literal_separator: true,
    require_literal_leading_dot: true,
};

#[derive(Debug)]
pub(super) struct Task {
    /// The values, for messages.
    pub(super) name: String,
    pub(super) arguments: Vec<String>,
    pub(super) layout: Layout,
    /// A path on the device.
    pub(super) stdin: Option<String>,
    pub(super) stdout: Option<LocalFile>,
    pub(super) collected: Vec<Glob>,
}

impl Task {
    /// Returns the local files that the command line names, whether or not they exist.
    pub(super) fn files(&self) -> impl Iterator<Item = &LocalFile> {
        self.layout.files.values().chain(&self.stdout)
    }
}

/// A pattern of `--collect`, below the last directory that has no wildcard.
#[derive(Debug)]
pub(super) struct Glob {
    directory: String,
    pub(super) local: PathBuf,
    pattern: Pattern,
}

impl Glob {
    /// Returns the path below [`Self::local`] of a file that matches, or lies visibly in a directory that does.
    pub(super) fn matched<'p>(&self, path: &'p str) -> Option<&'p Path> {
        let rest = device_path::below(path, &self.directory)?;
        let is_name = |part: &str| {
            let mut components = Path::new(part).components();
            matches!(components.next(), Some(Component::Normal(name)) if name == part)
                && !(cfg!(windows) && part.contains(':'))
        };
        let mut ends = rest
            .match_indices('/')
            .map(|(at, _)| at)
            .chain([rest.len()]);
        let matches = ends.any(|end| {
            self.pattern.matches_with(&rest[..end], AS_IN_A_SHELL) && !rest[end..].contains("/.")
        });
        (matches && rest.split('/').all(is_name)).then(|| Path::new(rest))
    }
}

/// All that turns values into a [`Task`].
#[derive(Debug)]
pub(super) struct Recipe {
    directory: &'static str,
    template: Template,
    files: Vec<Word>,
    collect: Vec<Word>,
}

impl Recipe {
    pub(super) fn new(
        directory: &'static str,
        template: Template,
        files: &[String],
        collect: &[String],
    ) -> Result<Self, Failure> {
        let words = |texts: &[String]| {
            let words = texts
                .iter()
                .map(|it| Word::parse(&device_path::with_slashes(it)));
            words.collect::<Result<Vec<_>, _>>()
        };
        Ok(Self {
            directory,
            template,
            files: words(files)?,
            collect: words(collect)?,
        })
    }

    /// Returns the working directory, and the files of `--file` that are the same for all values.
    pub(super) fn shared_layout(&self) -> Result<Layout, Failure> {
        let mut layout = Layout::new(self.directory);
        layout.add_directory(".");
        for typed in self.files.iter().filter_map(Word::constant) {
            let (name, paths) = match typed.split_once('=') {
                Some((name, path)) => (Some(name), vec![path.into()]),
                None => (None, expand(typed)),
            };
            for path in paths {
                let found = fs::metadata(&path).map_err(|error| unreadable(&path, &error))?;
                if !found.is_file() && !found.is_dir() {
                    let error =
                        std::io::Error::other("it is a pipe or device; save its content as a file");
                    return Err(unreadable(&path, &error));
                }
                let own = device_path::with_slashes(&path.to_string_lossy());
                layout.share(name.unwrap_or(&own), &path)?;
                if let Some(in_home) = device_path::in_home(&path).filter(|_| name.is_none()) {
                    layout.share(&in_home, &path)?;
                }
            }
        }
        Ok(layout)
    }

    pub(super) fn task(
        &self,
        number: usize,
        values: &[String],
        shared: &Layout,
    ) -> Result<Task, Failure> {
        self.template.check(number, values)?;
        let mut layout = Layout::new(self.directory);
        let mut arguments = Vec::new();
        for word in &self.template.words {
            for argument in word.expand(number, values) {
                for path in paths_in(&argument, word.constant().is_none()) {
                    layout.add_word(path, values.iter().any(|it| it == path))?;
                }
                arguments.push(argument);
            }
        }
        for word in self.files.iter().filter(|it| it.constant().is_none()) {
            for path in word.expand(number, values) {
                layout.share(&path, Path::new(&path))?;
            }
        }
        let path_of = |word: &Word| word.expand(number, values).join(" ");
        let stdin = self.template.stdin.as_ref().map(path_of);
        if let Some(path) = &stdin {
            if !Path::new(path).is_file() && path != "/dev/null" {
                let text = format!("Cannot read {path} as standard input: it is not a file");
                return Err(Failure::message(output::one_line(&text)));
            }
            layout.share(path, Path::new(path))?;
        }
        let stdout = self.template.stdout.as_ref().map(path_of);
        let stdout = stdout.map(|it| redirected(&it, &layout)).transpose()?;
        let escaped = Vec::from_iter(values.iter().map(|it| Pattern::escape(it)));
        let mut collected = Vec::new();
        for word in &self.collect {
            let patterns = word.expand(number, &escaped);
            for (plain, pattern) in word.expand(number, values).iter().zip(patterns) {
                collected.push(glob(plain, &pattern, &mut layout)?);
            }
        }
        layout.check_beside(shared)?;
        Ok(Task {
            name: values.join(" "),
            arguments,
            stdin: stdin.map(|it| layout.resolve(&it)),
            stdout,
            collected,
            layout,
        })
    }
}

/// Returns the file after `>`. `layout` has the other files of its command line.
fn redirected(path: &str, layout: &Layout) -> Result<LocalFile, Failure> {
    let local = PathBuf::from(path);
    let parent = local.parent().filter(|it| *it != Path::new(""));
    let named = layout.files.get(&layout.resolve(path));
    let problem = if path == "/dev/null" {
        None
    } else if is_stream(path) || local.exists() && !local.is_file() {
        Some("it is not a regular file")
    } else if path.is_empty() || parent.is_some_and(|it| !it.is_dir()) {
        Some("there is no such directory; create it first")
    } else if named
        .is_some_and(|it| it.version.is_some() && normalised(&it.local) == normalised(&local))
    {
        Some("a shell would empty it before the program reads it; give the output another name")
    } else {
        None
    };
    match problem {
        Some(problem) => Err(Failure::usage(output::one_line(&format!(
            "> {path}: {problem}"
        )))),
        None => Ok(LocalFile {
            version: Version::of(&local),
            local,
            is_writable: true,
        }),
    }
}

/// Returns the parts of an argument that may be paths: all of it, and the value in `--out=PATH`, `of=PATH` or `-o{}`.
fn paths_in(argument: &str, has_placeholder: bool) -> impl Iterator<Item = &str> {
    let assigned = argument.split_once('=').map(|(_, value)| value);
    let is_short = has_placeholder && argument.starts_with('-') && !argument.starts_with("--");
    let attached = argument.get(2..).filter(|_| is_short);
    let value = assigned
        .or(attached)
        .filter(|_| !Path::new(argument).exists());
    [argument].into_iter().chain(value)
}

/// `plain` and `pattern` are the same text, but the wildcards of its values are escaped in `pattern`.
fn glob(plain: &str, pattern: &str, layout: &mut Layout) -> Result<Glob, Failure> {
    let (plain, pattern) = (plain.trim_end_matches('/'), pattern.trim_end_matches('/'));
    let (names, parts) = (
        Vec::from_iter(plain.split('/')),
        Vec::from_iter(pattern.split('/')),
    );
    let pairs = names.iter().zip(&parts);
    let fixed = pairs
        .take_while(|(name, part)| Pattern::escape(name) == **part)
        .count();
    if fixed == names.len() {
        layout.add_word(plain, false)?;
    }
    let fixed = fixed.min(names.len() - 1);
    let directory = match names[..fixed].join("/") {
        _ if fixed == 0 => ".".to_owned(),
        root if root.is_empty() => "/".to_owned(),
        directory => directory,
    };
    layout.add_directory(&directory);
    let invalid = |error| Failure::usage(output::one_line(&format!("--collect {plain}: {error}")));
    Ok(Glob {
        pattern: Pattern::new(&parts[fixed..].join("/")).map_err(invalid)?,
        directory: layout.resolve(&directory),
        local: directory.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_cannot_leave_a_pattern_or_choose_a_hidden_file() {
        let matched = |pattern: &str, path: &'static str| {
            let glob = glob(pattern, pattern, &mut Layout::new("/")).unwrap();
            glob.matched(path).map(|rest| glob.local.join(rest))
        };
        assert_eq!(matched("out/*.png", "/out/a.png"), Some("out/a.png".into()));
        assert_eq!(matched("out", "/out/x/a"), Some("./out/x/a".into()));
        for path in [
            "/out/../a",
            "/out/.profile",
            "/out/x/.git/config",
            "/out//etc/a",
            "/other/a",
        ] {
            for pattern in ["out", "out/*", "out/**"] {
                assert_eq!(matched(pattern, path), None, "{pattern} {path}");
            }
        }
    }
}
