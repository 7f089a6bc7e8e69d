//! Undo journal of every change that a run makes to the machine.
//!
//! Files are written atomically, and their previous state is recorded. A change made outside this journal is not rolled
//! back when a later step fails.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, fchown, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use rustix::fs::{CWD, RenameFlags, renameat_with};

use crate::command::Run;

/// The journal of one run's changes, in order.
#[derive(Debug, Default)]
pub struct Changes {
    is_dry: bool,
    /// Directory for backups of edited files.
    originals: Option<PathBuf>,
    descriptions: Vec<String>,
    undo_steps: Vec<UndoStep>,
}

/// A position in the journal.
#[derive(Debug, Clone, Copy)]
pub struct JournalPosition(usize);

#[derive(Debug)]
enum UndoStep {
    /// Restores a file's content, permissions and owner, or removes the file if `before` is `None`.
    File {
        path: PathBuf,
        before: Option<Snapshot>,
        /// The content that this run wrote; `None` if the write failed or was a copy or removal. Detects later edits by
        /// other processes.
        written: Option<Vec<u8>>,
    },
    /// Restores a symlink's previous target, or removes the symlink if it had none.
    Link(PathBuf, Option<PathBuf>),
    Exchange(PathBuf, PathBuf),
    Owner(PathBuf, (u32, u32)),
    /// Removes a directory recursively.
    Directory(PathBuf),
    /// Runs a command. The string is the error context if the command fails.
    Command(String, Run),
}

#[derive(Debug)]
struct Snapshot {
    content: Vec<u8>,
    mode: u32,
    owner: (u32, u32),
}

/// Strategy for writing a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WriteMode {
    /// Atomically, by renaming a temporary file over the target.
    Atomic,
    /// By overwriting the existing inode; not atomic.
    InPlace,
}

impl Changes {
    pub fn new() -> Self {
        Self::default()
    }

    /// Keeps a copy of each edited file in this directory, for manual recovery after a power failure.
    #[must_use]
    pub fn keeping_originals_in(self, directory: PathBuf) -> Self {
        Self {
            originals: Some(directory),
            ..self
        }
    }

    /// Returns a journal that only lists what would be done (`--dry-run`).
    pub fn dry() -> Self {
        Self {
            is_dry: true,
            ..Self::default()
        }
    }

    /// Whether this is a dry run, in which a step must not expect the effects of earlier ones.
    pub fn is_dry(&self) -> bool {
        self.is_dry
    }

    /// Writes a file atomically with these permissions (such as `0o644`). Keeps its owner and follows symlinks. Returns
    /// false if it is already up to date.
    pub fn write(&mut self, path: &Path, content: &[u8], mode: u32) -> Result<bool> {
        self.change_file(path, content, Some(mode), WriteMode::Atomic)
    }

    /// Replaces the content of an existing file, keeping its permissions.
    pub fn edit(&mut self, path: &Path, content: &[u8]) -> Result<bool> {
        self.change_file(path, content, None, WriteMode::Atomic)
    }

    /// Like [`Self::edit`], but keeps the inode, because a container with this single file mounted would otherwise keep
    /// seeing the old one. Not atomic.
    pub fn edit_in_place(&mut self, path: &Path, content: &[u8]) -> Result<bool> {
        self.change_file(path, content, None, WriteMode::InPlace)
    }

    /// Copies a file of any size. Returns false if the destination exists.
    pub fn copy(&mut self, from: &Path, to: &Path, mode: u32) -> Result<bool> {
        if to.exists() {
            return Ok(false);
        }
        if !self.is_dry {
            self.undo_steps.push(UndoStep::file(to, None));
            copy(from, to, mode)
                .with_context(|| format!("cannot copy {} to {}", from.display(), to.display()))?;
        }
        self.descriptions.push(format!("wrote {}", to.display()));
        Ok(true)
    }

