//! The metadata of wheel files, and their compatibility with devices.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};

use zip::ZipArchive;

use super::markers;
use super::requirement::{normalised, split_name};

/// The platform of the Python that workers run (`worker-wasm/languages/python/package.json`).
pub(super) const PLATFORM: &str = "pyemscripten_2026_0_wasm32";
/// The minor version of that Python 3.
const MINOR_VERSION: u32 = 14;
/// Maximum size of a wheel's metadata.
const MAX_METADATA: u64 = 1 << 20;
/// Maximum length of a name or tag, and maximum number of dependencies or tags, in a wheel's metadata.
const MAX_NAME_BYTES: usize = 128;
const MAX_NAMES: usize = 256;

/// A wheel's metadata.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Metadata {
    /// Normalised.
    pub(crate) name: String,
    pub(super) version: String,
    /// Normalised names of the dependencies, and whether each is optional.
    pub(crate) needs: Vec<(String, bool)>,
    /// The wheel's top-level modules.
    pub(super) imports: Vec<String>,
    pub(super) tags: Vec<String>,
}

/// Reads a wheel, or explains why workers cannot use it.
pub(crate) fn usable(file: File) -> Result<Metadata, String> {
    match read(file) {
        Err(error) if error.kind() == io::ErrorKind::QuotaExceeded => Err(error.to_string()),
        Err(_) => Err("is not a wheel".into()),
        Ok(wheel) if wheel.fits() => Ok(wheel),
        Ok(wheel) => Err(format!(
            "contains {} for {}; workers need wheels for any platform, or for cp3{MINOR_VERSION}-{PLATFORM}",
            wheel.name,
            wheel.tags.join(", ")
        )),
    }
}

/// Returns the top-level module that a file in a wheel belongs to, if it is code.
fn module_of(member: &str) -> Option<&str> {
    let installed = [".data/purelib/", ".data/platlib/"]
        .iter()
        .find_map(|it| member.split_once(it));
    let path = installed.map_or(member, |(_, path)| path);
    let is_code = path.ends_with(".py") || path.ends_with(".so");
    let module = match path.split_once('/') {
        Some((directory, _)) => directory,
        None => path.split_once('.')?.0,
    };
    let is_name = module.len() <= MAX_NAME_BYTES
        && module.chars().all(|it| it.is_alphanumeric() || it == '_');
    (is_code && is_name && !module.is_empty()).then_some(module)
}

fn read(file: File) -> io::Result<Metadata> {
    let mut archive = ZipArchive::new(file)?;
    // Only the top-level directory is the wheel's own: vendored packages bring theirs along.
    let mut text = |end: &str| {
        let mut names = archive.file_names().filter_map(Result::ok);
        let name = names.find(|name| name.ends_with(end) && name.matches('/').count() == 1);
        let name = name.ok_or(io::ErrorKind::InvalidData)?.into_owned();
        drop(names);
        let mut text = String::new();
        let entry = archive.by_name(&name)?;
        entry.take(MAX_METADATA).read_to_string(&mut text)?;
        io::Result::Ok(text)
    };
    let mut wheel = parse_metadata(&text(".dist-info/METADATA")?, &text(".dist-info/WHEEL")?);
    let members = archive.file_names().filter_map(Result::ok);
    let imports: BTreeSet<String> = members
        .filter_map(|it| module_of(&it).map(str::to_owned))
        .collect();
    wheel.imports = imports.into_iter().take(MAX_NAMES).collect();
    let is_bounded = wheel.is_bounded();
    is_bounded.then_some(wheel).ok_or_else(|| {
        let text = format!("names more than {MAX_NAMES} packages or tags, or has a name of more than {MAX_NAME_BYTES} bytes");
        io::Error::new(io::ErrorKind::QuotaExceeded, text)
    })
}

/// Parses the `METADATA` and `WHEEL` files, which consist of e-mail style headers and an optional body.
fn parse_metadata(metadata: &str, wheel: &str) -> Metadata {
    let values = |text: &str, name: &str| -> Vec<String> {
        let head = text.lines().take_while(|line| !line.is_empty());
        // An indented line continues the field above it, such as a licence text.
        let fields = head.filter(|line| !line.starts_with([' ', '\t']));
        let fields = fields.filter_map(|line| line.split_once(':'));
        let own = fields.filter(|(field, _)| field.eq_ignore_ascii_case(name));
        own.map(|(_, value)| value.trim().to_owned()).collect()
    };
    let first = |name| {
        values(metadata, name)
            .into_iter()
            .next()
            .unwrap_or_default()
    };
    let needs = values(metadata, "Requires-Dist");
    let needs = needs.iter().filter_map(|need| {
        let (need, condition) = need.split_once(';').unwrap_or((need, ""));
        // A dependency with a marker is used where it is available, and never demanded.
        let applies = markers::holds(condition).unwrap_or_else(|| !condition.contains("extra"));
        applies.then(|| (split_name(need).0, !condition.is_empty()))
    });
    Metadata {
        name: normalised(&first("Name")),
        version: first("Version"),
        needs: needs.collect(),
        imports: Vec::new(),
        tags: values(wheel, "Tag"),
    }
}

