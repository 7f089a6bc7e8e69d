//! Finds the installed Chromium-based browsers, and where each of them may write.

use std::env;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

/// Program names on the `PATH`, in order of preference.
const NAMES: [&str; 8] = [
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
    "chrome",
    "microsoft-edge",
    "microsoft-edge-stable",
    "msedge",
];
/// Browser paths, relative to a Windows program directory.
const WINDOWS: [&str; 3] = [
    "Google/Chrome/Application/chrome.exe",
    "Chromium/Application/chrome.exe",
    "Microsoft/Edge/Application/msedge.exe",
];
/// macOS takes any process of an application for that application, and may hand it the user's links. So those come
/// first that are least likely to be the user's own browser.
const MACOS: [&str; 4] = [FOR_TESTING, "Chromium", "Google Chrome", "Microsoft Edge"];
const FOR_TESTING: &str = "Google Chrome for Testing";
const FLATPAKS: [&str; 3] = [
    "org.chromium.Chromium",
    "com.google.Chrome",
    "com.microsoft.Edge",
];
/// A larger file is a program, not a script that starts a snap.
const MAX_SCRIPT_BYTES: u64 = 64 * 1024;

/// Returns the browsers to try, in order. If `CHROMIUM` is set, only that one is tried.
pub(super) fn installed() -> Vec<PathBuf> {
    if let Some(path) = env::var_os("CHROMIUM").filter(|path| !path.is_empty()) {
        return vec![path.into()];
    }
    let usual = usual_paths(env::consts::OS, |name| env::var_os(name));
    let mut found = on_path(&NAMES);
    if cfg!(target_os = "macos") {
        found.splice(..0, on_path(&["chrome-headless-shell"]));
    }
    found.extend(usual.into_iter().filter(|path| path.is_file()));
    let mut seen = std::collections::BTreeSet::new();
    found.retain(|path| seen.insert(path.canonicalize().unwrap_or_else(|_| path.clone())));
    found
}

/// Finds the programs with these names on the `PATH`, in the order of the names.
pub(crate) fn on_path(names: &[&str]) -> Vec<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let find = |name: &&str| {
        let file = format!("{name}{}", env::consts::EXE_SUFFIX);
        let mut candidates = env::split_paths(&path).map(|directory| directory.join(&file));
        candidates.find(|candidate| candidate.is_file())
    };
    names.iter().filter_map(find).collect()
}

/// Returns the paths where installers put browsers that are not on the `PATH`.
fn usual_paths(os: &str, variable: impl Fn(&str) -> Option<OsString>) -> Vec<PathBuf> {
    let below = |name: &str, path: &str| variable(name).map(|it| Path::new(&it).join(path));
    let (roots, programs) = match os {
        "windows" => {
            let roots = ["LOCALAPPDATA", "PROGRAMFILES", "PROGRAMFILES(X86)"];
            let roots = roots.map(|name| variable(name).map(PathBuf::from));
            (roots.to_vec(), WINDOWS.map(String::from).to_vec())
        }
        "macos" => (
            vec![Some("/Applications".into()), below("HOME", "Applications")],
            MACOS
                .map(|name| format!("{name}.app/Contents/MacOS/{name}"))
                .to_vec(),
        ),
        _ => (
            vec![Some("/var/lib".into()), below("HOME", ".local/share")],
            FLATPAKS
                .map(|id| format!("flatpak/exports/bin/{id}"))
                .to_vec(),
        ),
    };
    let in_roots = |program: String| roots.iter().flatten().map(move |it| it.join(&program));
    programs.into_iter().flat_map(in_roots).collect()
}

/// Returns a note if `program` belongs to a macOS application that the user may also browse with.
pub(super) fn shared_bundle_note(program: &Path) -> Option<String> {
    let program = program.canonicalize().ok()?;
    let bundle = program
        .parent()
        .filter(|it| it.ends_with("Contents/MacOS"))?;
    let name = bundle.ancestors().nth(2)?.file_stem()?.to_str()?;
    (name != FOR_TESTING).then(|| {
        format!(
            "Note: macOS may take the worker's hidden browser for your {name}. If links or its icon open no window, run \
             `open -na \"{name}\"`. Installing {FOR_TESTING} avoids this"
        )
    })
}