    /// Atomically points a symlink at `target`. Returns false if it already does.
    pub fn link(&mut self, path: &Path, target: &Path) -> Result<bool> {
        let before = fs::read_link(path).ok();
        if before.as_deref() == Some(target) {
            return Ok(false);
        }
        if !self.is_dry {
            replace_symlink(path, target)
                .with_context(|| format!("cannot create the symlink {}", path.display()))?;
            self.undo_steps.push(UndoStep::Link(path.into(), before));
        }
        let (path, target) = (path.display(), target.display());
        self.descriptions.push(format!("linked {path} to {target}"));
        Ok(true)
    }

    /// Atomically exchanges two files, symlinks or directories on one file system.
    pub fn exchange(&mut self, one: &Path, other: &Path) -> Result<()> {
        if !self.is_dry {
            exchange(one, other)?;
            let undo_step = UndoStep::Exchange(one.into(), other.into());
            self.undo_steps.push(undo_step);
        }
        let (one, other) = (one.display(), other.display());
        self.descriptions
            .push(format!("exchanged {one} and {other}"));
        Ok(())
    }

    /// Changes the owner of a file or directory. Returns false if it already has that owner.
    pub fn set_owner(&mut self, path: &Path, owner: (u32, u32)) -> Result<bool> {
        if self.is_dry {
            return Ok(false);
        }
        let failed = || format!("cannot change the owner of {}", path.display());
        let metadata = fs::metadata(path).with_context(failed)?;
        let before = (metadata.uid(), metadata.gid());
        if before == owner {
            return Ok(false);
        }
        chown(path, Some(owner.0), Some(owner.1)).with_context(failed)?;
        self.undo_steps.push(UndoStep::Owner(path.into(), before));
        Ok(true)
    }

    /// Removes a file. Returns false if it does not exist.
    pub fn remove(&mut self, path: &Path) -> Result<bool> {
        let before = Snapshot::read(path)?;
        if before.is_none() {
            return Ok(false);
        }
        if !self.is_dry {
            fs::remove_file(path).with_context(|| format!("cannot remove {}", path.display()))?;
            self.undo_steps.push(UndoStep::file(path, before));
        }
        self.descriptions
            .push(format!("removed {}", path.display()));
        Ok(true)
    }

    /// Creates a directory and its parents with these permissions. Returns false if it exists. A rollback removes it
    /// with all its contents.
    pub fn create_directory(&mut self, path: &Path, mode: u32) -> Result<bool> {
        let what = format!("created {}", path.display());
        if path.is_dir() || self.is_dry && self.descriptions.contains(&what) {
            return Ok(false);
        }
        if let Some(parent) = path.parent() {
            self.create_directory(parent, 0o755)?;
        }
        if !self.is_dry {
            let failed = || format!("cannot create the directory {}", path.display());
            fs::create_dir(path).with_context(failed)?;
            self.undo_steps.push(UndoStep::Directory(path.into()));
            fs::set_permissions(path, Permissions::from_mode(mode)).with_context(failed)?;
        }
        self.descriptions.push(what);
        Ok(true)
    }

    /// Runs a command that changes the machine. `what` says in the past tense what it does.
    pub fn run(&mut self, what: &str, command: &Run) -> Result<()> {
        if !self.is_dry {
            command.output()?;
        }
        self.descriptions.push(what.into());
        Ok(())
    }

    /// Records a change made by other means. It is undone by a command passed to [`Self::on_undo`], or not at all.
    pub fn note(&mut self, what: String) {
        self.descriptions.push(what);
    }

    /// Registers a rollback command, which runs after all later changes have been undone. So register a service's
    /// reload before changing its files. `what` is reported if the command fails.
    pub fn on_undo(&mut self, what: String, command: Run) {
        if !self.is_dry {
            self.undo_steps.push(UndoStep::Command(what, command));
        }
    }

    /// Returns the current position in the journal, for [`Self::on_undo_since`].
    pub fn now(&self) -> JournalPosition {
        JournalPosition(self.undo_steps.len())
    }

