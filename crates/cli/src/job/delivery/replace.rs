//! The one way in which a finished file takes the place of an output.
//!
//! An output changes as if a shell had redirected into it: it keeps its permissions and its links.

use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::disk;

/// Moves the content of the file `new` to `output`. The change is atomic wherever a rename can make it.
pub(crate) fn replace(new: &Path, output: &Path) -> io::Result<()> {
    let old = match fs::metadata(output) {
        Ok(old) if !old.is_dir() => old,
        Err(_) if output.is_symlink() => return overwrite(new, output),
        Ok(_) | Err(_) => return fs::rename(new, output),
    };
    if !old.is_file() || !can_stand_in(new, &old) {
        return overwrite(new, output);
    }
    let target = fs::canonicalize(output)?;
    // Some file systems have no permissions to set.
    if fs::metadata(new)?.permissions() != old.permissions() {
        fs::set_permissions(new, old.permissions())?;
    }
    match fs::rename(new, target) {
        Err(error) if error.kind() == ErrorKind::CrossesDevices => overwrite(new, output),
        renamed => renamed,
    }
}

/// If this fails after it has emptied `output`, the content of `new` is the only whole one. It then gets another name,
/// under which no caller removes it as a temporary file.
fn overwrite(new: &Path, output: &Path) -> io::Result<()> {
    let mut from = File::open(new)?;
    let mut to = File::create(output)?;
    if !to.metadata()?.is_file() {
        io::copy(&mut from, &mut to)?;
    } else if let Err(error) = io::copy(&mut from, &mut to).and_then(|_| disk::sync(&to)) {
        let kept = rename_to_free(new, "new")?;
        let text = format!(
            "{error}; the file is incomplete, and its whole new content is in {}",
            kept.display()
        );
        return Err(io::Error::new(error.kind(), text));
    }
    fs::remove_file(new)
}

/// Gives `new` the owner and group of `old`. Returns false if that fails, or if `old` has hard links.
#[cfg(unix)]
fn can_stand_in(new: &Path, old: &Metadata) -> bool {
    use std::os::unix::fs::{MetadataExt, chown};
    let owners = |it: &Metadata| (it.uid(), it.gid());
    old.nlink() == 1
        && (fs::metadata(new).is_ok_and(|it| owners(&it) == owners(old))
            || chown(new, Some(old.uid()), Some(old.gid())).is_ok())
}

#[cfg(not(unix))]
fn can_stand_in(_: &Path, _: &Metadata) -> bool {
    true
}

/// Opens or creates the file `new`, which is to replace `output`, and locks it. Until then, it shows its content to nobody
/// from whom `output` hides it.
pub(crate) fn open_new(new: &Path, output: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.read(true).write(true).create(true).truncate(false);
    #[cfg(unix)]
    if output.is_file() {
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    }
    #[cfg(not(unix))]
    let _ = output;
    let file = options.open(new)?;
    file.try_lock().map_err(|error| match error {
        fs::TryLockError::WouldBlock => io::Error::other("another command is writing it"),
        fs::TryLockError::Error(error) => error,
    })?;
    Ok(file)
}

/// Renames an earlier result to a free name that ends in `.old`, and returns that.
pub(super) fn set_aside(path: &Path) -> io::Result<PathBuf> {
    rename_to_free(path, "old")
}

/// The same with a copy, for an output that is about to be replaced, and so has to keep its links.
pub(super) fn copy_aside(path: &Path) -> io::Result<PathBuf> {
    let free = free_name(path, "old");
    fs::copy(path, &free).map(|_| free)
}

fn rename_to_free(path: &Path, extension: &str) -> io::Result<PathBuf> {
    let free = free_name(path, extension);
    fs::rename(path, &free).map(|()| free)
}

fn free_name(path: &Path, extension: &str) -> PathBuf {
    let (mut free, mut number) = (path.with_added_extension(extension), 1);
    while fs::symlink_metadata(&free).is_ok() {
        number += 1;
        free = path.with_added_extension(format!("{number}.{extension}"));
    }
    free
}

/// The identity of a file, which its links share. Replacing one of them changes all.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileId(#[cfg(unix)] (u64, u64), #[cfg(not(unix))] PathBuf);

impl FileId {
    #[cfg(unix)]
    pub(crate) fn of(path: &Path) -> Option<Self> {
        use std::os::unix::fs::MetadataExt;
        fs::metadata(path).ok().map(|it| Self((it.dev(), it.ino())))
    }

    #[cfg(not(unix))]
    pub(crate) fn of(path: &Path) -> Option<Self> {
        fs::canonicalize(path).ok().map(Self)
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn replaced_output_keeps_its_mode_and_links() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let mode = |name: &str| fs::metadata(path(name)).unwrap().permissions().mode() & 0o777;
        let write = |name: &str, text: &str| {
            let mut new = open_new(&path("new"), &path(name)).unwrap();
            new.write_all(text.as_bytes()).unwrap();
            let mode_while_written = mode("new");
            replace(&path("new"), &path(name)).unwrap();
            assert!(!path("new").exists());
            mode_while_written
        };
        let read = |name: &str| fs::read_to_string(path(name)).unwrap();

        symlink("target", path("link")).unwrap();
        write("link", "first");
        fs::set_permissions(path("target"), fs::Permissions::from_mode(0o640)).unwrap();
        assert_eq!(write("link", "second"), 0o600);
        assert!(path("link").is_symlink());
        assert_eq!((read("target").as_str(), mode("target")), ("second", 0o640));

        fs::hard_link(path("target"), path("twin")).unwrap();
        write("twin", "third");
        assert_eq!((read("target").as_str(), mode("twin")), ("third", 0o640));
        assert_eq!(FileId::of(&path("twin")), FileId::of(&path("link")));
    }

    #[test]
    fn failed_overwrite_keeps_the_new_content_and_names_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::write(path("output"), "old").unwrap();
        fs::hard_link(path("output"), path("twin")).unwrap();
        // A directory can be opened but not read, so the copy fails as it does on a full disk.
        fs::create_dir(path("staged")).unwrap();
        let error = replace(&path("staged"), &path("output")).unwrap_err();
        let kept = path("staged.new");
        assert!(error.to_string().ends_with(kept.to_str().unwrap()));
        assert!(kept.exists() && !path("staged").exists());
    }
}