impl Metadata {
    fn is_bounded(&self) -> bool {
        let needs = self.needs.iter().map(|(name, _)| name);
        let mut names = needs.chain(&self.tags).chain([&self.name, &self.version]);
        self.needs.len().max(self.tags.len()) <= MAX_NAMES
            && names.all(|name| name.len() <= MAX_NAME_BYTES)
    }

    fn fits(&self) -> bool {
        self.tags.iter().any(|tag| is_compatible(tag))
    }
}

/// Whether workers can install a wheel with this PEP 425 tag. Each part may be a set, as in `py2.py3`.
fn is_compatible(tag: &str) -> bool {
    let [pythons, abis, platforms] = tag.split('-').collect::<Vec<_>>()[..] else {
        return false;
    };
    let has = |set: &str, wanted: &str| set.split('.').any(|it| it == wanted);
    pythons.split('.').any(|python| {
        let minor = |prefix| python.strip_prefix(prefix)?.parse::<u32>().ok();
        let is_at_most_ours = |prefix| minor(prefix).is_some_and(|it| it <= MINOR_VERSION);
        let is_generic = python == "py3" || is_at_most_ours("py3");
        let fits_abi =
            minor("cp3") == Some(MINOR_VERSION) || (is_at_most_ours("cp3") && has(abis, "abi3"));
        (has(platforms, "any") && (is_generic || is_at_most_ours("cp3")))
            || (has(platforms, PLATFORM) && (is_generic || fits_abi))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fits(tag: &str) -> bool {
        parse_metadata("Name: a\n", &format!("Tag: {tag}\n")).fits()
    }

    #[test]
    fn pure_python_and_pyodide_wheels_are_compatible() {
        for tag in [
            "py3-none-any",
            "py310-none-any",
            "py2.py3-none-any",
            "cp314-cp314-pyemscripten_2026_0_wasm32",
            "cp311-abi3-pyemscripten_2026_0_wasm32",
        ] {
            assert!(fits(tag), "{tag}");
        }
        for tag in [
            "py2-none-any",
            "py315-none-any",
            "cp314-cp314-manylinux_2_28_x86_64",
            "cp313-cp313-pyemscripten_2026_0_wasm32",
        ] {
            assert!(!fits(tag), "{tag}");
        }
    }

    #[test]
    fn oversized_wheel_metadata_is_rejected() {
        use std::io::Write;
        let read = |name_bytes, needs| {
            let needs = "Requires-Dist: b\n".repeat(needs);
            let metadata = format!("Name: {}\n{needs}", "a".repeat(name_bytes));
            let mut zip = zip::ZipWriter::new(tempfile::tempfile().unwrap());
            for (name, text) in [("METADATA", &*metadata), ("WHEEL", "Tag: py3-none-any")] {
                let options = zip::write::SimpleFileOptions::default();
                zip.start_file(format!("a.dist-info/{name}"), options)
                    .unwrap();
                zip.write_all(text.as_bytes()).unwrap();
            }
            usable(zip.finish().unwrap())
        };
        assert_eq!(read(128, 256).unwrap().needs.len(), 256);
        for refused in [read(129, 1), read(1, 257)] {
            assert!(refused.unwrap_err().starts_with("names more than 256"));
        }
    }

    #[test]
    fn a_licence_with_blank_lines_does_not_end_the_header() {
        // The shape of the header of pandas 3.0.
        let metadata = "Name: pandas\r\nLicense: BSD 3-Clause License\r\n        \r\n         Name: a quoted one\r\n\
                        Requires-Dist: numpy>=1.26.0\r\nRequires-Dist:python-dateutil\r\n\r\nRequires-Dist: body\r\n";
        let needs = [("numpy".into(), false), ("python-dateutil".into(), false)];
        assert_eq!(parse_metadata(metadata, "").needs, needs);
    }

    #[test]
    fn vendored_package_metadata_is_ignored() {
        use std::io::Write;
        let mut zip = zip::ZipWriter::new(tempfile::tempfile().unwrap());
        for (path, text) in [
            ("outer/_vendor/inner-1.dist-info/METADATA", "Name: inner"),
            ("outer/_vendor/inner-1.dist-info/WHEEL", "Tag: py2-none-any"),
            ("outer-2.dist-info/METADATA", "Name: outer"),
            ("outer-2.dist-info/WHEEL", "Tag: py3-none-any"),
        ] {
            zip.start_file(path, zip::write::SimpleFileOptions::default())
                .unwrap();
            zip.write_all(text.as_bytes()).unwrap();
        }
        assert_eq!(usable(zip.finish().unwrap()).unwrap().name, "outer");
    }

    #[test]
    fn wheel_dependencies_exclude_extras() {
        let metadata = "Metadata-Version: 2.1\nName: Zope.Interface_x\nVersion: 1.2\n\
                        Requires-Dist: Some_Thing>=2,<3\nRequires-Dist: other [a] ; python_version > '3.8'\n\
                        Requires-Dist: old ; python_version < '3.8'\n\
                        Requires-Dist: docs ; extra == 'doc'\n\nRequires-Dist: text of the body\n";
        let read = parse_metadata(metadata, "");
        assert_eq!((&*read.name, &*read.version), ("zope-interface-x", "1.2"));
        assert_eq!(
            read.needs,
            [("some-thing".into(), false), ("other".into(), true)]
        );
    }
}