    /// Like [`Self::on_undo`], but inserted at `position`: for a command that must run after a change is undone, yet
    /// only became necessary after that change.
    pub fn on_undo_since(&mut self, position: JournalPosition, what: String, command: Run) {
        if !self.is_dry {
            let undo_step = UndoStep::Command(what, command);
            self.undo_steps.insert(position.0, undo_step);
        }
    }

    /// Describes the changes made (or planned, in a dry run), one sentence each.
    pub fn kept(&self) -> &[String] {
        &self.descriptions
    }

    /// Rolls back all changes in reverse order, continuing after failures. Returns the failures.
    pub fn undo(self) -> Vec<String> {
        let undo_steps = self.undo_steps.iter().rev();
        undo_steps
            .filter_map(|step| step.apply().err())
            .map(|error| format!("{error:#}"))
            .collect()
    }

    fn change_file(
        &mut self,
        path: &Path,
        content: &[u8],
        mode: Option<u32>,
        write_mode: WriteMode,
    ) -> Result<bool> {
        let path = &resolve_symlink(path);
        let before = Snapshot::read(path)?;
        let is_edited = mode.is_none();
        let mode = mode
            .or(before.as_ref().map(|before| before.mode))
            .unwrap_or(0o644);
        if let Some(before) = &before
            && before.content == content
            && before.mode == mode
        {
            return Ok(false);
        }
        if let Some(before) = before.as_ref().filter(|_| is_edited) {
            self.keep_original(path, &before.content)?;
        }
        let verb = if before.is_some() { "changed" } else { "wrote" };
        if !self.is_dry {
            let owner = before.as_ref().map(|before| before.owner);
            // Record the undo step first: a partial in-place write must be rolled back too.
            self.undo_steps.push(UndoStep::file(path, before));
            write_file(path, content, mode, owner, write_mode)
                .with_context(|| format!("cannot write {}", path.display()))?;
            if let Some(UndoStep::File { written, .. }) = self.undo_steps.last_mut() {
                *written = Some(content.into());
            }
        }
        self.descriptions.push(format!("{verb} {}", path.display()));
        Ok(true)
    }

    fn keep_original(&mut self, path: &Path, content: &[u8]) -> Result<()> {
        let Some(directory) = self.originals.clone() else {
            return Ok(());
        };
        let path = path.display().to_string();
        let copy = directory.join(path.trim_start_matches('/').replace('/', "%"));
        self.create_directory(&directory, 0o700)?;
        self.write(&copy, content, 0o600).map(|_| ())
    }
}

impl UndoStep {
    fn file(path: &Path, before: Option<Snapshot>) -> Self {
        Self::File {
            path: path.into(),
            before,
            written: None,
        }
    }

    fn apply(&self) -> Result<()> {
        match self {
            Self::File {
                path,
                written: Some(written),
                ..
            } if fs::read(path).is_ok_and(|found| found != *written) => bail!(
                "{} was modified by another process, so it was not restored",
                path.display()
            ),
            Self::File {
                path, before: None, ..
            } => match fs::remove_file(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(error).with_context(|| format!("cannot remove {}", path.display()))
                }
                _ => Ok(()),
            },
            Self::File {
                path,
                before: Some(before),
                ..
            } => before
                .restore(path)
                .with_context(|| format!("cannot restore {}", path.display())),
            Self::Link(path, Some(target)) => replace_symlink(path, target)
                .with_context(|| format!("cannot restore {}", path.display())),
            Self::Link(path, None) => {
                fs::remove_file(path).with_context(|| format!("cannot remove {}", path.display()))
            }
            Self::Exchange(one, other) => exchange(one, other),
            Self::Owner(path, (user, group)) => chown(path, Some(*user), Some(*group))
                .with_context(|| format!("cannot restore the owner of {}", path.display())),
            Self::Directory(path) => fs::remove_dir_all(path)
                .with_context(|| format!("cannot remove {}", path.display())),
            Self::Command(what, command) => {
                command.output().with_context(|| what.clone())?;
                Ok(())
            }
        }
    }
}

