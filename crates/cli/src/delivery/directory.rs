//! Results as files in a folder, under the names of the input.

use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize;
use serde_json::value::RawValue;

/// Bytes that job code has returned.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Bytes {
    #[serde(rename = "$bytes")]
    base64: String,
}

/// Writes `value` as the result of the file that was called `name`: bytes under this name, all else as JSON under
/// the name with `.json` behind it.
pub(super) fn write(directory: &Path, name: &str, value: &RawValue) -> io::Result<()> {
    let destination = path_in(directory, name)
        .ok_or_else(|| io::Error::other(format!("'{name}' leads out of the folder")))?;
    let bytes = serde_json::from_str(value.get()).ok();
    match bytes.and_then(|Bytes { base64 }| BASE64.decode(base64).ok()) {
        Some(bytes) => write_whole(&destination, "", &bytes),
        None => write_whole(
            &destination,
            ".json",
            format!("{}\n", value.get()).as_bytes(),
        ),
    }
}

/// Writes a file beside its place and moves it there.
fn write_whole(destination: &Path, ending: &str, bytes: &[u8]) -> io::Result<()> {
    let with = |ending: &str| {
        let mut path = destination.as_os_str().to_owned();
        path.push(ending);
        PathBuf::from(path)
    };
    fs::create_dir_all(destination.parent().unwrap_or(destination))?;
    let partial_path = with(".part");
    fs::write(&partial_path, bytes)?;
    fs::rename(partial_path, with(ending))
}

/// Where a file of this name lies; `None` where that is not within the folder.
fn path_in(directory: &Path, name: &str) -> Option<PathBuf> {
    let name = Path::new(name);
    let is_plain = |part| matches!(part, Component::Normal(_));
    (name.components().next().is_some() && name.components().all(is_plain))
        .then(|| directory.join(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(json: &str) -> Box<RawValue> {
        RawValue::from_string(json.to_owned()).unwrap()
    }

    #[test]
    fn bytes_become_files_within_the_folder_and_nowhere_else() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("out");
        write(&directory, "a/b.png", &value(r#"{"$bytes":"AAEC"}"#)).unwrap();
        write(&directory, "c.png", &value(r#"{"width": 1.0}"#)).unwrap();
        assert_eq!(fs::read(directory.join("a/b.png")).unwrap(), [0, 1, 2]);
        let text = fs::read_to_string(directory.join("c.png.json")).unwrap();
        assert_eq!(text, "{\"width\": 1.0}\n");
        for name in ["../x", "a/../../x", "/x", "", "."] {
            write(&directory, name, &value("1")).unwrap_err();
        }
        assert_eq!(
            fs::read_dir(&directory).unwrap().count(),
            2,
            "no part is left"
        );
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 1);
    }
}