/// Appends the remedy to a browser's start error, if one is known.
pub(super) fn with_advice(error: String) -> String {
    match error.contains("is not a snap cgroup") {
        true => format!(
            "{error}. A snap does not start in a system service: install Chrome's own package, or use a user unit with \
             `loginctl enable-linger`"
        ),
        false => error,
    }
}

/// A directory for the profiles of a snap or Flatpak, which can use neither hidden directories of `home` nor the
/// system's `/tmp`. `None` for an ordinary program.
pub(super) fn confined_dir(program: &Path, home: &Path) -> Option<PathBuf> {
    let name = program.file_name()?.to_str()?;
    if FLATPAKS.contains(&name) {
        return Some(home.join(".var/app").join(name).join("data/cluster"));
    }
    let snap = snap_name(program)?;
    Some(home.join("snap").join(snap).join("common/cluster"))
}

/// `/snap/bin/NAME` is a link to the `snap` program, and Ubuntu's `chromium-browser` is a script that runs one.
fn snap_name(program: &Path) -> Option<String> {
    let target = program.canonicalize().ok()?;
    if target.file_name()? == "snap" {
        return Some(program.file_stem()?.to_str()?.to_owned());
    }
    if target.metadata().ok()?.len() > MAX_SCRIPT_BYTES {
        return None;
    }
    let script = fs::read_to_string(target).ok()?;
    let (_, rest) = script.split_once("exec /snap/bin/")?;
    Some(rest.split_whitespace().next()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(os: &str) -> Vec<String> {
        let paths = usual_paths(os, |name| Some(format!("<{name}>").into()));
        paths.iter().map(|it| it.display().to_string()).collect()
    }

    #[test]
    fn windows_search_tries_chrome_before_edge() {
        let paths = paths("windows");
        assert_eq!(
            paths[0],
            "<LOCALAPPDATA>/Google/Chrome/Application/chrome.exe"
        );
        assert_eq!(
            paths[1],
            "<PROGRAMFILES>/Google/Chrome/Application/chrome.exe"
        );
        assert_eq!(
            paths[8],
            "<PROGRAMFILES(X86)>/Microsoft/Edge/Application/msedge.exe"
        );
    }

    #[test]
    fn macos_search_includes_user_applications() {
        let paths = paths("macos");
        for path in [
            "<HOME>/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
            "/Applications/Microsoft Edge.app/Contents/MacOS/Microsoft Edge",
        ] {
            assert!(paths.contains(&path.to_owned()), "{paths:?}");
        }
    }

    #[test]
    fn macos_avoids_the_users_browser_or_says_how_to_open_it() {
        assert!(paths("macos")[0].ends_with(FOR_TESTING));
        let root = tempfile::tempdir().unwrap();
        let note = |path: &str| {
            let program = root.path().join(path);
            fs::create_dir_all(&program).unwrap();
            shared_bundle_note(&program)
        };
        let chrome = note("Google Chrome.app/Contents/MacOS/Google Chrome").unwrap();
        assert!(chrome.contains("`open -na \"Google Chrome\"`"), "{chrome}");
        assert_eq!(note("Google Chrome for Testing.app/Contents/MacOS/x"), None);
        assert_eq!(note("bin/chrome-headless-shell"), None);
    }

    #[test]
    fn snaps_and_flatpaks_keep_profiles_in_their_own_directories() {
        let bin = tempfile::tempdir().unwrap();
        let at = |name: &str| bin.path().join(name);
        fs::write(at("snap"), [0x7f, 0xff]).unwrap();
        std::os::unix::fs::symlink(at("snap"), at("chromium")).unwrap();
        let wrapper = "#!/bin/sh\nif ! [ -x /snap/bin/chromium ]; then exit 1; fi\nexec /snap/bin/chromium \"$@\"\n";
        fs::write(at("chromium-browser"), wrapper).unwrap();
        fs::write(at("google-chrome"), "#!/bin/sh\nexec /opt/chrome \"$@\"\n").unwrap();

        let directory = |name: &str| confined_dir(&at(name), Path::new("/h"));
        let of_snap = Some("/h/snap/chromium/common/cluster".into());
        assert_eq!(directory("chromium"), of_snap);
        assert_eq!(directory("chromium-browser"), of_snap);
        assert_eq!(directory("google-chrome"), None);
        let of_flatpak = Some("/h/.var/app/com.google.Chrome/data/cluster".into());
        assert_eq!(directory("com.google.Chrome"), of_flatpak);
    }
}