impl Snapshot {
    /// Snapshots a file. Returns `None` if it does not exist.
    fn read(path: &Path) -> Result<Option<Self>> {
        let read = || -> io::Result<Self> {
            let metadata = fs::metadata(path)?;
            if !metadata.is_file() {
                // A masked systemd unit is a symlink to /dev/null, which must never be replaced.
                return Err(io::Error::other("not a regular file"));
            }
            Ok(Self {
                content: fs::read(path)?,
                mode: metadata.mode() & 0o7777,
                owner: (metadata.uid(), metadata.gid()),
            })
        };
        match read() {
            Ok(before) => Ok(Some(before)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// Restores the file, in place if it still exists: it may be bind-mounted, and a full disk has no space for a
    /// temporary copy.
    fn restore(&self, path: &Path) -> io::Result<()> {
        let write_mode = if path.exists() {
            WriteMode::InPlace
        } else {
            WriteMode::Atomic
        };
        write_file(path, &self.content, self.mode, Some(self.owner), write_mode)
    }
}

/// Creates or atomically replaces a symlink.
fn replace_symlink(path: &Path, target: &Path) -> io::Result<()> {
    let directory = path.parent().unwrap_or(Path::new("."));
    let temporary = tempfile::Builder::new()
        .prefix(".new-")
        .make_in(directory, |path| symlink(target, path))?;
    temporary.into_temp_path().persist(path)?;
    Ok(())
}

fn exchange(one: &Path, other: &Path) -> Result<()> {
    renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)
        .with_context(|| format!("cannot exchange {} and {}", one.display(), other.display()))
}

/// Copies a file atomically.
fn copy(from: &Path, to: &Path, mode: u32) -> io::Result<()> {
    let directory = to.parent().unwrap_or(Path::new("."));
    let mut temporary = tempfile::Builder::new()
        .prefix(".new-")
        .tempfile_in(directory)?;
    io::copy(&mut File::open(from)?, temporary.as_file_mut())?;
    temporary
        .as_file()
        .set_permissions(Permissions::from_mode(mode))?;
    temporary.as_file().sync_all()?;
    temporary.persist(to)?;
    Ok(())
}

/// Resolves symlinks. A dangling symlink resolves to its missing target.
fn resolve_symlink(path: &Path) -> PathBuf {
    match (fs::canonicalize(path), fs::read_link(path)) {
        (Ok(path), _) => path,
        (Err(_), Ok(target)) => path.parent().unwrap_or(path).join(target),
        (Err(_), Err(_)) => path.into(),
    }
}

fn write_file(
    path: &Path,
    content: &[u8],
    mode: u32,
    owner: Option<(u32, u32)>,
    write_mode: WriteMode,
) -> io::Result<()> {
    match write_mode {
        WriteMode::Atomic => {
            let directory = path.parent().unwrap_or(Path::new("."));
            // The leading dot keeps the temporary file out of an `include *.conf`.
            let mut file = tempfile::Builder::new()
                .prefix(".new-")
                .tempfile_in(directory)?;
            fill(file.as_file_mut(), content, mode, owner)?;
            file.persist(path)?;
            File::open(directory)?.sync_all()
        }
        WriteMode::InPlace => {
            let mut file = File::options().write(true).truncate(true).open(path)?;
            fill(&mut file, content, mode, owner)
        }
    }
}

/// Writes a file's owner, mode and content. The owner is set first, because `chown` clears the setuid and setgid bits.
fn fill(file: &mut File, content: &[u8], mode: u32, owner: Option<(u32, u32)>) -> io::Result<()> {
    if let Some((user, group)) = owner {
        fchown(&*file, Some(user), Some(group))?;
    }
    file.set_permissions(Permissions::from_mode(mode))?;
    file.write_all(content)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory() -> tempfile::TempDir {
        tempfile::tempdir().unwrap()
    }

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o7777
    }

    #[test]
    fn undo_reverts_all_changes_in_reverse_order() {
        let directory = directory();
        let path = |name: &str| directory.path().join(name);
        fs::write(path("old"), "before").unwrap();
        fs::set_permissions(path("old"), Permissions::from_mode(0o600)).unwrap();
        fs::write(path("gone"), "still here").unwrap();

        let mut changes = Changes::new();
        let note = format!("cat {0}/old > {0}/seen", directory.path().display());
        changes.on_undo("look".into(), Run::new("sh").args(["-c", &note]));
        assert!(changes.write(&path("old"), b"after", 0o644).unwrap());
        assert!(changes.edit(&path("old"), b"later").unwrap());
        assert!(changes.edit_in_place(&path("old"), b"last").unwrap());
        assert!(changes.remove(&path("gone")).unwrap());
        assert!(changes.create_directory(&path("a/b"), 0o700).unwrap());
        assert!(changes.write(&path("a/b/new"), b"new", 0o640).unwrap());
        assert_eq!(mode(&path("old")), 0o644);
        assert_eq!((mode(&path("a/b")), mode(&path("a/b/new"))), (0o700, 0o640));
        assert!(
            changes
                .copy(&path("old"), &path("a/b/copy"), 0o755)
                .unwrap()
        );
        assert!(
            !changes
                .copy(&path("old"), &path("a/b/copy"), 0o755)
                .unwrap()
        );
        assert!(changes.link(&path("link"), Path::new("a")).unwrap());
        assert!(!changes.link(&path("link"), Path::new("a")).unwrap());
        assert!(changes.link(&path("link"), Path::new("a/b")).unwrap());
        assert_eq!(fs::read_to_string(path("link/copy")).unwrap(), "last");
        assert_eq!(changes.kept().len(), 10);

        assert_eq!(changes.undo(), Vec::<String>::new());
        assert_eq!(fs::read_to_string(path("old")).unwrap(), "before");
        assert_eq!(mode(&path("old")), 0o600);
        assert_eq!(fs::read_to_string(path("gone")).unwrap(), "still here");
        assert!(!path("a").exists() && !path("link").is_symlink());
        assert_eq!(fs::read_to_string(path("seen")).unwrap(), "before");
    }

    #[test]
    fn undo_reverts_symlink_exchange() {
        let directory = directory();
        let [one, other] = ["current", "previous"].map(|name| directory.path().join(name));
        symlink("new", &one).unwrap();
        symlink("old", &other).unwrap();
        let targets = || [&one, &other].map(|link| fs::read_link(link).unwrap());
        let mut changes = Changes::new();
        changes.exchange(&one, &other).unwrap();
        assert_eq!(targets(), ["old", "new"].map(PathBuf::from));
        assert!(
            changes
                .exchange(&one, &directory.path().join("none"))
                .is_err()
        );
        assert_eq!(changes.undo(), Vec::<String>::new());
        assert_eq!(targets(), ["new", "old"].map(PathBuf::from));
    }

    #[test]
    fn undo_keeps_file_modified_by_another_process() {
        let directory = directory();
        let path = |name: &str| directory.path().join(name);
        fs::write(path("theirs"), "before").unwrap();
        let mut changes = Changes::new();
        changes.edit(&path("theirs"), b"ours").unwrap();
        changes.write(&path("new"), b"ours", 0o644).unwrap();
        fs::write(path("theirs"), "ours, and a certificate").unwrap();
        let left = changes.undo();
        assert_eq!(left.len(), 1);
        assert!(left[0].contains("another process"), "{left:?}");
        assert_eq!(
            fs::read_to_string(path("theirs")).unwrap(),
            "ours, and a certificate"
        );
        assert!(!path("new").exists());
    }

    #[test]
    fn edit_saves_original_and_undo_removes_it() {
        let directory = directory();
        let path = directory.path().join("site");
        fs::write(&path, "before").unwrap();
        let originals = directory.path().join("originals");
        let mut changes = Changes::new().keeping_originals_in(originals.clone());
        changes.edit(&path, b"before").unwrap();
        assert!(!originals.exists(), "nothing was changed");
        changes.edit(&path, b"after").unwrap();
        let name = path.canonicalize().unwrap().display().to_string();
        let copy = originals.join(name[1..].replace('/', "%"));
        assert_eq!(fs::read_to_string(&copy).unwrap(), "before");
        assert_eq!((mode(&originals), mode(&copy)), (0o700, 0o600));
        assert_eq!(changes.undo(), Vec::<String>::new());
        assert!(!originals.exists());
    }

    #[test]
    fn no_op_changes_are_not_recorded() {
        let directory = directory();
        let path = directory.path().join("file");
        let mut changes = Changes::new();
        assert!(changes.write(&path, b"same", 0o644).unwrap());
        assert!(!changes.write(&path, b"same", 0o644).unwrap());
        assert!(!changes.edit(&path, b"same").unwrap());
        assert!(!changes.remove(&directory.path().join("nothing")).unwrap());
        assert!(!changes.create_directory(directory.path(), 0o700).unwrap());
        assert_eq!(changes.kept().len(), 1);
        assert!(
            changes.write(&path, b"same", 0o600).unwrap(),
            "other permissions are a change"
        );
    }

    #[test]
    fn dry_run_lists_changes_without_applying_them() {
        let directory = directory();
        let path = directory.path().join("a/file");
        let mut changes = Changes::dry();
        changes
            .create_directory(path.parent().unwrap(), 0o755)
            .unwrap();
        changes.write(&path, b"text", 0o644).unwrap();
        changes.run("failed", &Run::new("false")).unwrap();
        changes.on_undo("fail".into(), Run::new("false"));
        assert_eq!(changes.kept().len(), 3);
        assert_eq!(changes.undo(), Vec::<String>::new());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn edit_follows_symlinks_and_in_place_edit_keeps_inode() {
        let directory = directory();
        let (file, link) = (directory.path().join("file"), directory.path().join("link"));
        fs::write(&file, "before").unwrap();
        symlink("file", &link).unwrap();
        let mut changes = Changes::new();
        changes.edit(&link, b"through the link").unwrap();
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(&file).unwrap(), "through the link");
        let inode = fs::metadata(&file).unwrap().ino();
        changes.edit_in_place(&file, b"in place").unwrap();
        assert_eq!(fs::metadata(&file).unwrap().ino(), inode);
    }

    #[test]
    fn non_regular_files_are_not_written_or_removed() {
        let directory = directory();
        let link = directory.path().join("masked.service");
        symlink("/dev/null", &link).unwrap();
        let mut changes = Changes::new();
        for path in [link.as_path(), directory.path()] {
            let error = changes.write(path, b"text", 0o644).unwrap_err();
            assert!(
                format!("{error:#}").contains("not a regular file"),
                "{error:#}"
            );
        }
        assert!(changes.remove(&link).is_err());
        assert_eq!(changes.undo(), Vec::<String>::new());
        assert!(!fs::metadata("/dev/null").unwrap().is_file());
    }

    #[test]
    fn on_undo_since_runs_after_later_changes_are_reverted() {
        let directory = directory();
        let path = |name: &str| directory.path().join(name);
        fs::write(path("file"), "before").unwrap();
        let mut changes = Changes::new();
        let position = changes.now();
        changes.edit(&path("file"), b"after").unwrap();
        let note = format!("cat {0}/file > {0}/seen", directory.path().display());
        changes.on_undo_since(position, "look".into(), Run::new("sh").args(["-c", &note]));
        assert_eq!(changes.undo(), Vec::<String>::new());
        assert_eq!(fs::read_to_string(path("seen")).unwrap(), "before");
    }

    #[test]
    fn undo_reports_failures_and_continues() {
        let directory = directory();
        let path = directory.path().join("file");
        let mut changes = Changes::new();
        changes.write(&path, b"text", 0o644).unwrap();
        changes.on_undo("cannot reload".into(), Run::new("false"));
        let left = changes.undo();
        assert_eq!(left, ["cannot reload: `false` ended with exit status: 1"]);
        assert!(!path.exists());
    }
}
